using System.Globalization;
using System.Text.Json.Nodes;
using RaftCluster.Client;
using RaftCluster.Tests.Cli;
using RaftCluster.Tests.Node.Features.Sites;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Client;

/// <summary>
/// The client and <c>raftctl</c> replace a shared table's definition with one that has no <c>sites</c>. A definition
/// written from scratch keeps the table shared. One that was read, and whose sites were removed, stops the sharing.
/// </summary>
public sealed class ReplaceSharedTableTests
{
    private const string Path = "/v1/tables/t";
    private const string Plain = """{"columns":[{"name":"n","type":"number"}]}""";
    private const string WithSum =
        """{"sites":["eu","us"],"conflicts":"merge","columns":[{"name":"n","type":"number","merge":"sum"}]}""";
    private const string WithHome =
        """{"sites":["eu","us"],"conflicts":"home","home":{"":"us"},"columns":[{"name":"n","type":"number"}]}""";

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(WithSum)]
    [InlineData(WithHome)]
    public async Task Conditional_definition_from_scratch_keeps_the_sharing_settings(string shared)
    {
        await using var eu = await TestSites.StartAsync("eu");
        await eu.WriteAsync("PUT", Path, shared);
        using var client = new RaftClusterClient(eu.Self.Url);
        var before = await ReadDefinitionAsync(eu);

        var fromScratch = new TableDefinition { Columns = [new Column("n", ColumnType.Number)] };
        var options = new WriteOptions { When = Precondition.AtRevision((long)before["revision"]!) };
        var result = await client.Tables.DefineAsync("t", fromScratch, options, Cancellation);
        Assert.Equal(["sites"], Assert.IsType<DefineResult.Defined>(result).Kept);
        await ReplaceByRaftctlAsync(eu, Plain, await ReadDefinitionAsync(eu));

        var after = await ReadDefinitionAsync(eu);
        Assert.All(
            (string[])["sites", "conflicts", "home", "columns"],
            field => Assert.Equal(before[field]?.ToJsonString(), after[field]?.ToJsonString())
        );
    }

    [Fact]
    public async Task Client_stops_sharing_explicitly_if_the_sites_were_removed()
    {
        await using var eu = await TestSites.StartAsync("eu");
        await eu.WriteAsync("PUT", Path, WithSum);
        using var client = new RaftClusterClient(eu.Self.Url);
        var read = (await client.Tables.GetAsync("t", cancellation: Cancellation))!;
        var options = new WriteOptions { When = Precondition.AtRevision(read.Revision!.Value) };

        _ = await client.Tables.ReplaceAsync("t", read with { Sites = null }, options, Cancellation);

        Assert.False(Assert.Single((await client.Sites.ListAsync(Cancellation)).Unshared).Implied);
    }

    [Fact]
    public async Task Raftctl_stops_sharing_explicitly_if_the_sites_were_removed()
    {
        await using var eu = await TestSites.StartAsync("eu");
        await eu.WriteAsync("PUT", Path, WithSum);
        using var client = new RaftClusterClient(eu.Self.Url);
        var read = await ReadDefinitionAsync(eu);
        read.Remove("sites");

        await ReplaceByRaftctlAsync(eu, read.ToJsonString(), read);

        Assert.False(Assert.Single((await client.Sites.ListAsync(Cancellation)).Unshared).Implied);
    }

    private static async Task<JsonObject> ReadDefinitionAsync(TestNode site)
    {
        var response = await site.GetAsync(Path);
        var read = JsonNode.Parse(response.Text)!.AsObject();
        read["revision"] = long.Parse($"{response["ETag"]}".Trim('"'), CultureInfo.InvariantCulture);
        return read;
    }

    private static async Task ReplaceByRaftctlAsync(TestNode site, string definition, JsonObject read)
    {
        var prompt = new Prompt { Endpoints = site.Self.Url.ToString() };
        string[] words = ["table", "create", "t", "--definition", definition, "--if-match", $"{read["revision"]}"];
        Assert.True(await prompt.RunAsync(["--timeout", "2m", .. words]) == 0, prompt.Error);
    }
}
