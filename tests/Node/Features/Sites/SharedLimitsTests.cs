using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;
using RaftCluster.Tests.StateMachine;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>A write to shared tables meets their bounds before it enters the log.</summary>
public sealed class SharedLimitsTests
{
    private const int Most = 4;

    [Theory]
    [InlineData("""{"s":[1,2],"m":{"a":1,"b":2}}""", false)]
    [InlineData("""{"s":[1,2,3],"m":{"a":1,"b":2}}""", true)]
    public void Row_with_too_many_items_is_rejected(string row, bool isRefused)
    {
        using var json = JsonDocument.Parse(row);
        Assert.Equal(isRefused, SharedLimits.CheckRow(Definition(), json.RootElement, Most) is not null);
    }

    [Theory]
    [InlineData("""{"m":{"a":2}}""", false)]
    [InlineData("""{"m":{"a":null,"c":1}}""", false)]
    [InlineData("""{"m":{"c":1}}""", true)]
    public void Patch_may_not_grow_a_row_beyond_the_bound(string change, bool isRefused)
    {
        using var folder = new TemporaryFolder();
        using var store = RowStore.Open(folder.Path, new RowStoreOptions { BlockCacheBytes = 1 << 20 });
        store.Do(Put("k", """{"s":[1,2,3],"m":{"a":1,"b":2}}""", table: "t"));
        using var rows = store.Read();
        var patch = new Operation.Patch("t", Bytes("k"), Bytes(change), MustExist: true, KeepNulls: true);

        Assert.Equal(isRefused, SharedLimits.CheckPatches(rows, Definition(), [patch], Most) is not null);
    }

    [Theory]
    [InlineData("a", "b", false)]
    [InlineData("a", "a", true)] // Together they give one row too many members.
    public void Patches_of_a_transaction_count_together(string first, string second, bool isRefused)
    {
        using var folder = new TemporaryFolder();
        using var store = RowStore.Open(folder.Path, new RowStoreOptions { BlockCacheBytes = 1 << 20 });
        const string row = """{"s":[1,2,3],"m":{}}""";
        store.Do(Put("a", row, table: "t"), Put("b", row, table: "t"));
        using var rows = store.Read();
        Operation[] branch =
        [
            new Operation.Patch("t", Bytes(first), Bytes("""{"m":{"x":1}}"""), MustExist: false),
            new Operation.Patch("t", Bytes(second), Bytes("""{"m":{"y":1}}"""), MustExist: false),
        ];
        var tables = new Dictionary<string, Table> { ["t"] = new("t", Definition(), 1, 1, 1) };

        Assert.Equal(isRefused, SharedLimits.CheckBranch(rows, tables, branch, Most) is not null);
    }

    [Theory]
    [InlineData("""{"sites":["eu","us"],"conflicts":"merge"}""", "a a a b a", "False False True False False")]
    [InlineData("""{"sites":["eu","us"]}""", "a a a", "False False False")]
    public async Task Patch_in_a_batch_waits_for_long_earlier_items_of_its_row(string table, string keys, string waits)
    {
        await using var eu = await TestSites.StartAsync("eu");
        await eu.WriteAsync("PUT", TestSites.Table, table);
        var items = keys.Split(' ')
            .Select(static key =>
            {
                var json = JsonElement.Parse($$$"""{"op":"patch","table":"t","key":"{{{key}}}","value":{"n":1}}""");
                Assert.Null(BatchItem.Read(json, "item", 1000, out var item));
                return item;
            })
            .ToList();
        var growth = new PendingGrowth(eu.Services, items[0].Length);

        Assert.Equal(waits, string.Join(' ', items.Select(growth.Add)));
    }

    [Theory]
    [InlineData("""{"c":1}""", """{"a":1,"b":1}""")]
    [InlineData("""{"a":null,"c":1}""", """{"b":1,"c":1}""")]
    public async Task Patches_that_were_judged_alone_stop_at_the_bound_together(string second, string row)
    {
        await using var eu = await TestSites.StartAsync("eu");
        await eu.WriteAsync("PUT", TestSites.Table, """{"sites":["eu","us"],"conflicts":"merge"}""");
        await eu.SetAsync("k", """{"a":1}""");

        foreach (var change in (string[])["""{"b":1}""", second])
        {
            await TestSites.ProposeAsync(
                eu,
                new Operation.Patch("t", Bytes("k"), Bytes(change), MustExist: true) { MaxItems = 2 }
            );
        }

        Assert.Equal(row, Text(Assert.Single(eu.RowsOf()).Value));
    }

    private static TableDefinition Definition()
    {
        using var json = JsonDocument.Parse(
            """
            {"sites":["a","b"],"conflicts":"merge",
            "columns":[{"name":"s","type":"array","merge":"set"},{"name":"m","type":"object","merge":"map"}]}
            """
        );
        Assert.Null(DefinitionReader.Read("t", json.RootElement, out var definition));
        return definition;
    }
}
