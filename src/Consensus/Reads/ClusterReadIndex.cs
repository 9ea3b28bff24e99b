using RaftCluster.Node.Consensus.Raft;

namespace RaftCluster.Node.Consensus.Reads;

/// <summary>Gets a read index from whichever node leads.</summary>
internal sealed class ClusterReadIndex(
    ConsensusOptions options,
    KnownLeader known,
    LeaderReadIndex leaderIndex,
    FollowerReadIndex followerIndex,
    TimeProvider time
)
{
    /// <inheritdoc cref="IReadIndex.ConfirmLeadershipAsync"/>
    public async ValueTask<ReadIndex?> ConfirmLeadershipAsync(CancellationToken cancellation)
    {
        while (true)
        {
            try
            {
                var leader = await known.Watch.WaitAsync(cancellation).ConfigureAwait(false);
                var startedAt = time.GetTimestamp();
                var index =
                    leader.Id == options.Self.Id
                        ? await leaderIndex.GetAsync(cancellation).ConfigureAwait(false)
                        : await followerIndex.GetAsync(leader, cancellation).ConfigureAwait(false);
                if (index is { } proven)
                {
                    return new ReadIndex(proven, startedAt);
                }

                await known
                    .Watch.WaitForChangeAsync(leader, options.HeartbeatInterval, cancellation)
                    .ConfigureAwait(false);
            }
            catch (OperationCanceledException)
            {
                return null;
            }
        }
    }
}
