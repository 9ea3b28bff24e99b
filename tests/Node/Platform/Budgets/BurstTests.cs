using System.Net;
using System.Text;
using Google.Protobuf;
using RaftCluster.Node.Api;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Node.Platform.Budgets;
using RaftCluster.Node.Platform.Connections;
using RaftCluster.StateMachine.Storage;
using RaftCluster.Tests.Node.Features.Etcd;
using RaftCluster.Tests.Node.Http;
using static RaftCluster.Tests.Node.Features.Etcd.Requests;

namespace RaftCluster.Tests.Node.Platform.Budgets;

/// <summary>A short request that would fit a moment later waits, and a lone caller may use what is free.</summary>
public sealed class BurstTests : IAsyncLifetime
{
    private const int Length = 300_000;
    private const int FirstPart = 20_000;
    private const string Patient = "Raft-Wait: 1m";

    private static readonly string _long = new('v', Length);
    private static readonly string _transaction = $$"""{"then":[{"op":"put","key":"b","value":"{{_long}}"}]}""";

    private TestNode _node = null!;
    private EtcdClient _client = null!;

    private NodeBudgets Budgets => _node.Services.Budgets;

    public async ValueTask InitializeAsync()
    {
        _node = await TestNode.LeaderAsync();
        _client = new EtcdClient(_node);
        await _client.FillAsync(3, Length);
        await Eventually.HoldsAsync("the puts have ended", () => Budgets.Bodies.Used == 0);
    }

    public ValueTask DisposeAsync() => _node.DisposeAsync();

    [Theory]
    [InlineData("GET", "/v1/kv/a0", null)]
    [InlineData("GET", "/v1/kv?prefix=a", null)]
    [InlineData("POST", "/v1/txn", """{"then":[{"op":"get","key":"a0"}]}""")]
    [InlineData("POST", "/v3/kv/range", """{"key":"YTA="}""")]
    [InlineData("POST", "/v3/kv/range", """{"key":"YQ==","range_end":"Yg=="}""")]
    [InlineData("POST", "/v3/kv/range", """{"key":"YQ==","range_end":"Yg==","sort_target":"MOD"}""")]
    [InlineData("POST", "/v3/kv/txn", """{"success":[{"request_range":{"key":"YQ==","range_end":"Yg=="}}]}""")]
    [InlineData("POST", "/v3/kv/put", """{"key":"YTA=","prev_kv":true}""")]
    public async Task A_long_response_waits_for_memory(string verb, string target, string? body)
    {
        var others = Budgets.Responses.Fill();

        var reading = _node.SendAsync(verb, target, body, Patient);
        await Eventually.HoldsAsync("it waits", () => Budgets.Responses.HasWaiters);
        others.Dispose();

        Assert.Equal(200, (await reading).Status);
        Assert.InRange((await reading).Text.Length, Length, 5 * Length);
        await Eventually.HoldsAsync("all is back", () => Budgets.Responses.Used + Budgets.WaitingRows.Used == 0);
    }

    [Fact]
    public async Task Reads_take_turns_with_memory_for_one()
    {
        using var others = Budgets.Responses.Leave(2 << 20);

        var lists = await Task.WhenAll(
            Enumerable.Range(0, 20).Select(_ => _client.CallAsync<RangeResponse>("KV/Range", Range("a", "b")))
        );

        Assert.All(lists, list => Assert.Equal([Length, Length, Length], list.Kvs.Select(row => row.Value.Length)));
    }

    [Fact]
    public async Task Uploads_of_one_connection_take_turns_with_memory_for_one()
    {
        using var others = Budgets.Bodies.Leave(Length + 1000);
        var value = new byte[Length];

        // Together they are more than a usual flow control window of a connection.
        var calls = Enumerable.Range(0, 15).Select(_ => _client.FailAsync("KV/Put", Put("b", Length))).ToList();
        var puts = Enumerable
            .Range(0, 15)
            .Select(at => TestNode.SendAsync(_node.Http2, "PUT", $"/v1/kv/c{at}", value, Patient));

        Assert.All(await Task.WhenAll(puts), static put => Assert.Equal(201, put.Status));
        Assert.All(await Task.WhenAll(calls), static status => Assert.Equal(EtcdStatus.Ok, status));
    }

