using Google.Protobuf;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Rpc;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Node.Features.Etcd;

/// <summary>What no etcd client sends gets a clear refusal, and whoever else asks does not notice.</summary>
public sealed class EtcdInputTests : IAsyncLifetime
{
    private TestNode _node = null!;

    public async ValueTask InitializeAsync() => _node = await TestNode.LeaderAsync();

    public ValueTask DisposeAsync() => _node.DisposeAsync();

    /// <summary>what it is, the body, the status and a part of its text</summary>
    public static TheoryData<string, byte[], int, string> Bodies =>
        new()
        {
            { "nothing", [], (int)StatusCode.Internal, "a request message is expected" },
            { "half a prefix", [0, 0], (int)StatusCode.Internal, "ended within a message" },
            { "half a message", [0, 0, 0, 0, 9, 10, 1], (int)StatusCode.Internal, "ended within a message" },
            {
                "compressed",
                [1, 0, 0, 0, 1, 0],
                (int)StatusCode.Internal,
                "compressed flag set with identity or empty encoding"
            },
            {
                "endless",
                [0, 255, 255, 255, 255],
                (int)StatusCode.ResourceExhausted,
                "received message larger than max (4294967295 vs. 2097152)"
            },
            { "a field that ends too late", [0, 0, 0, 0, 2, 10, 100], (int)StatusCode.Internal, "unmarshalling" },
            {
                "a number that has no end",
                GrpcFrames.Frame([.. Enumerable.Repeat<byte>(255, 20)]),
                (int)StatusCode.Internal,
                "unmarshalling"
            },
            {
                "a key that is a number",
                GrpcFrames.Frame([8, 1]),
                (int)StatusCode.InvalidArgument,
                EtcdStatus.EmptyKey.Text
            },
            { "an unknown field", GrpcFrames.Frame([10, 1, 97, 18, 1, 49, 250, 31, 1, 0]), (int)StatusCode.Ok, "" },
            {
                "more than a request may have",
                GrpcFrames.Frame(Put(NodeOptions.DefaultEtcdMaxRequest).ToByteArray()),
                (int)StatusCode.InvalidArgument,
                EtcdStatus.RequestTooLarge.Text
            },
            {
                "transactions within each other",
                GrpcFrames.Frame(Nested(200)),
                (int)StatusCode.Internal,
                "unmarshalling"
            },
        };

    [Theory, MemberData(nameof(Bodies))]
    public async Task A_message_that_is_none_is_rejected(string what, byte[] body, int code, string text)
    {
        var (_, status) = await new EtcdClient(_node).SendAsync(
            what.StartsWith("trans", StringComparison.Ordinal) ? "KV/Txn" : "KV/Put",
            body
        );

        Assert.Equal((StatusCode)code, status.Code);
        Assert.Contains(text, status.Text, StringComparison.Ordinal);
        Assert.Equal(code == 0 ? 1 : 0, _node.Store.Applied.Revision);
    }

    /// <summary>grpc-timeout, the status</summary>
    public static TheoryData<string, int> Timeouts =>
        new()
        {
            { "0m", (int)StatusCode.DeadlineExceeded },
            { "99999999H", (int)StatusCode.Ok },
            { "7S", (int)StatusCode.Ok },
            { "123456789S", (int)StatusCode.Internal },
            { "5", (int)StatusCode.Internal },
            { "-1S", (int)StatusCode.Internal },
            { "1 day", (int)StatusCode.Internal },
        };

    [Theory, MemberData(nameof(Timeouts))]
    public async Task A_deadline_may_be_over_or_years_away(string timeout, int code)
    {
        var status = await new EtcdClient(_node, ("grpc-timeout", timeout)).FailAsync("KV/Put", Put(1));
        Assert.Equal((StatusCode)code, status.Code);
        Assert.Equal(code == 0 ? 1 : 0, _node.Store.Applied.Revision);
    }

    [Fact]
    public async Task A_call_that_never_sends_its_request_ends_at_its_deadline()
    {
        await using var silent = await new EtcdClient(_node, ("grpc-timeout", "50m")).OpenAsync("KV/Put");
        Assert.Equal(EtcdStatus.DeadlineExceeded, await silent.EndAsync());

        // A stream's deadline runs on the machine's clock, and the watch must be created before it.
        await using var watch = await new EtcdClient(_node, ("grpc-timeout", "4S")).OpenAsync("Watch/Watch");
        await watch.SendAsync(new WatchRequest { CreateRequest = new WatchCreateRequest { Key = Text("a") } });
        Assert.True((await watch.ReadAsync<WatchResponse>()).Created);
        Assert.Equal(EtcdStatus.DeadlineExceeded, await watch.EndAsync());
    }

