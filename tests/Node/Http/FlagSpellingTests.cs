namespace RaftCluster.Tests.Node.Http;

public sealed class FlagSpellingTests
{
    [Fact]
    public async Task Only_a_read_accepts_the_flags_that_Python_sends()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.PutAsync("a", "1");

        Assert.Equal((await node.GetAsync("/v1/kv?keys=true")).Text, (await node.GetAsync("/v1/kv?keys=True")).Text);
        Assert.Equal((await node.GetAsync("/v1/kv")).Text, (await node.GetAsync("/v1/kv?keys=False")).Text);
        Assert.Equal("all", (await node.SendAsync("DELETE", "/v1/kv?all=True")).Field);
    }
}