    [Fact]
    public async Task A_put_of_etcd_waits_for_its_turn_longer_than_one_run()
    {
        var throttle = _node.Services.WriteThrottle;
        var release = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
        using var deadline = Deadline.Start(TimeSpan.FromMinutes(10), TimeProvider.System);
        var other = new InternalRequest(_node.Services);
        var holding = throttle.RunAsync(other, 16 << 20, () => release.Task, () => false, deadline);
        var put = _client.FailAsync("KV/Put", Put("b", Length));
        await Eventually.HoldsAsync("it waits", () => throttle.Waiting == 1);

        TestClock.Current.Advance(_node.Services.Options.EtcdWait * 0.8);
        await Eventually.HoldsAsync("it waits again, or has ended", () => throttle.Waiting == 1 || put.IsCompleted);
        release.SetResult(true);

        Assert.True(await holding);
        Assert.Equal(EtcdStatus.Ok, await put);
    }

    [Fact]
    public async Task An_upload_of_http_1_waits_for_memory()
    {
        var others = Budgets.Bodies.Fill();

        var writing = _node.PutAsync("b", _long, Patient);
        await Eventually.HoldsAsync("it waits", () => Budgets.Bodies.HasWaiters);
        others.Dispose();

        Assert.Equal(201, (await writing).Status);
    }

    [Fact]
    public async Task An_upload_that_would_block_its_connection_is_rejected()
    {
        await using var unfinished = await _client.OpenAsync("KV/Put");
        await unfinished.SendAsync(GrpcFrames.Frame(Put("b", Length).ToByteArray())[..1000]);
        await Eventually.HoldsAsync("it has its memory", () => Budgets.Bodies.Used > Length);
        using var bodies = Budgets.Bodies.Fill();
        using var unread = Budgets.UnreadInput.Fill();

        Assert.Equal(EtcdStatus.TooManyRequests, await _client.FailAsync("KV/Put", Put("c", Length)));
    }

    [Fact]
    public async Task A_put_without_memory_does_not_stop_the_renewals_of_its_connection()
    {
        var lease = await _client.CallAsync<LeaseGrantResponse>(
            "Lease/LeaseGrant",
            new LeaseGrantRequest { TTL = 600 }
        );
        await using var renewals = await _client.OpenAsync("Lease/LeaseKeepAlive");
        await RenewAsync();
        using var bodies = Budgets.Bodies.Fill();
        using var unread = Budgets.UnreadInput.Fill();

        var put = _client.FailAsync("KV/Put", Put("c", Length));
        await Eventually.HoldsAsync("it has ended, or waits", () => put.IsCompleted || Budgets.Bodies.HasWaiters);

        Assert.False(Budgets.Bodies.HasWaiters);
        Assert.Equal(EtcdStatus.TooManyRequests, await put);
        await RenewAsync();

        async Task RenewAsync()
        {
            await renewals.SendAsync(new LeaseKeepAliveRequest { ID = lease.ID });
            Assert.Equal(600, (await renewals.ReadAsync<LeaseKeepAliveResponse>()).TTL);
        }
    }

    [Fact]
    public async Task Slow_uploads_hold_only_what_has_arrived()
    {
        using var others = Budgets.Bodies.Leave(4 * Length);
        var slow = await Task.WhenAll(Enumerable.Range(0, 5).Select(_ => StartUploadAsync(HttpVersion.Version11)));
        await Eventually.HoldsAsync("they have begun", () => Budgets.Bodies.Used >= others.Amount + (5 * FirstPart));

        Assert.Equal(others.Amount + (5 * FirstPart), Budgets.Bodies.Used);
        Assert.Equal(200, (await _node.SendAsync("POST", "/v1/txn", _transaction, Patient)).Status);
        Assert.All(await Task.WhenAll(slow.Select(finish => finish())), static status => Assert.Equal(200, status));
    }

