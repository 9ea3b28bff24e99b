using RaftCluster.Cli;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Cli;

/// <summary>Commands under the options of <c>--profile production</c>.</summary>
public sealed class ProfileCommandTests
{
    [Fact]
    public async Task Older_definition_drops_no_protected_column()
    {
        await using var node = await TestNode.LeaderAsync(static options => options with { ProtectColumns = true });
        await node.DefineAsync(""",{"name":"mail","type":"string","nullable":true}""");
        var prompt = new Prompt { Endpoints = node.Self.Url.AbsoluteUri };

        Assert.Equal(409, (await node.DefineAsync()).Status);
        Assert.NotEqual(
            ExitCodes.Ok,
            await prompt.RunAsync("table", "create", "t", "-c", "s:string?", "--or-change", "--yes")
        );

        Assert.Contains("--protect-columns", prompt.Error, StringComparison.Ordinal);
        Assert.Equal(201, (await node.RowAsync("a", """{"mail":"m"}""")).Status);
        Assert.Equal(200, (await node.SendAsync("DELETE", "/v1/tables/t/columns/mail")).Status);
    }

    [Fact]
    public async Task Ensure_brings_back_no_dropped_column_or_index()
    {
        await using var node = await TestNode.LeaderAsync(static options => options with { ProtectColumns = true });
        await node.DefineAsync();
        Assert.Equal(200, await EnsureAsync("s"));

        Assert.Equal(200, (await node.SendAsync("DELETE", "/v1/tables/t/columns/u")).Status);
        Assert.Equal(409, await EnsureAsync("s"));
        Assert.Equal(409, await EnsureAsync("s", "?dry-run=true"));
        Assert.InRange((await node.SendAsync("DELETE", "/v1/tables/t/indexes/i")).Status, 200, 204);
        Assert.Equal(200, (await node.DefineAsync()).Status);
        Assert.Equal(409, await EnsureAsync("s"));

        Assert.Equal(409, await EnsureAsync("n"));
        for (var at = 0; at < 101; at++)
        {
            await node.IndexAsync($"later{at}", unique: false, "s");
            await node.SendAsync("DELETE", $"/v1/tables/t/indexes/later{at}");
        }

        await DropAndUndoAsync();
        Assert.Equal(409, await EnsureAsync("s"));
        await node.IndexAsync("i", unique: false, "s");
        Assert.Equal(200, await EnsureAsync("s"));

        await node.SendAsync("DELETE", "/v1/tables/t/columns/u");
        await DropAndUndoAsync();
        Assert.Equal(409, await EnsureAsync("s"));

        // What was added again on purpose is forgotten.
        Assert.Equal(200, (await node.DefineAsync()).Status);
        await node.SendAsync("DELETE", "/v1/tables/t");
        Assert.Equal(201, await EnsureAsync("s"));

        async Task DropAndUndoAsync()
        {
            var undo = $"undo --table t --to-revision {node.Store.Applied.Revision} --yes";
            Assert.InRange((await node.SendAsync("DELETE", "/v1/tables/t")).Status, 200, 204);
            var prompt = new Prompt { Endpoints = node.Self.Url.AbsoluteUri };
            Assert.True(await prompt.RunAsync(undo.Split(' ')) == ExitCodes.Ok, prompt.Error);
        }

        async Task<int> EnsureAsync(string indexed, string query = "")
        {
            var body =
                $$"""{"columns":[{{IndexedTable.Columns}}],"indexes":[{"name":"i","columns":["{{indexed}}"]}]}""";
            return (await node.SendAsync("POST", $"/v1/tables/t/ensure{query}", body)).Status;
        }
    }

    [Fact]
    public async Task Undo_splits_a_cycle_of_unique_values_beyond_max_write_work()
    {
        await using var node = await TestNode.LeaderAsync(static options => options with { MaxWriteWork = 5 });
        await node.DefineAsync();
        await node.IndexAsync("i", unique: true, "s");
        await WriteAsync("ax", "by", "cz");
        var before = node.Store.Applied.Revision;
        await WriteAsync("aw", "bx", "cy", "az");
        var prompt = new Prompt { Endpoints = node.Self.Url.AbsoluteUri };

        var code = await prompt.RunAsync($"undo --table t --to-revision {before} --overwrite --yes".Split(' '));

        Assert.True(code == ExitCodes.Ok, prompt.Error);
        Assert.Equal("a b c", await node.KeysAsync("index=i"));

        async Task WriteAsync(params string[] rows)
        {
            foreach (var row in rows)
            {
                Assert.InRange((await node.RowAsync(row[..1], $$"""{"s":"{{row[1]}}"}""")).Status, 200, 201);
            }
        }
    }
}
