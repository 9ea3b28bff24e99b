using RaftCluster.Client;

namespace Medallion.Threading.RaftCluster;

/// <summary>A distributed semaphore, which admits a limited number of holders in order of arrival.</summary>
public sealed class RaftClusterDistributedSemaphore : IDistributedSemaphore
{
    private readonly Acquisition _ticket;

    /// <summary>Creates the object without contacting the cluster.</summary>
    /// <param name="name">The name, which may be any string.</param>
    /// <param name="maxCount">
    /// The maximum number of holders. All users of the semaphore must specify the same number.
    /// </param>
    /// <param name="client">The client for the cluster.</param>
    /// <param name="options">The lock options; null for the defaults.</param>
    public RaftClusterDistributedSemaphore(
        string name,
        int maxCount,
        RaftClusterClient client,
        RaftClusterLockOptions? options = null
    )
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(maxCount, 1);
        var queue = new TicketQueue(new NamedLock(name, client, options), "semaphore");
        Name = name;
        MaxCount = maxCount;
        // Each caller draws a ticket in the queue, and holds the semaphore once fewer than maxCount are ahead of it.
        _ticket = new Acquisition(name, queue.Of("ticket", ahead => ahead.Count() < maxCount));
    }

    /// <inheritdoc/>
    public string Name { get; }

    /// <inheritdoc/>
    public int MaxCount { get; }

    /// <inheritdoc/>
    public IDistributedSynchronizationHandle Acquire(
        TimeSpan? timeout = null,
        CancellationToken cancellationToken = default
    ) => _ticket.Acquire(timeout, cancellationToken);

    /// <inheritdoc/>
    public ValueTask<IDistributedSynchronizationHandle> AcquireAsync(
        TimeSpan? timeout = null,
        CancellationToken cancellationToken = default
    ) => _ticket.AcquireAsync(timeout, cancellationToken);

    /// <inheritdoc/>
    public IDistributedSynchronizationHandle? TryAcquire(
        TimeSpan timeout = default,
        CancellationToken cancellationToken = default
    ) => _ticket.TryAcquire(timeout, cancellationToken);

    /// <inheritdoc/>
    public ValueTask<IDistributedSynchronizationHandle?> TryAcquireAsync(
        TimeSpan timeout = default,
        CancellationToken cancellationToken = default
    ) => _ticket.TryAcquireAsync(timeout, cancellationToken);
}
