using Google.Protobuf;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Node.Host;
using RaftCluster.Tests.Node.Features.Etcd;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Node.Platform.Budgets;

/// <summary>What stays open holds a reservation, is rejected without one, and gives it back.</summary>
public sealed class OpenRequestTests
{
    [Theory]
    [InlineData("GET", "/v1/changes")]
    [InlineData("PUT", "/v1/locks/a")]
    [InlineData("POST", "/v1/subscriptions/s/take")]
    [InlineData("GET", "/v1/snapshot")]
    [InlineData("GET", "/v1/kv/a?wait=2m")]
    public async Task A_request_that_stays_open_is_rejected_while_puts_go_on(string verb, string target)
    {
        await using var node = await TestNode.LeaderAsync();
        using var others = node.Services.Budgets.Streams.Fill();

        var rejected = await node.SendAsync(verb, target);

        Assert.Equal((503, "overloaded", "not-applied"), (rejected.Status, rejected.Code, rejected.Outcome));
        Assert.True(rejected.Json.GetProperty("retryable").GetBoolean());
        Assert.Equal(201, (await node.PutAsync("a", "v")).Status);
    }

    [Theory]
    [InlineData("watch")]
    [InlineData("lease/keepalive")]
    [InlineData("lock/lock")]
    [InlineData("election/campaign")]
    [InlineData("election/observe")]
    public async Task An_etcd_call_that_stays_open_is_rejected(string method)
    {
        await using var node = await TestNode.LeaderAsync();
        using var others = node.Services.Budgets.Streams.Fill();

        var rejected = await node.SendAsync("POST", $"/v3/{method}", "{}");

        Assert.Equal(429, rejected.Status);
        Assert.Contains(EtcdStatus.TooManyRequests.Text, rejected.Text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_feed_holds_its_memory_and_its_socket_until_its_reader_leaves()
    {
        await using var node = await TestNode.LeaderAsync();
        var budgets = node.Services.Budgets;

        using (await FeedReader.OpenAsync(node.Http, "?from=1"))
        {
            Assert.InRange(budgets.Streams.Used, 40 << 10, 44 << 10);
            Assert.Equal(1, budgets.ClientSockets.Used);
        }

        await Eventually.HoldsAsync("all is back", () => budgets.Memory.Used + budgets.Files.Used == 0);
    }

    [Fact]
    public async Task Streams_of_one_connection_pay_for_it_once_until_the_last_ends()
    {
        await using var node = await TestNode.LeaderAsync();
        var (budgets, client) = (node.Services.Budgets, new EtcdClient(node));
        await using (await client.OpenAsync("Lease/LeaseKeepAlive"))
        {
            await using (await client.OpenAsync("Lease/LeaseKeepAlive"))
            {
                await Eventually.HoldsAsync("both are open", () => budgets.Streams.Used > 56 << 10);
            }

            await Eventually.HoldsAsync("one has ended", () => budgets.Streams.Used < 56 << 10);
            Assert.Equal(1, budgets.ClientSockets.Used);
        }

        await Eventually.HoldsAsync("all is back", () => budgets.Streams.Used + budgets.Files.Used == 0);
    }

    [Fact]
    public async Task A_watch_counts_by_its_key_and_a_rejected_one_leaves_the_stream_open()
    {
        await using var node = await TestNode.LeaderAsync();
        var pool = node.Services.Budgets.Watches;
        var create = new WatchRequest { CreateRequest = new() { Key = ByteString.CopyFrom(new byte[5000]) } };
        await using (var stream = await new EtcdClient(node).OpenAsync("Watch/Watch"))
        {
            using (pool.Fill())
            {
                await stream.SendAsync(create);
                var rejected = await stream.ReadAsync<WatchResponse>();
                Assert.Equal((true, EtcdStatus.TooManyRequests.Text), (rejected.Canceled, rejected.CancelReason));
            }

            await stream.SendAsync(create);
            Assert.False((await stream.ReadAsync<WatchResponse>()).Canceled);
            Assert.InRange(pool.Used, 20_000, 25_000);
        }

        await Eventually.HoldsAsync("the watch's memory is back", () => pool.Used == 0);
    }

    [Fact]
    public async Task A_short_request_beside_a_stream_needs_no_slot()
    {
        await using var node = await TestNode.LeaderAsync();
        var (budgets, client) = (node.Services.Budgets, new EtcdClient(node));
        await using var stream = await client.OpenAsync("Lease/LeaseKeepAlive");
        await Eventually.HoldsAsync("the stream is open", () => budgets.Streams.Used > 0);
        using var others = budgets.Requests.Fill();

        Assert.Equal(EtcdStatus.Ok, await client.FailAsync("KV/Put", new PutRequest { Key = ByteString.CopyFrom(1) }));
    }

    [Fact]
    public async Task Short_requests_that_are_open_together_need_slots_which_come_back()
    {
        await using var node = await TestNode.LeaderAsync();
        var pool = node.Services.Budgets.Requests;
        using var full = node.Services.Budgets.WaitingRows.Fill();
        await node.SendAsync("PUT", "/v1/tables/t", """{"leaderless":{},"conflicts":"record"}""");
        var others = pool.Fill();

        // The first list waits for memory, so the second finds no slot.
        Task<Http.Answer>[] lists = [ListAsync()];
        await Eventually.HoldsAsync("the first list waits", () => node.Services.Budgets.WaitingRows.HasWaiters);
        lists = [.. lists, ListAsync()];
        var rejected = await lists[1];
        Assert.Contains("'requests'", rejected.Text, StringComparison.Ordinal);

        others.Dispose();
        lists = [.. lists, ListAsync()];
        await Eventually.HoldsAsync("the connection has more slots", () => pool.Used > 0);
        full.Dispose();
        Assert.Equal([200, 200, 503], (await Task.WhenAll(lists)).Select(static list => list.Status).Order());
        await Eventually.HoldsAsync("the slots are back", () => pool.Used == 0);

        Task<Http.Answer> ListAsync() => TestNode.SendAsync(node.Http2, "GET", "/v1/conflicts?table=t&wait=1m", null);
    }

    [Fact]
    public async Task The_node_reports_each_pool()
    {
        await using var node = await TestNode.LeaderAsync();
        using var held = node.Services.Budgets.Watches.TryReserve(1234);

        var pools = (await node.GetAsync("/v1/node")).Json.GetProperty("budgets").EnumerateArray();

        var watches = pools.Single(static pool => pool.GetProperty("name").GetString() == "watches");
        Assert.Equal(1234, watches.GetProperty("used").GetInt64());
        Assert.Matches(
            """raftcluster_budget_used_bytes\{pool="watches"\} 1234""",
            (await node.GetAsync("/metrics")).Text
        );
    }

    [Theory]
    [InlineData("0x18000000", 384UL << 20)]
    [InlineData(" 0X18000000 ", 384UL << 20)]
    [InlineData("18000000", null)]
    [InlineData("0x", null)]
    [InlineData("0x0", null)]
    public void A_heap_limit_with_a_prefix_is_read(string text, ulong? bytes) =>
        Assert.Equal(bytes, HeapLimit.ReadPrefixed(text));
}
