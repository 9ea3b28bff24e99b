using Microsoft.AspNetCore.Http;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Http;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Node.Features.Subscriptions;
using RaftCluster.Tests.Node.Platform.Budgets;

namespace RaftCluster.Tests.Node.Http.Tables;

/// <summary>The definitions of tables stay within a node's memory, and so does their list.</summary>
public sealed class DefinitionMemoryTests : IAsyncLifetime
{
    private const int Long = 100_000;

    private TestNode _node = null!;

    private Definitions Definitions => _node.Services.Definitions;

    public async ValueTask InitializeAsync()
    {
        _node = await TestNode.LeaderAsync();
        Definitions.MaxBytes = 256 << 10;
        Assert.Equal(201, (await DefineAsync("a", Long)).Status);
        Assert.Equal(201, (await DefineAsync("b", Long)).Status);
    }

    public ValueTask DisposeAsync() => _node.DisposeAsync();

    [Theory]
    [InlineData("c", Long)]
    [InlineData("b", 2 * Long)]
    public async Task Definition_beyond_the_budget_is_rejected_until_a_drop(string table, int length)
    {
        var refused = await DefineAsync(table, length);

        Assert.Equal((413, "too-large", "not-applied"), (refused.Status, refused.Code, refused.Outcome));
        Assert.Matches("256 ?KiB", refused.Text);
        Assert.Equal(200, (await _node.SendAsync("DELETE", "/v1/tables/a")).Status);
        Assert.InRange((await DefineAsync(table, length)).Status, 200, 201);
    }

    [Fact]
    public async Task Tables_beyond_the_budget_stay_cached_and_may_shrink_or_go()
    {
        Definitions.MaxBytes = 1;

        Assert.Equal(200, (await DefineAsync("a", Long)).Status);
        Assert.Equal(200, (await DefineAsync("b", Long - 1)).Status);
        _ = (Find("a"), Find("b"));
        var (a, b) = (Find("a"), Find("b"));
        Assert.Same(a, Find("a"));
        Assert.Same(b, Find("b"));
        Assert.Equal(200, (await _node.SendAsync("DELETE", "/v1/tables/a")).Status);
    }

    [Fact]
    public async Task Definitions_of_dropped_tables_leave_the_cache()
    {
        var (first, then) = (Find("b"), _node.Store.Applied.Revision);
        Assert.Equal(200, (await _node.SendAsync("DELETE", "/v1/tables/b")).Status);
        for (var at = 0; at < 3; at++)
        {
            Assert.Equal(201, (await DefineAsync($"t{at}", Long)).Status);
            Assert.NotNull(Find($"t{at}"));
            Assert.Equal(200, (await _node.SendAsync("DELETE", $"/v1/tables/t{at}")).Status);
        }

        Assert.NotSame(first, Find("b", then));
    }

    [Fact]
    public async Task Subscription_filters_rightly_with_the_definitions_of_the_node()
    {
        await _node.SubscribeAsync("""{"table":"a","where":["v:eq:y"]}""");
        var written = await _node.SendAsync("PUT", "/v1/tables/a/rows/k", """{"v":"y"}""");
        Assert.Equal(201, written.Status);
        Assert.Equal(200, (await DefineAsync("a", Long - 1)).Status);
        Assert.Equal(201, (await _node.SendAsync("PUT", "/v1/tables/a/rows/l", """{"v":"n"}""")).Status);
        Assert.Equal(201, (await _node.SendAsync("PUT", "/v1/tables/a/rows/m", """{"v":"y"}""")).Status);

        Assert.Equal(["insert k", "insert m"], (await _node.DrainAsync(2)).Select(TestWorker.Show));
    }

    [Fact]
    public void Lengths_of_defaults_follow_the_columns()
    {
        var definition = Find("a")!.Definition;
        Assert.Equal(Long + 2, definition.BytesOfDefaults);

        var column = definition.Columns[0] with { Default = null, ValueInOlderRows = [.. "12"u8] };
        var other = definition with { Columns = [column] };

        Assert.Equal((2, 2), (other.BytesOfDefaults, other.MaxAddedBytes));
    }

    [Fact]
    public async Task List_of_tables_without_room_is_rejected_before_it_is_made()
    {
        var api = _node.Services;
        var listed = new Result.TablesListed(2, 2, [.. Enumerable.Repeat((Find("a")!, default(TableSize?)), 100)]);
        var http = new DefaultHttpContext { Request = { Method = "GET" } };
        var call = new Call(http, api, RequestTarget.Of("/v1/tables"));
        using var others = api.Budgets.Responses.Fill();

        var before = GC.GetAllocatedBytesForCurrentThread();
        var shown = ReadTables.WriteResponseAsync(call, listed);
        var allocated = GC.GetAllocatedBytesForCurrentThread() - before;
        await shown;

        Assert.Equal(503, call.Response.StatusCode);
        Assert.InRange(allocated, 0, 10 * Long);
    }

    [Fact]
    public async Task List_of_tables_that_takes_the_last_room_is_answered()
    {
        var length = (await _node.GetAsync("/v1/tables")).Text.Length;
        var pool = _node.Services.Budgets.Responses;
        await Eventually.HoldsAsync("the first list's memory is back", () => pool.Used == 0);
        using var others = pool.Leave(length * 3 / 2);

        Assert.Equal(3, (await _node.GetAsync("/v1/tables")).Json.GetProperty("items").GetArrayLength());
    }

    private Table? Find(string name, long? revision = null)
    {
        using var rows = _node.Store.Read();
        return Definitions.Find(rows, name, revision ?? rows.Position.Revision);
    }

    private Task<Answer> DefineAsync(string table, int length) =>
        _node.SendAsync(
            "PUT",
            $"/v1/tables/{table}",
            $$"""{"columns":[{"name":"v","type":"string","default":"{{new string('x', length)}}"}]}"""
        );
}
