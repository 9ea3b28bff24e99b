using RaftCluster.Node;
using RaftCluster.Tests.EndToEnd.Cluster;

namespace RaftCluster.Tests.EndToEnd.Files;

/// <summary>An operator's mistakes with the files of a node, which has the only copy of its rows.</summary>
public sealed class LostFileTests : ClusterTests
{
    private protected override int Count => 1;

    private protected override string[] Options => SweptCluster.Options;

    private NodeProcess Only => Cluster.Nodes[0];

    private string Data => Only.Settings.Data;

    [Fact, Essential]
    public async Task Files_deleted_while_in_use_cost_no_row_in_a_later_crash()
    {
        var rows = await WriteAsync();
        string[] small = ["identity.json", "configuration", "log/vote"];

        Only.Pause();
        Array.ForEach(small, name => File.Delete(Path.Combine(Data, name)));
        Array.ForEach(Directory.GetFiles(Data, "*.log", SearchOption.AllDirectories), File.Delete);
        Directory.Delete(Path.Combine(Data, "leaderless", "log"), recursive: true);
        Only.Resume();

        string[] expected = [.. small, "log/0000000000000002.log", "leaderless/log/0000000000000002.log"];
        await Eventually.HoldsAsync(
            "it has new files",
            () => expected.All(name => File.Exists(Path.Combine(Data, name)))
        );
        await rows.WriteAsync(Only, "after");
        var metrics = await KnownRows.TrySendAsync(Only, "/metrics");
        Assert.Contains("raftcluster_scrub_damaged 1", metrics!.Text, StringComparison.Ordinal);
        await Cluster.RestartAllAsync();
        await rows.RequireAsync(Only);
    }

    [Fact, Essential]
    public Task Data_directory_that_takes_the_nodes_path_stays_unchanged() => ExchangeAsync(Data);

    [Theory, Long]
    [InlineData("log")]
    [InlineData("store")]
    [InlineData("leaderless")]
    public Task Subdirectory_that_takes_its_path_stays_unchanged(string name) =>
        ExchangeAsync(Path.Combine(Data, name));

    [Fact, Essential]
    public async Task Failed_start_leaves_all_rows_for_the_next_one()
    {
        var swept = new SweptCluster(Cluster, Victims.SingleNode);
        await swept.PrepareAsync();

        Assert.Equal("exits", await swept.RunAsync("store/CURRENT", FileFault.Missing, isRunning: false));
        Assert.Equal("exits", await swept.RunAsync("store/MANIFEST-N", FileFault.Truncated, isRunning: false));
        Assert.Equal("exits", await swept.RunAsync("configuration", FileFault.OlderCopy, isRunning: false));
    }

    [Fact, Long]
    public async Task Second_process_is_rejected_also_without_the_lock_file()
    {
        File.Delete(Path.Combine(Data, "lock"));
        await using var second = new NodeProcess(Only.Settings);

        second.Start();

        Assert.Equal(ExitCode.DataFolder, await second.EndAsync());
        Assert.Contains($"is in use by process {Only.ProcessId}", second.Log.LastWords(), StringComparison.Ordinal);
    }

    private async Task<KnownRows> WriteAsync()
    {
        var rows = new KnownRows();
        await KnownRows.CreateTableAsync(Only);
        await rows.WriteAsync(Only, "before");
        return rows;
    }

    private async Task ExchangeAsync(string directory)
    {
        var rows = await WriteAsync();
        var (other, original) = (Path.Combine(Cluster.Folder, "other"), Path.Combine(Cluster.Folder, "original"));
        Assert.Equal(0, await Only.StopAsync());
        FileFaults.Copy(directory, other);
        Only.Start();
        await rows.WriteAsync(Only, "later");

        Only.Pause();
        FileFault.OlderCopy.Inject(directory, other, original);
        Only.Resume();

        // Until it notices, a new leaderless table makes the node flush its rows.
        _ = await KnownRows.TrySendAsync(Only, "/v1/tables/more", """{"leaderless":{}}""");
        Assert.Equal(ExitCode.DataFolder, await Only.EndAsync());
        Assert.Contains(directory, Only.Log.LastWords(), StringComparison.Ordinal);
        Assert.Equal(FileFaults.ContentOf(other), FileFaults.ContentOf(directory));

        FileFaults.Delete(directory);
        Directory.Move(original, directory);
        Only.Start();
        await rows.RequireAsync(Only);
    }
}
