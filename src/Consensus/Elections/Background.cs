namespace RaftCluster.Node.Consensus.Elections;

/// <summary>
/// The base class of a background task of consensus, which runs from <see cref="Start"/> until it finishes or the node
/// stops. An unexpected exception in it ends the node.
/// </summary>
internal abstract class Background(string name) : IAsyncDisposable
{
    private readonly CancellationTokenSource _stopping = new();
    private Task _running = Task.CompletedTask;

    public void Start() => _running = BackgroundTasks.RunAsync(name, OnFailure.EndNode, RunAsync, _stopping.Token);

    public async ValueTask DisposeAsync()
    {
        if (!_stopping.IsCancellationRequested)
        {
            await _stopping.CancelAsync();
            await _running;
        }
    }

    protected abstract Task RunAsync(CancellationToken token);
}
