using System.Text;
using System.Text.Json.Nodes;
using RaftCluster.Client;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Client;

/// <summary>A service's definition applies what it states, and takes nothing else from a table.</summary>
public sealed class DefineTests
{
    private const string Shared =
        """{"key":"given","maxRows":1000,"sites":["ap","eu"],"conflicts":"record","later":{"a":1}}""";
    private const string Sloppy =
        """{"key":"given","leaderless":{"w":1,"r":1,"sloppy":true,"later":1},"conflicts":"newest"}""";

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(Shared, "{}", null)]
    [InlineData(Shared, """{"maxRows":10,"sites":["eu"],"later":{"a":1}}""", null)]
    [InlineData(
        Shared,
        """{"maxRows":2000,"maxBytes":5,"sites":["us","eu"]}""",
        """{"key":"given","maxRows":2000,"sites":["ap","eu","us"],"conflicts":"record","later":{"a":1},"maxBytes":5}"""
    )]
    [InlineData("""{"key":"given","leaderless":{}}""", """{"leaderless":{"w":1,"sloppy":true,"ttl":"5s"}}""", null)]
    [InlineData(Sloppy, "{}", null)]
    [InlineData(Sloppy, """{"leaderless":{}}""", null)]
    [InlineData(Sloppy, """{"leaderless":{"w":2,"sloppy":false}}""", null)]
    [InlineData("""{"key":"given","leaderless":{"r":1}}""", """{"leaderless":{"w":2,"n":2}}""", null)]
    [InlineData("""{"columns":[{"name":"a","type":"any"}],"key":"given"}""", "{}", null)]
    public void Ensuring_only_adds_to_what_the_table_has(string found, string wanted, string? merged) =>
        Assert.Equal(merged, DefinitionMerge.Of(Read(found), Read(wanted), onlyAdds: true)?.ToJsonString());

    [Theory]
    [InlineData("{}", """{"w":1,"r":1,"sloppy":true,"ttl":"30m"}""", "w r sloppy ttl")]
    [InlineData("""{"w":2,"r":2}""", """{"w":2,"r":2,"ttl":"30m"}""", "ttl")]
    [InlineData("""{"w":2}""", """{"w":2,"r":1,"sloppy":true,"ttl":"30m"}""", "r sloppy ttl")]
    [InlineData("""{"w":"majority","sloppy":false,"ttl":"5s"}""", """{"r":1,"ttl":"5s"}""", "r")]
    [InlineData("""{"w":1,"r":1,"sloppy":true,"ttl":"1800s"}""", """{"w":1,"r":1,"sloppy":true,"ttl":"30m"}""", "")]
    public void Stated_terms_are_applied_and_the_others_reported(string stated, string terms, string kept)
    {
        var found = Read("""{"key":"given","leaderless":{"w":1,"r":1,"sloppy":true,"ttl":"30m"}}""");
        var wanted = Read($$"""{"leaderless":{{stated}} }""");

        var table = DefinitionMerge.Of(found, wanted, onlyAdds: false) ?? found;

        Assert.True(JsonNode.DeepEquals(Read(terms), table["leaderless"]), table.ToJsonString());
        Assert.Equal(
            kept,
            string.Join(' ', DefinitionMerge.DifferingSettings(table, wanted).Select(name => name.Split('.')[1]))
        );
    }

    [Fact]
    public async Task Lower_quota_is_reported_by_Define_and_Ensure_and_set_by_Apply()
    {
        await using var node = await TestNode.LeaderAsync();
        using var client = new RaftClusterClient(node.Self.Url);
        _ = await client.Tables.DefineAsync("t", new TableDefinition { MaxRows = 100 }, cancellation: Cancellation);
        var lower = new TableDefinition { MaxRows = 1 };

        var defined = await client.Tables.DefineAsync("t", lower, cancellation: Cancellation);
        var ensured = await client.Tables.EnsureAsync("t", lower, Cancellation);
        Assert.Equal(["maxRows"], Assert.IsType<DefineResult.Defined>(defined).Kept);
        Assert.Equal(["maxRows"], Assert.IsType<DefineResult.Defined>(ensured).Kept);
        Assert.Equal(100, (await client.Tables.GetAsync("t", cancellation: Cancellation))!.MaxRows);

        var applied = await client.Tables.ApplyAsync("t", lower, Cancellation);
        Assert.Empty(Assert.IsType<DefineResult.Defined>(applied).Kept);
        Assert.Equal(1, (await client.Tables.GetAsync("t", cancellation: Cancellation))!.MaxRows);
    }

    [Theory]
    [InlineData("""{"w":2,"ttl":"720h"}""", """{"w":1,"r":1,"sloppy":true,"ttl":"720h"}""")]
    [InlineData("""{"ttl":"never"}""", """{"w":1,"r":1,"sloppy":true}""")]
    [InlineData("""{"ttl":"5s"}""", null)]
    [InlineData("""{"ttl":"1800s"}""", null)]
    [InlineData("{}", null)]
    public async Task Default_ttl_is_raised_and_never_lowered(string stated, string? sent)
    {
        const string Stored = """{"key":"given","leaderless":{"w":1,"r":1,"sloppy":true,"ttl":"30m"}}""";
        await using var node = await Cli.FakeNode.StartAsync();
        _ = node.On("GET", "/v1/tables/t", 200, Stored, ("ETag", "\"3\""))
            .On("PUT", "/v1/tables/t", 200, """{"revision":5}""", ("ETag", "\"5\""));
        using var client = new RaftClusterClient(new Uri(node.Url));

        var definition = Encoding.UTF8.GetBytes($$"""{"leaderless":{{stated}} }""");
        _ = await client.Tables.DefineAsync("t", definition, cancellation: Cancellation);

        var body = node.Requests.Last().Body;
        Assert.Equal(sent, body.Length == 0 ? null : JsonNode.Parse(body)!["leaderless"]!.ToJsonString());
    }

    [Fact]
    public async Task Definition_of_a_shared_table_states_its_sites()
    {
        await using var node = await Cli.FakeNode.StartAsync();
        _ = node.On("GET", "/v1/tables/t", 200, Shared, ("ETag", "\"3\""))
            .On("PUT", "/v1/tables/t", 200, """{"revision":5}""", ("ETag", "\"5\""));
        using var client = new RaftClusterClient(new Uri(node.Url));

        _ = await client.Tables.DefineAsync("t", new TableDefinition { MaxBytes = 9 }, cancellation: Cancellation);

        Assert.Equal("""["ap","eu"]""", JsonNode.Parse(node.Requests.Last().Body)!["sites"]!.ToJsonString());
    }

    [Theory]
    [InlineData("orders")]
    [InlineData("kv")]
    public async Task Quota_of_a_table_without_columns_survives_a_restart(string table)
    {
        await using var node = await TestNode.LeaderAsync();
        using var client = new RaftClusterClient(node.Self.Url);

        foreach (
            var definition in (TableDefinition[])[new(), new() { MaxRows = 1000 }, new() { MaxBytes = 4096 }, new()]
        )
        {
            Assert.IsType<DefineResult.Defined>(
                await client.Tables.DefineAsync(table, definition, cancellation: Cancellation)
            );
        }

        var found = (await client.Tables.GetAsync(table, cancellation: Cancellation))!;
        Assert.Equal((1000L, 4096L), (found.MaxRows, found.MaxBytes));
        Assert.Null(found.OtherMembers);
    }

    private static JsonObject Read(string json) => DefinitionMerge.Read(Encoding.UTF8.GetBytes(json))!;
}
