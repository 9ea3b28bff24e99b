using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Node.Platform.Budgets;
using RaftCluster.Node.Platform.Rpc;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.Node.Platform.Budgets;
using static RaftCluster.Tests.Node.Features.Etcd.Requests;

namespace RaftCluster.Tests.Node.Features.Etcd;

/// <summary>
/// An answer takes only the memory that it was given: it goes in parts, or is refused before anything is done.
/// </summary>
public sealed class LargeAnswerTests : IAsyncLifetime
{
    private const int MiB = 1 << 20;

    private TestNode _node = null!;
    private EtcdClient _client = null!;

    private MemoryBudget Pool => _node.Services.Budgets.Responses;

    public async ValueTask InitializeAsync()
    {
        _node = await TestNode.LeaderAsync();
        _client = new EtcdClient(_node);
        await _client.FillAsync(6, MiB);
    }

    public ValueTask DisposeAsync() => _node.DisposeAsync();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Keys_and_counts_need_no_memory_for_values(bool isSorted)
    {
        var target = isSorted ? RangeRequest.Types.SortTarget.Mod : RangeRequest.Types.SortTarget.Key;
        using var others = Pool.Leave(0);
        var keys = new RangeRequest(Range("a", "b")) { KeysOnly = true, SortTarget = target };
        var count = new RangeRequest(Range("a", "b")) { CountOnly = true, SortTarget = target };

        var answer = await _client.CallAsync<TxnResponse>("KV/Txn", Txn(keys, count));

        Assert.Equal(
            [(6, 6L), (0, 6L)],
            answer.Responses.Select(one => (one.ResponseRange.Kvs.Count, one.ResponseRange.Count))
        );
        Assert.Equal(
            answer.Responses[0].ResponseRange.Kvs,
            (await _client.CallAsync<RangeResponse>("KV/Range", keys)).Kvs
        );
    }

    [Fact]
    public async Task A_range_beyond_the_free_memory_comes_whole_by_grpc_and_gateway()
    {
        var request = new RangeRequest(Range("a", "b")) { Limit = 5, SortOrder = RangeRequest.Types.SortOrder.Descend };
        var held = await _client.CallAsync<RangeResponse>("KV/Range", request);
        await Eventually.HoldsAsync("the answer gave its room back", () => Pool.Used == 0);
        using var others = Pool.Leave(9 * MiB);

        var json = await _node.SendAsync("POST", "/v3/kv/range", GatewayJson.Format(request));

        Assert.Equal((5, 6, true, "a5"), (held.Kvs.Count, held.Count, held.More, held.Kvs[0].Key.ToStringUtf8()));
        Assert.True(held.Equals(GatewayJson.Parse(json.Text, RangeResponse.Descriptor)));
        await Eventually.HoldsAsync("the answer gave its room back", () => Pool.Used == others.Amount);
        Assert.True(others.TryResize(others.Amount + (5 * MiB)));
        Assert.True(held.Equals(await _client.CallAsync<RangeResponse>("KV/Range", request)));
    }

    [Fact]
    public async Task RangeStream_has_the_header_and_count_in_its_last_message()
    {
        var whole = await _client.CallAsync<RangeResponse>("KV/Range", new RangeRequest(Range("a", "b")) { Limit = 4 });
        await using var stream = await _client.OpenAsync("KV/RangeStream");
        await stream.SendAsync(new RangeRequest(Range("a", "b")) { Limit = 4 });
        stream.EndSending();

        var (merged, parts) = (new RangeResponse(), 0);
        for (; merged.Header is null; parts++)
        {
            Assert.Equal((0, false), (merged.Count, merged.More));
            merged.MergeFrom((await stream.ReadAsync<RangeStreamResponse>()).RangeResponse);
            await _client.CallAsync<DeleteRangeResponse>("KV/DeleteRange", Delete("a", "b"));
        }

        Assert.Equal((4, EtcdStatus.Ok), (parts, await stream.EndAsync()));
        Assert.True(whole.Equals(merged));
    }

    [Theory]
    [InlineData(0, false)]
    [InlineData(0, true)]
    [InlineData(1, false)]
    [InlineData(3, true)]
    [InlineData(6, false)]
    public async Task RangeStream_ends_with_the_chunk_of_its_last_key(int limit, bool isDescending)
    {
        var order = isDescending ? RangeRequest.Types.SortOrder.Descend : RangeRequest.Types.SortOrder.Ascend;
        await using var stream = await _client.OpenAsync("KV/RangeStream");
        await stream.SendAsync(new RangeRequest(Range("a", "b")) { Limit = limit, SortOrder = order });
        stream.EndSending();

        var keys = new List<string>();
        RangeResponse chunk;
        do
        {
            chunk = (await stream.ReadAsync<RangeStreamResponse>()).RangeResponse;
            keys.Add(Assert.Single(chunk.Kvs).Key.ToStringUtf8());
        } while (chunk.Header is null);

        var all = Enumerable.Range(0, 6).Select(at => $"a{(isDescending ? 5 - at : at)}");
        Assert.Equal(all.Take(limit == 0 ? 6 : limit), keys);
        Assert.Equal((6, limit is 1 or 3), (chunk.Count, chunk.More));
    }

