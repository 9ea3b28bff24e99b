namespace RaftCluster.Tests.Node.Http;

public sealed class CompactTests
{
    [Fact]
    public async Task Compaction_drops_older_history_and_keeps_current_rows()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.PutAsync("a", "1");
        await node.PutAsync("a", "2");
        await node.PutAsync("b", "3");

        var answer = await node.SendAsync("POST", "/v1/compact", """{"revision":2}""");

        Assert.Equal((200, """{"revision":3,"oldestRevision":2}"""), (answer.Status, answer.Text));
        var old = await node.GetAsync("/v1/kv/a?rev=1");
        Assert.Equal((410, "compacted"), (old.Status, old.Code));
        Assert.Equal("2", (await node.GetAsync("/v1/kv/a?rev=2")).Text);
        Assert.Equal("3", (await node.GetAsync("/v1/kv/b")).Text);
        var feed = await node.GetAsync("/v1/changes?from=1");
        Assert.Equal((410, "compacted"), (feed.Status, feed.Code));
    }

    [Fact]
    public async Task History_that_was_dropped_further_stays_dropped()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.PutAsync("a", "1");
        await node.PutAsync("a", "2");
        await node.SendAsync("POST", "/v1/compact", """{"revision":2}""");

        var answer = await node.SendAsync("POST", "/v1/compact", """{"revision":1}""");

        Assert.Equal((200, """{"revision":2,"oldestRevision":2}"""), (answer.Status, answer.Text));
    }

    [Fact]
    public async Task Compaction_by_age_drops_older_history()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.PutAsync("a", "1");
        await node.PutAsync("a", "2");

        // The entries of this test are of 1970.
        var old = await node.SendAsync("POST", "/v1/compact", """{"olderThan":"1h"}""");
        Assert.Equal((200, 2), (old.Status, old.Json.GetProperty("oldestRevision").GetInt64()));
        Assert.Equal(410, (await node.GetAsync("/v1/kv/a?rev=1")).Status);
    }

    [Fact]
    public async Task A_revision_is_raised_and_who_resumes_below_it_is_told()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.PutAsync("a", "1");
        await node.PutAsync("a", "2");

        var answer = await node.SendAsync("POST", "/v1/compact", """{"revision":5000,"raise":true}""");

        Assert.Equal((200, """{"revision":5000,"oldestRevision":5000}"""), (answer.Status, answer.Text));
        Assert.Equal("2", (await node.GetAsync("/v1/kv/a")).Text);
        var feed = await node.GetAsync("/v1/changes?from=4999");
        Assert.Equal((410, "compacted"), (feed.Status, feed.Code));
        Assert.Equal(5001, (await node.PutAsync("a", "3")).Json.GetProperty("revision").GetInt64());
    }

    [Theory]
    [InlineData("""{"raise":true}""", "revision")]
    [InlineData("""{"revision":3,"raise":1}""", "raise")]
    [InlineData("""{"revision":3,"raise":false}""", "revision")]
    [InlineData("""{"olderThan":"1h","raise":true}""", "raise")]
    [InlineData("""{"revision":9223372036854775807,"raise":true}""", "revision")]
    [InlineData("""{"olderThan":7}""", "olderThan")]
    [InlineData("""{"olderThan":"soon"}""", "olderThan")]
    [InlineData("""{"olderThan":"1h","revision":1}""", "olderThan")]
    [InlineData("", "body")]
    [InlineData("[]", "body")]
    [InlineData("{}", "revision")]
    [InlineData("""{"revision":0}""", "revision")]
    [InlineData("""{"revision":"2"}""", "revision")]
    [InlineData("""{"revision":1.5}""", "revision")]
    [InlineData("""{"revision":3}""", "revision")]
    [InlineData("""{"revision":1,"keep":2}""", "keep")]
    public async Task Malformed_compaction_is_rejected_by_name_and_drops_nothing(string body, string field)
    {
        await using var node = await TestNode.LeaderAsync();
        await node.PutAsync("a", "1");
        await node.PutAsync("a", "2");

        var answer = await node.SendAsync("POST", "/v1/compact", body);

        Assert.Equal((400, field), (answer.Status, answer.Field));
        Assert.Equal("1", (await node.GetAsync("/v1/kv/a?rev=1")).Text);
    }
}
