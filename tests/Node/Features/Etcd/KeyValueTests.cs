using Google.Protobuf;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Node.Platform.Rpc;
using RaftCluster.Tests.Node.Http;
using Result = RaftCluster.Node.Features.Etcd.Messages.Compare.Types.CompareResult;
using Target = RaftCluster.Node.Features.Etcd.Messages.Compare.Types.CompareTarget;

namespace RaftCluster.Tests.Node.Features.Etcd;

/// <summary>etcd's keys are the rows of kv.</summary>
public sealed class KeyValueTests : IAsyncLifetime
{
    private TestNode _node = null!;
    private EtcdClient _client = null!;

    public async ValueTask InitializeAsync() => _client = new EtcdClient(_node = await TestNode.LeaderAsync());

    public ValueTask DisposeAsync() => _node.DisposeAsync();

    [Fact]
    public async Task A_key_that_is_put_by_gRPC_is_a_row_and_the_other_way_round()
    {
        var put = await PutAsync("a", "one");
        Assert.Equal((1, TestNode.ClusterId), (put.Header.Revision, put.Header.ClusterId));
        Assert.Equal("one", (await _node.GetAsync("/v1/kv/a")).Text);
        await _node.PutAsync("a", "two");

        var read = await RangeAsync(new RangeRequest { Key = Text("a") });
        var row = Assert.Single(read.Kvs);
        Assert.Equal(
            ("two", 1, 2, 2, 0),
            (row.Value.ToStringUtf8(), row.CreateRevision, row.ModRevision, row.Version, row.Lease)
        );
        Assert.Equal((1, false, 2), (read.Count, read.More, read.Header.Revision));
    }

    [Fact]
    public async Task A_range_is_filtered_sorted_and_cut_and_counts_all()
    {
        foreach (var (key, value) in new[] { ("b", "3"), ("a", "1"), ("c", "2"), ("d", "0"), ("b", "4") })
        {
            await PutAsync(key, value);
        }

        Assert.Equal("a b c d", await KeysAsync(new RangeRequest()));
        Assert.Equal(
            "d c",
            await KeysAsync(new RangeRequest { SortOrder = RangeRequest.Types.SortOrder.Descend, Limit = 2 })
        );
        Assert.Equal(
            "b d c a",
            await KeysAsync(
                new RangeRequest
                {
                    SortOrder = RangeRequest.Types.SortOrder.Descend,
                    SortTarget = RangeRequest.Types.SortTarget.Mod,
                }
            )
        );
        Assert.Equal("d a c b", await KeysAsync(new RangeRequest { SortTarget = RangeRequest.Types.SortTarget.Value }));
        Assert.Equal(
            "b c",
            await KeysAsync(
                new RangeRequest
                {
                    MinCreateRevision = 1,
                    MaxCreateRevision = 3,
                    MinModRevision = 3,
                }
            )
        );
        Assert.Equal("a b c", await KeysAsync(new RangeRequest { Revision = 3 }));

        var page = await RangeAsync(
            new RangeRequest
            {
                Key = Text("a"),
                RangeEnd = Text("d"),
                Limit = 1,
                KeysOnly = true,
            }
        );
        Assert.Equal((3, true, 1, true), (page.Count, page.More, page.Kvs.Count, page.Kvs[0].Value.IsEmpty));
        var counted = await RangeAsync(
            new RangeRequest
            {
                Key = Text("b"),
                RangeEnd = Zero,
                CountOnly = true,
            }
        );
        Assert.Equal((3, 0), (counted.Count, counted.Kvs.Count));
    }

    [Fact]
    public async Task Put_and_delete_return_the_previous_value()
    {
        Assert.Null(
            (
                await _client.CallAsync<PutResponse>(
                    "KV/Put",
                    new PutRequest
                    {
                        Key = Text("a"),
                        Value = Text("1"),
                        PrevKv = true,
                    }
                )
            ).PrevKv
        );
        var put = await _client.CallAsync<PutResponse>(
            "KV/Put",
            new PutRequest
            {
                Key = Text("a"),
                Value = Text("2"),
                PrevKv = true,
            }
        );
        Assert.Equal("1", put.PrevKv.Value.ToStringUtf8());
        await PutAsync("b", "3");
        var deleted = await _client.CallAsync<DeleteRangeResponse>(
            "KV/DeleteRange",
            new DeleteRangeRequest
            {
                Key = Text("a"),
                RangeEnd = Zero,
                PrevKv = true,
            }
        );
        Assert.Equal(
            (2, "2 3"),
            (deleted.Deleted, string.Join(' ', deleted.PrevKvs.Select(row => row.Value.ToStringUtf8())))
        );
        Assert.Equal(
            0,
            (
                await _client.CallAsync<DeleteRangeResponse>(
                    "KV/DeleteRange",
                    new DeleteRangeRequest { Key = Text("a") }
                )
            ).Deleted
        );
    }

