using RaftCluster.Tests.Node.Platform.Security;

namespace RaftCluster.Tests.Node.Api.Access;

/// <summary>The follower has not applied a token's change, which the leader has acknowledged.</summary>
public sealed class StaleTokenTests : LimitedPair
{
    private static readonly string[] _writes =
    [
        "PUT /v1/kv/a 1",
        "DELETE /v1/kv/a",
        "POST /v1/batch {'items':[{'op':'put','key':'a','value':'1'}]}",
        "POST /v1/txn {'then':[{'op':'put','key':'a','value':'1'}]}",
        "POST /v1/leases {'ttl':'1h'}",
        "PUT /v1/locks/job?owner=me&ttl=1h",
        "POST /v3/kv/put {'key':'YQ=='}",
        "POST /v3/kv/txn {'success':[{'request_put':{'key':'YQ=='}}]}",
        "POST /v3/kv/deleterange {'key':'YQ=='}",
        "POST /v3/lease/grant {'TTL':600}",
    ];

    [Theory]
    [InlineData(401)]
    [InlineData(403)]
    public async Task Token_that_lost_its_rights_writes_nothing_through_a_follower(int status)
    {
        var token = await MissChangeAsync(revokes: status == 401);
        var revision = Leader.Node.Store.Applied.Revision;

        foreach (var write in _writes.Append("POST /v3/lock/lock {'name':'YQ=='}"))
        {
            Assert.Equal((write, status), (write, (await Follower.SendAsync(write, token)).Status));
        }

        Assert.Equal(revision, Leader.Node.Store.Applied.Revision);
    }

    [Fact]
    public async Task Change_of_another_token_fails_no_write()
    {
        var other = await Leader.MakeTokenAsync("other", "{'role':'write'}");
        await MissChangeAsync(revokes: true);

        foreach (var write in _writes)
        {
            await Follower.DoAsync(write, other);
        }
    }

    [Theory]
    [InlineData(0, true, 401)]
    [InlineData(2, false, 403)]
    [InlineData(6, true, 401)]
    public async Task New_leader_applies_its_log_before_it_trusts_a_token(int write, bool revokes, int status)
    {
        var token = await MissChangeAsync(revokes);
        var next = Follower.Node.Consensus;
        next.BeforeReadIndex = next.Reconnect;
        // A real leader has every committed entry, so no write of a background task may take the change's place.
        next.BeforeProposal = () => Task.Run(next.Reconnect);
        next.Lead();

        // Changed rights ask for one retry, unless a background task of the new leader has caught up first.
        var first = (await Follower.SendAsync(_writes[write], token)).Status;
        var final = first == 503 && !revokes ? (await Follower.SendAsync(_writes[write], token)).Status : first;

        Assert.Equal(status, final);
        Assert.Equal(404, (await Follower.SendAsync("GET /v1/kv/a")).Status);
    }

    [Theory]
    [InlineData("{}", 503, 503)]
    [InlineData("{'r':1}", 200, 503)]
    [InlineData("{'w':1}", 200, 200)]
    [InlineData("{'sloppy':true}", 200, 200)]
    public async Task Definition_decides_whether_a_lone_node_takes_tokens(string quorums, int reads, int writes)
    {
        const string Put = "PUT /v1/tables/t/rows/a?w=1 {'n':1}";
        await using var node = await GuardedNode.StartAsync();
        await node.DoAsync($"PUT /v1/tables/t {{'leaderless':{quorums},'conflicts':'merge'}}");
        var token = await node.MakeTokenAsync("web", "{'role':'write'}");
        await node.DoAsync(Put);
        node.Node.Consensus.IsCutOff = true;
        ((TestClock)node.Node.Time).Advance(TimeSpan.FromSeconds(11));

        (string Request, int Status)[] requests =
        [
            ("GET /readyz?leaderless=true&exclude=store&exclude=copies", reads),
            ("GET /v1/tables/t/rows/a?r=1", reads),
            ("GET /v1/tables/t/rows", reads),
            ("GET /v1/conflicts?table=t", reads),
            (Put, writes),
            ("PATCH /v1/tables/t/rows/a?sloppy=true {'n':2}", writes),
            ("DELETE /v1/tables/t/rows/a", writes),
        ];
        foreach (var (request, status) in requests)
        {
            Assert.Equal((request, status), (request, (await node.SendAsync(request, token)).Status));
        }

        await node.DoAsync(Put);
        node.Node.Consensus.IsCutOff = false;
        await node.DoAsync("GET /v1/kv");
        await node.DoAsync(Put, token);
    }

    private async Task<string> MissChangeAsync(bool revokes)
    {
        var token = await Leader.MakeTokenAsync("web", "{'role':'write'}");
        var hash = (await Leader.DoAsync("GET /v1/tables/$tokens/rows/web")).Json.GetProperty("sha256");
        Follower.Node.Consensus.ForwardsProposals = Follower.Node.Consensus.IsCutOff = true;
        await Leader.DoAsync(
            revokes ? "DELETE /v1/tokens/web" : $"PUT /v1/tokens/web {{'role':'read','sha256':'{hash}'}}"
        );
        return token;
    }
}
