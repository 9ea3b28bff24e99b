namespace RaftCluster.Node.Consensus.Elections;

/// <summary>
/// The base class of a background task of consensus, which runs from <see cref="Start"/> until it finishes or the node
/// stops. An unexpected exception in it ends the node.
/// </summary>
internal abstract class Background(string name) : IAsyncDisposable
{
    private readonly BackgroundLoops _loops = new();

    public void Start() => _loops.Start(name, OnFailure.EndNode, RunAsync);

    public ValueTask DisposeAsync() => _loops.DisposeAsync();

    protected abstract Task RunAsync(CancellationToken token);
}
