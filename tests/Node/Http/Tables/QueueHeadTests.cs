using System.Text;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Indexes;
using RaftCluster.StateMachine.Storage;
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

    [Theory, Long, InlineData(1), InlineData(2), InlineData(3), InlineData(4)]
    public async Task Lists_equal_plain_scans_in_old_and_new_views(int seed)
    {
        const int keys = 1500;
        var random = new Random(seed);
        await using var node = await StartAsync();
        await node.FillAsync("r", keys, _ => "{}");
        List<IRowReader> views = [];
        for (var step = 0; step < 200; step++)
        {
            await (
                random.Next(50) switch
                {
                    0 => node.FillAsync("r", keys, _ => "{}"),
                    < 4 => node.SendAsync("DELETE", $"/v1/tables/t/rows?prefix=r&start=r{random.Next(300):d4}"),
                    < 14 => DeleteAsync(node, random.Next(keys), random.Next(1, 400)),
                    _ => node.RowAsync($"r{random.Next(keys):d4}", "{}"),
                }
            );
            views.Add(node.Store.Read());
            for (var read = 0; read < 3; read++)
            {
                var view = views[Math.Max(0, step - random.Next(8))];
                var (range, descending) = (new KeyRange(Bound(), Bound()), random.Next(2) == 0);
                Assert.Equal(
                    KeysOf(view.Range("t", range, view.Position.Revision, descending)),
                    KeysOf(view.List("t", range, view.Position.Revision, descending))
                );
            }
        }

        views.ForEach(view => view.Dispose());

        byte[] Bound() => random.Next(3) == 0 ? [] : Encoding.UTF8.GetBytes($"r{random.Next(keys):d4}");

        static string KeysOf(IEnumerable<Row> rows) =>
            string.Join(' ', rows.Select(row => Encoding.UTF8.GetString(row.Key.Span)));
    }

    private static Task<Answer> DeleteAsync(TestNode node, int first, int count) =>
        node.TransactAsync(
            Enumerable.Range(first, count).Select(at => $$"""{"op":"delete","table":"t","key":"r{{at:d4}}"}""")
        );
}
