using RaftCluster.Node;
using RaftCluster.Tests.EndToEnd.Cluster;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.EndToEnd.Files;

/// <summary>An operator's mistakes with the files of a node, which has the only copy of its rows.</summary>
public sealed class LostFileTests : ClusterTests
{
    private protected override int Count => 1;

    private protected override string[] Options =>
        ["--snapshot-log", "1MiB", "--keep-log", "0", "--scrub-interval", "1s"];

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

    [Theory, Long, InlineData("log/N.log"), InlineData("leaderless/log/N.log")]
    public async Task Corrupt_log_is_replaced_so_a_crash_loses_no_later_write(string kind)
    {
        var rows = await WriteAsync();
        var segment = FileKinds.In(Data)[kind];

        BitRot.Flip(segment, 10_000);

        await Eventually.HoldsAsync("the segment is dropped", () => !File.Exists(segment));
        await rows.WriteAsync(Only, "after");
        await Cluster.RestartAllAsync();
        await rows.RequireAsync(Only);
    }

    [Theory, Long]
    [InlineData("store", "/v1/kv/new", KnownRows.Table + "/rows/new")]
    [InlineData("leaderless/rows", KnownRows.Table + "/rows/new", "/v1/kv/new")]
    public async Task Corrupt_store_rejects_its_writes_until_the_file_is_back(string store, string own, string other)
    {
        var rows = await WriteAsync();
        var (file, saved) = (Path.Combine(Data, store, "CURRENT"), Path.Combine(Cluster.Folder, "saved"));

        File.Move(file, saved);

        await Only.SaysAsync("(scrub) found");
        var rejected = await Only.Client.SendAsync(HttpMethod.Put, own, "{}");
        Assert.Equal(("too-few-copies", "not-applied"), (rejected.Code, rejected.Outcome));
        Assert.InRange((await Only.Client.SendAsync(HttpMethod.Put, other, "{}")).Status, 200, 201);
        await rows.RequireAsync(Only);
        File.Move(saved, file);
        await rows.WriteAsync(Only, "after");
    }

    [Fact, Long]
    public async Task Read_of_a_corrupt_row_fails_alone_and_stops_writes()
    {
        await CorruptMiddleRowAsync();

        Assert.Equal(500, (await Only.Client.GetAsync("c")).Status);
        Assert.Equal(200, (await Only.Client.GetAsync("a")).Status);
        Assert.Equal(200, (await Only.Client.SendAsync(HttpMethod.Get, "/v1/kv?limit=9", null)).Status);
        Assert.Equal("internal", (await Only.Client.SendAsync(HttpMethod.Get, "/v1/kv?start=c", null)).Code);
        await Only.SaysAsync("(scrub) found");
        Assert.Equal("too-few-copies", (await Only.Client.PutAsync("f", "1")).Code);
        Assert.Equal("too-few-copies", (await Only.Client.PutAsync("f", "1", ("Idempotency-Key", "new"))).Code);
    }

    [Fact, Long]
    public async Task Corrupt_store_rejects_fresh_reads_while_an_expiry_is_due()
    {
        var learner = await Cluster.JoinAsync(Only, "--promote", "never");
        var (file, saved) = (Path.Combine(Data, "store", "CURRENT"), Path.Combine(Cluster.Folder, "saved"));
        await Only.Client.PutAsync("kept", "1");
        Assert.Equal(201, (await Only.Client.SendAsync(HttpMethod.Put, "/v1/kv/code?ttl=10s", "1")).Status);

        File.Move(file, saved);

        await Only.SaysAsync("(scrub) found");
        await Eventually.HoldsAsync("the row is due", async () => (await Only.Client.GetAsync("code")).Status != 200);
        foreach (var client in new[] { Only.Client, learner.Client })
        {
            Assert.Equal("too-few-copies", (await client.GetAsync("code")).Code);
            Assert.Equal("too-few-copies", (await client.SendAsync(HttpMethod.Get, "/v1/leases", null)).Code);
            Assert.Equal("too-few-copies", (await client.PutAsync("a", "1")).Code);
            Assert.Equal(200, (await client.SendAsync(HttpMethod.Get, "/v1/tables", null)).Status);
            Assert.Equal(200, (await client.GetAsync("kept", ("Raft-Consistency", "local"))).Status);
            await Eventually.HoldsAsync(
                "a local read hides the row",
                async () => (await client.GetAsync("code", ("Raft-Consistency", "local"))).Status == 404
            );
        }

        File.Move(saved, file);
        await Eventually.HoldsAsync("the row expires", async () => (await Only.Client.GetAsync("code")).Status == 404);
    }

    [Fact, Long]
    public async Task Task_that_reads_a_corrupt_row_leaves_the_only_voter_running()
    {
        await CorruptMiddleRowAsync("--scrub-interval", "off");

        var defined = await Only.Client.SendAsync(HttpMethod.Put, "/v1/subscriptions/all", """{"from":0}""");

        Assert.Equal(201, defined.Status);
        await Only.SaysAsync("a read found corruption");
        await Only.SaysAsync("(scrub) found");
        Assert.Equal(200, (await Only.Client.GetAsync("a")).Status);
    }

