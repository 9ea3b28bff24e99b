using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Leases;
using RaftCluster.Node.Replication.Sites;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;

namespace RaftCluster.Node.Api;

/// <summary>
/// Renews and reads single leases. These requests run on the leader, because only it tracks the remaining time.
/// </summary>
internal static class LeaseRequests
{
    /// <summary>The maximum number of a lease's rows that are listed.</summary>
    public const int MaxRows = 1000;

    /// <summary>Renews a lease for its full TTL, counted from before the request reached the leader.</summary>
    public static ValueTask KeepAliveAsync(RequestContext request, long id) =>
        RequestAccess.CheckLeaseUse(request, LeaseUse.Renew, id) is { } forbidden
            ? request.RejectAsync(forbidden)
            : LeaderPath.RunAsync(
                request,
                (request, cancellation) => KeepAliveOnLeaderAsync(request, id, cancellation)
            );

    /// <summary>Reads a lease, its remaining time and its rows.</summary>
    public static ValueTask ReadAsync(RequestContext request, long id) =>
        request.Caller?.Require(Permissions.Read) is { } forbidden
            ? request.RejectAsync(forbidden)
            : LeaderPath.RunAsync(
                request,
                async (request, cancellation) =>
                    ReadResult(request, id, await request.Node.Leases.GetAsync(id, cancellation))
            );

    /// <summary>Renews a lease on the leader, and moves the deadline of its shared rows at all sites.</summary>
    public static async ValueTask<LeaseAnswer> RenewAsync(NodeServices node, long id, CancellationToken cancellation)
    {
        var response = await node.Leases.KeepAliveAsync(id, cancellation);
        // In a site, the renewal may write shared rows, which needs the site's name to be settled on this leader.
        if (response is LeaseAnswer.Alive && node.Sites is { } sites && !await sites.WaitForNameAsync(cancellation))
        {
            return new LeaseAnswer.NotLeader();
        }

        if (
            response is not LeaseAnswer.Alive
            || SharedLeases.RenewalOf(node.Store, node.Definitions, id) is not { } entry
        )
        {
            return response;
        }

        return await node.Consensus.ProposeAsync(entry, Durability.Quorum, cancellation) switch
        {
            Proposal.Done => response,
            Proposal.NoRoom full => new LeaseAnswer.NoRoom(DiskSpaceChecks.RejectionOf(full).Detail),
            _ => new LeaseAnswer.NotLeader(),
        };
    }

    /// <summary>The error for a keep-alive that can't be stored because the disk is full.</summary>
    public static Result Reject(LeaseAnswer.NoRoom full) =>
        new Result.Refused(new Problem(ProblemCode.DiskFull, full.Why) { Retryable = true });

    private static async ValueTask<Result?> KeepAliveOnLeaderAsync(
        RequestContext request,
        long id,
        CancellationToken cancellation
    ) => KeepAliveResult(request, id, await RenewAsync(request.Node, id, cancellation));

    private static Result? KeepAliveResult(RequestContext request, long id, LeaseAnswer response)
    {
        request.IsFresh = response is not LeaseAnswer.NotLeader;
        return response switch
        {
            LeaseAnswer.NotLeader => null,
            LeaseAnswer.Alive alive => new Result.LeaseKept(id, alive.Ttl, alive.Remaining),
            LeaseAnswer.NoRoom full => Reject(full),
            LeaseAnswer.Ending => new Result.Refused(
                LeaseChecks.Absent(id, "its time was over, and its end is under way")
            ),
            _ => new Result.Refused(LeaseChecks.Absent(id)),
        };
    }

    private static Result? ReadResult(RequestContext request, long id, LeaseAnswer response)
    {
        if (response is LeaseAnswer.NotLeader)
        {
            return null;
        }

        request.IsFresh = true;
        if (RequestAccess.CheckLeaseUse(request, LeaseUse.Read, id) is { } forbidden)
        {
            return new Result.Refused(forbidden);
        }

        using var view = request.Node.Store.Read();
        var position = view.Position;
        var key = LeaseRecord.KeyOf(id);
        // A lease whose end is only proposed is still there.
        if (response is LeaseAnswer.Absent || view.Get(SystemTables.Leases, key, position.Revision) is not { } row)
        {
            return new Result.Refused(LeaseChecks.Absent(id) with { Revision = position.Revision });
        }

        var rows = view.RowsOfLease(id)
            .Where(leased => RequestAccess.MayListLeaseRow(request, leased))
            .Take(MaxRows + 1)
            .ToList();
        var remaining = (response as LeaseAnswer.Alive)?.Remaining ?? TimeSpan.Zero;
        return new Result.LeaseFound(
            position.Revision,
            id,
            LeaseRecord.Read(row.Value.Span),
            remaining,
            [.. rows.Take(MaxRows)],
            rows.Count > MaxRows
        );
    }
}
