using System.Text.Json.Nodes;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Node.Http;

/// <summary>Streamed responses of a cluster's only voter, whose third row of five is corrupt.</summary>
public sealed class CorruptRowTests
{
    private const string Lines = "Accept: application/x-ndjson";
    private const string Json = "Accept: application/json";

    [Fact]
    public async Task Lists_and_feeds_that_reach_a_corrupt_row_report_the_error()
    {
        await using var node = await TestNode.LeaderAsync();
        var random = new Random(1);
        foreach (var key in (string[])["a", "b", "c", "d", "e"])
        {
            await node.PutAsync(key, random.GetHexString(50_000));
        }

        node.Store.Flush();
        node.Consensus.ContainsCorruption = true;
        node.Diagnosis.Metrics.Consensus.CorruptOnlyRows = "corrupt";
        BitRot.FlipRows(node.StoreFolder, 0.5);

        Assert.Equal("internal", CodeOf((await node.GetAsync("/v1/kv")).Text));
        Assert.Equal("internal", CodeOf((await node.GetAsync("/v1/kv", Lines)).Text));
        Assert.Equal(200, (await node.GetAsync("/v1/kv?start=e", Lines)).Status);
        foreach (var from in (int[])[0, 1])
        {
            var feed = await node.GetAsync($"/v1/changes?from={from}", Lines);
            Assert.Equal("internal", Array.ConvertAll(feed.Text.TrimEnd().Split('\n'), CodeOf)[^1]);
        }

        var batch = JsonNode.Parse((await node.GetAsync("/v1/changes?from=1", Json)).Text)!;
        Assert.Equal((2, 3), (batch["events"]!.AsArray().Count, (int)batch["next"]!));
        Assert.Equal("internal", CodeOf((await node.GetAsync("/v1/changes?from=3", Json)).Text));
    }

    private static string? CodeOf(string json) => (string?)JsonNode.Parse(json)!["code"];
}
