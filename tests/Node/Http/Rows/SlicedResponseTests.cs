using System.Text.Json;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Tests.Node.Platform.Budgets;

namespace RaftCluster.Tests.Node.Http.Rows;

/// <summary>Feeds, lists and answers of transactions go out in slices that need room, and lose no row.</summary>
public sealed class SlicedResponseTests
{
    private const string Json = "Accept: application/json";

    /// <summary>Six times as long in JSON.</summary>
    private static readonly string _long = new('\u0001', 100_000);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("?from=0", 1)]
    [InlineData("?from=1", 1)]
    [InlineData("?from=1&format=debezium", 1)]
    [InlineData("?from=2", 2)]
    public async Task Unread_events_hold_room_until_their_reader_leaves(string query, int puts)
    {
        await using var node = await TestNode.LeaderAsync(Patient);
        await node.PutAsync("a", puts == 1 ? new string('v', 1 << 20) : "v");

        using (await FeedReader.OpenAsync(node.Http2, query))
        {
            if (puts == 2)
            {
                await node.PutAsync("a", new string('v', 1 << 20));
            }

            await Eventually.HoldsAsync("the event holds room", () => node.Services.Budgets.FeedEvents.Used >= 1 << 20);
        }

        await Eventually.HoldsAsync("the room is back", () => node.Services.Budgets.FeedEvents.Used == 0);
    }

    [Fact]
    public async Task Long_event_waits_for_room_while_short_ones_pass()
    {
        await using var node = await TestNode.LeaderAsync(Patient);
        using var all = await FeedReader.OpenAsync(node.Http, "?from=1");
        using var some = await FeedReader.OpenAsync(node.Http, "?prefix=short");
        await all.ProgressAsync(0);
        var room = node.Services.Budgets.FeedEvents.Fill();

        await node.PutAsync("long", _long);
        await node.PutAsync("short", "v");

        Assert.Equal(["2: insert kv/short ->v"], await some.TakeAsync(1));
        var waiting = await all.NextAsync();
        Assert.Equal(("progress", 0), (waiting!.Name, waiting.Revision));
        room.Dispose();
        Assert.Equal([$"1: insert kv/long ->{_long}", "2: insert kv/short ->v"], await all.TakeAsync(2));
    }

    [Theory]
    [InlineData("?from=0", 0)]
    [InlineData("?from=1", 0)]
    [InlineData("?from=1&format=debezium", 0)]
    [InlineData("?from=2", 1200)]
    [InlineData("?from=2&format=debezium", 1200)]
    public async Task Feed_without_room_has_the_same_changes(string query, int removed)
    {
        await using var node = await TestNode.LeaderAsync();
        await PutShortRowsAsync(node, removed / 2, "a");
        await PutShortRowsAsync(node, 600, "b");
        if (removed > 0)
        {
            Assert.Equal(200, (await node.SendAsync("DELETE", "/v1/kv?all=true")).Status);
        }

        var expected = await ChangesAsync(node, query);
        using var others = node.Services.Budgets.FeedEvents.Fill();

        Assert.Equal(600 + removed, expected.Count);
        Assert.Equal(expected, await ChangesAsync(node, query));
    }

    [Fact]
    public async Task Batch_ends_before_an_event_without_room_and_is_then_rejected()
    {
        await using var node = await TestNode.LeaderAsync(Patient);
        await node.PutAsync("short", "v");
        await node.PutAsync("long", _long);
        using var others = node.Services.Budgets.FeedEvents.Fill();

        var first = await node.GetAsync("/v1/changes?from=1", Json);
        var second = await node.GetAsync("/v1/changes?from=2&wait=1ms", Json);

        Assert.Equal(1, first.Json.GetProperty("events").GetArrayLength());
        Assert.Equal(2, first.Json.GetProperty("next").GetInt32());
        Assert.Equal((503, "overloaded"), (second.Status, second.Code));
    }

    [Theory]
    [InlineData("")]
    [InlineData("&order=desc")]
    [InlineData("&order=desc&limit=500")]
    public async Task List_without_room_has_the_same_keys(string query)
    {
        await using var node = await TestNode.LeaderAsync();
        await PutShortRowsAsync(node, 600, "a");
        var expected = (await node.GetAsync($"/v1/kv?keys=true{query}")).Text;

        using var others = node.Services.Budgets.Responses.Fill();

        Assert.Equal(expected, (await node.GetAsync($"/v1/kv?keys=true{query}")).Text);
    }

    [Theory]
    [InlineData("")]
    [InlineData("&order=desc&limit=150")]
    public async Task List_without_a_leader_needs_room_and_keeps_its_keys(string query)
    {
        await using var node = await TestNode.LeaderAsync();
        await node.SendAsync("PUT", "/v1/tables/t", """{"leaderless":{}}""");
        await Task.WhenAll(
            Enumerable.Range(0, 200).Select(at => node.SendAsync("PUT", $"/v1/tables/t/rows/{at}", "{}"))
        );
        var expected = (await node.GetAsync($"/v1/tables/t/rows?keys=true{query}")).Text;

        using var others = node.Services.Budgets.Responses.Fill();

        Assert.Equal("overloaded", (await node.GetAsync("/v1/tables/t/rows", "Raft-Wait: 1s")).Code);
        Assert.Equal(expected, (await node.GetAsync($"/v1/tables/t/rows?keys=true{query}")).Text);
    }

    [Theory, Long]
    [InlineData("GET", "/v1/tables/t/rows", null)]
    [InlineData("POST", "/v1/txn", """{"then":[{"op":"range","table":"t"}]}""")]
    [InlineData("POST", "/v1/txn", """{"then":[{"op":"range","table":"t"},{"op":"put","key":"a","value":"v"}]}""")]
    public async Task Rows_that_defaults_make_long_go_out_in_slices(string verb, string target, string? body)
    {
        const string Column = """{"name":"n","type":"number","default":1}""";
        await using var node = await TestNode.LeaderAsync();
        await node.SendAsync("PUT", "/v1/tables/t", $$"""{"columns":[{{Column}}]}""");
        var puts = Enumerable
            .Range(0, 200)
            .Select(static at => $$"""{"op":"put","table":"t","key":"{{at}}","value":{},"ttl":"1h"}""");
        await node.SendAsync("POST", "/v1/txn", $$"""{"then":[{{string.Join(',', puts)}}]}""");
        var text = new string('v', 50_000);
        var added = $$"""{"name":"a","type":"string","default":"{{text}}"}""";
        await node.SendAsync("PUT", "/v1/tables/t", $$"""{"columns":[{{Column}},{{added}}]}""");
        var room = node.Services.Budgets.Responses;
        using var request = new HttpRequestMessage(new HttpMethod(verb), target)
        {
            Version = node.Http2.DefaultRequestVersion,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Content = body is null ? null : new StringContent(body, null, "application/json"),
        };

        using var unread = await node.Http2.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, Cancellation);

        Assert.InRange(room.Used, 100_000, 1 << 20);
        using var answer = JsonDocument.Parse(await unread.Content.ReadAsByteArrayAsync(Cancellation));
        var list = body is null ? answer.RootElement : answer.RootElement.GetProperty("results")[0];
        Assert.Equal(
            Enumerable.Repeat(text, 200),
            list.GetProperty("items")
                .EnumerateArray()
                .Select(static item => item.GetProperty("value").GetProperty("a").GetString())
        );
        await Eventually.HoldsAsync("the room is back", () => room.Used == 0);
    }

    [Fact]
    public async Task Follower_passes_on_a_response_in_slices()
    {
        var (leader, follower) = await TestNode.PairAsync();
        await using (leader)
        await using (follower)
        {
            const string Get = """{"op":"get","key":"long"}""";
            await leader.PutAsync("long", _long);

            var answer = await follower.SendAsync(
                "POST",
                "/v1/txn",
                $$"""{"then":[{{Get}},{{Get}},{{Get}},{"op":"add","key":"n"}]}"""
            );

            Assert.Equal(
                [_long, _long, _long],
                answer
                    .Json.GetProperty("results")
                    .EnumerateArray()
                    .Take(3)
                    .Select(static result => result.GetProperty("row").GetProperty("value").GetString())
            );
        }
    }

    [Theory]
    [InlineData("GET", "/v1/kv?count=true", null, 503)]
    [InlineData("POST", "/v1/txn", """{"then":[{"op":"add","key":"n"},{"op":"get","key":"a"}]}""", 503)]
    [InlineData("POST", "/v3/kv/range", """{"key":"YQ==","range_end":"Yg=="}""", 429)]
    [InlineData("POST", "/v1/txn", """{"then":[{"op":"add","key":"n"}]}""", 200)]
    public async Task Reads_of_many_rows_are_rejected_while_waiting_ones_hold_many(
        string verb,
        string target,
        string? body,
        int status
    )
    {
        await using var node = await TestNode.LeaderAsync();
        var room = node.Services.Budgets.WaitingRows.Fill();

        Assert.Equal(status, (await node.SendAsync(verb, target, body)).Status);
        Assert.Equal(status == 200 ? 200 : 404, (await node.GetAsync("/v1/kv/n")).Status);

        room.Dispose();
        Assert.Equal(200, (await node.SendAsync(verb, target, body)).Status);
    }

    [Fact]
    public async Task Conflicts_without_a_leader_wait_for_room_while_ranges_go_on()
    {
        await using var node = await TestNode.LeaderAsync();
        await PutConflictsAsync(node, 1);
        var room = node.Services.LongReads.Waiting;
        var others = room.Leave(1 << 20);

        var waiting = node.GetAsync("/v1/conflicts?table=t", "Raft-Wait: 10m");
        Assert.Equal("overloaded", (await node.GetAsync("/v1/conflicts?table=t", "Raft-Wait: 1ms")).Code);
        Assert.Equal(200, (await node.GetAsync("/v1/kv")).Status);
        others.Dispose();

        Assert.Equal(1, (await waiting).Json.GetProperty("items").GetArrayLength());
        Assert.Equal(0, room.Used);
    }

    [Fact]
    public async Task Conflicts_that_defaults_make_long_come_in_several_pages()
    {
        Needs.NoWine("sends of over 1024 buffers, which a response of over 4 MiB needs");
        await using var node = await TestNode.LeaderAsync();
        await PutConflictsAsync(node, 60);
        var added = $$""",{"name":"a","type":"string","default":"{{new string('v', 50_000)}}"}""";
        await node.SendAsync("PUT", "/v1/tables/t", Recording(added));

        var first = (await node.GetAsync("/v1/conflicts?table=t")).Json;
        var second = (await node.GetAsync($"/v1/conflicts?table=t&start={first.GetProperty("next")}")).Json;

        Assert.Equal(42, first.GetProperty("items").GetArrayLength());
        Assert.Equal(
            Enumerable.Range(10, 60).Select(static key => $"{key}"),
            first
                .GetProperty("items")
                .EnumerateArray()
                .Concat(second.GetProperty("items").EnumerateArray())
                .Select(static item => item.GetProperty("key").GetString())
        );
        Assert.Null(second.GetProperty("next").GetString());
    }

    [Theory]
    [InlineData("GET", "/v1/kv/a", null)]
    [InlineData("GET", "/v1/kv", null)]
    [InlineData("POST", "/v1/txn", """{"then":[{"op":"get","key":"a"},{"op":"get","key":"a"}]}""")]
    public async Task Client_that_reads_nothing_loses_its_room_once_that_is_full(
        string verb,
        string target,
        string? body
    )
    {
        await using var node = await TestNode.LeaderAsync();
        await node.PutAsync("a", new string('v', 1 << 20));
        var room = node.Services.Budgets.Responses;
        node.Services.LongestStall = TimeSpan.FromMilliseconds(50);
        using var request = new HttpRequestMessage(new HttpMethod(verb), target)
        {
            Version = node.Http2.DefaultRequestVersion,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Content = body is null ? null : new StringContent(body, null, "application/json"),
        };
        using var unread = await node.Http2.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, Cancellation);
        Assert.InRange(room.Used, 1 << 20, 8 << 20);

        using var others = room.Fill();

        await Eventually.HoldsAsync("its room is back", () => room.Used == others.Amount);
        await Assert.ThrowsAsync<HttpRequestException>(() => unread.Content.ReadAsByteArrayAsync(Cancellation));
    }

    private static string Recording(string added) =>
        $$"""{"leaderless":{},"conflicts":"record","columns":[{"name":"n","type":"number"}{{added}}]}""";

    private static async Task PutConflictsAsync(TestNode node, int count)
    {
        await node.SendAsync("PUT", "/v1/tables/t", Recording(""));
        for (var version = 0; version < 2; version++)
        {
            var value = $$"""{"n":{{version}}}""";
            await Task.WhenAll(
                Enumerable.Range(10, count).Select(key => node.SendAsync("PUT", $"/v1/tables/t/rows/{key}", value))
            );
        }
    }

    private static NodeOptions Patient(NodeOptions options) =>
        options with
        {
            FeedProgress = TimeSpan.FromMilliseconds(100),
            FeedStall = TimeSpan.FromMinutes(10),
        };

    private static async Task PutShortRowsAsync(TestNode node, int count, string prefix)
    {
        var puts = Enumerable.Range(0, count).Select(at => $$"""{"op":"put","key":"{{prefix}}{{at}}","value":"v"}""");
        if (count > 0)
        {
            var body = $$"""{"then":[{{string.Join(',', puts)}}]}""";
            Assert.Equal(200, (await node.SendAsync("POST", "/v1/txn", body)).Status);
        }
    }

    /// <summary>Each change up to the newest revision, as JSON.</summary>
    private static async Task<List<string>> ChangesAsync(TestNode node, string query)
    {
        var changes = new List<string>();
        using var feed = await FeedReader.OpenAsync(node.Http, query, headers: "Accept: text/event-stream");
        for (var reached = -1L; reached < node.Store.Applied.Revision; )
        {
            var next = (await feed.NextAsync())!;
            reached = next.Id ?? reached;
            if (next.Name == "change")
            {
                changes.AddRange(
                    next.Data.TryGetProperty("changes", out var many)
                        ? many.EnumerateArray().Select(static change => change.GetRawText())
                        : [next.Data.GetRawText()]
                );
            }
        }

        return changes;
    }
}
