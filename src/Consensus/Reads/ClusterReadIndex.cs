using RaftCluster.Node.Consensus.Raft;

namespace RaftCluster.Node.Consensus.Reads;

/// <summary>
/// Gets a read index from whichever node leads: the commit index that a linearizable read must wait for.
/// </summary>
internal sealed class ClusterReadIndex(
    ConsensusOptions options,
    KnownLeader knownLeader,
    LeaderReadIndex leaderIndex,
    FollowerReadIndex followerIndex,
    FeederReadIndex feederIndex,
    TimeProvider time
)
{
    /// <summary>Makes one attempt at the leader itself; null if it does not lead, or did not respond.</summary>
    public Task<long?> AskAsync(Member leader, CancellationToken cancellation) =>
        leader.Id == options.Self.Id
            ? leaderIndex.GetAsync(cancellation)
            : followerIndex.GetAsync(leader, cancellation);

    /// <summary>Whether this node has a leader now, and promptly applies all that it has committed.</summary>
    public async Task<bool> TryCatchUpAsync(ProgressGate applied)
    {
        using var limit = new TimeLimit(options.ElectionTimeout, time, CancellationToken.None);
        try
        {
            if (knownLeader.Leader is not { } leader || await AskAsync(leader, limit.Token) is not { } index)
            {
                return false;
            }

            await applied.WaitAsync(index, limit.Token);
            return true;
        }
        catch (OperationCanceledException)
        {
            return false;
        }
    }

    /// <summary>
    /// Waits for a leader, and gets its commit index once a majority has confirmed that it still leads.
    /// </summary>
    /// <returns>The index, and when the attempt began; null if the call was cancelled first.</returns>
    public async ValueTask<ReadIndex?> ConfirmLeadershipAsync(CancellationToken cancellation)
    {
        while (true)
        {
            try
            {
                var leader = await knownLeader.Watch.WaitAsync(cancellation);
                var startedAt = time.GetTimestamp();
                var index = await feederIndex.GetAsync(cancellation) ?? await AskAsync(leader, cancellation);
                if (index is { } proven)
                {
                    return new ReadIndex(proven, startedAt);
                }

                // That node no longer leads, or did not respond. Retry at the next leader, or after one heartbeat.
                await knownLeader.Watch.WaitForChangeAsync(leader, options.HeartbeatInterval, cancellation);
            }
            catch (OperationCanceledException)
            {
                return null;
            }
        }
    }
}
