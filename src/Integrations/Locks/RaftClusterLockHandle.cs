using RaftCluster.Client;

namespace Medallion.Threading.RaftCluster;

/// <summary>
/// A hold, which ends when this is disposed of. Every lock and semaphore of this package returns one.
/// </summary>
public sealed class RaftClusterLockHandle : IDistributedSynchronizationHandle
{
    private LockHandle? _held;

    internal RaftClusterLockHandle(LockHandle held) => (_held, Fence) = (held, held.Fence);

    /// <summary>Releases a hold that nobody can reach any more; it would be renewed for ever otherwise.</summary>
    ~RaftClusterLockHandle() => _ = ReleaseAsync();

    /// <summary>
    /// The cluster takes a write with this fence only while the hold lasts. Its number is higher than that of every
    /// earlier hold which excluded this one.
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

    private Task ReleaseAsync() => Interlocked.Exchange(ref _held, null) is { } held
        ? Task.Run(() => held.DisposeAsync().AsTask())
        : Task.CompletedTask;
}
