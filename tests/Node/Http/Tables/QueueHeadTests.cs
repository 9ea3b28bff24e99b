using RaftCluster.Node.Api;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Indexes;
using RaftCluster.StateMachine.Storage;
using RaftCluster.Tests.StateMachine;
using static RaftCluster.Tests.Node.Http.IndexedTable;

namespace RaftCluster.Tests.Node.Http;

/// <summary>Lists jump over removed rows, and over no others.</summary>
public sealed class QueueHeadTests
{
    [Theory, InlineData("limit=1"), InlineData("limit=1&order=desc"), InlineData("limit=1&index=n")]
    public async Task Poll_walks_through_deleted_rows_only_once(string poll)
    {
        await using var node = await StartAsync();
        await node.IndexAsync("n", unique: false, "n");
        await node.FillAsync("r", 1000, at => $$"""{"n":{{at}}}""");
        await DeleteAsync(node, 1, 999);

        Assert.Equal("r0000", await node.KeysAsync(poll));
        await node.RowAsync("r0500", """{"n":500}""");

        using var view = node.Store.Read();
        var table = poll.EndsWith('n') ? TableIndex.All(view).Single().Index.Entries : "t";
        var before = ScannedKeys.All;
        Assert.Equal(2, view.List(table, KeyRange.All, view.Position.Revision, descending: false).Count());
        Assert.InRange(ScannedKeys.All - before, 0, 10);
    }

    [Fact]
    public async Task Poll_jumps_also_behind_rows_that_are_stuck_at_the_front()
    {
        await using var node = await StartAsync();
        await node.FillAsync("r", 1000, at => $$"""{"n":{{at}}}""");
        await DeleteAsync(node, 50, 949);

        Assert.Equal("r0999", await node.KeysAsync("limit=1&where=n:gt:50"));

        using var view = node.Store.Read();
        var before = ScannedKeys.Tombstones;
        Assert.Equal(51, view.List("t", KeyRange.All, view.Position.Revision, descending: false).Count());
        Assert.Equal(before, ScannedKeys.Tombstones);
    }

    [Fact]
    public async Task First_list_after_a_large_delete_reads_none_of_its_rows()
    {
        await using var node = await StartAsync();
        await node.FillAsync("r", 1200, _ => "{}");

        await node.SendAsync("DELETE", "/v1/tables/t/rows?prefix=r&end=r1199");

        using var view = node.Store.Read();
        var before = ScannedKeys.All;
        Assert.Single(view.List("t", KeyRange.All, view.Position.Revision, descending: false));
        Assert.InRange(ScannedKeys.All - before, 0, 10);
    }

    [Theory, InlineData("asc", "a"), InlineData("desc", "z")]
    public async Task Poll_walks_through_stale_entries_only_once(string order, string head)
    {
        await using var node = await StartWithStaleEntriesAsync(unique: false);

        Assert.Equal(head, await node.KeysAsync($"limit=1&index=n&order={order}"));

        using var view = node.Store.Read();
        var entries = TableIndex.All(view).Single().Index.Entries;
        var before = ScannedKeys.All;
        Assert.Equal(2, view.List(entries, KeyRange.All, view.Position.Revision, descending: false).Count());
        Assert.InRange(ScannedKeys.All - before, 0, 10);
    }

    [Theory, InlineData(false, "r0500"), InlineData(true, "r0500"), InlineData(true, "other")]
    public async Task Skipped_entry_returns_with_a_row_and_the_others_are_swept(bool unique, string key)
    {
        await using var node = await StartWithStaleEntriesAsync(unique);
        Assert.Equal("a z", await node.KeysAsync("index=n"));

        await node.RowAsync(key, """{"n":500}""");

        Assert.Equal($"a {key} z", await node.KeysAsync("index=n"));
        await node.FinishAsync();
        await node.AssertVerifiedAsync("n");
        Assert.Equal($"a {key} z", await node.KeysAsync("index=n"));
    }

    [Fact]
    public async Task Entries_outside_the_keys_of_one_list_stay_for_the_next()
    {
        await using var node = await StartWithStaleEntriesAsync(unique: false);
        await node.RowAsync("m", """{"n":500}""");

        Assert.Equal("", await node.KeysAsync("index=n&prefix=r"));

        Assert.Equal("a m z", await node.KeysAsync("index=n"));
    }

    [Fact]
    public async Task Slow_scan_still_marks_the_entries_that_the_sweep_has_left()
    {
        await using var node = await StartWithStaleEntriesAsync(unique: false);
        var scan = BeginScan(node);
        await using var builder = new IndexBuilder(node.Services);
        await builder.StepAsync(TestContext.Current.CancellationToken);
        await builder.StepAsync(TestContext.Current.CancellationToken);
        Assert.Equal("a", await node.KeysAsync("index=n&where=n:lt:260"));

        using var view = node.Store.Read();
        Assert.Equal(2, scan(view));

        var entries = TableIndex.All(view).Single().Index.Entries;
        Assert.Equal(2, view.List(entries, KeyRange.All, view.Position.Revision, descending: false).Count());
    }

