using RaftCluster.Client;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Integrations;

/// <summary>Each test has a node in this process, and a client that outwaits a machine that stands still.</summary>
public abstract class NodeTests : IAsyncLifetime
{
    private TestNode _node = null!;

    protected static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    protected static TimeSpan Hour => TimeSpan.FromHours(1);

    protected RaftClusterClient Client { get; private set; } = null!;

    protected RaftClusterOptions ClientOptions => new() { Endpoints = [Url], Patience = TimeSpan.FromMinutes(4) };

    protected Uri Url => _node.Self.Url;

    private protected TestNode Leader => _node;

    public async ValueTask InitializeAsync()
    {
        _node = await TestNode.LeaderAsync();
        Client = new RaftClusterClient(ClientOptions);
    }

    public virtual async ValueTask DisposeAsync()
    {
        GC.SuppressFinalize(this);
        Client.Dispose();
        await _node.DisposeAsync();
    }

    /// <summary>Runs an endless loop until a check has passed. A failure of the loop ends the wait.</summary>
    protected static async Task RunUntilAsync(Func<CancellationToken, Task> loop, Func<Task> check)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(Cancellation);
        var running = loop(stop.Token);
        try
        {
            await await Task.WhenAny(running, check());
        }
        finally
        {
            await stop.CancelAsync();
        }

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => running);
    }

    /// <summary>Builds indexes until the result is disposed.</summary>
    protected IAsyncDisposable BuildIndexes()
    {
        var builder = new RaftCluster.Node.Api.IndexBuilder(_node.Services);
        builder.Start();
        return builder;
    }

    protected Task<PutResult> PutAsync(string key, string value, string? type = null) =>
        Client.PutAsync(key, System.Text.Encoding.UTF8.GetBytes(value), new() { ContentType = type }, Cancellation);
}
