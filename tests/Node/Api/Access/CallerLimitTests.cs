using RaftCluster.Node.Api;
using RaftCluster.Node.Http;
using RaftCluster.Tests.Node.Platform.Security;

namespace RaftCluster.Tests.Node.Api.Access;

/// <summary>The limits of callers in the HTTP API.</summary>
public sealed class CallerLimitTests : LimitedPair
{
    [Theory]
    [InlineData(false, false, 1)]
    [InlineData(true, false, 1)]
    [InlineData(true, true, 1)]
    [InlineData(false, false, 25)]
    [InlineData(true, false, 25)]
    [Long]
    public async Task Flood_gets_its_rate_and_others_are_never_rejected(bool atFollower, bool proposes, int batch)
    {
        Follower.Node.Consensus.ForwardsProposals = proposes;
        var node = NodeAt(atFollower);
        var token = await TokenAsync("'requests':100");
        var other = await Leader.MakeTokenAsync("other", "{'role':'write','limits':{'requests':100}}");
        var (sent, written) = (0, 0);
        for (var step = 0; step < 20; step++)
        {
            while (await node.SendAsync(NextWrite(), token) is var answer)
            {
                if (answer.Status >= 300)
                {
                    AssertLimited(answer, "requests");
                    break;
                }

                written += batch;
            }

            await node.DoAsync("PUT /v1/kv/other x", other);
            Clock.Advance(TimeSpan.FromMilliseconds(500));
        }

        Assert.InRange(written, 900, 1100);
        var rows = await Leader.DoAsync("GET /v1/kv?prefix=flood/&count=true");
        Assert.Equal(written, rows.Json.GetProperty("count").GetInt32());
        Assert.Equal((written, 20), (await UsageAsync(node, "requests"), await UsageAsync(node, "refused")));
        Assert.Equal(0, await UsageAsync(NodeAt(!atFollower), "requests"));

        string NextWrite() =>
            batch == 1
                ? $"PUT /v1/kv/flood/{sent++} x"
                : $"POST /v1/batch {{'items':[{Puts(batch, _ => $"flood/{sent++}", "x")}]}}";
    }

    [Fact]
    public async Task Forwarded_write_counts_only_where_its_client_sent_it()
    {
        var token = await TokenAsync("'requests':1");

        await Follower.DoAsync("PUT /v1/kv/a x", token);
        await Leader.DoAsync("PUT /v1/kv/a x", token);

        AssertLimited(await Follower.SendAsync("PUT /v1/kv/a x", token), "requests");
        string[] claim = [$"Authorization: Bearer {token}", "Raft-Forwarded-By: n2"];
        AssertLimited(await Leader.Node.PutAsync("a", "x", claim), "requests");
    }

    [Fact]
    public async Task Each_operation_of_a_transaction_is_a_request()
    {
        var token = await TokenAsync("'requests':10");

        await Leader.DoAsync($"POST /v1/txn {{'then':[{Puts(40, at => $"k{at}", "x")}]}}", token);

        var refused = await Leader.SendAsync("GET /v1/kv/k1", token);
        AssertLimited(refused, "requests");
        Assert.Equal("3", refused["Retry-After"]);
    }

    [Theory]
    [InlineData("")]
    [InlineData("&count=true")]
    [Long]
    public async Task Filter_that_finds_nothing_is_charged_for_all_rows(string more)
    {
        await Leader.DoAsync("PUT /v1/tables/t {}");
        for (var first = 0; first < 100_000; first += 1000)
        {
            var puts = Enumerable
                .Range(first, 1000)
                .Select(at => $"{{'op':'put','table':'t','key':'{at:D5}','value':{{'n':1}}}}");
            await Leader.DoAsync($"POST /v1/txn {{'then':[{string.Join(',', puts)}]}}");
        }

        var token = await TokenAsync("'readBytes':100000");
        await Leader.DoAsync($"GET /v1/tables/t/rows?where=n:eq:2{more}", token);

        Assert.InRange(await UsageAsync(Leader, "readBytes"), 1_200_000, 1_200_100);
        AssertLimited(await Leader.SendAsync("GET /v1/tables/t/rows/00000", token), "readBytes");
    }

    [Fact]
    public async Task Caller_at_its_limits_keeps_its_lock_for_ten_terms()
    {
        var token = await TokenAsync("'requests':2,'writeBytes':1,'open':1");
        var lease = (await Follower.DoAsync("PUT /v1/locks/job?owner=me&ttl=1h", token)).Json.GetProperty("lease");
        await Follower.DoAsync($"POST /v1/txn {{'then':[{Puts(100, at => $"k{at}", "x")}]}}", token);

        // A client renews three times a term.
        for (var renewal = 0; renewal < 30; renewal++)
        {
            AssertLimited(await Follower.SendAsync("GET /v1/locks/job", token), "requests");
            await Follower.DoAsync($"PUT /v1/leases/{lease}", token);
            Clock.Advance(TimeSpan.FromSeconds(1));
        }

        Assert.Equal("me", (await Leader.DoAsync("GET /v1/locks/job")).Json.GetProperty("owner").GetString());
        await Follower.DoAsync("DELETE /v1/locks/job?owner=me", token);
        Assert.Equal(132, await UsageAsync(Follower, "requests"));
    }

