using RaftCluster.Tests.EndToEnd.Cluster;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.EndToEnd;

/// <summary>Local and partial backups, while the only replica of some rows is down.</summary>
[Long]
public sealed class IncompleteBackupTests : ClusterTests, IDisposable
{
    private readonly TemporaryFolder _folder = new();

    private protected override string[] Options => ["--backup-folder", _folder.Sub("backups"), "--backup-every", "2s"];

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task Every_command_names_the_table_that_a_backup_lacks()
    {
        var created = await Cluster
            .Nodes[0]
            .Client.SendAsync(HttpMethod.Put, "/v1/tables/one", """{"leaderless":{"n":1}}""");
        Assert.Equal(201, created.Status);
        (await RunAsync("table", "placement", "one", "--wait")).Succeeds();
        await Cluster.Nodes[2].KillAsync();

        var file = _folder.Sub("local");
        await WarnsAsync("backup", "save", file, "--local");
        await WarnsAsync("backup", "verify", file);
        await WarnsAsync("backup", "restore", file, "--data", _folder.Sub("data"), "--node", "r1");

        var partial = Path.Combine(_folder.Sub("backups"), "partial");
        await Eventually.HoldsAsync(
            "a partial backup is saved",
            () => Directory.Exists(partial) && Directory.GetFiles(partial, "*.raftbackup").Length > 0
        );
        var newest = Directory.GetFiles(partial, "*.raftbackup").MaxBy(File.GetLastWriteTimeUtc)!;

        // The nodes soon expire their own file.
        var archive = Directory.CreateDirectory(_folder.Sub("copy")).FullName;
        var copy = Path.Combine(archive, Path.GetFileName(newest));
        File.Copy(newest, copy);
        var increment = await RunAsync("backup", "save", _folder.Sub("next"), "--since", copy);
        Assert.Contains("it is a partial backup", increment.Error, StringComparison.Ordinal);
        var revision = Path.GetFileNameWithoutExtension(copy).Split("-r")[^1];
        var undo = await RunAsync("undo", "--table", "one", "--archive", archive, "--to-revision", revision);
        Assert.Equal(4, undo.ExitCode);
        Assert.Contains("partial backup lacks the rows of one", undo.Error, StringComparison.Ordinal);
    }

    private async Task WarnsAsync(params string[] words)
    {
        var run = await RunAsync(words);
        run.Succeeds();
        Assert.Contains("too few replicas of one", run.Out + run.Error, StringComparison.Ordinal);
    }

    private Task<RaftctlRun> RunAsync(params string[] words) => RaftctlRun.OfAsync(Cluster.Nodes, words);
}
