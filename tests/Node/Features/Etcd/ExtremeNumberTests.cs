using Google.Protobuf;
using Google.Protobuf.Reflection;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Platform.Rpc;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Node.Features.Etcd;

/// <summary>Clients send the largest number to mean "no limit". No number may overflow in a node.</summary>
public sealed class ExtremeNumberTests : IAsyncLifetime
{
    private static readonly ByteString _key = ByteString.CopyFromUtf8("a");
    private static readonly ByteString _end = ByteString.CopyFromUtf8("z");
    private static readonly PutRequest _put = new() { Key = _key };

    private TestNode _node = null!;
    private EtcdClient _client = null!;

    public async ValueTask InitializeAsync() => _client = new EtcdClient(_node = await TestNode.LeaderAsync());

    public ValueTask DisposeAsync() => _node.DisposeAsync();

    [Theory]
    [InlineData(int.MaxValue - 1L)]
    [InlineData(int.MaxValue)]
    [InlineData(long.MaxValue)]
    public async Task Range_with_a_huge_limit_in_a_transaction_returns_all_rows(long limit)
    {
        var range = new RangeRequest
        {
            Key = _key,
            RangeEnd = _end,
            Limit = limit,
        };

        var response = await _client.CallAsync<TxnResponse>("KV/Txn", AfterPut(range));

        var found = response.Responses[1].ResponseRange;
        Assert.Equal(_key, Assert.Single(found.Kvs).Key);
        Assert.False(found.More);
    }

    [Theory]
    [InlineData(long.MinValue)]
    [InlineData(-1)]
    [InlineData(uint.MaxValue + 1L)]
    [InlineData(long.MaxValue)]
    public async Task Extreme_number_in_any_field_causes_no_internal_error(long number)
    {
        var ranges = WithEachNumber(new RangeRequest { Key = _key, RangeEnd = _end }, number);
        var compares = WithEachNumber(new Compare { Key = _key }, number);
        await SendAsync("KV/Put", WithEachNumber(_put, number));
        await SendAsync("KV/Range", ranges);
        await SendAsync("KV/Txn", ranges.Select(AfterPut));
        await SendAsync("KV/Txn", compares.Select(PutIf));
        await SendAsync("KV/Compact", WithEachNumber(new CompactionRequest(), number));
        await SendAsync("Lease/LeaseGrant", WithEachNumber(new LeaseGrantRequest { TTL = 600 }, number));
        await SendAsync("Lease/LeaseTimeToLive", WithEachNumber(new LeaseTimeToLiveRequest(), number));
        await SendAsync("Lease/LeaseRevoke", WithEachNumber(new LeaseRevokeRequest(), number));

        Assert.Equal(201, (await _node.PutAsync("after", "value")).Status);
    }

    [Theory]
    [InlineData("9007199254740993")]
    [InlineData("7587850000000000123")]
    [InlineData("9223372036854775807")]
    public async Task Gateway_keeps_all_digits_of_an_id_that_is_a_JSON_number(string id)
    {
        var granted = await _node.SendAsync("POST", "/v3/lease/grant", $$"""{"TTL":600,"ID": {{id}}}""");
        var put = await _node.SendAsync("POST", "/v3/kv/put", $$"""{"key":"YQ","lease":{{id}}}""");
        var read = await _client.CallAsync<RangeResponse>("KV/Range", new RangeRequest { Key = _key });

        Assert.Equal(id, granted.Json.GetProperty("ID").GetString());
        Assert.Equal(200, put.Status);
        Assert.Equal(id, $"{Assert.Single(read.Kvs).Lease}");
    }

    [Fact]
    public async Task Gateway_rejects_broken_JSON_with_a_long_number() =>
        Assert.Equal(400, (await _node.SendAsync("POST", "/v3/lease/grant", """{"ID":9007199254740993,,}""")).Status);

    /// <summary>Returns one copy of the message for each of its 64-bit fields, with the number in that field.</summary>
    private static List<T> WithEachNumber<T>(T message, long number)
        where T : IMessage<T>
    {
        List<T> copies = [];
        foreach (var field in message.Descriptor.Fields.InFieldNumberOrder())
        {
            if (field.FieldType == FieldType.Int64)
            {
                var copy = message.Clone();
                field.Accessor.SetValue(copy, number);
                copies.Add(copy);
            }
        }

        Assert.NotEmpty(copies);
        return copies;
    }

    private static TxnRequest AfterPut(RangeRequest range) =>
        new()
        {
            Success =
            {
                new RequestOp { RequestPut = _put },
                new RequestOp { RequestRange = range },
            },
        };

    private static TxnRequest PutIf(Compare compare) =>
        new() { Compare = { compare }, Success = { new RequestOp { RequestPut = _put } } };

    private async Task SendAsync(string method, IEnumerable<IMessage> requests)
    {
        foreach (var request in requests)
        {
            var (_, status) = await _client.AskAsync(method, request);
            Assert.False(status.Code is StatusCode.Internal or StatusCode.Unavailable, $"{method} {request}: {status}");
        }
    }
}
