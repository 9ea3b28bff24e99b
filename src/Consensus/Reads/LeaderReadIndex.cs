using DotNext.Net.Cluster.Consensus.Raft;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Raft;

namespace RaftCluster.Node.Consensus.Reads;

/// <summary>
/// Provides read indexes on the leader. It confirms the leadership with a round to a majority, which serves all callers
/// that wait when it starts.
/// </summary>
internal sealed class LeaderReadIndex(RaftNode raft, CommitProgress progress, IRaftLog log, QuorumProbe probe)
{
    private SharedRound? _rounds;

    // The commit index that the last round to all voters carried. Only one round runs at a time.
    private long _announced;

    /// <summary>The commit index at a moment after this call at which this node led; null when it does not.</summary>
    /// <exception cref="OperationCanceledException">The call was cancelled first.</exception>
    public Task<long?> GetAsync(CancellationToken cancellation) => Rounds.JoinAsync(cancellation);

    private SharedRound Rounds => _rounds ?? LazyInitializer.EnsureInitialized(ref _rounds, () => new(RoundAsync));

    private async Task<long?> RoundAsync()
    {
        // A new leader knows the cluster's commit index only once it has committed an entry in its own term.
        if (!raft.LeadsWithCommit)
        {
            return null;
        }

        // Read before the round, so that every write acknowledged before the call is at or below it.
        var committed = progress.Committed;

        // The probe sends a heartbeat to only as many voters as a majority needs. Use it only when idle: all voters
        // were sent this commit index, and no entry is pending. Otherwise a calling follower needs the new commit index
        // too, and writes run full rounds anyway.
        if (
            committed == _announced
            && committed == log.LastIndex
            && await probe.TryConfirmLeadershipAsync(committed).ConfigureAwait(false)
        )
        {
            return committed;
        }

        try
        {
            ValueTask round;
            do
            {
                // A task that is already complete belongs to a round that started before this call, which proves
                // nothing.
                round = raft.ForceReplicationAsync();
            } while (round.IsCompletedSuccessfully);

            await round.ConfigureAwait(false);
            _announced = committed;
            return committed;
        }
        catch (Exception lost)
            when (lost is NotLeaderException or OperationCanceledException or ObjectDisposedException)
        {
            return null;
        }
    }
}
