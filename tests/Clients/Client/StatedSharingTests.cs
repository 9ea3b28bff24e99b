using System.Globalization;
using System.Text.Json.Nodes;
using RaftCluster.Client;
using RaftCluster.Tests.Cli;
using RaftCluster.Tests.Node.Features.Sites;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Client;

/// <summary>The client and <c>raftctl</c> never end a sharing by omitting <c>sites</c>.</summary>
public sealed class StatedSharingTests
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
    public async Task Own_conditional_definition_keeps_the_sharing_and_its_rules(string shared)
    {
        await using var eu = await TestSites.StartAsync("eu");
        await eu.WriteAsync("PUT", Path, shared);
        using var client = new RaftClusterClient(eu.Self.Url);
        var before = await ReadAsync(eu);

        var own = new TableDefinition { Columns = [new Column("n", ColumnType.Number)] };
        var options = new WriteOptions { When = Precondition.AtRevision((long)before["revision"]!) };
        var result = await client.Tables.DefineAsync("t", own, options, Cancellation);
        Assert.Equal(["sites"], Assert.IsType<DefineResult.Defined>(result).Kept);
        await CreateAsync(eu, Plain, await ReadAsync(eu));

        var after = await ReadAsync(eu);
        Assert.All(
            (string[])["sites", "conflicts", "home", "columns"],
            member => Assert.Equal(before[member]?.ToJsonString(), after[member]?.ToJsonString())
        );
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Definition_that_was_read_and_has_lost_its_sites_states_the_end(bool usesRaftctl)
    {
        await using var eu = await TestSites.StartAsync("eu");
        await eu.WriteAsync("PUT", Path, WithSum);
        using var client = new RaftClusterClient(eu.Self.Url);

        if (usesRaftctl)
        {
            var read = await ReadAsync(eu);
            read.Remove("sites");
            await CreateAsync(eu, read.ToJsonString(), read);
        }
        else
        {
            var read = (await client.Tables.GetAsync("t", cancellation: Cancellation))!;
            var options = new WriteOptions { When = Precondition.AtRevision(read.Revision!.Value) };
            _ = await client.Tables.ReplaceAsync("t", read with { Sites = null }, options, Cancellation);
        }

        Assert.False(Assert.Single((await client.Sites.ListAsync(Cancellation)).Unshared).Implied);
    }

    private static async Task<JsonObject> ReadAsync(TestNode site)
    {
        var response = await site.GetAsync(Path);
        var read = JsonNode.Parse(response.Text)!.AsObject();
        read["revision"] = long.Parse($"{response["ETag"]}".Trim('"'), CultureInfo.InvariantCulture);
        return read;
    }

    private static async Task CreateAsync(TestNode site, string definition, JsonObject read)
    {
        var prompt = new Prompt { Endpoints = site.Self.Url.ToString() };
        var revision = ((long)read["revision"]!).ToString(CultureInfo.InvariantCulture);
        string[] words =
        [
            "--timeout",
            "2m",
            "table",
            "create",
            "t",
            "--definition",
            definition,
            "--if-match",
            revision,
        ];
        Assert.True(await prompt.RunAsync(words) == 0, prompt.Error);
    }
}
