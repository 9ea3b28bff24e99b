using System.Text.Json;
using Google.Protobuf;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Node.Operations.Retention;
using RaftCluster.Node.Tools.Offline;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Indexes;
using RaftCluster.StateMachine.Storage;
using RaftCluster.Tests.Node.Features.Backups;
using RaftCluster.Tests.Node.Features.Etcd;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.StateMachine;
using ExitCode = RaftCluster.Node.ExitCode;

namespace RaftCluster.Tests.Node.Tools.Offline;

/// <summary>The revisions that a restore or a recovery skips, and what readers are told of them.</summary>
public sealed class RevisionGapTests : IDisposable
{
    private const long Second = 1_000_000;

    private readonly TemporaryFolder _folder = new();

    // After RestoreTwiceAsync, the row has the values 1 to 4 at the revisions 1, 2, _first + 1 and _second + 1.
    private long _first;
    private long _second;

    private string Snapshot => _folder.Sub("snapshot");

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task Reads_and_feeds_inside_any_gap_are_compacted()
    {
        await using var node = await StartRestoredAsync();
        var client = new EtcdClient(node);

        foreach (var (lost, end) in new[] { (3, _first), (_first - 2, _first), (_first + 2, _second) })
        {
            string[] targets = [$"/v1/kv/a?rev={lost}", $"/v1/kv?rev={lost}", $"/v1/changes?from={lost + 1}"];
            foreach (var target in targets)
            {
                var answer = await node.GetAsync(target);
                Assert.Equal((410, end), (answer.Status, answer.Json.GetProperty("oldestRevision").GetInt64()));
            }

            var range = new RangeRequest { Key = ByteString.CopyFromUtf8("a"), Revision = lost };
            Assert.Equal(EtcdStatus.Compacted, await client.FailAsync("KV/Range", range));
            var ended = await WatchAsync(node, lost + 1);
            Assert.Equal((true, end), (ended.Canceled, ended.CompactRevision));
        }
    }

    [Fact]
    public async Task Time_between_the_last_restored_write_and_the_restore_is_compacted()
    {
        await using var node = await StartRestoredAsync();
        using var rows = node.Store.Read();
        var gap = rows.Gaps.Last;

        Assert.Equal(gap.After, (await AtAsync(gap.Time)).Json.GetProperty("revision").GetInt64());
        Assert.Equal(_second + 1, (await AtAsync(gap.End)).Json.GetProperty("revision").GetInt64());
        var lost = await AtAsync(gap.Time + 1);
        Assert.Equal((410, _second), (lost.Status, lost.Json.GetProperty("oldestRevision").GetInt64()));

        Task<Answer> AtAsync(long time) =>
            node.GetAsync($"/v1/tables?at={DateTime.UnixEpoch.AddTicks(time * TimeSpan.TicksPerMicrosecond):O}");
    }

    [Fact]
    public async Task Reader_at_the_restored_revision_continues_across_the_gaps()
    {
        await using var node = await StartRestoredAsync();

        using var feed = await FeedReader.OpenAsync(node.Http, "?from=3");

        Assert.Equal([$"{_first + 1}: update kv/a 2>3", $"{_second + 1}: update kv/a 3>4"], await feed.TakeAsync(2));
        Assert.Equal(_first + 1, (await WatchAsync(node, start: 3)).Events[0].Kv.ModRevision);
        Assert.Equal("2", (await node.GetAsync("/v1/kv/a?rev=2")).Text);
        Assert.Equal("2", (await node.GetAsync($"/v1/kv/a?rev={_first}")).Text);
    }

    [Fact]
    public async Task Watch_on_a_node_that_joins_later_learns_of_its_lost_place()
    {
        await RestoreTwiceAsync();
        await using var node = await TestNode.LeaderAsync();
        await node.PutAsync("other", "1");
        await using var stream = await OpenWatchAsync(node, start: 9);

        node.Consensus.SwitchTo(Snapshot);

        var ended = await stream.ReadAsync<WatchResponse>();
        Assert.Equal((true, _first), (ended.Canceled, ended.CompactRevision));
    }

