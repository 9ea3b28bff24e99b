using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;

namespace RaftCluster.Tests.Node.Http;

/// <summary>Short words for requests about the table <c>t</c> and its indexes.</summary>
internal static class IndexedTable
{
    public const string Columns = """
        {"name":"s","type":"string","nullable":true},{"name":"n","type":"number","nullable":true},
        {"name":"b","type":"boolean","nullable":true},{"name":"u","type":"string","nullable":true}
        """;

    public static async Task<TestNode> StartAsync(string more = "", TimeProvider? time = null)
    {
        var node = await TestNode.LeaderAsync(time: time);
        Assert.Equal(201, (await node.DefineAsync(more)).Status);
        return node;
    }

    /// <summary>Has a builder's sort meet a low disk, so that it continues in the order of the rows.</summary>
    public static async Task StopSortingAsync(this TestNode node, IndexBuilder builder)
    {
        node.Consensus.Answer = static _ => new Proposal.Overloaded();
        await builder.StepAsync(TestContext.Current.CancellationToken);
        var self = new ConfiguredMember(node.Self, MemberRole.Voter, Promotion.Auto);
        node.Consensus.VotersLowOnSpace =
        [
            new(self, 1, TimeSpan.Zero) { DiskSpace = new PeerDiskSpace(0, IsLow: true) },
        ];
        await builder.StepAsync(TestContext.Current.CancellationToken);
        node.Consensus.VotersLowOnSpace = [];
        node.Consensus.Answer = null;
    }

    public static Task<Answer> DefineAsync(this TestNode node, string more = "") =>
        node.TryRedefineAsync("/v1/tables/t", $$"""{"columns":[{{Columns}}{{more}}]}""");

    public static Task<Answer> IndexAsync(this TestNode node, string name, bool unique, params string[] columns) =>
        node.SendAsync(
            "PUT",
            $"/v1/tables/t/indexes/{name}",
            $$"""{"columns":["{{string.Join("\",\"", columns)}}"],"unique":{{(unique ? "true" : "false")}}}"""
        );

    public static Task<Answer> RowAsync(this TestNode node, string key, string value) =>
        node.SendAsync("PUT", $"/v1/tables/t/rows/{key}", value);

    public static string PutOf(string key, string value) =>
        $$"""{"op":"put","table":"t","key":"{{key}}","value":{{value}}}""";

    public static Task<Answer> TransactAsync(this TestNode node, params IEnumerable<string> operations) =>
        node.SendAsync("POST", "/v1/txn", $$"""{"then":[{{string.Join(',', operations)}}]}""");

    /// <summary>Writes the rows with the keys PREFIX0000 and so on.</summary>
    public static async Task FillAsync(this TestNode node, string prefix, int count, Func<int, string> value)
    {
        foreach (var chunk in Enumerable.Range(0, count).Chunk(1000))
        {
            var written = await node.TransactAsync(chunk.Select(at => PutOf($"{prefix}{at:d4}", value(at))));
            Assert.True(written.Status == 200, written.Text);
        }
    }

    public static async Task<JsonElement> StateAsync(this TestNode node, string index) =>
        (await node.GetAsync($"/v1/tables/t/indexes/{index}")).Json;

    public static string? State(this JsonElement index) => index.GetProperty("state").GetString();

    public static List<string> Keys(this Answer page)
    {
        Assert.True(page.Status == 200, page.Text);
        return
        [
            .. page.Json.GetProperty("items").EnumerateArray().Select(item => item.GetProperty("key").GetString()!),
        ];
    }

    public static async Task<string> KeysAsync(this TestNode node, string query) =>
        string.Join(' ', (await node.GetAsync($"/v1/tables/t/rows?{query}")).Keys());

    /// <summary>Runs a new builder, as a new leader does, until no build or sweep is left.</summary>
    public static async Task FinishAsync(this TestNode node)
    {
        await using var builder = new IndexBuilder(node.Services);
        while (await builder.StepAsync(TestContext.Current.CancellationToken)) { }
    }

    public static async Task AssertVerifiedAsync(this TestNode node, string index)
    {
        var verified = await node.SendAsync("POST", $"/v1/tables/t/indexes/{index}/verify");
        Assert.EndsWith("\"missing\":0,\"extra\":0}", verified.Text, StringComparison.Ordinal);
    }
}