    [Fact]
    public async Task Caller_beyond_writeBytes_still_reads()
    {
        var token = await TokenAsync("'writeBytes':100");
        await Leader.DoAsync($"PUT /v1/kv/a {new string('x', 5000)}", token);

        AssertLimited(await Leader.SendAsync("PUT /v1/kv/b x", token), "writeBytes");
        AssertLimited(await Leader.SendAsync("POST /v1/txn {'then':[{'op':'delete','key':'a'}]}", token), "writeBytes");
        await Leader.DoAsync("GET /v1/kv/a", token);
        await Leader.DoAsync("POST /v1/txn {'then':[{'op':'get','key':'a'}]}", token);
        Assert.Equal(5000, await UsageAsync(Leader, "writeBytes"));
    }

    [Theory]
    [InlineData("GET /v1/kv/a")]
    [InlineData("GET /v1/kv")]
    [InlineData("GET /v1/changes?from=1&wait=1s", "Accept: application/json")]
    [InlineData("POST /v1/txn {'then':[{'op':'get','key':'a'}]}")]
    [InlineData("POST /v1/txn {'then':[{'op':'get','key':'a'},{'op':'delete','key':'b'}]}")]
    public async Task Caller_beyond_readBytes_still_writes(string read, string accept = "Accept: */*")
    {
        await Leader.DoAsync($"PUT /v1/kv/a {new string('x', 5000)}");
        var token = await TokenAsync("'readBytes':100");
        var words = read.Replace('\'', '"').Split(' ');

        Assert.Equal(200, (await ReadAsync()).Status);

        AssertLimited(await ReadAsync(), "readBytes");
        await Follower.DoAsync("PUT /v1/kv/b x", token);
        Assert.InRange(await UsageAsync(Follower, "readBytes"), 5000, 7500);

        Task<Http.Answer> ReadAsync() =>
            Follower.Node.SendAsync(
                words[0],
                words[1],
                words.ElementAtOrDefault(2),
                $"Authorization: Bearer {token}",
                accept
            );
    }

    [Fact]
    public async Task Worker_beyond_its_limits_still_extends_and_settles()
    {
        var token = await TokenAsync("'readBytes':100,'writeBytes':1");
        await Leader.DoAsync("PUT /v1/subscriptions/jobs {'table':'kv'}");
        await Leader.DoAsync($"PUT /v1/kv/a {new string('x', 5000)}");
        var taken = await Follower.DoAsync("POST /v1/subscriptions/jobs/take?wait=1m", token);
        var claim = taken.Json.GetProperty("claim").GetRawText();
        await WaitForUsageAsync(Follower, "readBytes", bytes => bytes > 5000);

        AssertLimited(await Follower.SendAsync("POST /v1/subscriptions/jobs/take", token), "readBytes");
        await Follower.DoAsync($"POST /v1/subscriptions/jobs/extend {{'claim':{claim}}}", token);
        await Follower.DoAsync($"POST /v1/subscriptions/jobs/settle {{'claim':{claim},'done':[]}}", token);
    }

    [Theory]
    [InlineData("/a")]
    [InlineData("?where=n:eq:2")]
    public async Task Reads_of_a_table_without_a_leader_are_charged(string target)
    {
        await using var node = await GuardedNode.StartAsync();
        await node.DoAsync("PUT /v1/tables/t {'leaderless':{}}");
        var row = $$"""{"n":1,"text":"{{new string('x', 5000)}}"}""";
        string[] headers = [$"Authorization: Bearer {GuardedNode.Admin}", "Content-Type: application/json"];
        Assert.Equal(201, (await node.Node.SendAsync("PUT", "/v1/tables/t/rows/a", row, headers)).Status);
        var token = await node.MakeTokenAsync("web", "{'role':'read','limits':{'readBytes':1}}");

        await node.DoAsync($"GET /v1/tables/t/rows{target}", token);

        AssertLimited(await node.SendAsync("GET /v1/tables/t/rows/a", token), "readBytes");
    }

