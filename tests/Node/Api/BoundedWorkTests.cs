using Google.Protobuf;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Rows;
using RaftCluster.Node.Features.Leaderless;
using RaftCluster.Tests.Node.Platform.Security;
using static RaftCluster.Tests.Node.Platform.Security.GuardedNode;

namespace RaftCluster.Tests.Node.Api;

/// <summary>No request makes every node work for long, and none holds up the small ones.</summary>
public sealed class BoundedWorkTests
{
    private static readonly string _range = $"'key':'{Base64("app/")}','range_end':'{Base64("app0")}'";
    private static readonly string _compare = $"{{{_range},'target':'MOD','result':'GREATER','mod_revision':0}}";
    private static readonly string _put = $"{{'request_put':{{'key':'{Base64("x")}'}}}}";

    [Theory]
    [InlineData("comparisons")]
    [InlineData("nested")]
    [InlineData("deletes")]
    public async Task Etcd_transaction_that_walks_too_much_is_rejected_before_the_log(string kind)
    {
        await using var node = await StartWithLongRowsAsync();
        var body = kind switch
        {
            "comparisons" => $"{{'compare':[{Repeat(_compare, 128)}],'success':[{_put}]}}",
            "nested" =>
                $"{{'success':[{_put},{Repeat($"{{'request_txn':{{'compare':[{Repeat(_compare, 8)}]}}}}", 16)}]}}",
            _ => $"{{'success':[{Repeat($"{{'request_delete_range':{{{_range}}}}}", 128)}]}}",
        };
        var before = node.Node.Store.Applied.Revision;

        var answer = await node.SendAsync($"POST /v3/kv/txn {body}");

        Assert.Equal(429, answer.Status);
        Assert.Contains("more than 1,000,000 rows", answer.Text, StringComparison.Ordinal);
        Assert.Equal(before, node.Node.Store.Applied.Revision);
        var few = await node.DoAsync($"POST /v3/kv/txn {{'compare':[{Repeat(_compare, 4)}],'success':[{_put}]}}");
        Assert.True(few.Json.GetProperty("succeeded").GetBoolean());
    }

    [Theory]
    [InlineData("txn", "then")]
    [InlineData("batch", "items")]
    public async Task Many_patches_of_one_long_row_are_rejected_before_the_log(string route, string member)
    {
        await using var node = await StartAsync();
        await node.DoAsync("PUT /v1/tables/t {}");
        await node.DoAsync($"PUT /v1/tables/t/rows/a {{'text':'{new string('x', 1_000_000)}'}}");
        const string Patch = "{'op':'patch','table':'t','key':'a','value':{'n':1}}";
        var before = node.Node.Store.Applied.Revision;

        var answer = await node.SendAsync($"POST /v1/{route} {{'{member}':[{Repeat(Patch, 1000)}]}}");

        Assert.Equal((413, before), (answer.Status, node.Node.Store.Applied.Revision));
        await node.DoAsync($"POST /v1/{route} {{'{member}':[{Repeat(Patch, 10)}]}}");
    }

    [Theory]
    [InlineData("DELETE /v1/kv?prefix=app/")]
    [InlineData("POST /v1/txn {'then':[{'op':'deleteRange','prefix':'app/'}]}")]
    [InlineData("POST /v3/kv/deleterange {RANGE}")]
    [InlineData("POST /v3/kv/txn {'success':[{'request_delete_range':{RANGE}}]}")]
    [InlineData("POST /v3/kv/txn {'compare':[{RANGE}],'success':[{'request_put':{'key':'eA=='}}]}")]
    public async Task Write_that_walks_tombstones_waits_for_a_turn(string request)
    {
        await using var node = await StartAsync();
        var puts = Enumerable.Range(0, 900).Select(at => $"{{'op':'put','key':'app/{at}','value':'v'}}");
        await node.DoAsync($"POST /v1/txn {{'then':[{string.Join(',', puts)}]}}");
        await node.DoAsync("DELETE /v1/kv?prefix=app/");
        var services = node.Node.Services;
        var release = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
        using var deadline = Deadline.Start(TimeSpan.FromMinutes(10), TimeProvider.System);
        var holding = services.WriteThrottle.RunAsync(
            new InternalRequest(services),
            16 << 20,
            () => release.Task,
            () => false,
            deadline
        );

        var walking = node.DoAsync(request.Replace("RANGE", _range, StringComparison.Ordinal));

        await Eventually.HoldsAsync("it waits", () => services.WriteThrottle.Waiting == 1);
        await node.DoAsync("DELETE /v1/kv?prefix=other/");
        release.SetResult(true);
        await holding;
        await walking;
    }

