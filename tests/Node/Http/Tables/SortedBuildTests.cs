using Microsoft.Extensions.Time.Testing;
using RaftCluster.Node.Api;
using RaftCluster.StateMachine.Indexes;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Node.Http;

public sealed class SortedBuildTests
{
    private const int Rows = SortedBuild.EntriesPerStep * 7 / 2;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory, InlineData(1), InlineData(2), InlineData(3), InlineData(4)]
    public async Task Build_misses_no_write_before_or_after_the_leader_reads(int seed)
    {
        var random = new Random(seed);
        using var files = new TemporaryFolder();
        await using var node = await StartAsync(unique: seed % 2 == 0);
        await using var builder = new IndexBuilder(node.Services);
        var (step, fresh) = (0, Rows);

        do
        {
            await WriteAsync();
            node.Consensus.BeforeProposal = async () =>
            {
                await WriteAsync();
                if (++step == seed)
                {
                    // Like a restart, this loses what the store knew of those writes.
                    node.Store.Checkpoint(files.Sub("copy"));
                    node.Consensus.SwitchTo(files.Sub("copy"));
                }
            };
        } while (await builder.StepAsync(Cancellation));

        await node.AssertVerifiedAsync("u");

        async Task WriteAsync()
        {
            node.Consensus.BeforeProposal = null;
            for (var write = 0; write < 10; write++)
            {
                await node.RowAsync($"r{random.Next(Rows):d4}", $$"""{"u":"{{++fresh}}"}""");
                await node.SendAsync("DELETE", $"/v1/tables/t/rows/r{random.Next(Rows):d4}");
            }
        }
    }

    [Fact]
    public async Task Build_takes_one_step_a_second_while_compactions_are_behind()
    {
        var time = new FakeTimeProvider(DateTimeOffset.UtcNow);
        await using var node = await StartAsync(unique: false, time);
        node.Store.Rocks.SetOption("disable_auto_compactions", "true");
        while (!node.Store.HasCompactionDebt)
        {
            await node.PutAsync("a", "1");
            node.Store.Flush();
        }

        var (steps, seconds) = (0, 0);
        node.Consensus.BeforeProposal = () => Task.FromResult(Interlocked.Increment(ref steps));
        await using var builder = new IndexBuilder(node.Services);
        builder.Start();
        await Eventually.HoldsAsync("the build has begun", () => Volatile.Read(ref steps) > 0);
        await Eventually.HoldsAsync(
            "the build has taken three steps",
            () =>
            {
                Assert.InRange(Volatile.Read(ref steps), 1, 1 + seconds++);
                time.Advance(TimeSpan.FromSeconds(1));
                return Volatile.Read(ref steps) >= 3;
            }
        );
    }

    [Fact]
    public async Task Step_adds_no_entry_for_a_row_that_a_large_delete_has_removed()
    {
        await using var node = await StartAsync(unique: true);
        await using var builder = new IndexBuilder(node.Services);
        node.Consensus.BeforeProposal = async () =>
        {
            node.Consensus.BeforeProposal = null;
            await node.SendAsync("DELETE", "/v1/tables/t/rows?prefix=r&start=r0001");
        };

        await builder.StepAsync(Cancellation);

        Assert.Equal(1, await EntriesAsync(node));
    }

    [Fact]
    public async Task Build_continues_after_a_low_disk_and_under_a_new_leader()
    {
        await using var node = await StartAsync(unique: true);
        await using var first = new IndexBuilder(node.Services);
        await node.StopSortingAsync(first);
        await first.StepAsync(Cancellation);
        await using var second = new IndexBuilder(node.Services);
        await second.StepAsync(Cancellation);
        Assert.Equal(IndexBuilder.KeysPerStep + SortedBuild.EntriesPerStep, await EntriesAsync(node));
        var revision = node.Store.Applied.Revision;

        await node.FinishAsync();

        Assert.Equal(revision + 3, node.Store.Applied.Revision);
        await node.AssertVerifiedAsync("u");
    }

    [Theory, InlineData(5), InlineData(SortedBuild.EntriesPerStep - 1)]
    public async Task Duplicates_in_one_step_or_in_two_fail_the_build(int value)
    {
        await using var node = await StartAsync(unique: true);
        await node.SendAsync("DELETE", "/v1/tables/t/indexes/u");
        await node.RowAsync("z", $$"""{"u":"{{value:d4}}"}""");
        await node.IndexAsync("u", unique: true, "u");

        await node.FinishAsync();

        var duplicates = (await node.StateAsync("u")).GetProperty("duplicates").GetRawText();
        Assert.Equal($"""["r{Rows - value:d4}","z"]""", duplicates);
    }

    [Fact]
    public async Task Step_ends_after_a_few_long_rows_among_many_short_ones()
    {
        await using var node = await IndexedTable.StartAsync(""",{"name":"text","type":"string","nullable":true}""");
        await node.FillAsync("r", Rows, at => $$"""{"u":"short{{at}}"}""");
        for (var at = 0; at < 6; at++)
        {
            await node.RowAsync($"z{at}", $$"""{"u":"long{{at}}","text":"{{new string('x', 600_000)}}"}""");
        }

        await node.IndexAsync("u", unique: false, "u");
        await using var builder = new IndexBuilder(node.Services);
        while (await EntriesAsync(node) == 0)
        {
            Assert.True(await builder.StepAsync(Cancellation));
        }

        Assert.Equal(2, await EntriesAsync(node));
    }

    [Theory, InlineData(50), InlineData(5000), InlineData(1 << 20)]
    public void Sorter_merges_any_number_of_runs_and_leaves_no_file(int runBytes)
    {
        var random = new Random(runBytes);
        using var folder = new TemporaryFolder();
        using var sorter = new EntrySorter(folder.Path, runBytes);
        var entries = Enumerable
            .Range(0, 2000)
            .Select(at => new IndexEntry(
                random.GetItems<byte>([0, 255], random.Next(1, 60)),
                new[] { (byte)(at >> 8), (byte)at }
            ))
            .ToList();

        entries.ForEach(entry => sorter.Add(entry.Key.Span, entry.Row.Span, rowBytes: 0));

        Assert.Equal(entries.Select(TextOf).Order(StringComparer.Ordinal), sorter.Merge().ToList().Select(TextOf));
        // Wine keeps the name of a deleted file until it is closed.
        Assert.True(Needs.IsWine || Directory.GetFiles(folder.Path).Length == 0);

        static string TextOf(IndexEntry entry) =>
            $"{Convert.ToHexString(entry.Key.Span)} {Convert.ToHexString(entry.Row.Span)}";
    }

    private static async Task<int> EntriesAsync(TestNode node) =>
        (await node.StateAsync("u")).GetProperty("rows").GetInt32();

    private static async Task<TestNode> StartAsync(bool unique, TimeProvider? time = null)
    {
        var node = await IndexedTable.StartAsync(time: time);
        await node.FillAsync("r", Rows, at => $$"""{"u":"{{(Rows - at) % Rows:d4}}"}""");
        Assert.Equal("building", (await node.IndexAsync("u", unique, "u")).Json.State());
        return node;
    }
}
