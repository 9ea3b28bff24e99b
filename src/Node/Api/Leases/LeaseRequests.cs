using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Leases;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;

namespace RaftCluster.Node.Api;

/// <summary>
/// Renews and reads single leases. These requests run on the leader, because only it tracks the remaining time.
/// The methods that run there return a null result if this node turns out not to lead, and the request is then sent to
/// the leader.
/// </summary>
internal static class LeaseRequests
{
    /// <summary>The maximum number of a lease's rows that are listed.</summary>
    public const int MaxRows = 1000;

    public static Problem RenewalBlocked { get; } =
        new(
            ProblemCode.TooFewCopies,
            "the only voter's rows are corrupt, so it can't renew this lease: see docs/operate/damage.md"
        );

    /// <summary>Renews a lease for its full TTL, counted from before the request reached the leader.</summary>
    public static ValueTask KeepAliveAsync(RequestContext request, long id) =>
        RequestAccess.CheckLeaseUse(request, LeaseUse.Renew, id) is { } forbidden
            ? request.RejectAsync(forbidden)
            : LeaderPath.RunAsync(
                request,
                (request, cancellation) => KeepAliveOnLeaderAsync(request, id, cancellation),
                isRenewal: true
            );

    /// <summary>Reads a lease, its remaining time and its rows.</summary>
    public static ValueTask ReadAsync(RequestContext request, long id) =>
        request.Caller?.Require(Permissions.Read) is { } forbidden
            ? request.RejectAsync(forbidden)
            : LeaderPath.RunAsync(
                request,
                async (request, cancellation) =>
                    ReadResult(request, id, await request.Node.Leases.GetAsync(id, cancellation)),
                readsLeases: true
            );

    /// <summary>
    /// Renews several leases on the leader, which confirms its leadership once for all of them. If a lease has rows
    /// that are shared with other clusters (sites), their new expiry is replicated to those too.
    /// </summary>
    /// <param name="renewing">Called before the first renewal.</param>
    public static async Task<LeaseResponse[]> RenewAsync(
        NodeServices node,
        long[] ids,
        CancellationToken cancellation,
        Action? renewing = null
    )
    {
        if (node.Consensus.IsReadOnly)
        {
            return await Task.WhenAll(
                ids.Select(async id =>
                    node.Sites.RenewalOf(id) is null
                        ? (await node.Leases.KeepAliveAsync([id], cancellation, renewing))[0]
                        : new LeaseResponse.Blocked()
                )
            );
        }

        var responses = await node.Leases.KeepAliveAsync(ids, cancellation, renewing);
        return await Task.WhenAll(ids.Select((id, at) => ShareRenewalAsync(node, id, responses[at], cancellation)));
    }

    /// <summary>Whether this node leads, and has loaded the leases.</summary>
    public static async ValueTask<bool> LeadsAsync(NodeServices node, CancellationToken cancellation) =>
        await node.Leases.LeadsAsync(cancellation);

    private static async Task<LeaseResponse> ShareRenewalAsync(
        NodeServices node,
        long id,
        LeaseResponse response,
        CancellationToken cancellation
    )
    {
        // The renewal may write shared rows, and each such write carries this site's writer id. After a restore or a
        // restart, the site must first establish that id. If that takes too long, NotLeader has the request tried
        // again.
        if (response is LeaseResponse.Alive && !await node.Sites.WaitForIdentityAsync(cancellation))
        {
            return new LeaseResponse.NotLeader();
        }

        // Only a lease that a put with a TTL has created needs a log entry, and only if it has shared rows. Any other
        // renewal is done in the leader's memory.
        if (response is not LeaseResponse.Alive || node.Sites.RenewalOf(id) is not { } entry)
        {
            return response;
        }

        return await node.Consensus.ProposeAsync(entry, Durability.Quorum, cancellation) switch
        {
            Proposal.Done => response,
            Proposal.NoSpace full => new LeaseResponse.NoSpace(DiskSpaceChecks.RejectionOf(full).Detail),
            // The entry may not be committed. A renewal can be repeated safely, so have it tried again.
            _ => new LeaseResponse.NotLeader(),
        };
    }

    /// <summary>The error for a keep-alive that can't be stored because the disk is full.</summary>
    private static Result.Rejected Reject(LeaseResponse.NoSpace full) =>
        new(new Problem(ProblemCode.DiskFull, full.Why) { Retryable = true });

    private static async ValueTask<Result?> KeepAliveOnLeaderAsync(
        RequestContext request,
        long id,
        CancellationToken cancellation
    )
    {
        if (request.Node.Sites.CheckLease(id, isRenewal: true) is { } standby)
        {
            return new Result.Declined(standby);
        }

        var hasBegun = false;
        var response = (await RenewAsync(request.Node, [id], cancellation, renewing: () => hasBegun = true))[0];
        var result = KeepAliveResult(request, id, response);
        return hasBegun && response is LeaseResponse.NotLeader or LeaseResponse.NoSpace
            ? result
            : EarlierEffects.None(result);
    }

    private static Result? KeepAliveResult(RequestContext request, long id, LeaseResponse response)
    {
        // A confirmed leader has decided, so the response reports no staleness.
        request.IsFresh = response is not LeaseResponse.NotLeader;
        return response switch
        {
            LeaseResponse.NotLeader => null,
            LeaseResponse.Alive alive => new Result.LeaseTime(id, alive.Ttl, alive.Remaining),
            LeaseResponse.NoSpace full => Reject(full),
            LeaseResponse.Blocked => new Result.Rejected(RenewalBlocked),
            LeaseResponse.Ending => new Result.Rejected(LeaseChecks.Absent(id, "it has expired, and is being revoked")),
            _ => new Result.Rejected(LeaseChecks.Absent(id)),
        };
    }

    private static Result? ReadResult(RequestContext request, long id, LeaseResponse response)
    {
        if (response is LeaseResponse.NotLeader)
        {
            return null;
        }

        request.IsFresh = true;
        if (RequestAccess.CheckLeaseUse(request, LeaseUse.Read, id) is { } forbidden)
        {
            return new Result.Rejected(forbidden);
        }

        using var view = request.ReadRows();
        var position = view.Position;
        var key = LeaseRecord.KeyOf(id);
        // A lease whose end is only proposed (Ending) is still reported, with no time remaining.
        if (response is LeaseResponse.Absent || view.Get(SystemTables.Leases, key, position.Revision) is not { } row)
        {
            return new Result.Rejected(LeaseChecks.Absent(id) with { Revision = position.Revision });
        }

        var rows = view.RowsOfLease(id)
            .Where(leased => RequestAccess.MayListLeaseRow(request, leased))
            .Take(MaxRows + 1)
            .ToList();
        var remaining = (response as LeaseResponse.Alive)?.Remaining ?? TimeSpan.Zero;
        return new Result.LeaseFound(
            position.Revision,
            id,
            LeaseRecord.Read(row.Value.Span),
            remaining,
            [.. rows.Take(MaxRows)],
            HasMore: rows.Count > MaxRows
        );
    }
}
