namespace RaftCluster.Node.Consensus;

/// <summary>
/// A lock for asynchronous code. It is never disposed, so a late caller can still use it while the node stops. (A
/// <see cref="SemaphoreSlim"/> needs no disposal unless its wait handle is used.)
/// </summary>
#pragma warning disable CA1001 // See above: disposing it would only break a late caller.
internal sealed class AsyncLock
#pragma warning restore CA1001
{
    private readonly SemaphoreSlim _semaphore = new(1, 1);

    /// <summary>Waits for the lock, which is held until the result is disposed.</summary>
    /// <exception cref="OperationCanceledException">The call was cancelled first.</exception>
    public async ValueTask<Holder> AcquireAsync(CancellationToken cancellation = default)
    {
        await _semaphore.WaitAsync(cancellation);
        return new Holder(_semaphore);
    }

    /// <summary>Like <see cref="AcquireAsync"/>, but blocks the calling thread.</summary>
    public Holder Acquire()
    {
        _semaphore.Wait();
        return new Holder(_semaphore);
    }

    internal readonly struct Holder(SemaphoreSlim semaphore) : IDisposable
    {
        public void Dispose() => semaphore.Release();
    }
}