    [Theory, InlineData(1, false), InlineData(2, true), InlineData(3, true)]
    public async Task Watch_after_a_write_that_was_left_out_is_compacted(long seen, bool isLost)
    {
        var data = _folder.Sub("data");
        await LostCluster.MakeAsync(data, "n1", term: 1, entries: 3);
        var end = await RunAsync(
            RecoverCommand.RunAsync,
            "--data",
            data,
            "--i-accept-data-loss",
            "--skip-entry",
            "2:1"
        );
        await using (var storage = await NodeStorage.OpenAsync(data, LostCluster.Members))
        {
            storage.Rows.Do(Entries.Put("a"));
            _ = storage.Rows.Checkpoint(Snapshot);
        }

        await using var node = await TestNode.LeaderAsync();
        node.Consensus.SwitchTo(Snapshot);

        Assert.Equal(isLost ? end : 0, (await WatchAsync(node, seen + 1)).CompactRevision);
    }

    [Fact]
    public async Task Retention_and_reports_count_no_gap()
    {
        await using var node = await StartRestoredAsync();
        using var rows = node.Store.Read();

        var floors = Enumerable
            .Range(0, 6)
            .Select(kept => Compaction.FloorOf(rows, [], new(Age: null, kept), DateTimeOffset.UtcNow));

        Assert.Equal([_second + 1, _first + 1, 2, 1, 0, 0], floors);
        var history = (await node.GetAsync("/v1/node")).Json.GetProperty("history");
        Assert.Equal(4, history.GetProperty("revision").GetInt64() - history.GetProperty("skipped").GetInt64());
    }

    [Fact]
    public async Task Lost_position_is_not_in_the_restored_timeline()
    {
        using var old = RowStore.Open(_folder.Sub("old"));
        old.Do(Entries.Put("a"));
        using var restored = await RestoreAsync(old, "first");
        old.Do(Entries.Put("lost"));

        Assert.Equal(PositionVerdict.Belongs, restored.Timelines.Judge(old.Timelines.At(1)));
        Assert.Equal(PositionVerdict.Lost, restored.Timelines.Judge(old.Timelines.At(2)));
    }

    [Fact]
    public async Task Restore_to_the_drop_of_a_table_removes_its_index_entries()
    {
        const string Definition = """{"columns":[{"name":"n","type":"number","nullable":true}]}""";
        var (full, more, data) = (_folder.Sub("full"), _folder.Sub("more"), _folder.Sub("data"));
        using var old = RowStore.Open(_folder.Sub("old"));
        old.Do(Entries.Put("t", Definition, table: SystemTables.Tables));
        old.Do(new Operation.DefineIndex("t", "i", ["n"], IsUnique: false));
        old.Do(Entries.Put("row", """{"n":1}""", table: "t"));
        var since = (await BackupFiles.FullAsync(old, _folder.Sub("copy"), full)).Revision;
        var drop = Transaction.Of(new Operation.Delete(SystemTables.Tables, Entries.Bytes("t")));
        old.DoEncoded(EntryCodec.EncodeTransaction(new Clearing(drop, "t", KeyRange.All, default)));
        await BackupFiles.IncrementAsync(old, since, more);

        string[] words = ["restore", full, more, "--to-revision", $"{since + 1}", "--node", "n1", "--data", data];
        _ = await RunAsync(BackupCommand.RunAsync, words);

        using var restored = RowStore.Open(Path.Combine(data, "store"));
        using var rows = restored.Read();
        var entries = Assert.Single(TableIndex.Of(rows, "t", since)).Entries;
        Assert.Equal((1, 0), (rows.Count(entries, KeyRange.All, since + 1), rows.SizeOf(entries).Rows));
    }

