using System.Security.Cryptography;
using RaftCluster.Tests.EndToEnd.Cluster;
using RaftCluster.Tests.EndToEnd.Writing;
using ExitCode = RaftCluster.Node.ExitCode;

namespace RaftCluster.Tests.EndToEnd;

/// <summary>A follower ends at one call to its disk. The others go on, and it comes back with everything.</summary>
[Long]
public sealed class DiskCallTests(SharedCluster shared) : SharedClusterTests(shared)
{
    // The log's files are 4 MiB then. All tests together write too little for a snapshot, whose calls would come
    // between the log's.
    private protected override string[] Options =>
        ["--snapshot-log", "16MiB", "--keep-log", "0", "--disk-reserve", "0", "--keep-history", "forever"];

    [Fact]
    public async Task A_failed_sync_ends_the_node_and_names_the_file()
    {
        var hurt = Cluster.Others(await Cluster.LeaderAsync()).First();
        var failing = await FailingSync.MakeAsync(NewFolder(), hurt.Id);
        Assert.Equal(0, await hurt.StopAsync());
        hurt.Start(failing.Environment);
        await hurt.ReadyAsync();
        await WriteAsync(10);

        await failing.BeginAsync();
        while (hurt.IsUp)
        {
            await WriteAsync(1);
        }

        Assert.Equal(ExitCode.Disk, await hurt.EndAsync());
        var said = hurt.Log.LastWords();
        Assert.Contains(Path.Combine(hurt.Settings.Data, "log"), said, StringComparison.Ordinal);
        Assert.Contains("failed: Input/output error. Check that file", said, StringComparison.Ordinal);
        await ComesBackAsync(hurt);
    }

    /// <summary>
    /// Everything before that call is there and nothing after it, as no kill at a moment of its own choosing has it.
    /// </summary>
    [Theory]
    [InlineData("write", "/log/", 5)]
    [InlineData("sync", "/log/", 5)]
    [InlineData("rename", "/log/", 1)]
    public async Task Node_killed_right_before_a_call_comes_back_with_everything(string call, string part, int number)
    {
        var hurt = Cluster.Others(await Cluster.LeaderAsync()).First();
        var crash = await CrashAtCall.MakeAsync(NewFolder(), hurt.Id);
        Assert.Equal(0, await hurt.StopAsync());
        hurt.Start(crash.Environment);
        await hurt.ReadyAsync();
        await WriteAsync(10);

        crash.Begin(call, part, number);
        while (hurt.IsUp)
        {
            await WriteAsync(1);
        }

        await hurt.EndAsync();
        Assert.Contains($"of {hurt.Settings.Data}{part}", crash.Met, StringComparison.Ordinal);
        await WriteAsync(10);
        await ComesBackAsync(hurt);
    }

    private string NewFolder() =>
        Directory.CreateDirectory(Path.Combine(Cluster.Folder, Path.GetRandomFileName())).FullName;

    private async Task WriteAsync(int count)
    {
        var leader = await Cluster.LeaderAsync();
        for (var i = 0; i < count; i++)
        {
            var (key, value) = (
                $"row/{Cluster.Ledger.Acknowledged}",
                Convert.ToBase64String(RandomNumberGenerator.GetBytes(24_000))
            );
            var result = await WriteResult.OfAsync(leader, key, value);
            Assert.True(result is WriteResult.Acknowledged, $"{result}");
            Cluster.Ledger.Add(key, value, result);
        }
    }

    private async Task ComesBackAsync(NodeProcess node)
    {
        node.Start();
        await node.ReadyAsync();
        Assert.Equal(Cluster.Ledger.Acknowledged, await Cluster.SameStateAsync(Cluster.Ledger.Acknowledged));
    }
}
