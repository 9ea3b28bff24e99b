using RaftCluster.Tests.Cli;
using RaftCluster.Tests.Node.Http;
using static RaftCluster.Tests.Node.Features.Sites.TestSites;

namespace RaftCluster.Tests.Node.Features.Sites;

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
        await eu.IsUnsharedAsync();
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

    [Theory]
    [InlineData("""{"sites":["eu","us"],"conflicts":"newest"}""")]
    [InlineData("""{"sites":["eu","us"],"conflicts":"record"}""")]
    [InlineData("""{"sites":["eu","us"],"conflicts":"merge"}""")]
    public async Task Row_stays_on_the_lease_of_its_client(string definition)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(definition, eu, us);
        // The sites' ids decide between equal rows, so each site gets one.
        var leases = new Dictionary<TestNode, string>();
        foreach (var (site, key) in new[] { (eu, "eu"), (us, "us") })
        {
            var made = await site.SendAsync("POST", "/v1/leases", """{"ttl":"1h"}""");
            leases[site] = made.Json.GetProperty("id").ToString();
            await site.SetAsync($"{key}?lease={leases[site]}", """{"n":1}""");
        }

        await ExchangeAsync("first");
        var (_, refusal) = await RunAsync(us, "table unshare t");
        Assert.Contains("revoke the leases first", refusal, StringComparison.Ordinal);
        Assert.Equal((0, ""), await RunAsync(us, "table unshare t --force"));
        await eu.IsUnsharedAsync();
        await eu.WriteAsync("PUT", Table, definition);
        var ownFirst = definition.Replace("""["eu","us"]""", """["us","eu"]""", StringComparison.Ordinal);
        await us.WriteAsync("PUT", Table, ownFirst);
        Assert.Equal((0, ""), await RunAsync(us, "table join t"));
        await ExchangeAsync("second");
        foreach (var (site, lease) in leases)
        {
            await site.WriteAsync("DELETE", $"/v1/leases/{lease}");
        }

        foreach (var site in leases.Keys)
        {
            await site.SeesAsync("eu", null);
            await site.SeesAsync("us", null);
        }

        // A copy goes in the order of the keys, so these rows come last.
        async Task ExchangeAsync(string name)
        {
            foreach (var (from, to, key) in new[] { (eu, us, $"~{name}-eu"), (us, eu, $"~{name}-us") })
            {
                await from.SetAsync(key, """{"n":1}""");
                await to.SeesAsync(key, """{"n":1}""");
            }
        }
    }

    [Theory]
    [InlineData("newest")]
    [InlineData("merge")]
    public async Task Site_that_returns_to_two_others_keeps_its_row_on_the_lease(string rule)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await using var ap = await StartAsync("ap");
        var definition = $$"""{"sites":["eu","us","ap"],"conflicts":"{{rule}}"}""";
        await ShareAsync(definition, eu, us, ap);
        var lease = (await us.SendAsync("POST", "/v1/leases", """{"ttl":"1h"}""")).Json.GetProperty("id");
        await us.SetAsync($"k?lease={lease}", """{"n":1}""");
        await MeetAsync(eu, us);
        await LeaveAsync(us, eu, ap);
        await eu.WriteAsync("PUT", Table, definition);
        await us.WriteAsync("PUT", Table, definition);
        Assert.Equal((0, ""), await RunAsync(us, "table join t"));
        await MeetAsync(eu, us);
        await us.WriteAsync("DELETE", $"/v1/leases/{lease}");
        foreach (var site in new[] { us, eu, ap })
        {
            await site.SeesAsync("k", null);
        }
    }

    [Fact]
    public async Task Site_that_returns_does_not_replace_what_it_wrote_before()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await using var ap = await StartAsync("ap");
        var definition = WithSum.Replace("\"us\"", "\"us\",\"ap\"", StringComparison.Ordinal);
        await ShareAsync(definition, eu, us, ap);
        await eu.SetAsync("k", """{"n":100}""");
        await us.SeesAsync("k", """{"n":100}""");
        await us.SetAsync("k", """{"n":110}""");
        await eu.SeesAsync("k", """{"n":110}""");
        await LeaveAsync(us, eu, ap);
        await us.WriteAsync("DELETE", Table);

        await us.WriteAsync("PUT", Table, definition);
        await us.SetAsync("k", """{"n":1}""");
        await eu.WriteAsync("PUT", Table, definition);

        foreach (var site in new[] { us, eu, ap })
        {
            await site.SeesAsync("k", """{"n":111}""");
        }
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
            (0, "raftctl: t has lost the merge rules of n (sum): they apply only with --conflicts merge"),
            await RunAsync(eu, "table share t --with us --conflicts record")
        );
    }

    private static async Task LeaveAsync(TestNode leaving, params TestNode[] others)
    {
        Assert.Equal(0, (await RunAsync(leaving, "table unshare t --force")).Code);
        foreach (var site in others)
        {
            await site.WhenResponseAsync(
                "the site has left",
                Table,
                table => table.Json.GetProperty("sites").GetArrayLength() == others.Length
            );
        }
    }

    private static async Task<(int Code, string Said)> RunAsync(TestNode site, string command)
    {
        var prompt = new Prompt { Endpoints = site.Self.Url.ToString() };
        return (await prompt.RunAsync(command.Split(' ')), (prompt.Out + prompt.Error).Trim());
    }
}
