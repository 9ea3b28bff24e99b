using DotNext.Net.Cluster.Consensus.Raft;
using RaftCluster.Node.Consensus.Raft;

namespace RaftCluster.Node.Consensus.Reads;

/// <summary>
/// Proves this node's leadership with a round to the majority, once for all who wait at the moment it begins.
/// </summary>
internal sealed class LeaderReadIndex(RaftNode raft, CommitProgress progress)
{
    private readonly SharedRound _rounds = new(() => RoundAsync(raft, progress));

    /// <summary>The commit index at a moment after this call at which this node led; null when it does not.</summary>
    /// <exception cref="OperationCanceledException">The call was cancelled first.</exception>
    public Task<long?> AskAsync(CancellationToken cancellation) => _rounds.JoinAsync(cancellation);

    private static async Task<long?> RoundAsync(RaftNode raft, CommitProgress progress)
    {
        if (!raft.LeadsWithCommit)
        {
            return null;
        }

        // Taken before the round: what was acknowledged before the question is at or below it.
        var committed = progress.Committed;
        try
        {
            ValueTask round;
            do
            {
                // Completed at once, it is the library's word on a round that had begun before it was asked: that proves nothing.
                round = raft.ForceReplicationAsync();
            }
            while (round.IsCompletedSuccessfully);

            await round.ConfigureAwait(false);
            return committed;
        }
        catch (Exception lost) when (lost is NotLeaderException or OperationCanceledException or ObjectDisposedException)
        {
            return null;
        }
    }
}