    [Fact]
    public void An_answer_beyond_all_memory_is_rejected_with_the_limit()
    {
        var room = new MemoryBudget("responses", 16 * MiB);
        var budget = new ResponseMeter(room.Open("first"), isJson: false);

        Assert.Null(budget.Charge(4 * MiB));
        var refusal = budget.Charge(1)!;

        Assert.Equal(StatusCode.ResourceExhausted, refusal.Code);
        Assert.Contains("more than 4", refusal.Text, StringComparison.Ordinal);
        Assert.Equal(EtcdStatus.TooManyRequests, new ResponseMeter(room.Open("first"), isJson: false).Charge(MiB));
        budget.Release();
        Assert.Equal(0, room.Used);
    }

    // One call at a time: a second would get its turn when the first gives up, and time out during that run.
    [Theory]
    [InlineData("read")]
    [InlineData("put")]
    [InlineData("delete")]
    public async Task A_write_whose_answer_gets_no_memory_is_not_done(string kind)
    {
        using var others = Pool.Leave(4 * MiB);

        // The call waits for memory until this deadline. A loaded machine needs seconds to get that far.
        var client = new EtcdClient(_node, ("grpc-timeout", "8S"));

        var status = kind switch
        {
            "read" => await client.FailAsync("KV/Txn", Txn(Range("a", "b"))),
            "put" => await client.FailAsync("KV/Txn", Txn(Range("a", "b"), Put("c"))),
            _ => await client.FailAsync("KV/DeleteRange", Delete("a", "b", before: true)),
        };

        Assert.Equal(EtcdStatus.TooManyRequests, status);
        Assert.Equal(6, _node.Store.Applied.Revision);
    }

    [Fact]
    public async Task A_range_delete_shows_previous_values_of_more_than_4_MiB()
    {
        var answer = await _client.CallAsync<DeleteRangeResponse>("KV/DeleteRange", Delete("a", "b", before: true));

        Assert.Equal((6, 7), (answer.Deleted, answer.Header.Revision));
        Assert.Equal(
            Enumerable.Range(1, 6).Select(at => ((long)at, MiB)),
            answer.PrevKvs.Select(row => (row.ModRevision, row.Value.Length))
        );
    }

    [Fact]
    public async Task Large_reads_of_a_transaction_see_the_writes_before_them_alone()
    {
        var overwrite = new PutRequest(Put("a0")) { PrevKv = true };

        var answer = await _client.CallAsync<TxnResponse>(
            "KV/Txn",
            Txn(Range("a", "b"), overwrite, Txn(Delete("a1", before: true)), Range("a", "b"))
        );

        var (first, last) = (answer.Responses[0].ResponseRange, answer.Responses[3].ResponseRange);
        Assert.Equal((6, 6, MiB), (first.Header.Revision, first.Count, first.Kvs[0].Value.Length));
        Assert.Equal(MiB, answer.Responses[1].ResponsePut.PrevKv.Value.Length);
        Assert.Equal(
            2,
            Assert.Single(answer.Responses[2].ResponseTxn.Responses[0].ResponseDeleteRange.PrevKvs).ModRevision
        );
        Assert.Equal((7, 5, 1), (last.Header.Revision, last.Count, last.Kvs[0].Value.Length));
    }

    [Fact]
    public async Task A_large_read_between_two_writes_of_its_keys_names_the_limit()
    {
        var refusal = await _client.FailAsync("KV/Txn", Txn(Put("a0"), Range("a", "b"), Put("a1")));

        Assert.Equal(StatusCode.ResourceExhausted, refusal.Code);
        Assert.Contains("4 MiB", refusal.Text, StringComparison.Ordinal);
        Assert.Equal(6, _node.Store.Applied.Revision);
    }

    [Fact]
    public async Task Fragments_stay_short_and_need_no_memory_for_their_whole_revision()
    {
        using var others = Pool.Leave(4 * MiB);
        await using var watch = await _client.WatchAsync(
            new WatchCreateRequest
            {
                Key = Text("a"),
                RangeEnd = Text("b"),
                PrevKv = true,
                Fragment = true,
            }
        );
        await _client.CallAsync<DeleteRangeResponse>("KV/DeleteRange", Delete("a", "b"));

        for (var at = 0; at < 6; at++)
        {
            var part = await watch.ReadAsync<WatchResponse>();
            Assert.Equal(($"a{at}", at < 5), (Assert.Single(part.Events).Kv.Key.ToStringUtf8(), part.Fragment));
        }
    }

    [Fact]
    public async Task A_watch_waits_for_memory_and_then_gets_its_revision_whole()
    {
        using var others = Pool.Leave(4 * MiB);
        await using var watch = await _client.WatchAsync(
            new WatchCreateRequest
            {
                Key = Text("a"),
                RangeEnd = Text("b"),
                PrevKv = true,
            }
        );
        await watch.SendAsync(new WatchRequest { CreateRequest = new WatchCreateRequest { Key = Text("c") } });
        var other = (await watch.ReadAsync<WatchResponse>()).WatchId;
        await _client.CallAsync<DeleteRangeResponse>("KV/DeleteRange", Delete("a", "b"));
        await _client.CallAsync<PutResponse>("KV/Put", Put("c"));

        Assert.Equal(other, (await watch.ReadAsync<WatchResponse>()).WatchId);
        others.Resize(others.Amount - (12 * MiB));
        Assert.Equal(6, (await watch.ReadAsync<WatchResponse>()).Events.Count);
    }
}
