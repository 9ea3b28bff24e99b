using RaftCluster.Tests.Node.Features.Documents;
using RaftCluster.Tests.Node.Platform.Security;

namespace RaftCluster.Tests.Node.Api.Access;

/// <summary>Every kind of short request that touches a long row pays for it, at the node that it reached.</summary>
public sealed class LongRowCostTests : LimitedPair
{
    private const int RowBytes = 50_000;
    private const string HighLimits = "'readBytes':1000000000,'writeBytes':1000000000";
    private const string Write = "{'op':'delete','key':'none'}";
    private const string Keys = "{'op':'range','table':'t','prefix':'a','keys':true}";
    private const string Patch = "{'op':'patch','table':'t','key':'a','value':{'n':2}}";
    private const string Compare = "'if':[{'key':'a','value':'y'}]";
    private const string EtcdKeys = "'key':'YQ==','range_end':'Yg=='";
    private const string EtcdWrite = "{'request_put':{'key':'eg=='}}";

    /// <summary>Each line has the limit, how often the request must pay for the row, and the request.</summary>
    private static readonly (string Limit, int Times, string Request)[] _requests =
    [
        ("readBytes", 1, "GET /v1/kv/a"),
        ("readBytes", 1, "HEAD /v1/kv/a"),
        ("readBytes", 1, "HEAD /v1/tables/t/rows/a"),
        ("readBytes", 1, "GET /v1/tables/t/rows?keys=true"),
        ("readBytes", 1, "GET /v1/tables/t/rows?where=n:eq:-1"),
        ("readBytes", 1, $"POST /v1/txn {{'then':[{Keys}]}}"),
        ("readBytes", 1, $"POST /v1/txn {{'then':[{Keys},{Write}]}}"),
        ("readBytes", 2, $"POST /v1/txn {{'then':[{Keys},{Keys},{Write}]}}"),
        ("readBytes", 1, $"POST /v1/txn {{'then':[{{'op':'get','key':'a'}},{Write}]}}"),
        ("readBytes", 1, $"POST /v1/txn {{{Compare},'then':[{Write}]}}"),
        ("readBytes", 1, $"POST /v1/batch {{'items':[{{{Compare},'then':[{Write}]}}]}}"),
        ("readBytes", 1, "POST /v3/kv/range {'key':'YQ==','count_only':true}"),
        ("readBytes", 1, $"POST /v3/kv/range {{{EtcdKeys},'keys_only':true}}"),
        ("readBytes", 1, $"POST /v3/kv/range {{{EtcdKeys},'keys_only':true,'sort_target':'MOD'}}"),
        ("readBytes", 1, $"POST /v3/kv/txn {{'compare':[{{{EtcdKeys}}}]}}"),
        ("readBytes", 1, $"POST /v3/kv/txn {{'compare':[{{{EtcdKeys}}}],'success':[{EtcdWrite}]}}"),
        (
            "readBytes",
            1,
            $"POST /v3/kv/txn {{'success':[{{'request_range':{{{EtcdKeys},'keys_only':true}}}},{EtcdWrite}]}}"
        ),
        ("writeBytes", 1, "PATCH /v1/tables/t/rows/a {'n':1}"),
        ("writeBytes", 1, $"POST /v1/txn {{'then':[{Patch}]}}"),
        ("writeBytes", 1, "POST /v1/txn {'then':[{'op':'add','table':'t','key':'a','column':'n','by':1}]}"),
        ("writeBytes", 3, $"POST /v1/batch {{'items':[{Patch},{Patch},{Patch}]}}"),
        ("writeBytes", 1, Upload("'base':{},'value':{'m':1}")),
        ("writeBytes", 1, Upload("'base':{'n':-1},'value':{'n':-2}")),
        ("writeBytes", 1, "POST /v3/kv/put {'key':'YQ==','ignore_value':true}"),
        ("writeBytes", 1, "POST /v1/txn {'then':[{'op':'append','key':'a','value':'y'}]}"),
        ("readBytes", 1, "POST /v3/kv/deleterange {'key':'YQ==','prev_kv':true}"),
    ];

    private static string LongRow => $"{{'n':0,'v':'{new string('x', RowBytes)}'}}";

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Every_kind_of_request_pays_for_a_long_row(bool atFollower)
    {
        var node = NodeAt(atFollower);
        await Leader.DoAsync("PUT /v1/tables/t {}");
        await Leader.DoAsync($"PUT /v1/tables/t/rows/a {LongRow}");
        await Leader.DoAsync($"PUT /v1/kv/a {LongRow}");
        var token = await TokenAsync(HighLimits);

        var wrong = new List<string>();
        foreach (var (limit, times, request) in _requests)
        {
            var before = await UsageAsync(node, limit);
            var response = await node.SendAsync(request, token);
            await WaitForUsageAsync(node, "open", open => open == 0);
            var cost = await UsageAsync(node, limit) - before;
            if (response.Status != 200 || cost / RowBytes != times)
            {
                wrong.Add($"{request}: {response.Status}, {limit} {cost}");
            }
        }

        Assert.True(wrong.Count == 0, string.Join('\n', wrong));
        Assert.Equal(0, await UsageAsync(NodeAt(!atFollower), "readBytes"));
    }