    [Fact]
    public async Task A_part_of_a_row_is_kept_when_it_is_written_again()
    {
        var request = new PutRequest { Key = Text("a"), IgnoreValue = true };
        Assert.Equal(EtcdStatus.KeyNotFound, await _client.FailAsync("KV/Put", request));
        await PutAsync("a", "1");
        await _client.CallAsync<PutResponse>("KV/Put", request);
        var row = (await RangeAsync(new RangeRequest { Key = Text("a") })).Kvs[0];
        Assert.Equal(("1", 2), (row.Value.ToStringUtf8(), row.Version));
    }

    [Fact]
    public async Task A_transaction_chooses_by_all_comparisons_nested_ones_before_it_writes()
    {
        await PutAsync("a", "1");
        var request = new TxnRequest
        {
            Compare =
            {
                new Compare
                {
                    Key = Text("a"),
                    Target = Target.Value,
                    Value = Text("1"),
                },
                new Compare
                {
                    Key = Text("b"),
                    Target = Target.Create,
                    CreateRevision = 0,
                },
                new Compare
                {
                    Key = Text("a"),
                    RangeEnd = Zero,
                    Target = Target.Mod,
                    ModRevision = 0,
                    Result = Result.Greater,
                },
            },
            Success =
            {
                Put("b", "2"),
                new RequestOp
                {
                    RequestTxn = new TxnRequest
                    {
                        // b is not there yet, as far as comparisons go.
                        Compare =
                        {
                            new Compare
                            {
                                Key = Text("b"),
                                Target = Target.Version,
                                Version = 0,
                            },
                        },
                        Success =
                        {
                            Put("c", "3"),
                            new RequestOp
                            {
                                RequestRange = new RangeRequest
                                {
                                    Key = Text("a"),
                                    RangeEnd = Zero,
                                    Limit = 2,
                                },
                            },
                        },
                        Failure = { Put("c", "wrong") },
                    },
                },
            },
        };
        var done = await TransactAsync(request);
        Assert.True(done.Succeeded);
        var inner = done.Responses[1].ResponseTxn;
        Assert.True(inner.Succeeded);
        Assert.Equal(
            (3, true, 2),
            (inner.Responses[1].ResponseRange.Count, inner.Responses[1].ResponseRange.More, done.Header.Revision)
        );
        Assert.False((await TransactAsync(request)).Succeeded);
        Assert.Equal("a b c", await KeysAsync(new RangeRequest()));
    }

    [Fact]
    public async Task A_value_of_a_key_that_is_not_there_is_not_another_value()
    {
        var compare = new Compare
        {
            Key = Text("a"),
            Target = Target.Value,
            Value = Text("1"),
            Result = Result.NotEqual,
        };
        // Read from a view, and decided by the log: both say the same.
        Assert.False((await TransactAsync(new TxnRequest { Compare = { compare } })).Succeeded);
        Assert.False(
            (await TransactAsync(new TxnRequest { Compare = { compare }, Success = { Put("b", "1") } })).Succeeded
        );
    }

    [Fact]
    public async Task A_comparison_of_a_range_that_ends_before_it_begins_finds_no_row()
    {
        await PutAsync("b", "1");
        var compare = new Compare
        {
            Key = Text("b"),
            RangeEnd = Text("a"),
            Target = Target.Version,
            Version = 0,
            Result = Result.Greater,
        };
        Assert.False(
            (await TransactAsync(new TxnRequest { Compare = { compare }, Success = { Put("c", "1") } })).Succeeded
        );
        compare.Result = Result.Equal;
        Assert.True(
            (await TransactAsync(new TxnRequest { Compare = { compare }, Success = { Put("c", "1") } })).Succeeded
        );
    }

    [Fact]
    public async Task Operations_count_over_all_levels_of_a_transaction()
    {
        static TxnRequest Nest(int width, RequestOp operation) =>
            new() { Success = { Enumerable.Repeat(operation, width) } };
        var inner = new RequestOp
        {
            RequestTxn = Nest(32, new RequestOp { RequestRange = new RangeRequest { Key = Text("a") } }),
        };
        var outer = Nest(32, new RequestOp { RequestTxn = Nest(32, inner) });

        Assert.Equal(32, (await TransactAsync(Nest(32, inner))).Responses.Count);
        Assert.Equal(EtcdStatus.TooManyOperations, await _client.FailAsync("KV/Txn", outer));
    }

    [Fact]
    public async Task Wrong_requests_get_the_texts_that_clients_compare()
    {
        Assert.Equal(EtcdStatus.EmptyKey, await _client.FailAsync("KV/Range", new RangeRequest()));
        Assert.Equal(EtcdStatus.EmptyKey, await _client.FailAsync("KV/Put", new PutRequest()));
        Assert.Equal(
            EtcdStatus.FutureRevision,
            await _client.FailAsync("KV/Range", new RangeRequest { Key = Text("a"), Revision = 9 })
        );
        Assert.Equal(
            EtcdStatus.DuplicateKey,
            await _client.FailAsync("KV/Txn", new TxnRequest { Success = { Put("a", "1"), Put("a", "2") } })
        );
        Assert.Equal(
            EtcdStatus.TooManyOperations,
            await _client.FailAsync(
                "KV/Txn",
                new TxnRequest { Success = { Enumerable.Range(0, 129).Select(number => Put($"k{number}", "")) } }
            )
        );
        Assert.Equal(
            EtcdStatus.LeaseNotFound,
            await _client.FailAsync("KV/Put", new PutRequest { Key = Text("a"), Lease = 77 })
        );
        Assert.Equal(StatusCode.Unimplemented, (await _client.FailAsync("KV/Nothing", new PutRequest())).Code);
    }