    [Fact, Long]
    public async Task Node_without_its_leaderless_rows_starts_only_when_told_to()
    {
        await WriteAsync();
        await Only.StopAsync();
        FileFaults.Delete(Path.Combine(Data, "leaderless"));

        Only.Start();

        Assert.Equal(ExitCode.Corrupt, await Only.EndAsync());
        Assert.Contains($"delete {Data}/leaderless.made", Only.Log.LastWords(), StringComparison.Ordinal);
        File.Delete(Path.Combine(Data, "leaderless.made"));
        Only.Start();
        var rows = new KnownRows();
        await rows.WriteAsync(Only, "after");
        await rows.RequireAsync(Only);
    }

    [Fact, Essential]
    public async Task Node_whose_leaderless_rows_do_not_open_exits_until_they_are_back()
    {
        var rows = await WriteAsync();
        await Only.StopAsync();
        var file = Path.Combine(Data, "leaderless", "rows", "CURRENT");
        var intact = File.ReadAllBytes(file);
        File.WriteAllBytes(file, intact[..^1]);

        Only.Start();

        Assert.Equal(ExitCode.Corrupt, await Only.EndAsync());
        Assert.Contains(Path.Combine(Data, "leaderless"), Only.Log.LastWords(), StringComparison.Ordinal);
        File.WriteAllBytes(file, intact);
        Only.Start();
        await rows.RequireAsync(Only);
    }

    [Theory, Long, InlineData(1, 200), InlineData(2, 404)]
    public async Task Leaderless_table_after_a_skipped_entry_needs_its_revision(int revisions, int status)
    {
        await Only.Client.PutAsync("skipped", "1");
        var entry = (await Only.ViewAsync())!.Applied;
        await WriteAsync();
        await Only.StopAsync();

        await SweptCluster.RecoverAsync([Only], "--skip-entry", $"{entry}:{revisions}", "--accept-empty-tables");

        Only.Start();
        await new KnownRows().WriteAsync(Only, "after");
        Assert.Equal(404, (await Only.Client.GetAsync("skipped")).Status);
        Assert.Equal(
            status,
            (await Only.Client.SendAsync(HttpMethod.Get, $"{KnownRows.Table}/rows/before", null)).Status
        );
        var saved = string.Concat(Directory.GetFiles(Data, "leaderless.lost-*.json").Select(File.ReadAllText));
        Assert.Equal(status == 404, saved.Contains("before", StringComparison.Ordinal));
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

    [Theory, Long, InlineData(false), InlineData(true)]
    public async Task Backup_that_finds_corruption_leaves_the_only_voter_running(bool isScheduled)
    {
        var rows = await WriteAsync();
        await Only.StopAsync();
        var store = Path.Combine(Data, "store");
        string[] schedule = isScheduled ? ["--backup-folder", Path.Combine(Cluster.Folder, "backups")] : [];
        if (isScheduled)
        {
            BitRot.FlipRows(store, 0.5);
        }

        Only.StartWith(["--scrub-interval", "off", .. schedule]);
        await Only.ReadyAsync();
        if (!isScheduled)
        {
            await rows.RequireAsync(Only);
            Array.ForEach(Directory.GetFiles(store, "*.sst"), File.Delete);
            Assert.Equal("backup-failed", (await Only.Client.SendAsync(HttpMethod.Get, "/v1/snapshot", null)).Code);
            await rows.RequireAsync(Only);
        }

        await Only.SaysAsync("(scrub) found");
        Assert.Equal("too-few-copies", (await Only.Client.PutAsync("new", "1")).Code);
    }

    [Theory, Long, InlineData("log"), InlineData("leaderless/log")]
    public async Task Deleted_target_of_a_linked_log_is_created_again(string name)
    {
        var rows = await WriteAsync();
        await Only.StopAsync();
        var (link, target) = (Path.Combine(Data, name), Path.Combine(Cluster.Folder, "target"));
        Directory.Move(link, target);
        Directory.CreateSymbolicLink(link, Path.GetRelativePath(Path.GetDirectoryName(link)!, target));
        Only.Start();
        await rows.RequireAsync(Only);

        Only.Pause();
        Directory.Delete(target, recursive: true);
        Only.Resume();

        await Only.SaysAsync("It is part of a write-ahead log");
        await rows.WriteAsync(Only, "after");
        Assert.Equal(1, (await KnownRows.MetricsAsync(Only))("scrub_damaged"));
        await Only.StopAsync();
        Only.Start();
        await rows.RequireAsync(Only);
    }

    [Fact, Long]
    public async Task Start_deletes_only_the_nodes_own_leftovers()
    {
        await Only.StopAsync();
        string[] foreign = ["store.bak", "store.20270101", "store.1.old", "copy.mine"];
        string[] all = [.. foreign, "store.7", "copy.1", "copy.2.tmp"];
        Array.ForEach(all, name => Directory.CreateDirectory(Path.Combine(Data, name)));

        Only.Start();
        await Only.ReadyAsync();

        Assert.Equal(foreign, all.Where(name => Directory.Exists(Path.Combine(Data, name))));
    }

    private async Task CorruptMiddleRowAsync(params string[] options)
    {
        var random = new Random(1);
        foreach (var key in (string[])["a", "b", "c", "d", "e"])
        {
            Assert.Equal(201, (await Only.Client.PutAsync(key, random.GetHexString(50_000))).Status);
        }

        await Only.StopAsync();
        Only.StartWith(options is [] ? Options : options);
        await Only.ReadyAsync();
        BitRot.FlipRows(Path.Combine(Data, "store"), 0.5);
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
