using RaftCluster.Tests.Node.Platform.Security;

namespace RaftCluster.Tests.Node.Api.Access;

/// <summary>Short requests that cause much work are charged for it.</summary>
public sealed class HiddenCostTests : LimitedPair
{
    [Theory]
    [InlineData("readBytes", "POST /v3/kv/put {'key':'YQ==','prev_kv':true}")]
    [InlineData("readBytes", "POST /v3/kv/deleterange {'key':'YQ==','prev_kv':true}")]
    [InlineData("readBytes", "POST /v3/kv/txn {'success':[{'request_put':{'key':'YQ==','prev_kv':true}}]}")]
    [InlineData("readBytes", "POST /v3/kv/txn {'compare':[{'key':'YQ==','range_end':'Yg==','target':'VALUE'}]}")]
    [InlineData("readBytes", "POST /v1/txn {'if':[{'key':'a','value':'y'}],'then':[{'op':'delete','key':'b'}]}")]
    [InlineData("writeBytes", "POST /v1/txn {'then':[{'op':'append','key':'a','value':'y'}]}")]
    public async Task Long_row_is_charged_to_the_request_that_touches_it(string limit, string request)
    {
        await Leader.DoAsync($"PUT /v1/kv/a {new string('x', 5000)}");
        var token = await TokenAsync($"'{limit}':1000");

        await Leader.DoAsync(request, token);

        Assert.InRange(await UsageAsync(Leader, limit), 5000, 5500);
        Assert.Equal(429, (await Leader.SendAsync(request, token)).Status);
    }

    [Theory]
    [InlineData("readBytes", "POST /v1/txn {'if':[{'key':'a','value':'y'}],'then':[{'op':'delete','key':'b'}]}")]
    [InlineData(
        "readBytes",
        "POST /v3/kv/txn {'compare':[{'key':'YQ==','range_end':'Yg==','target':'VALUE'}],"
            + "'success':[{'request_put':{'key':'Yg=='}}]}"
    )]
    [InlineData("writeBytes", "POST /v1/txn {'then':[{'op':'append','key':'a','value':'y'}]}")]
    [InlineData("writeBytes", "POST /v1/batch {'items':[{'op':'append','key':'a','value':'y'}]}")]
    [InlineData("writeBytes", "PATCH /v1/tables/kv/rows/a {'b':1}")]
    public async Task Forwarded_write_is_charged_once_at_the_node_that_it_reached(string limit, string request)
    {
        await Leader.DoAsync($"PUT /v1/kv/a {{'a':'{new string('x', 5000)}'}}");
        var token = await TokenAsync($"'{limit}':1000");
        await Follower.DoAsync("GET /v1/kv/a");

        var response = await Follower.DoAsync(request, token);

        Assert.Null(response["Raft-Cost"]);
        Assert.InRange(await UsageAsync(Follower, limit), 5000, 5500);
        Assert.Equal(0, await UsageAsync(Leader, limit));
    }

    [Fact]
    public async Task Feed_is_charged_for_the_changes_that_it_skips()
    {
        var puts = Enumerable.Range(0, 100).Select(at => $"{{'op':'put','key':'k{at}','value':'x'}}");
        await Leader.DoAsync($"POST /v1/txn {{'then':[{string.Join(',', puts)}]}}");
        await Leader.DoAsync("PUT /v1/kv/mine x");
        string[] headers =
        [
            $"Authorization: Bearer {await TokenAsync("'readBytes':1000")}",
            "Accept: application/json",
        ];

        await Leader.Node.SendAsync("GET", "/v1/changes?from=1&prefix=mine", null, headers);

        Assert.InRange(await UsageAsync(Leader, "readBytes"), 6400, 10_000);
    }

    [Fact]
    public async Task Only_the_release_of_a_real_claim_is_exempt()
    {
        var token = await TokenAsync("'requests':1");
        await Leader.DoAsync("PUT /v1/kv/plain x");
        var claim = (await Leader.DoAsync("POST /v3/lock/lock {'name':'YQ=='}", token)).Json.GetProperty("key");
        var plain = GuardedNode.Base64("plain");

        Assert.Equal(429, (await Leader.SendAsync($"POST /v3/lock/unlock {{'key':'{plain}'}}", token)).Status);
        var resign = $"POST /v3/election/resign {{'leader':{{'key':'{plain}'}}}}";
        Assert.Equal(429, (await Leader.SendAsync(resign, token)).Status);
        await Leader.DoAsync($"POST /v3/lock/unlock {{'key':'{claim}'}}", token);
    }

    [Fact]
    public async Task Limited_token_without_leases_puts_no_row_on_one()
    {
        var token = await Leader.MakeTokenAsync("web", "{'role':'write','on':['kv/a/'],'without':['leases']}");
        var lease = await Leader.GrantLeaseAsync();

        Assert.Equal(403, (await Leader.SendAsync($"PUT /v1/kv/a/1?lease={lease} x", token)).Status);
        await Leader.DoAsync("PUT /v1/kv/a/1?ttl=1h x", token);
    }

    [Theory]
    [InlineData("lock/lock")]
    [InlineData("lock/unlock")]
    [InlineData("election/campaign")]
    [InlineData("election/resign")]
    public async Task Locks_of_etcd_need_leases(string method)
    {
        var token = await Leader.MakeTokenAsync("web", "{'role':'write','without':['leases']}");

        Assert.Equal(403, (await Leader.SendAsync($"POST /v3/{method} {{}}", token)).Status);
    }
}
