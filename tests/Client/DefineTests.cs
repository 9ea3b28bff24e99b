using System.Text;
using RaftCluster.Client;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Client;

/// <summary>A service's definition takes nothing from a table.</summary>
public sealed class DefineTests
{
    private const string Shared =
        """{"key":"given","maxRows":1000,"sites":["ap","eu"],"conflicts":"record","later":{"a":1}}""";
    private const string Sloppy =
        """{"key":"given","leaderless":{"w":1,"r":1,"sloppy":true,"later":1},"conflicts":"newest"}""";

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(Shared, "{}", null)]
    [InlineData(Shared, """{"maxRows":10,"sites":["eu"],"later":{"a":2}}""", null)]
    [InlineData(Shared, """{"maxRows":2000,"maxBytes":5,"sites":["us","eu"]}""",
        """{"key":"given","maxRows":2000,"sites":["ap","eu","us"],"conflicts":"record","later":{"a":1},"maxBytes":5}""")]
    [InlineData("""{"key":"given","leaderless":{}}""", """{"leaderless":{"w":1,"sloppy":true,"ttl":"5s"}}""", null)]
    [InlineData(Sloppy, "{}", null)]
    [InlineData(Sloppy, """{"leaderless":{}}""", null)]
    [InlineData(Sloppy, """{"leaderless":{"w":2,"sloppy":false}}""", null)]
    [InlineData("""{"key":"given","leaderless":{"r":1}}""", """{"leaderless":{"w":2,"n":2}}""", null)]
    [InlineData("""{"columns":[{"name":"a","type":"any"}],"key":"given"}""", "{}", null)]
    public void Definition_only_adds_to_what_the_table_has(string found, string wanted, string? merged) => Assert.Equal(
        merged,
        DefinitionMerge.Of(
            DefinitionMerge.Read(Encoding.UTF8.GetBytes(found))!, DefinitionMerge.Read(Encoding.UTF8.GetBytes(wanted))!)
            ?.ToJsonString());

    [Theory]
    [InlineData("orders")]
    [InlineData("kv")]
    public async Task Quota_of_a_table_without_columns_survives_a_restart(string table)
    {
        await using var node = await TestNode.LeaderAsync();
        using var client = new RaftClusterClient(node.Self.Url);

        foreach (var definition in (TableDefinition[])[new(), new() { MaxRows = 1000 }, new() { MaxBytes = 4096 },
            new()])
        {
            Assert.IsType<DefineResult.Defined>(
                await client.Tables.DefineAsync(table, definition, cancellation: Cancellation));
        }

        var found = (await client.Tables.GetAsync(table, cancellation: Cancellation))!;
        Assert.Equal((1000L, 4096L), (found.MaxRows, found.MaxBytes));
        Assert.Null(found.OtherMembers);
    }
}
