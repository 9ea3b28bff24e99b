using RaftCluster.Cli;
using RaftCluster.Tests.Node.Http;
using static RaftCluster.Tests.Node.Features.Sites.SiteFailoverTests;
using static RaftCluster.Tests.Node.Features.Sites.TestSites;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>The takeovers that a site rejects, and how an operator then proceeds.</summary>
public sealed class StrictTakeoverTests
{
    private const string Guarded = "/v1/locks/pay?ttl=1h&guard-table=t&guard=pay";

    [Theory, Long]
    [InlineData("table home t us", false)]
    [InlineData("table home t pay1=us", false)]
    [InlineData("table home t p=us --force", true)]
    [InlineData("site remove eu --lost", true)]
    public async Task Home_moves_only_to_a_site_that_has_its_guards(string command, bool isLost)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync("""{"sites":["eu","us"],"conflicts":"home","home":{"":"eu"}}""", eu, us);
        await eu.WriteAsync("PUT", Guarded);
        await RunAsync(eu, "table home t unguarded=us");
        await MeetAsync(eu, us);
        await (isLost ? SeparateAsync(eu, us) : Task.CompletedTask);

        var rejection = await RunAsync(isLost ? us : eu, command, ExitCodes.Rejected);

        Assert.Contains(
            "the lock pay does not guard the prefix 'pay' of the table t,",
            rejection,
            StringComparison.Ordinal
        );
        await us.WriteAsync("PUT", Guarded);
        if (!isLost)
        {
            await us.SetAsync("unguarded", "{}");
            await eu.SeesAsync("unguarded", "{}");
        }

        await RunAsync(isLost ? us : eu, command);
        await UntilAsync(async () =>
            (await us.SendAsync("PUT", $"{Table}/rows/pay1", "{}", "Raft-Site: here")).Status == 412
        );
    }

    [Fact, Long]
    public async Task Rejected_removal_of_a_lost_site_changes_no_table()
    {
        const string Homes = """{"sites":["eu","us"],"conflicts":"home","home":{"":"eu"}}""";
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await eu.WriteAsync("PUT", "/v1/tables/a", Homes);
        await eu.WriteAsync("PUT", "/v1/tables/b", Homes);
        await ShareAsync(Homes, eu, us);
        await eu.WriteAsync("PUT", Guarded);
        await MeetAsync(eu, us);
        await SeparateAsync(eu, us);

        await RunAsync(us, "site remove eu --lost", ExitCodes.Rejected);

        Assert.Equal(3, (await us.LinkStateAsync()).GetProperty("tables").GetArrayLength());
        await us.WriteAsync("PUT", Guarded);
        await RunAsync(us, "site remove eu --lost");
        Assert.DoesNotContain("\"sites\"", (await us.GetAsync("/v1/tables")).Text, StringComparison.Ordinal);
    }

    [Fact, Long]
    public async Task Column_of_a_lost_owner_changes_only_after_its_failover()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(With("a"), eu, us);
        await SeparateAsync(eu, us);

        Assert.Equal("table-conflict", (await us.TryRedefineAsync($"{Table}?force=true", With("b"))).Code);

        await RunAsync(us, "site failover eu --force --yes");
        await us.RedefineAsync($"{Table}?force=true", With("b"));
        await us.SetAsync("k", """{"b":1}""");
        await LinkAsync(eu, us);
        await eu.SeesAsync("k", """{"b":1}""");

        static string With(string column) =>
            $$"""{"sites":["eu","us"],"columns":[{"name":"{{column}}","type":"number","nullable":true}]}""";
    }

    [Fact, Long]
    public async Task Standby_is_forced_out_again_only_after_its_active_site()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await using var ap = await StartAsync("ap");
        await ShareAsync("""{"sites":["eu","us","ap"],"conflicts":"home","home":{"":"eu"}}""", eu, us, ap);
        await RunAsync(us, "site failover eu --yes");
        await ap.HasHomeAsync("us");

        var rejection = await RunAsync(ap, "site failover eu --force --yes", ExitCodes.Rejected);

        Assert.Contains("has already failed over to us", rejection, StringComparison.Ordinal);
        await RunAsync(ap, "site failover us --force --yes");
        var plan = await RunAsync(ap, "site failover eu --force --yes");
        Assert.Contains("replaces the failover to us", plan, StringComparison.Ordinal);
    }
}
