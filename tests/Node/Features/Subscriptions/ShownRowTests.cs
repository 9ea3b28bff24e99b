using System.Text.Json;
using RaftCluster.Tests.Node.Http;
using static RaftCluster.Tests.Node.Features.Subscriptions.TestWorker;

namespace RaftCluster.Tests.Node.Features.Subscriptions;

/// <summary>Feeds and subscriptions show a row as a read does, also after its table's columns have changed.</summary>
public sealed class ShownRowTests : IAsyncLifetime
{
    private const string Table = "/v1/tables/users";
    private const string OldColumns =
        """{"columns":[{"name":"name","type":"string"},{"name":"salary","type":"number"}]}""";

    private const string NewColumns =
        """{"columns":[{"name":"name","type":"string"},{"name":"plan","type":"string","default":"free"}]}""";

    private const string Shown = """{"name":"A","plan":"free"}""";

    private TestNode _node = null!;

    public async ValueTask InitializeAsync()
    {
        _node = await TestNode.LeaderAsync();
        await _node.ExpectAsync(201, "PUT", Table, OldColumns);
        await _node.ExpectAsync(201, "PUT", $"{Table}/rows/u1", """{"name":"A","salary":7}""");
    }

    public ValueTask DisposeAsync() => _node.DisposeAsync();

    [Fact]
    public async Task All_rows_have_the_columns_of_now()
    {
        await _node.RedefineAsync(Table, NewColumns);
        await _node.SubscribeAsync("""{"table":"users","from":0}""");

        Assert.Equal(Shown, (await _node.GetAsync($"{Table}/rows/u1")).Text);
        Assert.Equal(Shown, (await _node.DrainAsync(1))[0].Text("after"));
        Assert.Equal(Shown, (await ChangesAsync("from=0&table=users"))[0].Text("after"));
        Assert.Equal(Shown, (await EventsAsync("from=0&table=users&format=debezium"))[0].Text("after"));
    }

    [Theory]
    [InlineData("PUT", "/rows/u1", """{"name":"B"}""")]
    [InlineData("DELETE", "/rows/u1", null)]
    [InlineData("DELETE", "", null)]
    public async Task Row_before_a_change_has_the_columns_of_that_time(string verb, string path, string? body)
    {
        await _node.RedefineAsync(Table, NewColumns);
        await _node.SubscribeAsync("""{"table":"users"}""");
        using var live = await FeedReader.OpenAsync(_node.Http, "?table=users");

        await _node.ExpectAsync(200, verb, Table + path, body);

        var stored = await ChangesAsync("from=1&table=users");
        Assert.Equal(("""{"name":"A","salary":7}""", Shown), (stored[0].Text("after"), stored[1].Text("before")));
        Assert.Equal(Shown, (await live.NextChangeAsync())!.Data.GetProperty("changes")[0].Text("before"));
        Assert.Equal(Shown, (await _node.DrainAsync(1))[0].Text("before"));
    }

    [Theory]
    [InlineData("{}", """{"key":"k"}""")]
    [InlineData("""{"a":{"key":1}}""", """{"key":"k","a":{"key":1}}""")]
    [InlineData("""{"a":[1],"key":1}""", """{"__key":"k","a":[1],"key":1}""")]
    public async Task Debezium_row_has_its_key_as_a_column_only_on_request(string row, string shown)
    {
        await _node.ExpectAsync(201, "PUT", "/v1/tables/t", "{}");
        await _node.ExpectAsync(201, "PUT", "/v1/tables/t/rows/k", row);

        Assert.Equal(row, (await EventsAsync("from=1&table=t&format=debezium"))[0].Text("after"));
        Assert.Equal(shown, (await EventsAsync("from=1&table=t&format=debezium&key-column=true"))[0].Text("after"));
    }

    [Fact, Long]
    public async Task Dropped_column_of_a_filter_pauses_and_skips_nothing()
    {
        await _node.SubscribeAsync("""{"table":"users","where":["salary:gt:0"]}""");
        await _node.RedefineAsync(Table, NewColumns);
        await _node.ExpectAsync(201, "PUT", $"{Table}/rows/u2", """{"name":"B"}""");

        Assert.Contains("salary", (await _node.StatusAsync()).Text("reason"), StringComparison.Ordinal);
        await _node.ExpectAsync(409, "POST", $"{TestWorker.Path}/resume");
        await _node.ExpectAsync(200, "PUT", TestWorker.Path, """{"table":"users","where":["plan:eq:free"]}""");
        await _node.ExpectAsync(200, "POST", $"{TestWorker.Path}/resume");

        Assert.Equal(["insert u2"], (await _node.TakeAsync()).Shown);
    }

    [Theory]
    [InlineData("7", "7.0")]
    [InlineData("1e2", "100")]
    [InlineData("\"a\"", "\"\\u0061\"")]
    public async Task Equal_values_keep_one_order_however_they_are_written(string one, string other)
    {
        await _node.ExpectAsync(201, "PUT", "/v1/tables/t", "{}");
        await _node.SubscribeAsync("""{"table":"t","by":"c"}""");
        await _node.ExpectAsync(201, "PUT", "/v1/tables/t/rows/a", $$"""{"c":{{one}}}""");
        await _node.ExpectAsync(201, "PUT", "/v1/tables/t/rows/b", $$"""{"c":{{other}}}""");
        await _node.AwaitStatusAsync("open", "2");

        Assert.Equal(["insert a"], (await _node.TakeAsync()).Shown);
    }

    [Fact]
    public async Task Feed_of_a_prefix_has_no_dead_letters()
    {
        await _node.SubscribeAsync("""{"prefix":"s/","retries":[]}""");
        await _node.PutAsync("s/7", "resize");
        await _node.FailAsync(await _node.TakeAsync());
        await _node.AwaitStatusAsync("dead", "1");

        Assert.Equal(["insert s/7"], (await ChangesAsync("from=1&prefix=s/")).Select(Show));
        Assert.Equal(["snapshot s/7"], (await ChangesAsync("from=0&prefix=s/")).Select(Show));
    }

    private async Task<JsonElement[]> EventsAsync(string query) =>
        [
            .. (await _node.GetAsync($"/v1/changes?{query}", "Accept: application/json"))
                .Json.GetProperty("events")
                .EnumerateArray(),
        ];

    private async Task<JsonElement[]> ChangesAsync(string query) =>
        [.. (await EventsAsync(query)).SelectMany(one => one.GetProperty("changes").EnumerateArray())];
}