    [Fact]
    public async Task The_longest_request_passes_in_pieces()
    {
        var frame = GrpcFrames.Frame(Put(NodeOptions.DefaultEtcdMaxRequest - 20).ToByteArray());
        await using var stream = await new EtcdClient(_node).OpenAsync("KV/Put");
        foreach (var part in frame.Chunk(400_000))
        {
            await stream.SendAsync(part);
        }

        stream.EndSending();
        Assert.Equal(EtcdStatus.Ok, await stream.EndAsync());
    }

    [Fact]
    public async Task Over_the_first_version_of_http_nothing_is_begun()
    {
        var answer = await TestNode.SendAsync(
            _node.Http,
            "POST",
            "/etcdserverpb.KV/Put",
            GrpcFrames.Frame(Put(1).ToByteArray()),
            $"Content-Type: {GrpcStream.ContentType}"
        );
        Assert.Equal(
            ("13", "gRPC requires HTTP/2", 0),
            (answer["grpc-status"], answer["grpc-message"], (int)_node.Store.Applied.Revision)
        );
    }

    /// <summary>path, body, HTTP status, gRPC's</summary>
    public static TheoryData<string, string, int, int> Json =>
        new()
        {
            { "/v3/kv/put", """{"key":"YQ==","value":"MQ=="}""", 200, 0 },
            { "/v3beta/kv/put", """{"key":"YQ==","value":"MQ==","nobody":{"knows":[1]}}""", 200, 0 },
            { "/v3/kv/put", """{"key":"Y"}""", 400, (int)StatusCode.InvalidArgument },
            { "/v3/kv/put", """{"key":5}""", 400, (int)StatusCode.InvalidArgument },
            { "/v3/kv/put", """{"key":"YQ==","lease":"99999999999999999999"}""", 400, (int)StatusCode.InvalidArgument },
            { "/v3/kv/put", "[]", 400, (int)StatusCode.InvalidArgument },
            { "/v3/kv/put", "{", 400, (int)StatusCode.InvalidArgument },
            { "/v3/kv/put", "{}", 400, (int)StatusCode.InvalidArgument },
            { "/v3/kv/nothing", "{}", 404, (int)StatusCode.NotFound },
        };

    [Theory, MemberData(nameof(Json))]
    public async Task Json_that_is_wrong_is_rejected_as_the_gateway_does(string path, string body, int status, int code)
    {
        var answer = await _node.SendAsync("POST", path, body);
        Assert.Equal(status, answer.Status);
        Assert.Equal(code, status == 200 ? 0 : answer.Json.GetProperty("code").GetInt32());
    }

    [Fact]
    public async Task A_body_of_json_is_not_read_beyond_the_longest_request()
    {
        var answer = await _node.SendAsync("POST", "/v3/kv/put", $$"""{"key":"{{new string('A', 3 << 20)}}"}""");
        Assert.Equal(
            (400, EtcdStatus.RequestTooLarge.Text),
            (answer.Status, answer.Json.GetProperty("message").GetString())
        );
    }

    private static PutRequest Put(int length) =>
        new() { Key = Text("a"), Value = ByteString.CopyFrom(new byte[length]) };

    private static ByteString Text(string text) => ByteString.CopyFromUtf8(text);

    /// <summary>So many transactions within each other, of which the parser takes fewer.</summary>
    private static byte[] Nested(int depth)
    {
        byte[] inner = [];
        for (var at = 0; at < depth; at++)
        {
            inner = [.. Field(2, Field(4, inner))];
        }

        return inner;

        static byte[] Field(int number, byte[] content)
        {
            using var written = new MemoryStream();
            using (var output = new CodedOutputStream(written, leaveOpen: true))
            {
                output.WriteTag(number, WireFormat.WireType.LengthDelimited);
                output.WriteBytes(UnsafeByteOperations.UnsafeWrap(content));
            }

            return written.ToArray();
        }
    }
}
