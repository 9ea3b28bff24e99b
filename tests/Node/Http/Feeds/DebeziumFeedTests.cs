using System.Text.Json;

namespace RaftCluster.Tests.Node.Http.Feeds;

/// <summary>The change feed in Debezium's envelope.</summary>
public sealed class DebeziumFeedTests
{
    private const string TwoPuts =
        """{"then":[{"op":"put","key":"b","value":"2"},{"op":"put","key":"c","value":"3"}]}""";

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Each_line_is_one_change_of_a_user_row_and_nothing_else()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.PutAsync("a?ttl=1h", "1");
        using var lines = await OpenAsync(node.Http, "from=0");
        Assert.Equal("r kv/a ->1", await NextAsync(lines));

        await node.SendAsync("POST", "/v1/txn", TwoPuts);
        await node.PutAsync("b", "line\nbreak");
        await node.SendAsync("DELETE", "/v1/kv/c");
        foreach (var expected in (string[])["c kv/b ->2", "c kv/c ->3", "u kv/b 2>line\nbreak", "d kv/c 3>-"])
        {
            Assert.Equal(expected, await NextAsync(lines));
        }
    }

    [Fact]
    public async Task Headers_arrive_before_the_first_change()
    {
        await using var node = await TestNode.LeaderAsync();
        using var lines = await OpenAsync(node.Http, "prefix=a");
        await node.PutAsync("a", "1");

        Assert.Equal("c kv/a ->1", await NextAsync(lines));
    }

    [Fact]
    public async Task Envelope_has_the_row_with_its_key_and_the_time_of_the_change()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.PutAsync("a%22%ff", "1", "Content-Type: text/plain");
        var plain = await node.GetAsync("/v1/changes?from=1", "Accept: application/json");
        var at = plain.Json.GetProperty("events")[0].GetProperty("at").GetDateTimeOffset().ToUnixTimeMilliseconds();

        var batch = await node.GetAsync("/v1/changes?from=1&format=debezium", "Accept: application/json");
        var envelope = Assert.Single(batch.Json.GetProperty("events").EnumerateArray());
        var (after, source) = (envelope.GetProperty("after"), envelope.GetProperty("source"));
        Assert.Equal(["key", "key64", "value", "contentType"], after.EnumerateObject().Select(member => member.Name));
        Assert.Equal([(byte)'a', (byte)'"', 0xff], after.GetProperty("key64").GetBytesFromBase64());
        Assert.Equal((at, at), (envelope.GetProperty("ts_ms").GetInt64(), source.GetProperty("ts_ms").GetInt64()));
        Assert.Equal((1, "raft"), (source.GetProperty("revision").GetInt64(), source.GetProperty("name").GetString()));
    }

    [Fact]
    public async Task Only_the_last_event_of_a_transaction_has_a_cursor()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.SendAsync("POST", "/v1/txn", TwoPuts);
        using var feed = await FeedReader.OpenAsync(
            node.Http,
            "?from=1&format=debezium",
            lines: false,
            "Accept: text/event-stream"
        );

        Assert.Null((await feed.NextChangeAsync())!.Id);
        Assert.Equal(1, (await feed.NextChangeAsync())!.Id);
    }

    [Fact]
    public async Task Transaction_that_is_longer_than_a_slice_arrives_whole()
    {
        await using var node = await TestNode.LeaderAsync();
        string[] keys = [.. Enumerable.Range(10, 20).Select(number => $"k{number}")];
        foreach (var key in keys)
        {
            await node.PutAsync(key, new string('x', 30_000));
        }

        var deleted = await node.SendAsync("DELETE", "/v1/kv?prefix=k");
        var batch = await node.GetAsync(
            $"/v1/changes?from={deleted.Revision}&format=debezium",
            "Accept: application/json"
        );
        Assert.Equal(
            keys,
            batch
                .Json.GetProperty("events")
                .EnumerateArray()
                .Select(envelope => envelope.GetProperty("before").GetProperty("key").GetString())
        );
    }

    private static async Task<StreamReader> OpenAsync(HttpClient http, string query) =>
        new(await http.GetStreamAsync(new Uri($"/v1/changes?format=debezium&{query}", UriKind.Relative), Cancellation));

    private static async Task<string> NextAsync(StreamReader lines)
    {
        using var line = JsonDocument.Parse((await lines.ReadLineAsync(Cancellation))!);
        var (envelope, source) = (line.RootElement, line.RootElement.GetProperty("source"));
        return $"{envelope.GetProperty("op")} {source.GetProperty("table")}/{source.GetProperty("key")} "
            + $"{ValueOf(envelope.GetProperty("before"))}>{ValueOf(envelope.GetProperty("after"))}";
    }

    private static string? ValueOf(JsonElement row) =>
        row.ValueKind == JsonValueKind.Null ? "-" : row.GetProperty("value").GetString();
}
