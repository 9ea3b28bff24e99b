using RaftCluster.Client;

namespace Medallion.Threading.RaftCluster;

/// <summary>
/// A distributed mutex. It is the same lock that <c>raftctl lock</c> acquires for this name, and it is not reentrant.
/// </summary>
public sealed class RaftClusterDistributedLock : IDistributedLock
{
    private readonly Acquisition _lock;

    /// <summary>Creates the object without contacting the cluster.</summary>
    /// <param name="name">The name, which may be any string.</param>
    /// <param name="client">The client for the cluster.</param>
    /// <param name="options">The lock options; null for the defaults.</param>
    public RaftClusterDistributedLock(string name, RaftClusterClient client, RaftClusterLockOptions? options = null)
    {
        var namedLock = new NamedLock(name, client, options);
        Name = name;
        _lock = new Acquisition(name, namedLock.TryAcquireAsync);
    }

    /// <inheritdoc/>
    public string Name { get; }

    /// <inheritdoc/>
    public IDistributedSynchronizationHandle Acquire(
        TimeSpan? timeout = null,
        CancellationToken cancellationToken = default
    ) => _lock.Acquire(timeout, cancellationToken);

    /// <inheritdoc/>
    public ValueTask<IDistributedSynchronizationHandle> AcquireAsync(
        TimeSpan? timeout = null,
        CancellationToken cancellationToken = default
    ) => _lock.AcquireAsync(timeout, cancellationToken);

    /// <inheritdoc/>
    public IDistributedSynchronizationHandle? TryAcquire(
        TimeSpan timeout = default,
        CancellationToken cancellationToken = default
    ) => _lock.TryAcquire(timeout, cancellationToken);

    /// <inheritdoc/>
    public ValueTask<IDistributedSynchronizationHandle?> TryAcquireAsync(
        TimeSpan timeout = default,
        CancellationToken cancellationToken = default
    ) => _lock.TryAcquireAsync(timeout, cancellationToken);
}
