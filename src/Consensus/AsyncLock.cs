namespace RaftCluster.Node.Consensus;

/// <summary>
/// A lock for asynchronous code. Nobody disposes of it: a late caller while the node stops still finds it usable. (A
/// <see cref="SemaphoreSlim"/> whose wait handle nobody asks for holds nothing that must be let go.)
/// </summary>
#pragma warning disable CA1001 // See above: disposing it would only break a late comer.
internal sealed class AsyncLock
#pragma warning restore CA1001
{
    private readonly SemaphoreSlim _one = new(1, 1);

    /// <summary>Waits for the lock, which is held until the result is disposed.</summary>
    /// <exception cref="OperationCanceledException">The call was cancelled first.</exception>
    public async ValueTask<Holder> TakeAsync(CancellationToken cancellation = default)
    {
        await _one.WaitAsync(cancellation).ConfigureAwait(false);
        return new Holder(_one);
    }

    /// <summary>As <see cref="TakeAsync"/>, for a thread that may wait.</summary>
    public Holder Take()
    {
        _one.Wait();
        return new Holder(_one);
    }

    /// <summary>The lock, held; disposing of this releases it.</summary>
    internal readonly struct Holder(SemaphoreSlim one) : IDisposable
    {
        /// <inheritdoc/>
        public void Dispose() => one.Release();
    }
}
