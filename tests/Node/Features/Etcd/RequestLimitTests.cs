using System.IO.Compression;
using Google.Protobuf;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Node.Platform.Rpc;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Node.Http;
using static RaftCluster.Tests.Node.Features.Etcd.Requests;

namespace RaftCluster.Tests.Node.Features.Etcd;

/// <summary>How long a request may be, and in which encodings it may come.</summary>
public sealed class RequestLimitTests
{
    [Fact]
    public async Task A_changed_max_value_holds_for_puts_and_transactions()
    {
        await using var node = await TestNode.LeaderAsync(options => options with { MaxValue = 1024 });
        var client = new EtcdClient(node);

        await client.CallAsync<PutResponse>("KV/Put", Put("a", 1024));

        Assert.Equal(EtcdStatus.RequestTooLarge, await client.FailAsync("KV/Put", Put("a", 1025)));
        Assert.Equal(EtcdStatus.RequestTooLarge, await client.FailAsync("KV/Txn", Txn(Txn(Put("a", 1025)))));
    }

    [Fact]
    public async Task A_raised_limit_takes_long_values_and_still_no_longer_keys()
    {
        await using var node = await TestNode.LeaderAsync(options => options with { EtcdMaxRequest = 6 << 20 });
        var client = new EtcdClient(node);
        var key = new string('k', FieldLimits.MaximumLongKeyLength + 2);

        await client.CallAsync<PutResponse>("KV/Put", Put("a", 5 << 20));
        var again = await client.CallAsync<PutResponse>("KV/Put", new PutRequest(Put("a")) { PrevKv = true });

        Assert.Equal((2, 5 << 20), (again.Header.Revision, again.PrevKv.Value.Length));
        Assert.Equal(EtcdStatus.RequestTooLarge, await client.FailAsync("KV/Put", Put("a", 6 << 20)));
        Assert.Equal(EtcdStatus.RequestTooLarge, await client.FailAsync("KV/Put", Put(key)));
        Assert.Equal(EtcdStatus.RequestTooLarge, await client.FailAsync("KV/DeleteRange", Delete("a", key)));
        Assert.Equal(EtcdStatus.RequestTooLarge, await client.FailAsync("KV/Txn", Txn(Range(key), Put("a"))));
        Assert.Equal(
            EtcdStatus.RequestTooLarge,
            await client.FailAsync(
                "KV/Txn",
                new TxnRequest(Txn(Put("a"))) { Compare = { new Compare { Key = Text(key) } } }
            )
        );
    }

    [Fact]
    public async Task A_transaction_has_as_many_operations_as_the_option_and_an_entry_allow()
    {
        await using var node = await TestNode.LeaderAsync(options => options with { EtcdMaxOperations = 600 });
        var client = new EtcdClient(node);
        static TxnRequest Puts(int count, bool before = false) =>
            Txn(Enumerable.Range(0, count).Select(at => new PutRequest(Put($"k{at}")) { PrevKv = before }));

        Assert.Equal(600, (await client.CallAsync<TxnResponse>("KV/Txn", Puts(600))).Responses.Count);
        Assert.Equal(EtcdStatus.TooManyOperations, await client.FailAsync("KV/Txn", Puts(601)));
        Assert.Equal(EtcdStatus.TooManyOperations, await client.FailAsync("KV/Txn", Puts(599, before: true)));
        Assert.Equal(EtcdStatus.TooManyOperations, await client.FailAsync("KV/Txn", Txn(Puts(599, before: true))));
    }

    [Fact]
    public async Task A_message_in_gzip_is_taken_unless_it_is_too_long_or_damaged()
    {
        await using var node = await TestNode.LeaderAsync();
        var client = new EtcdClient(node, ("grpc-encoding", "gzip"));

        Assert.Equal(
            EtcdStatus.Ok,
            (await client.SendAsync("KV/Put", Compressed(Put("a", 5000).ToByteArray()))).Status
        );
        Assert.Equal(5000, (await client.CallAsync<RangeResponse>("KV/Range", Range("a"))).Kvs[0].Value.Length);
        Assert.Equal(
            StatusCode.ResourceExhausted,
            (await client.SendAsync("KV/Put", Compressed(new byte[3 << 20]))).Status.Code
        );
        Assert.Equal(
            StatusCode.ResourceExhausted,
            (await client.SendAsync("Auth/Authenticate", Compressed(new byte[100_000]))).Status.Code
        );
        Assert.Equal(StatusCode.Internal, (await client.SendAsync("KV/Put", [1, 0, 0, 0, 3, 1, 2, 3])).Status.Code);
    }

    [Fact]
    public async Task The_gateway_takes_both_alphabets_of_base64_without_padding()
    {
        await using var node = await TestNode.LeaderAsync();

        var put = await node.SendAsync(
            "POST",
            "/v3/kv/txn",
            """{"success":[{"requestPut":{"key":"-_8=","value":"YQ"}}]}"""
        );
        var read = await node.SendAsync("POST", "/v3/kv/range", """{"key":"+/8","sort_order":"ASCEND"}""");

        Assert.Equal(200, put.Status);
        Assert.Equal("YQ==", read.Json.GetProperty("kvs")[0].GetProperty("value").GetString());
        Assert.Equal(400, (await node.SendAsync("POST", "/v3/kv/put", """{"key":"Y"}""")).Status);
        Assert.Equal(400, (await node.SendAsync("POST", "/v3/kv/put", """{"key":"YQ","value":"\ud800"}""")).Status);
    }

    private static byte[] Compressed(byte[] message)
    {
        using var bytes = new MemoryStream();
        using (var gzip = new GZipStream(bytes, CompressionLevel.Fastest))
        {
            gzip.Write(message);
        }

        var frame = GrpcFrames.Frame(bytes.ToArray());
        frame[0] = 1;
        return frame;
    }
}