    [Theory]
    [InlineData("readBytes", "HEAD /v1/tables/t/rows/a")]
    [InlineData("writeBytes", "PATCH /v1/tables/t/rows/a {'n':1}")]
    public async Task Request_to_a_table_without_a_leader_pays_for_a_long_row(string limit, string request)
    {
        await using var node = await GuardedNode.StartAsync();
        await node.DoAsync("PUT /v1/tables/t {'leaderless':{},'conflicts':'merge'}");
        await node.DoAsync($"PUT /v1/tables/t/rows/a {LongRow}");
        var token = await node.MakeTokenAsync("web", $"{{'role':'write','limits':{{{HighLimits}}}}}");

        await node.DoAsync(request, token);

        Assert.InRange(await UsageAsync(node, limit), RowBytes, 2 * RowBytes);
    }

    [Fact]
    public async Task Home_reports_the_cost_of_a_long_row_to_the_site_that_asked()
    {
        await Leader.DoAsync($"PUT /v1/kv/a {LongRow}");
        string[] headers = [$"Authorization: Bearer {GuardedNode.Admin}", "Raft-From-Site: us"];
        var append = """{"then":[{"op":"append","key":"a","value":"y"}]}""";

        var response = await Follower.Node.SendAsync("POST", "/v1/txn", append, headers);

        Assert.Equal($"0 {LongRow.Length}", response["Raft-Cost"]);
    }

    [Theory]
    [InlineData("{'op':'get','key':'a'}", 0)]
    [InlineData("{'op':'get','key':'a'}," + Write, 1)]
    public async Task Rows_in_a_stored_outcome_count_as_written(string operations, int times)
    {
        await Leader.DoAsync($"PUT /v1/kv/a {LongRow}");
        string[] headers = [$"Authorization: Bearer {await TokenAsync(HighLimits)}", "Idempotency-Key: k"];
        var body = $"{{'then':[{operations}]}}".Replace('\'', '"');

        await Follower.Node.SendAsync("POST", "/v1/txn", body, headers);
        var retry = await Follower.Node.SendAsync("POST", "/v1/txn", body, headers);

        Assert.Equal(times == 1 ? "true" : null, retry["Raft-Replayed"]);
        Assert.Equal(times, await UsageAsync(Follower, "writeBytes") / RowBytes);
    }

    [Fact]
    public async Task Write_with_a_condition_counts_as_a_read_too()
    {
        await Leader.DoAsync($"PUT /v1/kv/a {LongRow}");
        var token = await TokenAsync("'readBytes':1000");
        await Leader.DoAsync("HEAD /v1/kv/a", token);

        var batch = $"POST /v1/batch {{'items':[{{{Compare},'then':[{Write}]}}]}}";
        AssertLimited(await Leader.SendAsync(batch, token), "readBytes");
        string[] headers = [$"Authorization: Bearer {token}", "If-None-Match: *"];
        AssertLimited(await Leader.Node.SendAsync("PUT", "/v1/kv/a", "x", headers), "readBytes");
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Editor_that_asks_for_nothing_pays_for_the_document(bool atFollower)
    {
        var node = NodeAt(atFollower);
        await Leader.DoAsync("PUT /v1/tables/notes {}");
        await Leader.DoAsync($"PUT /v1/tables/notes/rows/plan%23r {LongRow}");
        var token = await TokenAsync(HighLimits);

        using (var editor = await TestEditor.ConnectAsync(node.Node, "notes/plan", token))
        {
            await editor.LeaveAsync();
        }

        await WaitForUsageAsync(node, "open", open => open == 0);
        Assert.InRange(await UsageAsync(node, "readBytes"), RowBytes, RowBytes + 1000);
    }

    [Fact]
    public async Task Caller_with_two_sockets_sends_only_within_readBytes()
    {
        await Leader.DoAsync("PUT /v1/tables/notes {}");
        await Leader.DoAsync($"PUT /v1/kv/a {LongRow}");
        var token = await TokenAsync("'readBytes':1000");
        using var sender = await TestEditor.OpenAsync(Leader.Node, token: token);
        using var receiver = await TestEditor.OpenAsync(Leader.Node, token: token);
        await Leader.DoAsync("HEAD /v1/kv/a", token);

        var saving = sender.SaveAsync(Updates.Insert(1, 0));

        await Assert.ThrowsAsync<TimeoutException>(() =>
            saving.WaitAsync(TimeSpan.FromMilliseconds(300), Cancellation)
        );
        Clock.Advance(TimeSpan.FromMinutes(2));
        await saving;
    }

    private static string Upload(string change) =>
        $"POST /v1/uploads {{'writes':[{{'id':'1','rows':[{{'table':'t','key':'a',{change}}}]}}]}}";
}
