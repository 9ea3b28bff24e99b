using RaftCluster.Tests.Cli;
using RaftCluster.Tests.Node.Http;
using static RaftCluster.Tests.Node.Sites.TestSites;

namespace RaftCluster.Tests.Node.Sites;

/// <summary><c>table unshare</c> and <c>table share</c> lose no rule of a column, and double no sum, unsaid.</summary>
public sealed class SharingAgainTests
{
    private const string WithSum =
        """{"sites":["eu","us"],"conflicts":"merge","columns":[{"name":"n","type":"number","merge":"sum"}]}""";

    [Fact]
    public async Task Sum_is_a_sum_again_and_is_not_doubled_by_accident()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(WithSum, eu, us);
        await eu.SetAsync("k", """{"n":10}""");
        await us.SeesAsync("k", """{"n":10}""");

        Assert.Equal((0, ""), await RunAsync(us, "table unshare t"));
        await UntilAsync(async () => !(await eu.GetAsync(Table)).Json.TryGetProperty("sites", out _));
        foreach (var (site, other) in new[] { (eu, "us"), (us, "eu") })
        {
            var (code, said) = await RunAsync(site, $"table share t --with {other} --conflicts merge");
            Assert.NotEqual(0, code);
            Assert.Contains("the column n is a sum", said, StringComparison.Ordinal);
        }

        await us.WriteAsync("DELETE", Table);
        Assert.Equal((0, ""), await RunAsync(eu, "table share t --with us --add-sums"));
        await us.SeesAsync("k", """{"n":10}""");
        await CutAsync(eu, us);
        const string Add = """{"then":[{"op":"add","table":"t","key":"k","column":"n"}]}""";
        await eu.WriteAsync("POST", "/v1/txn", Add);
        await us.WriteAsync("POST", "/v1/txn", Add);
        await LinkAsync(eu, us);
        await eu.SeesAsync("k", """{"n":12}""");
        await us.SeesAsync("k", """{"n":12}""");
    }

    [Fact]
    public async Task Sharing_by_another_rule_names_the_rules_that_go()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(WithSum, eu, us);
        await CutAsync(eu, us);
        Assert.Equal((0, ""), await RunAsync(eu, "table unshare t"));
        Assert.Equal(
            (0, "raftctl: t has lost the merge rules of n (sum): they go only with --conflicts merge"),
            await RunAsync(eu, "table share t --with us --conflicts record"));
    }

    [Fact]
    public async Task Site_that_may_go_back_to_the_last_release_names_the_rules_that_go()
    {
        await using var eu = await StartAsync("eu");
        await eu.WriteAsync("PUT", "/v1/sites/us", UrlsOf(eu));
        await eu.WriteAsync("PUT", Table, WithSum);
        Assert.StartsWith(
            "raftctl: t has lost the merge rules of n (sum)", (await RunAsync(eu, "table unshare t")).Said,
            StringComparison.Ordinal);
        Assert.Equal(
            (0, "raftctl: no column of t is a sum, a set or a map, so the newest value of each column wins"),
            await RunAsync(eu, "table share t --with us --conflicts merge"));
    }

    private static async Task<(int Code, string Said)> RunAsync(TestNode site, string command)
    {
        var prompt = new Prompt { Endpoints = site.Self.Url.ToString() };
        return (await prompt.RunAsync(command.Split(' ')), (prompt.Out + prompt.Error).Trim());
    }
}
