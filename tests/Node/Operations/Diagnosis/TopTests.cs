using RaftCluster.Cli;
using RaftCluster.Client;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Tests.Cli;
using RaftCluster.Tests.Node.Api.Access;
using RaftCluster.Tests.Node.Features.Etcd;
using RaftCluster.Tests.Node.Platform.Security;
using Etcd = RaftCluster.Tests.Node.Features.Etcd.Requests;

namespace RaftCluster.Tests.Node.Operations.Diagnosis;

/// <summary>The slowest requests and the busiest keys, from the requests to the terminal.</summary>
public sealed class TopTests : LimitedPair
{
    [Fact]
    public async Task Scan_is_listed_with_its_caller_table_filter_and_rows()
    {
        var token = await Leader.MakeTokenAsync("report", "{'role':'read'}");
        await Leader.DoAsync("PUT /v1/tables/ledger {}");
        var puts = Enumerable.Range(0, 30).Select(at => $"{{'op':'put','table':'ledger','key':'r{at}','value':{{}}}}");
        await Leader.DoAsync($"POST /v1/txn {{'then':[{string.Join(',', puts)}]}}");

        await Leader.DoAsync("GET /v1/tables/ledger/rows?prefix=r&where=amount%3Aeq%3A1", token);

        var top = await TopAsync(top => top.Slowest.Count == 2);
        var scan = Assert.Single(top.Slowest, request => request.Caller == "report");
        Assert.Equal(
            ("GET", "ledger", "r", true, "prefix=r&where=amount:eq:1", 30, "200"),
            (scan.Operation, scan.Table, scan.Key, scan.Range, scan.Query, scan.Scanned, scan.Status)
        );
        Assert.Contains(top.Slowest, request => request is { Operation: "txn", Key: "r0", Address: "127.0.0.1" });
        Assert.Equal(403, (await Leader.SendAsync("GET /v1/cluster/top", token)).Status);
    }

    [Fact]
    public async Task Key_is_counted_once_for_each_use_in_any_protocol_on_any_node()
    {
        const string Put = "{'op':'put','key':'a/b','value':'1'}";
        var token = await Leader.MakeTokenAsync("web", "{'role':'write'}");
        Assert.Equal(401, (await Leader.SendAsync("GET /v1/kv/stranger", "no-token")).Status);
        foreach (var node in (GuardedNode[])[Leader, Follower])
        {
            var etcd = new EtcdClient(node.Node, ("token", token));
            await node.DoAsync("PUT /v1/kv/a%2Fb 1");
            await node.DoAsync($"POST /v1/txn {{'then':[{Put}]}}", token);
            await node.DoAsync($"POST /v1/batch {{'items':[{Put},{Put}]}}", token);
            await etcd.CallAsync<TxnResponse>("KV/Txn", Etcd.Txn(Etcd.Put("a/b")));
            await etcd.CallAsync<RangeResponse>("KV/Range", Etcd.Range("a/b"));
        }

        var top = await TopAsync(top => top.Busiest is [{ Reads: >= 2, Writes: >= 10 }, ..]);
        var key = Assert.Single(top.Busiest);
        Assert.Equal(("kv", "a/b", 2, 10, "web"), (key.Table, key.Key, key.Reads, key.Writes, key.Caller));
    }

    [Theory, InlineData(true), InlineData(false)]
    public async Task Keys_stay_text_and_a_stopped_node_is_named(bool isTerminal)
    {
        await Leader.DoAsync("PUT /v1/kv/%1B[red]%0A%FF 1");
        await Leader.DoAsync($"PUT /v1/kv/a{string.Concat(Enumerable.Repeat("%F0%9F%98%80", 200))} 1");
        var top = await TopAsync(top => top.Busiest.Count == 2);
        Assert.Contains(top.Busiest, key => key.Key.Length == 256 && key.Key.EndsWith("😀…", StringComparison.Ordinal));
        await Follower.Node.StopAsync();
        var prompt = new Prompt
        {
            Endpoints = Leader.Node.Self.Url.ToString(),
            Token = GuardedNode.Admin,
            Clock = TimeProvider.System,
            IsInteractive = isTerminal,
        };

        Assert.Equal(ExitCodes.Ok, await prompt.RunAsync("top", "--timeout", "2m"));

        Assert.Contains(@"\u001b[red]\u000a\xff", prompt.Out, StringComparison.Ordinal);
        Assert.Contains("n2 is left out", prompt.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Etcd_call_beyond_its_callers_limit_is_counted_apart()
    {
        var etcd = new EtcdClient(Leader.Node, ("token", await TokenAsync("'requests':1")));
        await Eventually.HoldsAsync(
            "the limit is reached",
            async () => (await etcd.TryAsync<PutResponse>("KV/Put", Etcd.Put("a"))).Answer is null
        );

        var metrics = await Leader.DoAsync("GET /metrics");

        Assert.Contains("\nraftcluster_etcd_limited_requests_total 1\n", metrics.Text, StringComparison.Ordinal);
        Assert.Equal(0, Leader.Node.Diagnosis.Load.Failed);
    }

    /// <summary>A node may record a request only after its client has the response.</summary>
    private async Task<TopReport> TopAsync(Func<TopReport, bool> isComplete)
    {
        using var client = ClientOf(Follower, GuardedNode.Admin);
        TopReport top = null!;
        await Eventually.HoldsAsync(
            "all requests are recorded",
            async () => isComplete(top = await client.GetTopAsync(cancellation: Cancellation))
        );
        return top;
    }
}
