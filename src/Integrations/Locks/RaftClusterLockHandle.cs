using RaftCluster.Client;

namespace Medallion.Threading.RaftCluster;

/// <summary>
/// An acquired lock or semaphore, which is released when this is disposed of. Every lock and semaphore of this package
/// returns this type.
/// </summary>
public sealed class RaftClusterLockHandle : IDistributedSynchronizationHandle
{
    private LockHandle? _held;

    internal RaftClusterLockHandle(LockHandle held)
    {
        _held = held;
        Fence = held.Fence;
    }

    /// <summary>Releases an unreachable handle, which would otherwise be renewed forever.</summary>
    ~RaftClusterLockHandle() => _ = ReleaseAsync();

    /// <summary>
    /// The fencing token. The cluster accepts a write with it only while the lock is held. Its number is higher than
    /// that of every earlier acquisition that excluded this one.
    /// </summary>
    public Fence Fence { get; }

    /// <summary>Cancelled when the lock is lost, because its lease has ended or could not be renewed in time.</summary>
    public CancellationToken HandleLostToken =>
        (Volatile.Read(ref _held) ?? throw new ObjectDisposedException(nameof(RaftClusterLockHandle))).Lost;

    /// <inheritdoc/>
    public void Dispose()
    {
        GC.SuppressFinalize(this);
        if (Interlocked.Exchange(ref _held, null) is { } held)
        {
            // This runs on the caller's thread, so it completes even when the thread pool is exhausted.
            BlockingCalls.Run(() => held.DisposeAsync().AsTask());
        }
    }

    /// <inheritdoc/>
    public ValueTask DisposeAsync()
    {
        GC.SuppressFinalize(this);
        return new ValueTask(ReleaseAsync());
    }

    // Releases only once. The work runs on the thread pool, so that it never blocks the finalizer's thread.
    private Task ReleaseAsync() =>
        Interlocked.Exchange(ref _held, null) is { } held
            ? Task.Run(() => held.DisposeAsync().AsTask())
            : Task.CompletedTask;
}
