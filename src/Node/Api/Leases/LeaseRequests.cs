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
    public const int MostRows = 1000;

    /// <summary>Renews a lease for its full TTL, counted from before the request reached the leader.</summary>
    public static ValueTask KeepAliveAsync(RequestContext request, long id) =>
        RequestAccess.OfLeaseUse(request, LeaseUse.Renew, id) is { } forbidden
            ? request.RefuseAsync(forbidden)
            : LeaderPath.RunAsync(request, (request, cancellation) => KeepAsync(request, id, cancellation));

    /// <summary>Reads a lease, its remaining time and its rows.</summary>
    public static ValueTask ReadAsync(RequestContext request, long id) =>
        request.Caller?.Require(Permissions.Read) is { } forbidden
            ? request.RefuseAsync(forbidden)
            : LeaderPath.RunAsync(request, async (request, cancellation) => Found(request, id, await request.Node.Leases.LookAsync(id, cancellation)));

    /// <summary>Renews a lease on the leader, and moves the deadline of its shared rows at all sites.</summary>
    public static async ValueTask<LeaseAnswer> RenewAsync(NodeServices node, long id, CancellationToken cancellation)
    {
        var answer = await node.Leases.KeepAliveAsync(id, cancellation);
        if (answer is LeaseAnswer.Alive && node.Sites is { } sites && !await sites.WaitForNameAsync(cancellation))
        {
            return new LeaseAnswer.NotLeader();
        }

        if (answer is not LeaseAnswer.Alive
            || SharedLeases.RenewalOf(node.Store, node.Definitions, id) is not { } entry)
        {
            return answer;
        }

        return await node.Consensus.ProposeAsync(entry, Durability.Quorum, cancellation) switch
        {
            Proposal.Done => answer,
            Proposal.NoRoom full => new LeaseAnswer.NoRoom(RoomForWrites.RefusalOf(full).Detail),
            _ => new LeaseAnswer.NotLeader(),
        };
    }

    /// <summary>The error for a keep-alive that can't be stored because the disk is full.</summary>
    public static Result Refuse(LeaseAnswer.NoRoom full) =>
        new Result.Refused(new Problem(ProblemCode.DiskFull, full.Why) { Retryable = true });

    private static async ValueTask<Result?> KeepAsync(
        RequestContext request, long id, CancellationToken cancellation) =>
        Kept(request, id, await RenewAsync(request.Node, id, cancellation));

    private static Result? Kept(RequestContext request, long id, LeaseAnswer answer)
    {
        request.IsFresh = answer is not LeaseAnswer.NotLeader;
        return answer switch
        {
            LeaseAnswer.NotLeader => null,
            LeaseAnswer.Alive alive => new Result.LeaseKept(id, alive.Term, alive.Remaining),
            LeaseAnswer.NoRoom full => Refuse(full),
            LeaseAnswer.Ending => new Result.Refused(LeaseChecks.Absent(id, "its time was over, and its end is under way")),
            _ => new Result.Refused(LeaseChecks.Absent(id)),
        };
    }

    private static Result? Found(RequestContext request, long id, LeaseAnswer answer)
    {
        if (answer is LeaseAnswer.NotLeader)
        {
            return null;
        }

        request.IsFresh = true;
        if (RequestAccess.OfLeaseUse(request, LeaseUse.Read, id) is { } forbidden)
        {
            return new Result.Refused(forbidden);
        }

        using var view = request.Node.Store.Read();
        var position = view.Position;
var key = LeaseRecord.KeyOf(id);
        // A lease whose end is only proposed is still there.
        if (answer is LeaseAnswer.Absent || view.Get(SystemTables.Leases, key, position.Revision) is not { } row)
        {
            return new Result.Refused(LeaseChecks.Absent(id) with { Revision = position.Revision });
        }

        var rows = view.RowsOfLease(id).Where(own => RequestAccess.ShowsOfLease(request, own))
            .Take(MostRows + 1).ToList();
        var remaining = (answer as LeaseAnswer.Alive)?.Remaining ?? TimeSpan.Zero;
        return new Result.LeaseFound(position.Revision, id, LeaseRecord.Read(row.Value.Span), remaining, [.. rows.Take(MostRows)], rows.Count > MostRows);
    }
}
