using System.Text.Json;
using RaftCluster.Tests.Node.Platform.Security;

namespace RaftCluster.Tests.Node.Http.Rows;

/// <summary>The versions and deletes of one row.</summary>
public sealed class RowHistoryTests
{
    private const string OfKv = "/v1/tables/kv/history";

    [Theory, InlineData(1), InlineData(2), InlineData(1000)]
    public async Task History_goes_back_across_deletes_in_pages_of_any_size(int limit)
    {
        await using var node = await TestNode.LeaderAsync();
        await node.PutAsync("a/b", "first");
        await node.SendAsync("DELETE", "/v1/kv/a/b");
        await node.PutAsync("a/b2", "another");
        await node.SendAsync("DELETE", "/v1/kv/a/b2");
        // The store keeps every eighth version apart from the others.
        for (var version = 1; version <= 20; version++)
        {
            await node.PutAsync("a/b", $"v{version}");
        }

        await node.SendAsync("DELETE", "/v1/kv?prefix=a/");

        var updates = Enumerable.Range(2, 19).Reverse().Select(static version => $"update v{version}");
        string[] expected = ["delete", .. updates, "insert v1", "delete", "insert first"];
        Assert.Equal(expected, await ListAsync(node, $"{OfKv}/a/b?limit={limit}"));
        Assert.Empty(await ListAsync(node, $"{OfKv}/a?limit={limit}"));
    }

    [Fact]
    public async Task Each_change_has_its_revision_and_time()
    {
        await using var node = await TestNode.LeaderAsync();
        node.Consensus.EntryTime = static () => 1_000_001;
        var written = await node.PutAsync("a", "v");
        node.Consensus.EntryTime = static () => 2_000_002;
        var deleted = await node.SendAsync("DELETE", "/v1/kv/a");

        var items = ItemsOf(await node.GetAsync($"{OfKv}/a"));

        Assert.Equal(
            [deleted.Revision, written.Revision],
            items.Select(static item => item.GetProperty("revision").GetInt64())
        );
        Assert.Equal(
            ["1970-01-01T00:00:02.000002Z", "1970-01-01T00:00:01.000001Z"],
            items.Select(static item => item.GetProperty("at").GetString())
        );
        Assert.False(items[0].TryGetProperty("expired", out _));
    }

    [Fact]
    public async Task Large_range_delete_shows_before_and_after_its_rows_have_moved()
    {
        await using var node = await TestNode.LeaderAsync();
        foreach (var keys in Enumerable.Range(0, 1200).Chunk(600))
        {
            var puts = keys.Select(static key => $$"""{"op":"put","key":"many/{{key}}","value":"v"}""");
            await node.SendAsync("POST", "/v1/txn", $$"""{"then":[{{string.Join(',', puts)}}]}""");
        }

        await node.SendAsync("POST", "/v1/txn", """{"then":[{"op":"deleteRange","prefix":"many/"}]}""");
        await node.PutAsync("many/8", "again");
        Assert.False(node.Store.IsSettled);

        await CheckAsync();
        _ = node.Store.Settle(long.MaxValue, long.MaxValue, TestContext.Current.CancellationToken);
        await CheckAsync();

        async Task CheckAsync()
        {
            Assert.Equal(["delete", "insert v"], await ListAsync(node, $"{OfKv}/many/7?limit=9"));
            Assert.Equal(["insert again", "delete", "insert v"], await ListAsync(node, $"{OfKv}/many/8?limit=9"));
        }
    }

    [Fact]
    public async Task History_ends_with_the_version_of_the_oldest_revision()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.PutAsync("gone", "v");
        await node.SendAsync("DELETE", "/v1/kv/gone");
        await node.PutAsync("a", "1");
        await node.PutAsync("a", "2");
        var oldest = (await node.PutAsync("other", "v")).Revision;
        await node.PutAsync("a", "3");
        await node.SendAsync("POST", "/v1/compact", $$"""{"revision":{{oldest}}}""");

        var page = await node.GetAsync($"{OfKv}/a");

