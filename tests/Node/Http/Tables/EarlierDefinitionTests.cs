using RaftCluster.Node.Consensus;

namespace RaftCluster.Tests.Node.Http.Tables;

/// <summary>Definitions and rows that omit settings, or that are read and sent back.</summary>
public sealed class EarlierDefinitionTests
{
    private const string Table = "/v1/tables/t";

    [Theory]
    [InlineData("""{"n":1}""", true)]
    [InlineData("""{"n":1,"partitions":4}""", true)]
    [InlineData("""{"n":"all"}""", false)]
    public async Task Number_as_n_places_a_table_in_a_cluster_of_voters(string terms, bool isPlaced)
    {
        await using var node = await TestNode.LeaderAsync();
        Assert.Equal(201, (await node.SendAsync("PUT", Table, $$"""{"leaderless":{{terms}} }""")).Status);

        var again = await node.SendAsync("PUT", Table, """{"leaderless":{}}""");

        Assert.Equal((200, isPlaced), (again.Status, again.Json.TryGetProperty("kept", out _)));
        var stored = (await node.GetAsync(Table)).Json.GetProperty("leaderless");
        Assert.Equal(isPlaced, stored.TryGetProperty("partitions", out _));
    }

    [Fact]
    public async Task Number_of_the_voters_puts_no_rows_on_a_read_replica()
    {
        await using var node = await TestNode.LeaderAsync();
        var replica = new ConfiguredMember(node.Self with { Id = "replica" }, MemberRole.Learner, Promotion.Never);
        node.Consensus.Shown = status => status with { Members = [.. status.Members, new(replica, null, null)] };

        var made = await node.SendAsync("PUT", Table, """{"leaderless":{"n":1}}""");

        Assert.Contains("specify partitions too", made.Text, StringComparison.Ordinal);
        Assert.Equal("{}", (await node.GetAsync(Table)).Json.GetProperty("leaderless").GetRawText());
    }

    [Fact]
    public async Task Quorum_of_minus_one_means_all_and_is_listed_so()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.SendAsync("PUT", Table, """{"leaderless":{"w":-1,"r":1}}""");

        var items = (await node.GetAsync("/v1/tables")).Json.GetProperty("items");
        var listed = items[1].GetProperty("leaderless").GetRawText();
        await node.SendAsync("PUT", "/v1/tables/copy", $$"""{"leaderless":{{listed}} }""");

        Assert.Equal("""{"w":"all","r":1}""", listed);
        Assert.Contains(
            """{"w":"all","r":1}""",
            (await node.GetAsync("/v1/tables/copy")).Text,
            StringComparison.Ordinal
        );
    }

    [Theory]
    [InlineData("{}", true)]
    [InlineData("""{"ttl":"never"}""", false)]
    public async Task Default_ttl_that_goes_unmentioned_causes_a_warning(string terms, bool warns)
    {
        await using var node = await TestNode.LeaderAsync();
        await node.SendAsync("PUT", Table, """{"leaderless":{"ttl":"30m"}}""");

        var response = await node.SendAsync("PUT", Table, $$"""{"leaderless":{{terms}} }""");

        Assert.Equal(warns, response.Text.Contains("default ttl is removed", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("NULL")]
    [InlineData("NOW()")]
    [InlineData("now")]
    public async Task Default_that_was_read_is_accepted_for_a_new_table(string word)
    {
        await using var node = await TestNode.LeaderAsync();
        var column = $$"""{"name":"a","type":"string","default":{"constant":"{{word}}"} }""";
        await node.SendAsync("PUT", Table, $$"""{"columns":[{{column}}]}""");
        var columns = (await node.GetAsync(Table)).Json.GetProperty("columns").GetRawText();

        Assert.Equal(201, (await node.SendAsync("PUT", "/v1/tables/copy", $$"""{"columns":{{columns}} }""")).Status);

        await node.SendAsync("PUT", "/v1/tables/copy/rows/a", "{}");
        Assert.Equal(word, (await node.GetAsync("/v1/tables/copy/rows/a")).Json.GetProperty("a").GetString());
    }

    [Theory]
    [InlineData("newest")]
    [InlineData("merge")]
    public async Task Emoji_count_four_bytes_in_a_row_without_a_leader(string rule)
    {
        await using var node = await TestNode.LeaderAsync();
        await node.SendAsync("PUT", Table, $$"""{"leaderless":{},"conflicts":"{{rule}}"}""");
        var text = string.Concat(Enumerable.Repeat("\U0001F600", 100_000));

        var put = await node.SendAsync("PUT", $"{Table}/rows/a", $$"""{"text":"{{text}}\\ud83d\n"}""");

        Assert.Equal(201, put.Status);
        var read = await node.GetAsync($"{Table}/rows/a");
        Assert.Equal(text + "\\ud83d\n", read.Json.GetProperty("text").GetString());
        Assert.Equal(200, (await node.SendAsync("PUT", $"{Table}/rows/a", read.Text)).Status);
    }
}
