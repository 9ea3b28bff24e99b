using System.Text;
using RaftCluster.Cli;

namespace RaftCluster.Tests.Cli;

/// <summary><c>table create --or-change</c> changes only what is stated.</summary>
public sealed class UnstatedPartsTests
{
    private const string Found = """
        {"columns":[{"name":"n","type":"number","nullable":false,"merge":"sum","later":1}],"key":"given","leaderless":{"w":1,"r":1,"sloppy":true,"later":2},"conflicts":"merge","later":3}
        """;

    [Theory]
    [InlineData("-c n:number", "\"w\":1,\"r\":1,\"sloppy\":true,", "")]
    [InlineData("--leaderless", "\"w\":1,\"r\":1,\"sloppy\":true,", "keeps w=1, r=1, sloppy.")]
    [InlineData("--leaderless w=2,r=2", "\"w\":2,\"r\":2,\"sloppy\":true,", "keeps sloppy.")]
    [InlineData("--leaderless reset", "", "")]
    [InlineData("--leaderless w=2,reset", "\"w\":2,", "")]
    [InlineData("--leaderless w=2,r=2,sloppy", "\"w\":2,\"r\":2,\"sloppy\":true,", "")]
    [InlineData("--leaderless w=2", "\"w\":2,\"r\":1,\"sloppy\":true,", "keeps r=1, sloppy.")]
    [InlineData("--leaderless w=majority,sloppy=false", "\"r\":1,", "keeps r=1.")]
    public async Task Stated_quorums_count_and_the_rest_stays(string stated, string terms, string warning)
    {
        await using var node = await FakeNode.StartAsync();
        _ = node.On("GET", "/v1/tables/t", 200, Found, ("ETag", "\"3\""))
            .On("PUT", "/v1/tables/t", 200, """{"revision":5}""", ("ETag", "\"5\""));
        var prompt = new Prompt { Endpoints = node.Url };

        Assert.Equal(
            ExitCodes.Ok,
            await prompt.RunAsync(["table", "create", "t", "--or-change", .. stated.Split(' ')])
        );

        Assert.Equal(
            $$"""{"columns":[{"name":"n","type":"number","nullable":false,"merge":"sum","later":1}],"leaderless":{{{terms}}"later":2},"conflicts":"merge","later":3}""",
            Encoding.UTF8.GetString(node.Requests.Last().Body)
        );
        Assert.Contains(warning, prompt.Error, StringComparison.Ordinal);
    }
}
