using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Tests.Node.Features.Documents;
using RaftCluster.Tests.Node.Features.Etcd;
using RaftCluster.Tests.Node.Platform.Security;
using static RaftCluster.Tests.Node.Features.Etcd.Requests;

namespace RaftCluster.Tests.Node.Api.Access;

/// <summary>The limits of callers in lists, feeds, watches and documents.</summary>
public sealed class LimitedStreamTests : LimitedPair
{
    private const int Rows = 40;
    private const int RowBytes = 50_000;

    [Theory]
    [InlineData("/v1/kv")]
    [InlineData("/v1/changes?from=1")]
    public async Task List_or_feed_that_has_begun_is_slowed_until_its_limit_goes(string target)
    {
        await new EtcdClient(Leader.Node, ("token", GuardedNode.Admin)).FillAsync(Rows, RowBytes);
        await Leader.DoAsync("PUT /v1/kv/the-end x");
        var token = await TokenAsync("'readBytes':1000");

        using var response = await OpenAsync(target, token);
        var reading = ReadToEndAsync(response);
        await WaitForUsageAsync(Leader, "readBytes", bytes => bytes > 1000);
        await Leader.DoAsync("PATCH /v1/tokens/web {'limits':null}");

        Assert.InRange(await UsageAsync(Leader, "readBytes"), RowBytes, Rows * RowBytes / 2);
        Clock.Advance(TimeSpan.FromSeconds(1));
        await reading;
        await WaitForUsageAsync(Leader, "readBytes", bytes => bytes > Rows * RowBytes);

        static async Task ReadToEndAsync(HttpResponseMessage response)
        {
            using var reader = new StreamReader(await response.Content.ReadAsStreamAsync(Cancellation));
            while (!(await reader.ReadLineAsync(Cancellation))!.Contains("the-end", StringComparison.Ordinal)) { }
        }
    }

    [Fact]
    public async Task Slowed_page_ends_with_its_token_and_can_be_continued()
    {
        await new EtcdClient(Leader.Node, ("token", GuardedNode.Admin)).FillAsync(Rows, RowBytes);
        var reading = Leader.DoAsync("GET /v1/kv?limit=1000", await TokenAsync("'readBytes':1000"));
        await WaitForUsageAsync(Leader, "readBytes", bytes => bytes > 1000);

        await Leader.DoAsync("DELETE /v1/tokens/web");

        var page = (await reading).Json;
        var rest = (await Leader.DoAsync($"GET /v1/kv?after={page.GetProperty("next")}")).Json;
        Assert.InRange(page.GetProperty("items").GetArrayLength(), 1, Rows - 1);
        Assert.Equal(Rows, page.GetProperty("items").GetArrayLength() + rest.GetProperty("items").GetArrayLength());
    }