    [Fact]
    public async Task Audit_log_has_the_change_of_a_limit_and_no_line_for_a_429()
    {
        var token = await Leader.MakeTokenAsync("web", "{'role':'admin'}");
        await Leader.DoAsync("PATCH /v1/tokens/web {'limits':{'requests':1}}");
        await Leader.DoAsync("GET /v1/tokens", token);

        AssertLimited(await Leader.SendAsync("DELETE /v1/tokens/web", token), "requests");

        var log = LiveFile.Text(Leader.Node.Services.Audit!.Path);
        Assert.Contains("token.change", log, StringComparison.Ordinal);
        Assert.DoesNotContain("token.revoke", log, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Rejection_comes_before_the_body()
    {
        var token = await TokenAsync("'requests':1");
        await Leader.DoAsync("PUT /v1/kv/a x", token);

        var head =
            $"PUT /v1/kv/a HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {token}\r\nContent-Length: 9\r\n\r\n";

        Assert.Equal("HTTP/1.1 429", await Http.TestNode.SendRawAsync(Leader.Node, head));
    }

    [Fact]
    public async Task Patch_slows_a_running_flood_and_keeps_the_secret()
    {
        var token = await TokenAsync("'open':9");
        Assert.Equal(30, await FloodAsync());

        var changed = await Follower.DoAsync("PATCH /v1/tokens/web {'limits':{'requests':5}}");
        Assert.Equal("""{"requests":5,"open":9}""", changed.Json.GetProperty("limits").GetRawText());
        Assert.Equal(5, await FloodAsync());

        await Follower.DoAsync("PATCH /v1/tokens/web {'limits':{'requests':null}}");
        Assert.Equal(30, await FloodAsync());

        async Task<int> FloodAsync()
        {
            var passed = 0;
            for (var sent = 0; sent < 30; sent++)
            {
                passed += (await Leader.SendAsync("GET /v1/kv", token)).Status == 200 ? 1 : 0;
            }

            return passed;
        }
    }

    [Fact]
    public async Task Limits_need_a_token_that_is_no_site()
    {
        await Leader.MakeTokenAsync("paris", "{'role':'site'}");

        Assert.Equal("absent", (await Leader.SendAsync("PATCH /v1/tokens/web {'limits':{'open':1}}")).Code);
        Assert.Equal("limits", (await Leader.SendAsync("PATCH /v1/tokens/paris {'limits':{'open':1}}")).Field);
        Assert.Equal(
            "limits",
            (await Leader.SendAsync("PUT /v1/tokens/rome {'role':'site','limits':{'open':1}}")).Field
        );
    }

    [Theory]
    [InlineData("monitor", "GET /metrics", "GET /v1/node/log", "GET /v1/members", "POST /v3/cluster/member/list {}")]
    [InlineData("leases", "POST /v1/leases {'ttl':'1h'}", "GET /v1/leases", "POST /v3/lease/grant {'TTL':60}")]
    [InlineData("subscriptions", "GET /v1/subscriptions", "PUT /v1/subscriptions/s {'table':'kv'}")]
    public async Task Without_takes_its_routes_away(string word, params string[] requests)
    {
        var token = await Leader.MakeTokenAsync("web", $"{{'role':'write','without':['{word}']}}");

        foreach (var request in requests)
        {
            Assert.Equal(403, (await Leader.SendAsync(request, token)).Status);
        }

        await Follower.DoAsync("PUT /v1/kv/a?ttl=1h x", token);
        var shown = (await Leader.DoAsync("GET /v1/whoami", token)).Text;
        Assert.Contains($"\"without\":[\"{word}\"]", shown, StringComparison.Ordinal);
        await Leader.DoAsync("PATCH /v1/tokens/web {'without':[]}");
        Assert.DoesNotContain(
            "without",
            (await Leader.DoAsync("GET /v1/whoami", token)).Text,
            StringComparison.Ordinal
        );
        foreach (var request in requests)
        {
            await Leader.DoAsync(request, token);
        }
    }

    [Fact]
    public void Every_route_for_monitoring_can_be_taken_away() =>
        Assert.All(
            Routes.With([]).Where(route => route.RightToRead == Right.Monitor && route.Path != "/v1/whoami"),
            route => Assert.Equal(Capability.Monitor, route.Capability)
        );

    [Fact]
    public async Task Metric_counts_rejections_by_limit_and_names_no_caller()
    {
        await using var node = await GuardedNode.StartAsync();
        var token = await node.MakeTokenAsync("web", "{'role':'write','limits':{'writeBytes':1}}");
        await node.DoAsync($"PUT /v1/kv/a {new string('x', 50_000)}", token);

        await node.SendAsync("PUT /v1/kv/a x", token);

        var page = (await node.DoAsync("GET /metrics")).Text;
        Assert.Contains("raftcluster_limited_requests_total{limit=\"writeBytes\"} 1\n", page, StringComparison.Ordinal);
        Assert.DoesNotContain("\"web\"", page, StringComparison.Ordinal);
    }

    private static string Puts(int count, Func<int, string> key, string value) =>
        string.Join(
            ',',
            Enumerable.Range(0, count).Select(at => $"{{'op':'put','key':'{key(at)}','value':'{value}'}}")
        );
}
