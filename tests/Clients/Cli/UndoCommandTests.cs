using RaftCluster.Cli;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Cli;

public sealed class UndoCommandTests
{
    [Theory]
    [InlineData("--to-time 2999-01-01T00:00:00Z", "is in the future")]
    [InlineData("--to-time 2999-01-01T00:00:00Z --archive backups", "is in the future")]
    [InlineData("--to-revision 1 --identity key.txt", "--identity needs --archive")]
    [InlineData("--to-revision 1 --history h", "--history needs --archive")]
    [InlineData("--to-revision 1 --scratch here", "--scratch needs --archive")]
    public async Task Option_that_can_have_no_effect_is_refused(string options, string error)
    {
        var prompt = new Prompt { Endpoints = $"http://127.0.0.1:{FreePorts.Find(1)[0]}" };

        Assert.Equal(ExitCodes.Usage, await prompt.RunAsync(["undo", "--table", "t", .. options.Split(' ')]));

        Assert.Contains(error, prompt.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Dropped_table_gets_its_indexes_back_and_a_dropped_index_is_named()
    {
        await using var node = await IndexedTable.StartAsync();
        await node.IndexAsync("i", unique: true, "s");
        await node.RowAsync("a", """{"s":"x"}""");
        var before = node.Store.Applied.Revision;
        await node.SendAsync("DELETE", "/v1/tables/t");

        await UndoAsync(node, before, ExitCodes.Ok);

        Assert.Equal("a", await node.KeysAsync("index=i"));
        Assert.Equal(409, (await node.RowAsync("b", """{"s":"x"}""")).Status);
        await node.SendAsync("DELETE", "/v1/tables/t/indexes/i");
        var prompt = await UndoAsync(node, before, ExitCodes.Ok);
        Assert.Contains("the index i does not come back", prompt.Out, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Swap_of_unique_values_is_undone_and_a_real_collision_is_named()
    {
        await using var node = await IndexedTable.StartAsync();
        await node.IndexAsync("i", unique: true, "s");
        await node.TransactAsync(Put("a", "x"), Put("b", "y"));
        var before = node.Store.Applied.Revision;
        await node.TransactAsync(Put("a", "y"), Put("b", "x"));

        Assert.Contains("2 rows written", (await UndoAsync(node, before, ExitCodes.Ok)).Out, StringComparison.Ordinal);
        Assert.Equal("a b", await node.KeysAsync("index=i"));

        await node.TransactAsync(Put("a", "z"), Put("new", "x"));
        var prompt = await UndoAsync(node, before, ExitCodes.Rejected);
        Assert.Contains("such as a:", prompt.Error, StringComparison.Ordinal);

        static string Put(string key, string value) => IndexedTable.PutOf(key, $$"""{"s":"{{value}}"}""");
    }

    [Fact]
    public async Task Expiry_that_a_row_has_got_since_is_undone()
    {
        await using var node = await IndexedTable.StartAsync();
        await node.RowAsync("a", """{"s":"x"}""");
        var before = node.Store.Applied.Revision;
        Assert.Equal(200, (await node.SendAsync("PATCH", "/v1/tables/t/rows/a?ttl=1h")).Status);

        await UndoAsync(node, before, ExitCodes.Ok);

        var row = await node.GetAsync("/v1/tables/t/rows/a");
        Assert.Equal((200, null), (row.Status, row["Raft-Lease"]));
    }

    private static async Task<Prompt> UndoAsync(TestNode node, long revision, int exitCode)
    {
        var prompt = new Prompt { Endpoints = node.Self.Url.AbsoluteUri };
        var actual = await prompt.RunAsync($"undo --table t --to-revision {revision} --overwrite --yes".Split(' '));
        Assert.True(actual == exitCode, $"{actual}: {prompt.Error}");
        return prompt;
    }
}
