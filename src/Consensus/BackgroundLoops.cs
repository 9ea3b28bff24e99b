namespace RaftCluster.Node;

/// <summary>
/// The background loops of one owner. Disposing cancels them and waits for their end, so the owner does that before it
/// releases what they use. It may be disposed twice, and <see cref="Token"/> stays usable afterwards.
/// </summary>
internal sealed class BackgroundLoops : IAsyncDisposable
{
    // It has no timer, and is never disposed, because a late request may still read its token.
    private readonly CancellationTokenSource _stopping = new();
    private Task _running = Task.CompletedTask;

    public CancellationToken Token => _stopping.Token;

    public bool IsStopping => _stopping.IsCancellationRequested;

    /// <summary>Starts a loop on the caller's thread. A cancellation by its token is no failure.</summary>
    public BackgroundLoops Start(string name, OnFailure onFailure, Func<CancellationToken, Task> work) =>
        Add(BackgroundTasks.RunAsync(name, onFailure, work, Token));

    /// <summary>Adds work that <see cref="BackgroundTasks"/> watches, and that <see cref="Token"/> ends.</summary>
    public BackgroundLoops Add(Task watched)
    {
        _running = Task.WhenAll(_running, watched);
        return this;
    }

    /// <summary>Cancels the loops, and does not wait for them.</summary>
    public void Cancel() => _stopping.Cancel();

    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        await _running;
    }
}
