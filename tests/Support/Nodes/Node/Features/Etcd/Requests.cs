using Google.Protobuf;
using RaftCluster.Node.Features.Etcd.Messages;

namespace RaftCluster.Tests.Node.Features.Etcd;

/// <summary>Short ways to write etcd's requests.</summary>
internal static class Requests
{
    public static ByteString Text(string text) => ByteString.CopyFromUtf8(text);

    public static PutRequest Put(string key, int length = 1, char letter = 'v') =>
        new() { Key = Text(key), Value = Text(new string(letter, length)) };

    public static RangeRequest Range(string key, string end = "") => new() { Key = Text(key), RangeEnd = Text(end) };

    public static DeleteRangeRequest Delete(string key, string end = "", bool before = false) =>
        new()
        {
            Key = Text(key),
            RangeEnd = Text(end),
            PrevKv = before,
        };

    public static TxnRequest Txn(params IEnumerable<IMessage> operations) =>
        new()
        {
            Success =
            {
                operations.Select(operation =>
                    operation switch
                    {
                        PutRequest put => new RequestOp { RequestPut = put },
                        RangeRequest range => new RequestOp { RequestRange = range },
                        DeleteRangeRequest delete => new RequestOp { RequestDeleteRange = delete },
                        _ => new RequestOp { RequestTxn = (TxnRequest)operation },
                    }
                ),
            },
        };

    /// <summary>Puts the keys a0, a1 and so on.</summary>
    public static async Task FillAsync(this EtcdClient client, int count, int length)
    {
        for (var at = 0; at < count; at++)
        {
            await client.CallAsync<PutResponse>("KV/Put", Put($"a{at}", length));
        }
    }

    /// <summary>Opens a stream with one watch.</summary>
    public static async Task<EtcdTestStream> WatchAsync(this EtcdClient client, WatchCreateRequest request)
    {
        var stream = await client.OpenAsync("Watch/Watch");
        await stream.SendAsync(new WatchRequest { CreateRequest = request });
        Assert.False((await stream.ReadAsync<WatchResponse>()).Canceled);
        return stream;
    }
}
