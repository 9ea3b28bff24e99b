using RaftCluster.Client;

namespace Medallion.Threading.RaftCluster;

/// <summary>Tries to acquire a lock within a timeout; returns null if it expires.</summary>
internal delegate Task<LockHandle?> TryAcquireLock(TimeSpan timeout, CancellationToken cancellationToken);

/// <summary>
/// Implements the four acquire methods of the DistributedLock library's interfaces on top of one <see
/// cref="TryAcquireLock"/> delegate. When the timeout expires, the Try methods return null, and the others throw.
/// </summary>
internal sealed class Acquisition(string name, TryAcquireLock tryAcquire)
{
    internal IDistributedSynchronizationHandle Acquire(TimeSpan? timeout, CancellationToken cancellationToken) =>
        TryAcquire(timeout ?? Timeout.InfiniteTimeSpan, cancellationToken) ?? throw TimedOut();

    internal ValueTask<IDistributedSynchronizationHandle> AcquireAsync(
        TimeSpan? timeout,
        CancellationToken cancellationToken
    ) => OrTimeoutAsync(TryAcquireAsync(timeout ?? Timeout.InfiniteTimeSpan, cancellationToken));

    internal IDistributedSynchronizationHandle? TryAcquire(TimeSpan timeout, CancellationToken cancellationToken)
    {
        ValidateTimeout(timeout);
        return BlockingCalls.Run(() => HoldAsync(timeout, cancellationToken));
    }

    internal ValueTask<IDistributedSynchronizationHandle?> TryAcquireAsync(
        TimeSpan timeout,
        CancellationToken cancellationToken
    )
    {
        ValidateTimeout(timeout);
        // Run on the thread pool, so that a caller that blocks its synchronization context does not deadlock.
        return new(Task.Run(() => HoldAsync(timeout, cancellationToken), cancellationToken));
    }

    private static void ValidateTimeout(TimeSpan timeout)
    {
        if (timeout != Timeout.InfiniteTimeSpan)
        {
            ArgumentOutOfRangeException.ThrowIfLessThan(timeout, TimeSpan.Zero);
            ArgumentOutOfRangeException.ThrowIfGreaterThan(timeout, TimeSpan.FromMilliseconds(int.MaxValue));
        }
    }

    private async Task<IDistributedSynchronizationHandle?> HoldAsync(
        TimeSpan timeout,
        CancellationToken cancellationToken
    )
    {
        cancellationToken.ThrowIfCancellationRequested();
        return await tryAcquire(timeout, cancellationToken) is { } held ? new RaftClusterLockHandle(held) : null;
    }

    private async ValueTask<IDistributedSynchronizationHandle> OrTimeoutAsync(
        ValueTask<IDistributedSynchronizationHandle?> acquiring
    ) => await acquiring.ConfigureAwait(false) ?? throw TimedOut();

    private TimeoutException TimedOut() => new($"Timed out waiting to acquire '{name}'.");
}
