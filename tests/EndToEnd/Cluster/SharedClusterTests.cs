namespace RaftCluster.Tests.EndToEnd.Cluster;

/// <summary>
/// Tests that share the cluster of their class, one after the other: a start costs more than most tests. Each takes
/// names of its own for rows and locks, and may kill, pause and restart nodes; nobody joins, and nobody loses data.
/// </summary>
public abstract class SharedClusterTests(SharedCluster shared) : ClusterTests, IClassFixture<SharedCluster>
{
    private protected override Task<TestCluster> StartClusterAsync() => shared.OpenAsync(Count, Options);

    private protected override ValueTask EndClusterAsync(TestCluster cluster, bool failed) =>
        failed ? shared.DisposeAsync() : ValueTask.CompletedTask;
}

/// <summary>The cluster of a class. After a test that failed, the next one gets a new one.</summary>
public sealed class SharedCluster : IAsyncDisposable
{
    private TestCluster? _cluster;

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        if (_cluster is { } cluster)
        {
            _cluster = null;
            await cluster.DisposeAsync();
        }
    }

    internal async Task<TestCluster> OpenAsync(int count, string[] options)
    {
        if (_cluster is null)
        {
            return _cluster = await TestCluster.StartAsync(count, options);
        }

        _cluster.StartAll();
        await _cluster.ReadyAsync();
        return _cluster;
    }
}