    [Fact]
    public async Task Slowed_feed_ends_with_its_token()
    {
        await new EtcdClient(Leader.Node, ("token", GuardedNode.Admin)).FillAsync(Rows, RowBytes);
        using var response = await OpenAsync("/v1/changes?from=1", await TokenAsync("'readBytes':1000"));
        var reading = response.Content.ReadAsStringAsync(Cancellation);
        await WaitForUsageAsync(Leader, "readBytes", bytes => bytes > 1000);

        await Leader.DoAsync("DELETE /v1/tokens/web");

        Assert.Contains("unauthenticated", await reading, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Slowed_watch_ends_with_its_token()
    {
        await new EtcdClient(Leader.Node, ("token", GuardedNode.Admin)).FillAsync(3, RowBytes);
        var client = new EtcdClient(Leader.Node, ("token", await TokenAsync("'readBytes':1000")));
        await using var stream = await client.WatchAsync(
            new()
            {
                Key = Text("a"),
                RangeEnd = Text("b"),
                StartRevision = 1,
            }
        );
        await stream.ReadAsync<WatchResponse>();

        await Leader.DoAsync("DELETE /v1/tokens/web");

        await WaitForUsageAsync(Leader, "open", open => open == 0);
    }

    [Fact]
    public async Task Feed_beyond_open_is_rejected_until_another_ends()
    {
        var token = await TokenAsync("'open':1");

        using (await OpenAsync("/v1/changes", token))
        {
            AssertLimited(await Leader.SendAsync("GET /v1/changes", token), "open");
        }

        await WaitForUsageAsync(Leader, "open", open => open == 0);
        await Leader.DoAsync("GET /v1/kv", token);
    }

    [Fact, Long]
    public async Task After_a_thousand_feeds_that_break_off_nothing_is_open()
    {
        var token = await TokenAsync("'open':1000");

        for (var feed = 0; feed < 1000; feed++)
        {
            (await OpenAsync("/v1/changes", token)).Dispose();
        }

        await WaitForUsageAsync(Leader, "open", open => open == 0);
        Assert.Equal(1000, await UsageAsync(Leader, "requests"));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Etcd_client_at_its_limit_is_rejected_and_renews_its_lease(bool atFollower)
    {
        var node = NodeAt(atFollower);
        var token = await TokenAsync("'requests':5");
        var client = new EtcdClient(node.Node, ("token", token));
        var lease = await client.CallAsync<LeaseGrantResponse>("Lease/LeaseGrant", new LeaseGrantRequest { TTL = 600 });

        await client.CallAsync<TxnResponse>("KV/Txn", Txn(Put("a"), Put("b"), Txn(Put("c"), Put("d"))));

        Assert.Equal(EtcdStatus.TooManyRequests, await client.FailAsync("KV/Put", Put("e")));
        var gateway = await node.SendAsync("POST /v3/kv/range {'key':'YQ=='}", token);
        Assert.Equal((429, "1"), (gateway.Status, gateway["Retry-After"]));
        await client.CallAsync<LeaseKeepAliveResponse>(
            "Lease/LeaseKeepAlive",
            new LeaseKeepAliveRequest { ID = lease.ID }
        );
        await client.CallAsync<LeaseRevokeResponse>("Lease/LeaseRevoke", new LeaseRevokeRequest { ID = lease.ID });
        Assert.Equal(0, await UsageAsync(NodeAt(!atFollower), "requests"));
    }

    [Fact]
    public async Task Etcd_client_is_charged_for_writes_and_for_rows_that_it_filters()
    {
        var client = new EtcdClient(Leader.Node, ("token", await TokenAsync("'writeBytes':100,'readBytes':100")));
        await client.CallAsync<PutResponse>("KV/Put", Put("a", 5000));
        Assert.Equal(EtcdStatus.TooManyRequests, await client.FailAsync("KV/Txn", Txn(Put("b"))));

        var filtered = Range("a", "z");
        filtered.MinModRevision = 1000;
        await client.CallAsync<TxnResponse>("KV/Txn", Txn(filtered));

        Assert.Equal(EtcdStatus.TooManyRequests, await client.FailAsync("KV/Range", Range("b")));
        Assert.Equal(5001, await UsageAsync(Leader, "readBytes"));
    }

    [Fact]
    public async Task Each_watch_of_a_stream_counts_as_open()
    {
        var client = new EtcdClient(Leader.Node, ("token", await TokenAsync("'open':2")));

        await using (var stream = await client.WatchAsync(new() { Key = Text("a") }))
        {
            Assert.Equal("", await CreateAsync(stream));
            Assert.Equal(EtcdStatus.TooManyRequests.Text, await CreateAsync(stream));
            await stream.SendAsync(new WatchRequest { CancelRequest = new() { WatchId = 0 } });
            await stream.ReadAsync<WatchResponse>();
            Assert.Equal("", await CreateAsync(stream));
        }

        await WaitForUsageAsync(Leader, "open", open => open == 0);

        static async Task<string> CreateAsync(EtcdTestStream stream)
        {
            await stream.SendAsync(new WatchRequest { CreateRequest = new() { Key = Text("b") } });
            return (await stream.ReadAsync<WatchResponse>()).CancelReason;
        }
    }

    [Fact]
    public async Task Watch_beyond_readBytes_is_slowed_and_misses_nothing()
    {
        await new EtcdClient(Leader.Node, ("token", GuardedNode.Admin)).FillAsync(3, RowBytes);
        var client = new EtcdClient(Leader.Node, ("token", await TokenAsync("'readBytes':1000")));
        await using var stream = await client.WatchAsync(
            new()
            {
                Key = Text("a"),
                RangeEnd = Text("b"),
                StartRevision = 1,
            }
        );

        for (var row = 0; row < 3; row++)
        {
            Assert.Equal(Text($"a{row}"), Assert.Single((await stream.ReadAsync<WatchResponse>()).Events).Kv.Key);

            // The scan of the change log is charged after the event was sent: one or two records of 320 bytes.
            await WaitForUsageAsync(Leader, "readBytes", bytes => bytes > RowBytes + 320);
            Assert.InRange(await UsageAsync(Leader, "readBytes"), RowBytes + 320, RowBytes + (2 * 320) + 100);
            Clock.Advance(TimeSpan.FromMinutes(2));
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Editor_is_slowed_and_a_socket_beyond_open_closes_with_1013(bool atFollower)
    {
        var node = NodeAt(atFollower);
        await Leader.DoAsync("PUT /v1/tables/notes {}");
        var token = await TokenAsync("'requests':10,'open':1");
        using var editor = await TestEditor.OpenAsync(node.Node, token: token);
        Assert.Equal(1013, await TestEditor.RefusalAsync(node.Node, "notes/plan", token));

        for (var clock = 0; clock < 14; clock++)
        {
            await editor.EditAsync(Updates.Insert(1, clock));
        }

        var saving = editor.SaveAsync(Updates.Insert(1, 14));
        await WaitForUsageAsync(node, "requests", requests => requests >= 10);
        Assert.InRange(await UsageAsync(node, "requests"), 10, 11);
        Clock.Advance(TimeSpan.FromSeconds(2));
        await saving;

        Assert.Equal(0, await UsageAsync(NodeAt(!atFollower), "requests"));
        await editor.LeaveAsync();
        await WaitForUsageAsync(node, "open", open => open == 0);
    }

    private async Task<HttpResponseMessage> OpenAsync(string target, string token)
    {
        using var request = new HttpRequestMessage(HttpMethod.Get, target) { Version = new(2, 0) };
        request.VersionPolicy = HttpVersionPolicy.RequestVersionExact;
        request.Headers.Authorization = new("Bearer", token);
        request.Headers.Accept.ParseAdd("application/x-ndjson");
        var response = await Leader.Node.Http2.SendAsync(
            request,
            HttpCompletionOption.ResponseHeadersRead,
            Cancellation
        );
        return response.EnsureSuccessStatusCode();
    }
}
