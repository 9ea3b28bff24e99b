using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Prepares this node's replica for a change of its vote, at the leader's request. Before it gains a vote, it must
/// fetch the rows from a majority. Before it loses one, it must deliver its rows to a majority.
/// </summary>
internal sealed class VoteTransition(LeaderlessServices services, AntiEntropy antiEntropy)
{
    /// <summary>
    /// The leader is assumed to have abandoned the change if it has not repeated its request for this long.
    /// </summary>
    private static readonly TimeSpan _timeLimit = TimeSpan.FromHours(1);

    private readonly Lock _gate = new();
    private volatile PendingChange? _pending;

    /// <summary>Whether the leader is waiting to change this node's vote.</summary>
    public bool IsPending(ReplicaNodes members) =>
        _pending is { } pending
        && pending.Configuration == members.Configuration
        && services.Time.GetElapsedTime(pending.RequestedAt) < _timeLimit;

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

            _pending = _pending! with { RequestedAt = services.Time.GetTimestamp() };

            // A learner has no index among the voters.
            var gainsVote = members.LocalIndex < 0;
            return gainsVote
                ? antiEntropy.IsCaughtUp(members)
                : antiEntropy.HasDelivered(members, _pending.ComparedSince);
        }
    }

    /// <summary>
    /// Requests new comparisons with all other voters, which exchange the rows. Only comparisons that start from now on
    /// prove that this node has delivered its rows. Called under the lock.
    /// </summary>
    private void Start(ReplicaNodes members)
    {
        // A write may end just now, and be only on this disk. The delivery must include it, which works in two ways:
        // - If it ends after _pending is set, its coordinator sees IsPending, and copies it to a second replica or
        //   calls Reset.
        // - If it ends before, a comparison that starts after it finds it.
        // So the clock for ComparedSince is read only after _pending is set. Until then, MaxValue lets no comparison
        // count.
        _pending = new PendingChange(members.Configuration, ComparedSince: long.MaxValue, services.Time.GetTimestamp());
        _pending = _pending with { ComparedSince = services.Time.GetTimestamp() };
        foreach (var node in members.Others)
        {
            antiEntropy.RequestComparison(node);
        }
    }

    /// <summary>
    /// Restarts the preparation. Called for a write that is only on this disk: the comparisons so far may have missed
    /// it, so the node must deliver its rows again.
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
    private sealed record PendingChange(long Configuration, long ComparedSince, long RequestedAt);
}
