using RaftCluster.Client;

namespace Medallion.Threading.RaftCluster;

/// <summary>Makes the locks, reader-writer locks and semaphores of one cluster.</summary>
/// <param name="client">The client for the cluster.</param>
/// <param name="options">How they are held; null for the defaults.</param>
public sealed class RaftClusterDistributedSynchronizationProvider(
    RaftClusterClient client,
    RaftClusterLockOptions? options = null
) : IDistributedLockProvider, IDistributedReaderWriterLockProvider, IDistributedSemaphoreProvider
{
    /// <inheritdoc/>
    public IDistributedLock CreateLock(string name) => new RaftClusterDistributedLock(name, client, options);

    /// <inheritdoc/>
    public IDistributedReaderWriterLock CreateReaderWriterLock(string name) =>
        new RaftClusterDistributedReaderWriterLock(name, client, options);

    /// <inheritdoc/>
    public IDistributedSemaphore CreateSemaphore(string name, int maxCount) =>
        new RaftClusterDistributedSemaphore(name, maxCount, client, options);
}
