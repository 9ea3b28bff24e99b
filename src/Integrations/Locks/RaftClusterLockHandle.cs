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

    /// <inheritdoc/>
    public CancellationToken HandleLostToken =>
        (Volatile.Read(ref _held) ?? throw new ObjectDisposedException(nameof(RaftClusterLockHandle))).Lost;

    /// <inheritdoc/>
    public void Dispose()
    {
        GC.SuppressFinalize(this);
        if (Interlocked.Exchange(ref _held, null) is { } held)
        {
            BlockingCalls.Run(() => held.DisposeAsync().AsTask());
        }
    }

    /// <inheritdoc/>
    public ValueTask DisposeAsync()
    {
        GC.SuppressFinalize(this);
        return new ValueTask(ReleaseAsync());
    }

    private Task ReleaseAsync() =>
        Interlocked.Exchange(ref _held, null) is { } held
            ? Task.Run(() => held.DisposeAsync().AsTask())
            : Task.CompletedTask;
}