        Assert.Equal(oldest, page.Json.GetProperty("oldestRevision").GetInt64());
        Assert.Equal([true, false], ItemsOf(page).Select(static item => item.TryGetProperty("at", out _)));
        Assert.Equal(["update 3", "update 2"], await ListAsync(node, $"{OfKv}/a?limit=1"));
        Assert.Empty(await ListAsync(node, $"{OfKv}/gone?limit=1"));
        Assert.Equal("compacted", (await node.GetAsync($"{OfKv}/a?rev={oldest - 1}")).Code);
    }

    [Fact]
    public async Task Expiry_is_told_from_a_delete()
    {
        await using var node = await TestNode.LeaderAsync();
        var lease = (await node.PutAsync("job?ttl=100ms", "v")).Json.GetProperty("lease").GetInt64();
        await node.WaitForEndOfLeaseAsync(lease);

        var items = ItemsOf(await node.GetAsync($"{OfKv}/job"));

        Assert.True(items[0].GetProperty("expired").GetBoolean());
        Assert.Equal(lease, items[1].GetProperty("lease").GetInt64());
    }

    [Fact]
    public async Task Versions_keep_their_columns_across_a_dropped_table()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.SendAsync("PUT", "/v1/tables/t", """{"columns":[{"name":"a","type":"number"}]}""");
        await node.SendAsync("PUT", "/v1/tables/t/rows/r", """{"a":1}""");
        await node.SendAsync("DELETE", "/v1/tables/t");
        Assert.Equal("table-absent", (await node.GetAsync("/v1/tables/t/history/r")).Code);
        await node.SendAsync("PUT", "/v1/tables/t", """{"columns":[{"name":"b","type":"number"}]}""");
        await node.SendAsync("PUT", "/v1/tables/t/rows/r", """{"b":2}""");

        Assert.Equal(
            ["""insert {"b":2}""", "delete", """insert {"a":1}"""],
            await ListAsync(node, "/v1/tables/t/history/r?limit=1")
        );
    }

    [Fact]
    public async Task Page_of_large_values_ends_early()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.PutAsync("a", "small");
        await node.PutAsync("a", new string('x', 300_000));

        Assert.Single(ItemsOf(await node.GetAsync($"{OfKv}/a")));
        Assert.Equal(2, (await ListAsync(node, $"{OfKv}/a?limit=9")).Count);
    }

    [Fact]
    public async Task Leaderless_table_says_that_it_has_no_history()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.SendAsync("PUT", "/v1/tables/t", """{"leaderless":{}}""");

        var answer = await node.GetAsync("/v1/tables/t/history/r");

        Assert.Equal(400, answer.Status);
        Assert.Contains("is leaderless and has no history", answer.Text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Limited_token_reads_the_history_of_its_own_keys_only()
    {
        await using var node = await GuardedNode.StartAsync();
        await node.DoAsync("PUT /v1/kv/app/a 1");
        await node.DoAsync("PUT /v1/kv/other 1");
        var token = await node.MakeTokenAsync("app", "{'role':'read','on':['kv/app/']}");

        Assert.Single(ItemsOf(await node.DoAsync($"GET {OfKv}/app/a", token)));
        Assert.Equal(403, (await node.SendAsync($"GET {OfKv}/other", token)).Status);
        Assert.Equal(403, (await node.SendAsync("GET /v1/tables/$tokens/history/app", token)).Status);
    }

    private static JsonElement[] ItemsOf(Answer page) => [.. page.Json.GetProperty("items").EnumerateArray()];

    /// <summary>The changes of all pages, each as its kind and its value.</summary>
    private static async Task<List<string>> ListAsync(TestNode node, string target)
    {
        List<string> changes = [];
        for (var from = ""; from is not null; )
        {
            var page = await node.GetAsync(target + from);
            Assert.True(page.Status == 200, page.Text);
            changes.AddRange(
                ItemsOf(page)
                    .Select(static item =>
                        item.TryGetProperty("value", out var value)
                            ? $"{item.GetProperty("op")} {value}"
                            : $"{item.GetProperty("op")}"
                    )
            );
            from = page.Json.TryGetProperty("next", out var next) ? $"&rev={next}" : null;
        }

        return changes;
    }
}
