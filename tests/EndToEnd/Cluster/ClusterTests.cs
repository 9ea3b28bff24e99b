namespace RaftCluster.Tests.EndToEnd.Cluster;

/// <summary>A test with a cluster of its own; when it fails, the nodes' logs come with it.</summary>
public abstract class ClusterTests : IAsyncLifetime
{
    private const int TailLines = 120;

    private TestCluster? _cluster;

    /// <summary>The cluster.</summary>
    private protected TestCluster Cluster => _cluster ?? throw new InvalidOperationException("not started yet");

    /// <summary>How many nodes the test needs.</summary>
    private protected virtual int Count => 3;

    /// <summary>Further options of every node.</summary>
    private protected virtual string[] Options => [];

    public async ValueTask InitializeAsync()
    {
        Assert.SkipWhen(
            !OperatingSystem.IsLinux() && TestContext.Current.Test!.Traits.ContainsKey("Tier"),
            "the slow tiers need Linux's tools and /proc"
        );
        _cluster = await StartClusterAsync();
    }

    public async ValueTask DisposeAsync()
    {
        GC.SuppressFinalize(this);
        if (_cluster is null)
        {
            return;
        }

        var failed = TestContext.Current.TestState?.Result == TestResult.Failed;
        if (failed)
        {
            TestContext.Current.TestOutputHelper?.WriteLine(_cluster.Logs(TailLines));
            KeepLogs(_cluster);
        }

        await EndClusterAsync(_cluster, failed);
    }

    private protected virtual Task<TestCluster> StartClusterAsync() => TestCluster.StartAsync(Count, Options);

    private protected virtual ValueTask EndClusterAsync(TestCluster cluster, bool failed) => cluster.DisposeAsync();

    private static void KeepLogs(TestCluster cluster)
    {
        if (Environment.GetEnvironmentVariable("RAFTCLUSTER_TEST_LOGS") is { Length: > 0 } folder)
        {
            var kept = Directory.CreateDirectory(Path.Combine(folder, Path.GetFileName(cluster.Folder)));
            foreach (var node in cluster.Nodes)
            {
                File.WriteAllText(Path.Combine(kept.FullName, $"{node.Id}.log"), node.Log.Tail(int.MaxValue));
            }
        }
    }
}
