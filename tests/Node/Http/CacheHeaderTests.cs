namespace RaftCluster.Tests.Node.Http;

public sealed class CacheHeaderTests
{
    private const string Private = "no-transform, no-cache, private";

    [Fact]
    public async Task Only_local_reads_are_cacheable()
    {
        await using var node = await TestNode.LeaderAsync();
        Assert.Equal(Private, (await node.PutAsync("a", "1", "Raft-Consistency: local"))["Cache-Control"]);
        foreach (var path in new[] { "/v1/kv/a", "/v1/kv", "/v1/tables" })
        {
            foreach (var query in new[] { "", "?consistency=session", "?consistency=bounded&max-staleness=1h" })
            {
                Assert.Equal(Private, (await node.GetAsync(path + query))["Cache-Control"]);
            }

            var byUrl = await node.GetAsync($"{path}?consistency=local");
            var byHeader = await node.GetAsync(path, "Raft-Consistency: local");
            Assert.Equal(("no-transform", null), (byUrl["Cache-Control"], byUrl["Vary"]));
            Assert.Contains("Raft-Consistency", byHeader["Vary"], StringComparison.Ordinal);
        }

        Assert.Equal("no-store", (await node.GetAsync("/v1/kv/b?consistency=local"))["Cache-Control"]);
    }

    [Fact]
    public async Task Weak_tag_in_if_match_is_explained()
    {
        await using var node = await TestNode.LeaderAsync();

        var put = await node.PutAsync("a", "12");
        var swap = await node.PutAsync("a", "new", $"If-Match: W/{put["ETag"]}");

        Assert.Equal(412, swap.Status);
        Assert.Contains("weak tag", swap.Text, StringComparison.Ordinal);
    }
}
