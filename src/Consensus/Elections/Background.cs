namespace RaftCluster.Node.Consensus.Elections;

/// <summary>Something that goes on beside everything else, from its start until it is done or the node stops.</summary>
internal abstract class Background(string name) : IAsyncDisposable
{
    private readonly CancellationTokenSource _stopping = new();
    private Task _running = Task.CompletedTask;

    /// <summary>Begins.</summary>
    public void Start() => _running = BackgroundTasks.RunAsync(name, OnFailure.EndNode, RunAsync, _stopping.Token);

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        if (!_stopping.IsCancellationRequested)
        {
            await _stopping.CancelAsync().ConfigureAwait(false);
            await _running.ConfigureAwait(false);
        }
    }

    /// <summary>What it does.</summary>
    /// <param name="token">Cancelled when the node stops.</param>
    protected abstract Task RunAsync(CancellationToken token);
}