    [Theory]
    [InlineData("/v1/txn {'then':[{'op':'put','key':'a','value':'v'},{'op':'get','key':'KEY'}]}")]
    [InlineData("/v1/txn {'if':[{'key':'KEY','exists':true}],'then':[{'op':'put','key':'a','value':'v'}]}")]
    [InlineData("/v3/kv/put {'key':'BASE64','ignore_value':true}")]
    public async Task Short_write_that_reads_a_long_row_waits_for_a_turn(string body)
    {
        await using var node = await StartAsync();
        await node.DoAsync($"PUT /v1/kv/long {new string('v', 500_000)}");
        await node.DoAsync("PUT /v1/kv/short v");
        var services = node.Node.Services;
        var release = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
        using var deadline = Deadline.Start(TimeSpan.FromMinutes(10), TimeProvider.System);
        var holding = services.WriteThrottle.RunAsync(
            new InternalRequest(services),
            16 << 20,
            () => release.Task,
            () => false,
            deadline
        );

        var reading = node.DoAsync(For("long"));

        await Eventually.HoldsAsync("it waits", () => services.WriteThrottle.Waiting == 1);
        await node.DoAsync(For("short"));
        release.SetResult(true);
        await holding;
        await reading;

        string For(string key) =>
            $"POST {body}"
                .Replace("KEY", key, StringComparison.Ordinal)
                .Replace("BASE64", ByteString.CopyFromUtf8(key).ToBase64(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Burst_on_a_long_row_waits_after_a_time_of_short_rows()
    {
        await using var node = await StartAsync();
        await node.DoAsync($"PUT /v1/kv/long {new string('v', 500_000)}");
        for (var at = 0; at < RowLengthSampler.ShortInARow; at++)
        {
            await node.DoAsync(PutIfAbsent("short"));
        }

        var services = node.Node.Services;
        var release = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
        using var deadline = Deadline.Start(TimeSpan.FromMinutes(10), TimeProvider.System);
        var holding = services.WriteThrottle.RunAsync(
            new InternalRequest(services),
            16 << 20,
            () => release.Task,
            () => false,
            deadline
        );

        // These are not measured, and so pass the full throttle.
        for (var at = 1; at < RowLengthSampler.Interval; at++)
        {
            await node.DoAsync(PutIfAbsent("long"));
        }

        var sampled = node.DoAsync(PutIfAbsent("long"));
        await Eventually.HoldsAsync("the sample waits", () => services.WriteThrottle.Waiting == 1);
        var next = node.DoAsync(PutIfAbsent("long"));
        await Eventually.HoldsAsync("the next one waits too", () => services.WriteThrottle.Waiting == 2);
        release.SetResult(true);
        await Task.WhenAll(holding.AsTask(), sampled, next);

        static string PutIfAbsent(string key) =>
            $"POST /v3/kv/txn {{'compare':[{{'key':'{Base64(key)}','target':'VERSION','version':0}}],"
            + $"'success':[{{'request_put':{{'key':'{Base64(key)}'}}}}]}}";
    }

    [Fact]
    public async Task Waiter_for_a_lock_with_a_long_queue_waits_for_a_turn()
    {
        await using var node = await StartAsync();
        var services = node.Node.Services;
        var others = Enumerable.Range(0, 100).Select(at => services.Locks.Visits.Enter("busy", $"other{at}")).ToList();
        var release = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
        using var deadline = Deadline.Start(TimeSpan.FromMinutes(10), TimeProvider.System);
        var holding = services.WriteThrottle.RunAsync(
            new InternalRequest(services),
            16 << 20,
            () => release.Task,
            () => false,
            deadline
        );

        var waiter = node.DoAsync("PUT /v1/locks/busy?owner=x&ttl=1h&wait=1m");

        await Eventually.HoldsAsync("it waits", () => services.WriteThrottle.Waiting == 1);
        await node.DoAsync("PUT /v1/locks/quiet?owner=x&ttl=1h&wait=1m");
        release.SetResult(true);
        await holding;
        await waiter;
        others.ForEach(visit => visit.Dispose());
        await Eventually.HoldsAsync("nothing is counted", () => services.Locks.Visits.BytesOfQueue("busy") == 0);
    }

    [Fact]
    public async Task Scrape_of_the_metrics_waits_for_a_turn()
    {
        await using var node = await StartAsync();
        var turns = node.Node.Services.ScrapeQueue;
        Assert.True(await turns.EnterAsync("other", cost: 1, TestContext.Current.CancellationToken));

        var scrape = node.SendAsync("GET /metrics");

        await Eventually.HoldsAsync("it waits", () => turns.Waiting == 1);
        turns.Leave(cost: 1);
        Assert.Equal(200, (await scrape).Status);
    }

    [Fact]
    public async Task Large_write_without_a_leader_waits_for_a_turn()
    {
        await using var node = await StartAsync();
        await node.DoAsync("PUT /v1/tables/free {'leaderless':{}}");
        var services = node.Node.Services;
        var release = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
        using var deadline = Deadline.Start(TimeSpan.FromMinutes(10), TimeProvider.System);
        using var sent = new ManualResetEventSlim();
        var entered = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var holding = Task.Run(() =>
            services
                .Get<LeaderlessTables>()
                .Throttle.RunAsync(new InternalRequest(services), 16 << 20, Send, () => false, deadline)
                .AsTask()
        );
        await entered.Task;

        var large = node.DoAsync($"PUT /v1/tables/free/rows/large {{'v':'{new string('v', 100_000)}'}}");

        await Eventually.HoldsAsync("it waits", () => services.Get<LeaderlessTables>().Throttle.Waiting == 1);
        await node.DoAsync("PUT /v1/tables/free/rows/small {}");

        // A write that waits for a silent replica gives its turn up before it ends.
        sent.Set();
        await large;
        release.SetResult(true);
        await holding;

        Task<bool> Send()
        {
            entered.SetResult();
            sent.Wait(TestContext.Current.CancellationToken);
            return release.Task;
        }
    }

    [Fact]
    public async Task New_leases_are_rejected_while_the_others_fill_their_memory()
    {
        await using var node = await StartAsync();
        node.Node.Services.WriteMemoryLimits.MaxLeases = 2;
        await node.DoAsync("POST /v3/lease/grant {'TTL':3600,'ID':77}");
        await node.DoAsync("PUT /v1/locks/a?owner=x&ttl=1h");

        Assert.Equal(413, (await node.SendAsync("POST /v1/leases {'ttl':'1h'}")).Status);
        Assert.Equal(413, (await node.SendAsync("PUT /v1/locks/b?owner=x&ttl=1h")).Status);
        Assert.Equal(429, (await node.SendAsync("POST /v3/lease/grant {'TTL':3600}")).Status);
        await node.DoAsync("PUT /v1/locks/a?owner=x&ttl=1h");

        await node.DoAsync("POST /v3/lease/revoke {'ID':77}");
        await node.DoAsync("POST /v1/leases {'ttl':'1h'}");
    }

    [Theory]
    [InlineData("PUT /v1/kv/b?ttl=1h v")]
    [InlineData("POST /v1/txn {'then':[{'op':'put','key':'b','value':'v','ttl':'1h'}]}")]
    [InlineData("PUT /v1/tables/sessions/rows/b?ttl=1h {}")]
    public async Task Rows_with_a_ttl_are_rejected_while_leases_fill_their_memory(string request)
    {
        await using var node = await StartAsync();
        await node.DoAsync("PUT /v1/tables/sessions {}");
        node.Node.Services.WriteMemoryLimits.MaxLeases = 1;
        await node.DoAsync("POST /v3/lease/grant {'TTL':3600,'ID':77}");

        Assert.Equal(413, (await node.SendAsync(request)).Status);
        await node.DoAsync("PUT /v1/kv/c?lease=77 v");
        await node.DoAsync("POST /v1/txn {'then':[{'op':'put','key':'d','value':'v'}]}");

        await node.DoAsync("POST /v3/lease/revoke {'ID':77}");
        await node.DoAsync(request);

        // The row can be written again, though its own lease fills the memory.
        await node.DoAsync(request);
    }

    [Fact]
    public async Task Limited_tokens_leave_the_last_quarter_of_leases_to_others()
    {
        await using var node = await StartAsync();
        node.Node.Services.WriteMemoryLimits.MaxLeases = 4;
        var app = await node.MakeTokenAsync("app", "{'role':'write','on':['kv/app/']}");
        for (var made = 0; made < 3; made++)
        {
            await node.GrantLeaseAsync(app);
        }

        Assert.Equal(413, (await node.SendAsync("POST /v1/leases {'ttl':'1h'}", app)).Status);
        await node.GrantLeaseAsync();
    }

    [Fact]
    public async Task Comparisons_that_only_read_end_with_their_client()
    {
        await using var node = await StartWithLongRowsAsync();
        using var rows = node.Node.Store.Read();
        var compare = new Compare
        {
            Key = ByteString.CopyFromUtf8("app/"),
            RangeEnd = ByteString.CopyFromUtf8("app0"),
            Result = Compare.Types.CompareResult.Greater,
        };
        var request = new TxnRequest { Compare = { Enumerable.Repeat(compare, 1000) } };

        // The read is among the long ones already, and no other waits for its thread.
        var pace = new Pace(node.Node.Services.LongReads);
        await pace.YieldAsync(CancellationToken.None);

        await Assert.ThrowsAsync<OperationCanceledException>(async () =>
            await TransactionPath.FindAsync(rows, request, pace, new CancellationToken(canceled: true))
        );
        await pace.EndAsync();
    }

    [Fact]
    public async Task Small_write_needs_no_turn_while_large_or_slow_ones_wait()
    {
        await using var node = await StartAsync();
        var services = node.Node.Services;
        var slow = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
        var text = new string('x', 100_000);
        await node.DoAsync("PUT /v1/tables/t {}");
        await node.DoAsync($"PUT /v1/tables/t/rows/long {{'text':'{text}'}}");
        await node.DoAsync($"PUT /v1/kv/log {text}");
        using var deadline = Deadline.Start(TimeSpan.FromMinutes(10), TimeProvider.System);
        var holding = services.WriteThrottle.RunAsync(
            new InternalRequest(services),
            16 << 20,
            () => slow.Task,
            () => false,
            deadline
        );
        var large = Task.WhenAll(
            node.DoAsync($"PUT /v1/kv/a {text}"),
            node.DoAsync("PATCH /v1/tables/t/rows/long {'n':1}"),
            node.DoAsync("POST /v1/txn {'then':[{'op':'patch','table':'t','key':'long','value':{'n':2}}]}"),
            node.DoAsync("POST /v1/txn {'then':[{'op':'append','key':'log','value':'x'}]}"),
            node.DoAsync($"POST /v1/batch {{'items':[{{'op':'put','key':'b','value':'{text}'}}]}}")
        );
        await Eventually.HoldsAsync("the large writes wait", () => services.WriteThrottle.Waiting == 5);

        await node.DoAsync("PUT /v1/kv/small x");

        Assert.False(large.IsCompleted);
        slow.SetResult(true);
        Assert.True(await holding);
        await large;
    }

    private static string Repeat(string item, int times) => string.Join(',', Enumerable.Repeat(item, times));

    /// <summary>Each walk of these rows counts as some 8,000 short rows.</summary>
    private static async Task<GuardedNode> StartWithLongRowsAsync()
    {
        var node = await StartAsync();
        var value = new string('x', 256 << 10);
        await Task.WhenAll(Enumerable.Range(0, 64).Select(at => node.DoAsync($"PUT /v1/kv/app/{at} {value}")));
        return node;
    }
}
