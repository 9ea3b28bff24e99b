using Microsoft.Extensions.Time.Testing;
using RaftCluster.Node.Consensus;
using RaftCluster.Tests.Node.Tasks;

namespace RaftCluster.Tests.Node.Http.Members;

/// <summary>Nodes with <c>--replica</c> come and go without an operator, and are ready only while fresh.</summary>
public sealed class ReadReplicaTests
{
    [Fact, Long]
    public async Task Replica_joins_again_when_removed_and_leaves_when_stopped()
    {
        var members = TestNode.Members(2);
        await using var voter = new HostedNode(faults: null, members[0], "--zone a");
        await using var replica = new HostedNode(faults: null, members[1], $"--replica --zone b --join {voter.Url}");
        await voter.UntilAsync("GET /v1/members", list => Values(list, "nodeZone") == "a b");

        await voter.DoAsync($"DELETE /v1/members/{replica.Self.Id}");
        await voter.UntilAsync("GET /v1/members", list => Values(list, "replica") == "True");
        await voter.DoAsync("PUT /v1/kv/k later");
        await replica.UntilAsync("GET /v1/kv/k?consistency=local&fallback=fail", row => row.Text == "later");
        await replica.StopAsync();

        Assert.Equal(voter.Self.Id, Values(await voter.DoAsync("GET /v1/members"), "id"));
        var metrics = await voter.DoAsync("GET /metrics");
        Assert.DoesNotContain($"peer=\"{replica.Self.Id}\"", metrics.Text, StringComparison.Ordinal);
    }

    [Fact, Long]
    public async Task Leader_forgets_a_silent_replica_and_keeps_a_silent_learner()
    {
        var members = TestNode.Members(3);
        await using var voter = new HostedNode(faults: null, members[0], "--forget-replicas 1s");
        Task<Answer> AddAsync(Member one, string kind) =>
            voter.DoAsync($"POST /v1/members {{'id':'{one.Id}','url':'{one.Url}','peer':'{one.Peer}',{kind}}}");
        await AddAsync(members[1], "'promote':'never'");

        Assert.Equal("True", Values(await AddAsync(members[2], "'replica':true"), "replica"));

        await voter.UntilAsync("GET /v1/members", list => Values(list, "id") == $"{members[0].Id} {members[1].Id}");
    }

    [Fact, Long]
    public async Task Replica_serves_tables_without_a_leader_and_stores_none()
    {
        var members = TestNode.Members(2);
        await using var voter = new HostedNode(faults: null, members[0], "");
        await using var replica = new HostedNode(faults: null, members[1], $"--replica --join {voter.Url}");
        await replica.DoAsync("GET /readyz");
        await replica.DoAsync("PUT /v1/tables/placed {'leaderless':{'n':1,'partitions':8}}");
        await replica.DoAsync("PUT /v1/tables/merged {'leaderless':{},'conflicts':'merge'}");

        foreach (var table in (string[])["placed", "merged"])
        {
            await replica.DoAsync($"PUT /v1/tables/{table}/rows/k {{'v':1}}");
            await replica.DoAsync($"GET /v1/tables/{table}/rows/k");
        }

        Assert.Equal(voter.Self.Id, Values(await voter.DoAsync("GET /v1/tables/placed/placement"), "node"));
    }

    [Theory]
    [InlineData(true, "", 503)]
    [InlineData(true, "?max-staleness=1h", 200)]
    [InlineData(false, "", 200)]
    [InlineData(false, "?max-staleness=5s", 503)]
    public async Task Stale_node_is_not_ready_beyond_its_limit(bool isReplica, string query, int status)
    {
        var time = new FakeTimeProvider();
        var (leader, follower) = await TestNode.PairAsync(options => options with { Replica = isReplica }, time);
        await using var first = leader;
        await using var second = follower;
        Assert.Equal(200, (await follower.GetAsync("/readyz")).Status);

        follower.Consensus.IsCutOff = true;
        await leader.PutAsync("k", "new");
        time.Advance(TimeSpan.FromSeconds(6));

        var asking = follower.GetAsync($"/readyz{query}");
        await Eventually.HoldsAsync(
            "it stops waiting for the leader",
            () =>
            {
                time.Advance(TimeSpan.FromMilliseconds(250));
                return asking.IsCompleted;
            }
        );
        Assert.Equal(status, (await asking).Status);

        follower.Consensus.LoseLeader();
        Assert.Equal(200, (await follower.GetAsync("/readyz?max-staleness=1s&exclude=leader")).Status);
    }

    [Fact]
    public async Task Stale_replica_forwards_reads_while_no_time_passes()
    {
        var time = new FakeTimeProvider();
        var (leader, replica) = await TestNode.PairAsync(options => options with { Replica = true }, time);
        await using var first = leader;
        await using var second = replica;
        replica.Consensus.Leadership = replica.Consensus.Leadership with { Role = Role.Learner };
        replica.Consensus.IsCutOff = true;
        await leader.PutAsync("k", "new");
        time.Advance(TimeSpan.FromSeconds(6));

        var range = await replica.SendAsync("POST", "/v3/kv/range", """{"key":"aw=="}""");
        var txn = await replica.SendAsync("POST", "/v3/kv/txn", """{"success":[{"requestRange":{"key":"aw=="}}]}""");

        Assert.All([range, txn], read => Assert.Contains("bmV3", read.Text, StringComparison.Ordinal));
        Assert.Equal("new", (await replica.GetAsync("/v1/kv/k")).Text);
        Assert.Equal(404, (await replica.GetAsync("/v1/kv/k?consistency=local")).Status);
    }

    private static string Values(Answer list, string field) =>
        list.Status >= 300
            ? ""
            : string.Join(
                ' ',
                list.Json.GetProperty("members")
                    .EnumerateArray()
                    .Where(member => member.TryGetProperty(field, out _))
                    .Select(member => member.GetProperty(field))
            );
}
