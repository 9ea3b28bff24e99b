using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Prepares this node's replica for a change of its vote, at the leader's request. The voters are the replicas of a
/// table without a leader that is not split into partitions. So before this node gains a vote, it must fetch the rows
/// from a majority. Before it loses one, it must deliver its rows to a majority.
/// </summary>
/// <remarks>
/// For example, a write with w=1 is only on node C, which is to be removed. The leader asks C again and again whether
/// it is ready (<see cref="Prepare"/>). C compares its rows with the other voters, which copies the write to them, and
/// only then says yes. In all methods, <c>members</c> are the current voters, before the change.
/// </remarks>
internal sealed class VoteTransition(LeaderlessServices services, AntiEntropy antiEntropy)
{
    /// <summary>
    /// The leader is assumed to have abandoned the change if it has not repeated its request for this long.
    /// </summary>
    private static readonly TimeSpan _abandonedAfter = TimeSpan.FromHours(1);

    private readonly Lock _gate = new();
    private volatile PendingChange? _pending;

    /// <summary>Whether the leader is waiting to change this node's vote.</summary>
    public bool IsPending(ReplicaNodes members) =>
        _pending is { } pending
        && pending.Configuration == members.Configuration
        && services.Time.GetElapsedTime(pending.LastRequestedAt) < _abandonedAfter;

    /// <summary>
    /// Starts the preparation, unless it has started. The leader repeats its request until it is done.
    /// </summary>
    /// <returns>Whether it is done.</returns>
    public bool Prepare(ReplicaNodes members)
    {
        lock (_gate)
        {
            if (!IsPending(members))
            {
                Start(members);
            }

            _pending = _pending! with { LastRequestedAt = services.Time.GetTimestamp() };

            // A learner has no index among the voters.
            var gainsVote = members.LocalIndex < 0;
            return gainsVote
                ? antiEntropy.IsCaughtUp(members)
                : antiEntropy.HasDelivered(members, _pending.ComparisonsCountFrom);
        }
    }

    /// <summary>
    /// Requests new comparisons with all other voters, which exchange the rows. Only comparisons that start from now on
    /// prove that this node has delivered its rows. Called under the lock.
    /// </summary>
    private void Start(ReplicaNodes members)
    {
        // Publish the change first, with a time that lets no comparison count, and only then read the clock. Take a
        // write that reaches only this disk:
        // - If it ends before the change is published, the comparisons that count start after it, and find it.
        // - If it ends later, LeaderlessRows sees IsPending, and copies it to a second replica or calls Reset.
        _pending = new PendingChange(
            members.Configuration,
            ComparisonsCountFrom: long.MaxValue,
            services.Time.GetTimestamp()
        );
        _pending = _pending with { ComparisonsCountFrom = services.Time.GetTimestamp() };
        foreach (var node in members.Others)
        {
            antiEntropy.RequestComparison(node);
        }
    }

    /// <summary>
    /// Discards the preparation, so that the leader's next request starts it again. <c>LeaderlessRows</c> calls this
    /// for a write that is only on this disk, because the comparisons so far may have missed that write.
    /// </summary>
    public void Reset()
    {
        lock (_gate)
        {
            _pending = null;
        }
    }

    /// <summary>
    /// A requested change: the configuration of members that it applies to, the timestamp from which comparisons count,
    /// and that of the leader's last request.
    /// </summary>
    private sealed record PendingChange(long Configuration, long ComparisonsCountFrom, long LastRequestedAt);
}
