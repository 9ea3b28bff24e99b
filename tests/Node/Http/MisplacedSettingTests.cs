using RaftCluster.Tests.Node.Features.Sites;

namespace RaftCluster.Tests.Node.Http;

/// <summary>A setting is applied or rejected with its real cause, wherever a request puts it.</summary>
public sealed class MisplacedSettingTests
{
    [Theory]
    [InlineData("PUT", "/v1/locks/l", """{"ttl":"1h","owner":"me"}""", "ttl")]
    [InlineData("PUT", "/v1/locks/l?ttl=10s", "ttl=1h", "ttl")]
    [InlineData("DELETE", "/v1/tables/t/rows?prefix=a", """{"where":["n:eq:1"]}""", "where")]
    [InlineData("DELETE", "/v1/tables/t/rows?prefix=a", """{"filter":"n:eq:1"}""", "filter")]
    [InlineData("DELETE", "/v1/tables/t/rows/a", """{"ifMatch":1}""", "ifMatch")]
    [InlineData("DELETE", "/v1/kv/a", """{"if_revision":1}""", "if_revision")]
    [InlineData("GET", "/v1/kv", """{"consistency":"local"}""", "consistency")]
    [InlineData("GET", "/v1/kv?consistency=local", """{"consistency":"linearizable"}""", "consistency")]
    [InlineData("PUT", "/v1/locks/l", """{"wait":"5s"}""", "wait")]
    [InlineData("PUT", "/v1/locks/l?guard=a", """{"guard":["a",""]}""", "guard")]
    [InlineData("DELETE", "/v1/kv?prefix=a", """{"fence":17}""", "fence")]
    public async Task Setting_in_a_body_that_is_not_read_is_rejected(
        string verb,
        string target,
        string body,
        string field
    )
    {
        await using var node = await TestNode.LeaderAsync();

        var answer = await node.SendAsync(verb, target, body);

        Assert.Equal((400, field, 0L), (answer.Status, answer.Field, node.Store.Applied.Revision));
    }

    [Theory]
    [InlineData("{}")]
    [InlineData("null")]
    [InlineData("any text")]
    [InlineData("""{"comment":"nightly","ttl":null,"owner":"me"}""")]
    [InlineData("""{"host":"web1","session":"abc","fence":7}""")]
    [InlineData("""{"ttl":10,"wait":0,"guard":[],"guardTable":"kv","durability":"quorum"}""")]
    public async Task Body_without_another_setting_passes(string body)
    {
        await using var node = await TestNode.LeaderAsync();

        Assert.Equal(200, (await node.SendAsync("PUT", "/v1/locks/l?owner=me", body)).Status);
    }

    [Theory]
    [InlineData("PUT", "/v1/leases/1", """{"id":1,"ttl":"600s"}""", 200)]
    [InlineData("PUT", "/v1/leases/1", """{"Ttl":"2h"}""", 200)]
    [InlineData("PUT", "/v1/leases/1", """{"ttl":600}""", 200)]
    [InlineData("PUT", "/v1/locks/l?owner=j%C3%BCrgen", """{"fence":2,"lease":2,"ttl":"1m"}""", 200)]
    [InlineData("PUT", "/v1/locks/l?owner=other", """{"ttl":"1m"}""", 400)]
    [InlineData("GET", "/v1/kv/a", """{"consistency":"linearizable"}""", 200)]
    [InlineData("GET", "/v1/kv?prefix=[1]", """{"prefix":[1]}""", 200)]
    [InlineData("GET", "/v1/kv?keys", """{"keys":true,"count":false,"order":"asc","prefix":""}""", 200)]
    [InlineData("POST", "/v1/subscriptions/s/take", """{"most":100,"worker":"w"}""", 200)]
    [InlineData("POST", "/v1/subscriptions/s/take", """{"most":1}""", 400)]
    [InlineData("DELETE", "/v1/leases/1", """{"id":1,"ttl":"10m"}""", 200)]
    [InlineData("PUT", "/v1/locks/l?owner=j%C3%BCrgen&ttl=60s", """{"owner":"j\u00fcrgen","ttl":"1m"}""", 200)]
    [InlineData("DELETE", "/v1/locks/l?owner=j%C3%BCrgen", """{"name":"l","fence":2,"ttl":"1m"}""", 200)]
    [InlineData("DELETE", "/v1/kv/a", """{"site":"berlin","lease":1,"ttl":"1h"}""", 200)]
    public async Task Body_is_rejected_only_if_it_asks_for_another_effect(
        string verb,
        string target,
        string body,
        int status
    )
    {
        await using var node = await TestNode.LeaderAsync();
        await node.WriteAsync("POST", "/v1/leases", """{"ttl":"10m"}""");
        await node.WriteAsync("PUT", "/v1/locks/l?owner=j%C3%BCrgen&ttl=1m");
        await node.WriteAsync("PUT", "/v1/kv/a", "v");
        await node.WriteAsync("PUT", "/v1/subscriptions/s", "{}");

        Assert.Equal(status, (await node.SendAsync(verb, target, body)).Status);
    }