    [Fact]
    public async Task History_that_was_compacted_is_rejected_once_and_for_all()
    {
        for (var number = 0; number < 4; number++)
        {
            await PutAsync("a", $"{number}");
        }

        await _client.CallAsync<CompactionResponse>("KV/Compact", new CompactionRequest { Revision = 3 });
        Assert.Equal(
            EtcdStatus.Compacted,
            await _client.FailAsync("KV/Compact", new CompactionRequest { Revision = 3 })
        );
        Assert.Equal(
            EtcdStatus.Compacted,
            await _client.FailAsync("KV/Range", new RangeRequest { Key = Text("a"), Revision = 2 })
        );
        Assert.Equal(
            "2",
            (await RangeAsync(new RangeRequest { Key = Text("a"), Revision = 3 })).Kvs[0].Value.ToStringUtf8()
        );
        Assert.Equal(
            EtcdStatus.FutureRevision,
            await _client.FailAsync("KV/Compact", new CompactionRequest { Revision = 99 })
        );
    }

    [Fact]
    public async Task The_JSON_gateway_takes_and_gives_what_etcds_does()
    {
        var put = await _node.SendAsync("POST", "/v3/kv/put", """{"key":"YQ==","value":"MQ=="}""");
        Assert.Equal((200, "1"), (put.Status, put.Json.GetProperty("header").GetProperty("revision").GetString()));
        var read = await _node.SendAsync("POST", "/v3beta/kv/range", """{"key":"YQ=="}""");
        Assert.Equal("MQ==", read.Json.GetProperty("kvs")[0].GetProperty("value").GetString());
        Assert.False(read.Json.TryGetProperty("more", out _));
        var wrong = await _node.SendAsync("POST", "/v3/kv/range", "{}");
        Assert.Equal(
            (400, 3, EtcdStatus.EmptyKey.Text),
            (wrong.Status, wrong.Json.GetProperty("code").GetInt32(), wrong.Json.GetProperty("error").GetString())
        );
        Assert.Equal(400, (await _node.SendAsync("POST", "/v3/kv/range", "{")).Status);
        Assert.Equal(404, (await _node.SendAsync("POST", "/v3/nothing", "{}")).Status);
        Assert.Equal("true", (await _node.GetAsync("/health")).Json.GetProperty("health").GetString());
    }

    [Fact]
    public async Task The_JSON_gateway_sends_a_line_for_each_event_of_a_watch()
    {
        using var request = new HttpRequestMessage(HttpMethod.Post, "/v3/watch")
        {
            Content = new StringContent("""{"create_request":{"key":"YQ==","start_revision":"1"}}"""),
        };
        using var answer = await _node.Http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
        using var lines = new StreamReader(await answer.Content.ReadAsStreamAsync());
        Assert.Contains("created", await lines.ReadLineAsync(), StringComparison.Ordinal);
        foreach (var value in new[] { "one", "two", "three" })
        {
            await _node.PutAsync("a", value);
            var line = System.Text.Json.JsonElement.Parse((await lines.ReadLineAsync())!);
            var row = line.GetProperty("result").GetProperty("events")[0].GetProperty("kv");
            Assert.Equal(value, System.Text.Encoding.UTF8.GetString(row.GetProperty("value").GetBytesFromBase64()));
        }
    }

    private static readonly ByteString Zero = ByteString.CopyFrom(0);

    private static ByteString Text(string text) => ByteString.CopyFromUtf8(text);

    private static RequestOp Put(string key, string value) =>
        new()
        {
            RequestPut = new PutRequest { Key = Text(key), Value = Text(value) },
        };

    private Task<PutResponse> PutAsync(string key, string value) =>
        _client.CallAsync<PutResponse>("KV/Put", new PutRequest { Key = Text(key), Value = Text(value) });

    private Task<RangeResponse> RangeAsync(RangeRequest request) =>
        _client.CallAsync<RangeResponse>("KV/Range", request);

    private Task<TxnResponse> TransactAsync(TxnRequest request) => _client.CallAsync<TxnResponse>("KV/Txn", request);

    private async Task<string> KeysAsync(RangeRequest request)
    {
        (request.Key, request.RangeEnd) = (Zero, Zero);
        return string.Join(' ', (await RangeAsync(request)).Kvs.Select(row => row.Key.ToStringUtf8()));
    }
}
