using Microsoft.Extensions.Time.Testing;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Host;
using RaftCluster.Tests.Node.Tasks;
using RaftCluster.Tests.StateMachine;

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

    [Fact, Long]
    public async Task Stopped_replica_serves_local_reads_while_the_voters_are_down()
    {
        var members = TestNode.Members(3);
        using var folder = new TemporaryFolder();
        await using var voter = new HostedNode(faults: null, members[0], "");
        var options = $"--replica --join {voter.Url},{members[2].Url}";
        await using var replica = new HostedNode(faults: null, members[1], options, folder.Sub("data"));
        await replica.DoAsync("PUT /v1/kv/k kept");
        await replica.DoAsync("GET /v1/kv/k?consistency=local&fallback=fail");
        await replica.StopAsync();
        await voter.StopAsync();
        await using var otherCluster = new HostedNode(faults: null, members[2], "");
        await otherCluster.DoAsync("GET /v1/members");

        await using var again = new HostedNode(faults: null, members[1], options, folder.Sub("data"));

        Assert.Equal("kept", (await again.DoAsync("GET /v1/kv/k?consistency=local")).Text);
    }

    [Fact, Long]
    public async Task Removed_replica_joins_again_after_its_first_voter_has_left()
    {
        var members = TestNode.Members(3);
        await using var first = new HostedNode(faults: null, members[0], "");
        await using var replica = new HostedNode(faults: null, members[2], $"--replica --join {first.Url}");
        await replica.DoAsync("GET /readyz");
        await using var second = new HostedNode(faults: null, members[1], $"--join {first.Url}");
        await second.UntilAsync("GET /v1/members", list => Values(list, "role") == "voter voter learner");
        await second.UntilAsync($"DELETE /v1/members/{first.Self.Id}", answer => answer.Status is 200 or 404);
        await replica.DoAsync("PUT /v1/kv/k v");

        await second.DoAsync($"DELETE /v1/members/{replica.Self.Id}");

        await second.UntilAsync("GET /v1/members", list => Values(list, "replica") == "True");
    }

    [Fact, Long]
    public async Task Replica_token_lets_a_replica_join_and_allows_nothing_else()
    {
        const string Secret = "the-token-of-the-administrators";
        const string Admin = $"Authorization: Bearer {Secret}";
        var members = TestNode.Members(3);
        using var folder = new TemporaryFolder();
        await File.WriteAllTextAsync(folder.Sub("admin"), Secret, TestContext.Current.CancellationToken);
        await using var voter = new HostedNode(faults: null, members[0], $"--admin-token-file {folder.Sub("admin")}");
        async Task<string> CreateAsync(string role) =>
            $"{(await voter.DoAsync($"PUT /v1/tokens/{role} {{'role':'{role}'}}", Admin)).Json.GetProperty("token")}";
        var token = await CreateAsync("replica");
        await File.WriteAllTextAsync(folder.Sub("join"), token, TestContext.Current.CancellationToken);
        var options = $"--replica --join {voter.Url} --join-token-file {folder.Sub("join")}";
        await using var replica = new HostedNode(faults: null, members[1], options);
        await replica.DoAsync("PUT /v1/kv/k v", $"Authorization: Bearer {await CreateAsync("write")}");

        await replica.UntilAsync(
            "GET /readyz?redundant",
            answer => answer.Text.Contains("three voters", StringComparison.Ordinal)
        );

        string[] forbidden =
        [
            "GET /v1/kv/k",
            "GET /metrics",
            "POST /v1/cluster/upgrade",
            $"DELETE /v1/members/{voter.Self.Id}",
            $"PATCH /v1/members/{voter.Self.Id} {{'nodeZone':'a'}}",
            $"PATCH /v1/members/{voter.Self.Id} {{'weight':0}}",
            $"POST /v1/members {{'id':'x','url':'{members[2].Url}','peer':'{members[2].Peer}'}}",
        ];
        foreach (var node in (HostedNode[])[voter, replica])
        {
            Assert.Equal(401, (await node.UntilAsync("GET /v1/kv/k", _ => true)).Status);
            foreach (var request in forbidden)
            {
                var answer = await node.UntilAsync(request, _ => true, $"Authorization: Bearer {token}");
                Assert.Equal((request, 403), (request, answer.Status));
            }
        }

        await replica.StopAsync();
        Assert.Equal(voter.Self.Id, Values(await voter.DoAsync("GET /v1/members", Admin), "id"));
    }

    [Fact, Long]
    public async Task Node_serves_during_its_shutdown_delay_and_is_not_ready()
    {
        await using var node = new HostedNode(faults: null, TestNode.Members(1)[0], "--shutdown-delay 10s");
        await node.DoAsync("GET /readyz");

        var stopping = node.StopAsync();

        await node.UntilAsync("GET /readyz", answer => answer.Status == 503);
        Assert.Equal(201, (await node.DoAsync("PUT /v1/kv/k v")).Status);
        await stopping;
    }

    [Fact]
    public void New_replica_deletes_only_abandoned_temporary_directories()
    {
        using var folder = new TemporaryFolder();
        using var running = new TemporaryData(folder.Path);
        string[] data =
        [
            running.Data,
            folder.Sub("raftcluster-replica-killed/data"),
            folder.Sub("raftcluster-replica-1/data"),
        ];
        Array.ForEach(data, path => Directory.CreateDirectory(path));
        File.WriteAllText(folder.Sub("raftcluster-replica-killed/temporary.lock"), "");

        using var next = new TemporaryData(folder.Path);

        Assert.Equal([true, false, true], data.Select(Directory.Exists));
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
        Assert.Equal(503, (await follower.GetAsync("/readyz?max-staleness=1s&exclude=leader&strict=true")).Status);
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
