using Medallion.Threading.RaftCluster;
using RaftCluster.Client;

namespace Medallion.Threading;

/// <summary>What a RaftCluster's handles have beyond DistributedLock's interface.</summary>
public static class RaftClusterHandleExtensions
{
    /// <inheritdoc cref="RaftClusterLockHandle.Fence"/>
    /// <param name="handle">A handle of this package.</param>
    /// <exception cref="ArgumentException">Another provider made the handle.</exception>
    public static Fence GetFence(this IDistributedSynchronizationHandle handle) =>
        handle is RaftClusterLockHandle ours
            ? ours.Fence
            : throw new ArgumentException(
                "The handle has no fence (fencing token), because it does not belong to a RaftCluster lock.",
                nameof(handle)
            );
}
