using RaftCluster.Node.Consensus.Raft;
using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Consensus.Reads;

/// <summary>
/// Provides read indexes on the leader: the commit index that a linearizable read must wait for. The index is valid
/// only if this node still leads, so a round of requests to a majority confirms that. One round serves all callers that
/// wait when it starts. A follower that makes a majority with this node needs no round.
/// </summary>
internal sealed class LeaderReadIndex(RaftNode raft, Replicator replicator, CommitProgress progress)
{
    private SharedRound? _rounds;

    /// <summary>The commit index at a moment after this call at which this node led; null when it does not.</summary>
    /// <exception cref="OperationCanceledException">The call was cancelled first.</exception>
    public Task<long?> GetAsync(CancellationToken cancellation) => Rounds.JoinAsync(cancellation);

    /// <summary>The commit index, if the asker's term alone confirms this node; null if it takes a round.</summary>
    public long? TryGetWith(Asker asker) =>
        Begin() is var (leadership, committed) && leadership.TryConfirmWith(asker, committed) ? committed : null;

    private SharedRound Rounds =>
        _rounds ?? LazyInitializer.EnsureInitialized(ref _rounds, () => new(RoundAsync, () => replicator.RoundTrip));

    private async Task<long?> RoundAsync() =>
        Begin() is var (leadership, committed) && await leadership.ConfirmAsync(committed) ? committed : null;

    /// <summary>The leadership to confirm, and an index that covers every write that it has acknowledged.</summary>
    /// <remarks>
    /// A new leader knows the cluster's commit index only once it has committed an entry in its own term. If this node
    /// is re-elected between the two checks, the leadership has ended, and confirms nothing.
    /// </remarks>
    private (Leadership Leadership, long Committed)? Begin() =>
        replicator.Current is { } leadership && raft.LeadsWithCommit ? (leadership, progress.Committed) : null;
}
