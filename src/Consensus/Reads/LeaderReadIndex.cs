using RaftCluster.Node.Consensus.Raft;

namespace RaftCluster.Node.Consensus.Reads;

/// <summary>
/// Provides read indexes on the leader: the commit index that a linearizable read must wait for. The index is valid
/// only if this node still leads, so a round of requests to a majority confirms that. One round serves all callers that
/// wait when it starts.
/// </summary>
internal sealed class LeaderReadIndex(RaftNode raft, Replicator replicator, CommitProgress progress)
{
    private SharedRound? _rounds;

    /// <summary>The commit index at a moment after this call at which this node led; null when it does not.</summary>
    /// <exception cref="OperationCanceledException">The call was cancelled first.</exception>
    public Task<long?> GetAsync(CancellationToken cancellation) => Rounds.JoinAsync(cancellation);

    private SharedRound Rounds =>
        _rounds ?? LazyInitializer.EnsureInitialized(ref _rounds, () => new(RoundAsync, () => replicator.RoundTrip));

    private async Task<long?> RoundAsync()
    {
        // A new leader knows the cluster's commit index only once it has committed an entry in its own term. If this
        // node is re-elected between the two checks, "leadership" has ended, and ConfirmAsync returns false.
        if (replicator.Current is not { } leadership || !raft.LeadsWithCommit)
        {
            return null;
        }

        // Read before the round, so that every write acknowledged before the call is at or below it.
        var committed = progress.Committed;
        return await leadership.ConfirmAsync(committed) ? committed : null;
    }
}
