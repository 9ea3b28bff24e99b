using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.Logging;
using RaftCluster.Node.Consensus;
using RaftCluster.Tests.Node.Features.Subscriptions;

namespace RaftCluster.Tests.Node.Http.Forwarding;

/// <summary>An error says "not applied" only if no earlier attempt or step of its request had an effect.</summary>
public sealed class EarlierEffectsTests
{
    private const string Json = "Content-Type: application/json";
    private const string Wait = "/v1/locks/a?owner=y&ttl=1h&wait=10m";

    [Fact]
    public async Task Waiter_of_a_deposed_leader_is_never_told_not_applied()
    {
        var (leader, follower) = await TestNode.PairAsync();
        await using var first = leader;
        await using var second = follower;
        await leader.SendAsync("PUT", "/v1/locks/a?owner=x&ttl=1h");
        var sent = follower.SendAsync("PUT", Wait);
        await leader.WhenRowsAsync("y waits", () => leader.Services.Locks.Queue.Read("a").Row!.Waiters.Length == 1);
        follower.Consensus.Answer = static _ => new Proposal.Overloaded();

        leader.Consensus.LoseLeader();
        follower.Consensus.Lead();

        var response = await sent;
        Assert.Equal(("overloaded", "unknown"), (response.Code, response.Outcome));
    }

    [Theory]
    [InlineData(Wait, "overloaded")]
    [InlineData(Wait, "held")]
    [InlineData("/v1/tables/t", "overloaded")]
    [InlineData("/v1/kv/a", "overloaded")]
    public async Task Refusal_by_a_former_leader_has_had_no_effect(string target, string nextError)
    {
        var members = TestNode.Members(2);
        await using var leader = await StartRefusingLeaderAsync(members[0], nextError);
        await using var follower = await TestNode.StartAsync(members[1], members);
        follower.Consensus.Leadership = new LeadershipInfo(Role.Follower, members[0], Term: 1);

        var response = await follower.SendAsync(
            "PUT",
            target,
            target == Wait ? null : "{}",
            target == Wait ? [] : [Json]
        );

        Assert.Equal((nextError, "not-applied"), (response.Code, response.Outcome));
    }

    [Theory]
    [InlineData]
    [InlineData("Idempotency-Key: k")]
    public async Task Table_change_that_fails_after_converting_rows_is_unknown(params string[] headers)
    {
        await using var node = await TestNode.LeaderAsync();
        var made = await node.SendAsync("PUT", "/v1/tables/t", """{"columns":[{"name":"at","type":"string"}]}""", Json);
        var row = await node.SendAsync("PUT", "/v1/tables/t/rows/a", """{"at":"2026-01-01T01:00:00+01:00"}""", Json);
        node.Consensus.Answer = _ => node.Store.Applied.Revision > row.Revision ? new Proposal.Overloaded() : null;

        const string Converted = """{"columns":[{"name":"at","type":"string","format":"date-time"}]}""";
        var response = await node.SendAsync(
            "PUT",
            "/v1/tables/t",
            Converted,
            [Json, $"If-Match: {made["ETag"]}", .. headers]
        );

        Assert.Equal(("overloaded", "unknown"), (response.Code, response.Outcome));
    }

    [Theory]
    [InlineData("take")]
    [InlineData("pause")]
    public async Task Subscription_change_that_may_be_saved_is_unknown(string action)
    {
        var members = TestNode.Members(2);
        await using var next = await StartRefusingLeaderAsync(members[0], "overloaded");
        await using var node = await TestNode.StartAsync(members[1], members);
        node.Consensus.Lead();
        await node.SubscribeAsync();
        await node.PutAsync("a", "1");
        await node.StatusAsync();

        // Otherwise the periodic save of the position could depose the node before the request.
        await node.Subscriptions.SavePositionsAsync(TestContext.Current.CancellationToken);
        node.Consensus.Answer = _ =>
        {
            Depose(node, members[0]);
            return new Proposal.Unknown("it was deposed");
        };

        var begun = await node.SendAsync("POST", $"{TestWorker.Path}/{action}");
        var later = await node.SendAsync("POST", $"{TestWorker.Path}/{action}");

        Assert.Equal(("overloaded", "unknown", "not-applied"), (begun.Code, begun.Outcome, later.Outcome));
    }