    [Theory]
    [InlineData(100)]
    [InlineData(Operation.Compact.HighestRaise)]
    public void A_second_restore_of_one_backup_passes_all_that_the_first_can_reach(long revision)
    {
        var saved = new DateTimeOffset(2030, 1, 1, 0, 0, 0, TimeSpan.Zero);
        var position = new AppliedPosition(1, 1, revision, default, saved.ToUnixTimeSeconds() * Second);

        var first = RevisionRaise.TargetOf(position, saved.AddSeconds(10));
        Assert.True(first >= revision + (10 * Second));
        Assert.True(RevisionRaise.TargetOf(position, saved.AddSeconds(15)) >= first + (5 * Second));
        Assert.True(
            RevisionRaise.TargetOf(position, DateTimeOffset.UnixEpoch.AddDays(1)) >= revision + (1000 * Second)
        );
        Assert.InRange(RevisionRaise.TargetOf(position, saved.AddYears(1000)), first, (1L << 53) - (1L << 50));
    }

    /// <summary>Runs a restore or a recovery, and returns the revision at which the cluster continues.</summary>
    private static async Task<long> RunAsync(
        Func<string[], TextWriter, TextWriter, Task<int>> run,
        params string[] words
    )
    {
        using var output = new StringWriter();
        using var error = new StringWriter();
        Assert.True(await run([.. words, "--json"], output, error) == ExitCode.Ok, error.ToString());
        return JsonElement.Parse(output.ToString()).GetProperty("raisedTo").GetInt64();
    }

    private static async Task<EtcdTestStream> OpenWatchAsync(TestNode node, long start)
    {
        var stream = await new EtcdClient(node).OpenAsync("Watch/Watch");
        var request = new WatchCreateRequest { Key = ByteString.CopyFromUtf8("a"), StartRevision = start };
        await stream.SendAsync(new WatchRequest { CreateRequest = request });
        Assert.True((await stream.ReadAsync<WatchResponse>()).Created);
        return stream;
    }

    private static async Task<WatchResponse> WatchAsync(TestNode node, long start)
    {
        await using var stream = await OpenWatchAsync(node, start);
        return await stream.ReadAsync<WatchResponse>();
    }

    private async Task<TestNode> StartRestoredAsync()
    {
        await RestoreTwiceAsync();
        var node = await TestNode.LeaderAsync();
        node.Consensus.SwitchTo(Snapshot);
        return node;
    }

    private async Task RestoreTwiceAsync()
    {
        using var old = RowStore.Open(_folder.Sub("old"));
        old.Do(Entries.Put("a", "1"));
        old.Do(Entries.Put("a", "2"));
        using var once = await RestoreAsync(old, "first");
        _first = once.Applied.Revision;
        once.DoEncoded(PutOf("3"), later: _first - once.Applied.Time);
        using var twice = await RestoreAsync(once, "second");
        _second = twice.Applied.Revision;
        twice.DoEncoded(PutOf("4"), later: _second - twice.Applied.Time);
        _ = twice.Checkpoint(Snapshot);

        static byte[] PutOf(string value) =>
            EntryCodec.EncodeTransaction(
                Transaction.Of(new Operation.Put("kv", Entries.Bytes("a"), Entries.Bytes(value), null))
            );
    }

    private async Task<RowStore> RestoreAsync(RowStore store, string name)
    {
        // Each backup has its own directory, so that the restore finds no other beside it.
        var (file, data) = (Path.Combine(_folder.Sub(name), "backup"), _folder.Sub($"{name}.data"));
        Directory.CreateDirectory(_folder.Sub(name));
        await BackupFiles.FullAsync(store, _folder.Sub($"{name}.copy"), file);
        _ = await RunAsync(BackupCommand.RunAsync, "restore", file, "--node", "n1", "--data", data);
        return RowStore.Open(Path.Combine(data, "store"));
    }
}
