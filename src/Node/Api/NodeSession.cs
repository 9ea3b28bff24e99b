using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Leases;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// Gives etcd's API, which has no session tokens, the waits that make its reads fresh enough. All its clients on this
/// node share one session.
/// </summary>
/// <remarks>
/// Example: a follower forwards a put, and acknowledges it as revision 12 while its own rows are still at 11. The
/// client expects its next local read at that node to show the put. So the write calls <see cref="Acknowledge"/>, and
/// the read first calls <see cref="CatchUpAsync"/>. A linearizable read calls <see cref="ConfirmAsync"/> instead.
/// </remarks>
internal sealed class NodeSession(NodeServices node)
{
    /// <summary>After this time, a node that is cut off responds from its local rows.</summary>
    private static readonly TimeSpan _catchUpTimeout = TimeSpan.FromSeconds(1);

    /// <summary>The newest revision that this node acknowledged to a writer; 0 once a read has waited for it.</summary>
    private long _acknowledged;

    /// <summary>Records a revision that is acknowledged to a client.</summary>
    public void Acknowledge(long revision)
    {
        // An atomic maximum.
        for (var known = Volatile.Read(ref _acknowledged); known < revision; )
        {
            known = Interlocked.CompareExchange(ref _acknowledged, revision, known);
        }
    }

    /// <summary>Waits until this node has the writes that it acknowledged.</summary>
    public async ValueTask CatchUpAsync()
    {
        var acknowledged = Volatile.Read(ref _acknowledged);
        if (node.Store.Applied.Revision >= acknowledged)
        {
            return;
        }

        // Ask the leader for its commit index, which is quicker than waiting for its next heartbeat to bring it.
        using var deadline = Deadline.Start(_catchUpTimeout, node);
        _ = await node.Gate.ConfirmAsync(deadline.Token);
        // Reset it unless a newer write was acknowledged meanwhile, so that a node that is cut off waits only once.
        _ = Interlocked.CompareExchange(ref _acknowledged, 0, acknowledged);
    }

    /// <summary>Waits until this node has every write that any node has acknowledged so far.</summary>
    /// <remarks>A node that is being rebuilt can't serve reads from its rows, so it fails at once.</remarks>
    public ValueTask<ReadGateResult> ConfirmAsync(Deadline deadline) =>
        node.Consensus.Leadership.IsRebuilding
            ? new(ReadGateResult.NotCaughtUp)
            : node.Gate.ConfirmAsync(deadline.Token);

    /// <summary>Waits until this node has a revision; false when the wait was cancelled first.</summary>
    public async ValueTask<bool> WaitForAsync(long revision, CancellationToken cancellation) =>
        await node.Gate.WaitForRevisionAsync(revision, cancellation) == ReadGateResult.Open;

    /// <summary>Takes a view of the local rows. Call one of the waiting methods first to make it fresh.</summary>
    public IRowReader Read() => node.Store.Read();

    /// <summary>Waits for a leader until this node has been without one for as long as an election may take.</summary>
    /// <returns>Whether there is one.</returns>
    public async ValueTask<bool> HasLeaderSoonAsync(TimeSpan election, Deadline deadline)
    {
        // The time without a leader counts from when a leader last confirmed this node's rows, or else from its start.
        var left = election - (node.Freshness.Staleness ?? node.Diagnosis.Now - node.Diagnosis.StartedAt);
        if (left <= TimeSpan.Zero)
        {
            return node.Consensus.Leadership.Leader is not null;
        }

        using var limit = Deadline.Start(left, node);
        using var end = limit.ExpireWith(deadline.Token);
        try
        {
            _ = await node.Consensus.WaitForLeaderAsync(limit.Token);
            return true;
        }
        catch (OperationCanceledException)
        {
            return false;
        }
    }

    /// <summary>
    /// Gets a lease's remaining time from the leader, and responds with <see cref="Result.LeaseTime"/>. The calling
    /// code must have checked the client's access to the lease.
    /// </summary>
    /// <param name="id">The lease.</param>
    public ValueTask ReportLeaseTimeAsync(RequestContext request, long id) =>
        LeaderPath.RunAsync(
            request,
            async (_, limit) =>
                await node.Leases.GetAsync(id, limit) switch
                {
                    // Null tells LeaderPath that this node does not lead after all.
                    LeaseResponse.NotLeader => null,
                    LeaseResponse.Alive alive => new Result.LeaseTime(id, alive.Ttl, alive.Remaining),
                    _ => new Result.Rejected(LeaseChecks.Absent(id)),
                },
            readsLeases: true
        );
}