    [Theory, InlineData(1, 1), InlineData(2, 0)]
    public async Task An_upload_that_has_begun_waits_as_unread_input(int major, int minor)
    {
        var finish = await StartUploadAsync(new Version(major, minor));
        await Eventually.HoldsAsync("it has begun", () => Budgets.Bodies.Used == FirstPart);
        var others = Budgets.Bodies.Fill();

        var writing = finish();
        await Eventually.HoldsAsync("it waits", () => Budgets.Bodies.HasWaiters);
        Assert.Equal(others.Amount, Budgets.Bodies.Used);
        Assert.InRange(Budgets.UnreadInput.Used, FirstPart, 3 * Length);
        others.Dispose();

        Assert.Equal(200, await writing);
        await Eventually.HoldsAsync("all is back", () => Budgets.Bodies.Used + Budgets.UnreadInput.Used == 0);
    }

    [Fact]
    public async Task The_timeout_of_a_slow_upload_begins_when_it_has_arrived()
    {
        await using var upload = await _client.OpenAsync("KV/Put");
        var frame = GrpcFrames.Frame(Put("b", Length).ToByteArray());
        await upload.SendAsync(frame[..1000]);
        await Eventually.HoldsAsync("it has its memory", () => Budgets.Bodies.Used > Length);

        TestClock.Current.Advance(TimeSpan.FromSeconds(10));
        await upload.SendAsync(frame[1000..]);
        upload.EndSending();

        Assert.Equal(EtcdStatus.Ok, await upload.EndAsync());
    }

    [Theory]
    [InlineData(true, "a0")]
    [InlineData(false, "a2")]
    public async Task A_sorted_range_needs_memory_only_for_its_limit(bool isByValue, string key)
    {
        using var others = Budgets.Responses.Leave(1 << 20);
        var top = new RangeRequest(Range("a", "b"))
        {
            SortTarget = isByValue ? RangeRequest.Types.SortTarget.Value : RangeRequest.Types.SortTarget.Mod,
            SortOrder = RangeRequest.Types.SortOrder.Descend,
            Limit = 1,
        };

        var found = await _client.CallAsync<RangeResponse>("KV/Range", top);

        Assert.Equal((key, 3, true), (Assert.Single(found.Kvs).Key.ToStringUtf8(), found.Count, found.More));
    }

    [Fact]
    public void One_token_gets_2000_feeds_of_512_MiB_and_leaves_some_to_others()
    {
        const int Feed = NodeBudgets.ConnectionBytes + RequestSlots.Cost + 1000;
        var streams = new NodeBudgets(new MemoryPlan(384 << 20), files: 4096, clientConnections: 2048).Streams;

        Assert.InRange(TakeAll("fleet"), 2000, 2200);
        Assert.InRange(TakeAll("other"), 100, 200);

        int TakeAll(string owner) => Enumerable.Range(0, 5000).Count(_ => streams.TryReserve(Feed, owner) is not null);
    }

    /// <summary>Sends the first part of a transaction. The result sends the rest, and returns the status.</summary>
    private async Task<Func<Task<int>>> StartUploadAsync(Version version)
    {
        var body = Encoding.UTF8.GetBytes(_transaction);
        var content = new StreamContentOfMessages { Headers = { ContentLength = body.Length } };
        var request = new HttpRequestMessage(HttpMethod.Post, "/v1/txn")
        {
            Version = version,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Headers = { { "Raft-Wait", "1m" } },
            Content = content,
        };
        var sending = (version.Major == 1 ? _node.Http : _node.Http2).SendAsync(request);
        var output = await content.Output;
        await output.WriteAsync(body.AsMemory(0, FirstPart));
        await output.FlushAsync();
        return async () =>
        {
            await output.WriteAsync(body.AsMemory(FirstPart));
            content.End();
            using var response = await sending;
            return (int)response.StatusCode;
        };
    }
}