    [Theory]
    [InlineData("""{"consistency":"local"}""", 200, "Raft-Consistency: local")]
    [InlineData("""{"fallback":"leader"}""", 400, "Raft-Fallback: fail")]
    [InlineData("""{"r":1,"sloppy":false}""", 200)]
    [InlineData("""{"consistency":"linearizable"}""", 400)]
    public async Task Headers_and_the_table_decide_what_is_in_effect(string body, int status, params string[] headers)
    {
        await using var node = await TestNode.LeaderAsync();
        await node.WriteAsync("PUT", "/v1/tables/t", """{"leaderless":{"r":1}}""");

        Assert.Equal(status, (await node.SendAsync("GET", "/v1/tables/t/rows", body, headers)).Status);
    }

    [Fact]
    public async Task Renewal_passes_with_a_warning_at_a_follower_that_lacks_the_grant()
    {
        var pair = await TestNode.PairAsync();
        await using var leader = pair.Leader;
        await using var follower = pair.Follower;
        follower.Consensus.IsCutOff = true;
        await leader.WriteAsync("PUT", "/v1/locks/l?owner=me&ttl=1h");
        follower.Consensus.BeforeReadIndex = follower.Consensus.Reconnect;

        var renewed = await follower.SendAsync("PUT", "/v1/locks/l?owner=me", """{"TTL":"2h"}""");

        Assert.Equal((200, "299 - \"a renewal ignores ttl in its body\""), (renewed.Status, renewed["Warning"]));
        Assert.Equal("1h", renewed.Json.GetProperty("ttl").GetString());
    }

    [Fact]
    public async Task Ttl_beyond_a_year_is_told_the_range()
    {
        await using var node = await TestNode.LeaderAsync();

        var answer = await node.SendAsync("PUT", "/v1/kv/a?ttl=400d", "v");

        Assert.Equal("ttl must be from 100ms to 365d", answer.Json.GetProperty("detail").GetString());
    }

    [Theory]
    [InlineData("""{"op":"add","key":"a","ttl":"1h"}""", "/v1/kv/a", "2")]
    [InlineData("""{"op":"add","table":"t","key":"a","column":"n","ttl":"1h"}""", "/v1/tables/t/rows/a", """{"n":2}""")]
    public async Task Add_gives_its_ttl_only_to_a_row_that_it_creates(string add, string row, string sum)
    {
        await using var node = await TestNode.LeaderAsync();
        await node.WriteAsync("PUT", "/v1/tables/t", "{}");

        await node.WriteAsync("POST", "/v1/txn", $$"""{"then":[{{add}}]}""");
        var lease = (await node.GetAsync(row))["Raft-Lease"];
        await node.WriteAsync("POST", "/v1/batch", $$"""{"items":[{{add}}]}""");

        var after = await node.GetAsync(row);
        Assert.NotNull(lease);
        Assert.Equal((sum, lease), (after.Text, after["Raft-Lease"]));
        await node.WriteAsync("DELETE", $"/v1/leases/{lease}");
        Assert.Equal(404, (await node.GetAsync(row)).Status);
    }

    [Fact]
    public async Task Issuer_returns_whole_limits_as_integers()
    {
        await using var node = await TestNode.LeaderAsync();
        const string Limits = """ "limits":{"requests":2000.0} """;
        var issuer = $$"""
            {"issuer":"i","audience":"a","keys":{"keys":[{{ApiTour.PublicKey}}]},{{Limits}},
             "subjectLimits":{"ada":{"requests":2000.0} },"rules":[{"role":"read",{{Limits}} }]}
            """;

        await node.WriteAsync("PUT", "/v1/issuers/i", issuer);

        Assert.Equal(4, (await node.GetAsync("/v1/issuers/i")).Text.Split("""{"requests":2000}""").Length);
    }
}