    [Fact]
    public async Task Renewal_that_fails_after_its_confirmation_is_unknown()
    {
        var members = TestNode.Members(2);
        await using var next = await StartRefusingLeaderAsync(members[0], "overloaded");
        await using var confirming = await TestNode.LeaderAsync();
        await using var node = await TestNode.StartAsync(members[1], members);
        node.Consensus.Lead();
        var lease = await GrantAsync(node);

        // Their load asks for a read index too, which must not depose the node.
        await Eventually.HoldsAsync("the leases are loaded", () => node.Leases.LoadedTerm > 0);
        node.Consensus.Peers.Add(confirming.Consensus);
        node.Consensus.BeforeReadIndex = () => Depose(node, members[0]);

        var response = await node.SendAsync("PUT", lease);

        Assert.Equal(("overloaded", "unknown"), (response.Code, response.Outcome));
    }

    [Fact]
    public async Task Renewal_that_no_majority_has_confirmed_is_not_applied()
    {
        await using var node = await TestNode.LeaderAsync(time: TimeProvider.System);
        var lease = await GrantAsync(node);
        node.Consensus.IsCutOff = true;

        var response = await node.SendAsync("PUT", lease, null, "Raft-Wait: 100ms");

        Assert.Equal(("no-leader", "not-applied"), (response.Code, response.Outcome));
    }

    [Theory]
    [InlineData("/v1/cluster/leader")]
    [InlineData("/v1/cluster/failover")]
    public async Task Change_of_the_leader_that_began_an_election_is_unknown(string target)
    {
        await using var node = await TestNode.LeaderAsync();
        (node.Consensus.LeadershipRefusal, node.Consensus.HasCampaign) = ("n2 did not take over in time", true);

        var response = await node.SendAsync("POST", target, "{}", Json);

        Assert.Equal(("leader-not-changed", "unknown"), (response.Code, response.Outcome));
    }

    [Theory]
    [InlineData(true, "unknown")]
    [InlineData(false, "not-applied")]
    public async Task Removal_is_not_applied_only_before_its_partitions_move(bool hasBegun, string outcome)
    {
        await using var node = await TestNode.LeaderAsync();
        node.Consensus.AnswerToChange = _ => new MembershipResponse.Rejected(
            MembershipRejection.ChangeInProgress,
            "n2 still holds 3 partitions"
        )
        {
            HasBegun = hasBegun,
        };

        var response = await node.SendAsync("DELETE", "/v1/members/n2");

        Assert.Equal(("change-in-progress", outcome), (response.Code, response.Outcome));
        Assert.True(response.Json.GetProperty("retryable").GetBoolean());
        Assert.Equal("n2 still holds 3 partitions; n2 was not removed", response.Json.Text("detail"));
    }

    private static void Depose(TestNode node, Member next) =>
        node.Consensus.Leadership = new LeadershipInfo(Role.Follower, next, Term: 9);

    private static async Task<string> GrantAsync(TestNode node) =>
        $"/v1/leases/{(await node.SendAsync("PUT", "/v1/kv/a?ttl=1h", "v")).Json.Text("lease")}";

    /// <summary>Refuses the first forwarded request as a deposed leader does, and rejects the next.</summary>
    private static async Task<WebApplication> StartRefusingLeaderAsync(Member at, string next)
    {
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.ConfigureKestrel(kestrel =>
            kestrel.Listen(IPAddress.Loopback, at.Url.Port, static port => port.Protocols = HttpProtocols.Http2)
        );
        var leader = builder.Build();
        var writes = 0;
        leader.Run(http =>
        {
            if (HttpMethods.IsPut(http.Request.Method) && Interlocked.Increment(ref writes) == 1)
            {
                http.Response.Headers["Raft-Forward-Refused"] = "true";
                http.Response.Headers["RaftCluster-Attempt"] = "not-applied";
            }

            var body = $$"""{"code":"{{next}}","detail":"nothing was done","outcome":"not-applied"}""";
            (http.Response.StatusCode, http.Response.ContentLength) = (503, body.Length);
            http.Response.ContentType = "application/problem+json";
            return http.Response.WriteAsync(body, http.RequestAborted);
        });
        await leader.StartAsync(TestContext.Current.CancellationToken);
        return leader;
    }
}