    [Fact]
    public async Task Reads_of_an_old_revision_hide_no_row_in_a_newly_opened_store()
    {
        using var files = new TemporaryFolder();
        await using var node = await StartWithStaleEntriesAsync(unique: false);
        var old = node.Store.Applied.Revision;
        var scan = BeginScan(node);
        await node.RowAsync("r0500", """{"n":500}""");
        node.Store.Checkpoint(files.Sub("snapshot"));
        node.Consensus.SwitchTo(files.Sub("snapshot"));

        Assert.Equal("a z", await node.KeysAsync($"index=n&rev={old}"));
        using var view = node.Store.Read();
        Assert.Equal(2, scan(view));

        Assert.Equal("a r0500 z", await node.KeysAsync("index=n"));
    }

    [Theory, Long, InlineData(1), InlineData(2), InlineData(3), InlineData(4)]
    public async Task Lists_by_a_stale_index_equal_those_by_key(int seed)
    {
        var random = new Random(seed);
        await using var node = await StartWithStaleEntriesAsync(unique: seed % 2 == 0);
        await using var builder = new IndexBuilder(node.Services);
        List<long> revisions = [];
        for (var step = 0; step < 200; step++)
        {
            var number = random.Next(1500);
            await (
                random.Next(20) switch
                {
                    0 => node.FillAsync("r", 1500, at => $$"""{"n":{{at}}}"""),
                    < 4 => node.SendAsync("DELETE", $"/v1/tables/t/rows?prefix=r&start=r{number / 5:d4}"),
                    < 6 => DeleteAsync(node, number, 200),
                    < 10 => builder.StepAsync(TestContext.Current.CancellationToken),
                    _ => node.RowAsync($"r{number:d4}", $$"""{"n":{{number}}}"""),
                }
            );
            revisions.Add(node.Store.Applied.Revision);
            foreach (var revision in (long[])[revisions[Math.Max(0, step - random.Next(8))], revisions[^1]])
            {
                var order = random.Next(2) == 0 ? "asc" : "desc";
                var query = $"limit=20&order={order}&rev={revision}&where=n:gt:{random.Next(-500, 1500)}";
                Assert.Equal(await node.KeysAsync(query), await node.KeysAsync($"{query}&index=n"));
            }
        }

        await node.FinishAsync();
        await node.AssertVerifiedAsync("n");
    }

    [Theory, InlineData("asc", "a z"), InlineData("desc", "z a")]
    public async Task Old_revision_walks_through_swept_entries_only_once(string order, string keys)
    {
        await using var node = await StartWithStaleEntriesAsync(unique: false);
        var old = node.Store.Applied.Revision;
        node.Store.Settle(long.MaxValue, long.MaxValue, TestContext.Current.CancellationToken);
        await node.FinishAsync();

        Assert.Equal(keys, await node.KeysAsync($"index=n&order={order}&rev={old}"));

        using var view = node.Store.Read();
        var entries = TableIndex.All(view).Single().Index.Entries;
        Assert.True(view.WasCleared("t", "r0500"u8, since: old - 1, clearedAt: old));
        Assert.Equal(2, view.List(entries, KeyRange.All, old, descending: false).Count());
        Assert.Equal(1202, view.Count(entries, KeyRange.All, old));
        Assert.Equal(1202, view.List(entries, KeyRange.All, old - 1, descending: false).Count());
    }

    [Fact]
    public async Task First_list_at_an_old_revision_leaves_out_only_stale_entries()
    {
        await using var node = await StartWithStaleEntriesAsync(unique: false);
        var old = node.Store.Applied.Revision;
        await node.SendAsync("DELETE", "/v1/tables/t/rows/a");
        await node.FinishAsync();

        using var view = node.Store.Read();
        var entries = TableIndex.All(view).Single().Index.Entries;
        Assert.Equal(2, view.List(entries, KeyRange.All, old, descending: false).Count());

        await node.FillAsync("s", 1200, at => $$"""{"n":{{at}}}""");
        await node.SendAsync("DELETE", "/v1/tables/t/rows?all=true");
        await node.FinishAsync();
        Assert.Equal("a z", await node.KeysAsync($"index=n&rev={old}"));
    }

    /// <summary>The index <c>n</c> has the rows a and z, and the entries of a large delete between them.</summary>
    private static async Task<TestNode> StartWithStaleEntriesAsync(bool unique)
    {
        var node = await StartAsync();
        await node.IndexAsync("n", unique, "n");
        await node.TransactAsync(PutOf("a", """{"n":-1}"""), PutOf("z", """{"n":9999}"""));
        await node.FillAsync("r", 1200, at => $$"""{"n":{{at}}}""");
        await node.SendAsync("DELETE", "/v1/tables/t/rows?prefix=r");
        return node;
    }

    /// <summary>Begins a list by the index. The result counts its rows in a later view, as a next slice does.</summary>
    private static Func<IRowReader, int> BeginScan(TestNode node)
    {
        using var first = node.Store.Read();
        var revision = first.Position.Revision;
        Assert.Null(IndexScan.Choose(first, revision, new() { Table = "t", Index = "n" }, filter: null, out var scan));
        return view => scan!.Read(view, KeyRange.All, revision, descending: false).Count(row => !row.Key.IsEmpty);
    }

    private static Task<Answer> DeleteAsync(TestNode node, int first, int count) =>
        node.TransactAsync(
            Enumerable.Range(first, count).Select(at => $$"""{"op":"delete","table":"t","key":"r{{at:d4}}"}""")
        );
}
