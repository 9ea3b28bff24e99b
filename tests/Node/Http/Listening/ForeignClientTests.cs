using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using System.Text;
using Google.Protobuf;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Tests.Node.Features.Etcd;

namespace RaftCluster.Tests.Node.Http.Listening;

/// <summary>The node serves what etcd's clients and usual proxies send, although Kestrel would reject it.</summary>
public sealed class ForeignClientTests : IAsyncLifetime
{
    private const byte Data = 0;
    private const byte Headers = 1;
    private const byte Reset = 3;
    private const byte Settings = 4;
    private const byte EndOfStream = 1;
    private const byte EndOfHeaders = 4;

    private TestNode _leader = null!;
    private TestNode _follower = null!;

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync() => (_leader, _follower) = await TestNode.PairAsync();

    public async ValueTask DisposeAsync()
    {
        await _follower.DisposeAsync();
        await _leader.DisposeAsync();
    }

    [Theory]
    [InlineData("https", "127.0.0.1:8001")]
    [InlineData("http", "http://127.0.0.1:8001")]
    [InlineData("http", "#initially=[127.0.0.1:8001]")]
    [InlineData("http", "127.0.0.1:8001,127.0.0.1:8002")]
    [InlineData("http", "etcd.example.com")]
    [InlineData("unix", "/run/müller.sock")]
    public async Task A_grpc_call_may_have_any_scheme_and_authority(string scheme, string authority)
    {
        var put = GrpcFrames.Frame(Requests.Put("a").ToByteArray());

        await SendAsync(_leader, scheme, authority, "/etcdserverpb.KV/Put", GrpcStream.ContentType, put);

        Assert.Equal("v", (await _leader.GetAsync("/v1/kv/a")).Text);
    }

    [Theory]
    [InlineData("a,b.example.com", 404)]
    [InlineData("example.com", 404)]
    [InlineData("[::1]:8001", 200)]
    public async Task Only_a_known_name_passes_the_guard_against_web_pages(string authority, int statusOfRow)
    {
        await SendAsync(_leader, "https", authority, "/v3/kv/put", "application/json", [.. """{"key":"YQ=="}"""u8]);

        Assert.Equal(statusOfRow, (await _leader.GetAsync("/v1/kv/a")).Status);
    }

    [Theory]
    [InlineData("PUT /v1/locks/jobs?ttl=10s&owner=me", 0)]
    [InlineData("POST /v3/maintenance/status", 0)]
    [InlineData("POST /v3/maintenance/status", 6000)]
    public async Task Http_1_0_needs_no_length_without_a_body(string request, int padding)
    {
        var head = $"{request} HTTP/1.0\r\nHost: store\r\nCookie: a={new string('b', padding)}\r\n\r\n";

        Assert.StartsWith("HTTP/1.1 20", await TestNode.SendRawAsync(_leader, head), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Http_1_0_keeps_a_body_that_has_a_length()
    {
        await TestNode.SendRawAsync(_leader, "PUT /v1/kv/a HTTP/1.0\r\nHost: store\r\ncontent-length: 1\r\n\r\nv");

        Assert.Equal("v", (await _leader.GetAsync("/v1/kv/a")).Text);
    }

    [Fact]
    public async Task A_follower_forwards_text_outside_ascii()
    {
        await SendAsync(_follower, "http", "store", "/v1/locks/jobs?ttl=1m&owner=müller", "text/plain", [], "PUT");

        Assert.Equal("müller", (await _leader.GetAsync("/v1/locks/jobs")).Json.GetProperty("owner").GetString());
    }

    [Fact]
    public async Task A_follower_rejects_a_head_that_is_too_long_to_forward()
    {
        var rejected = await _follower.SendAsync(
            "PUT",
            "/v1/locks/a?ttl=1m",
            null,
            $"Accept: {new string('a', 32_000)}"
        );

        Assert.Equal((414, "not-applied"), (rejected.Status, rejected.Outcome));
    }

    /// <summary>Sends one HTTP/2 request with these fields as they are, and awaits its whole response.</summary>
    private static async Task SendAsync(
        TestNode node,
        string scheme,
        string authority,
        string path,
        string type,
        byte[] body,
        string verb = "POST"
    )
    {
        using var client = new TcpClient();
        await client.ConnectAsync(IPAddress.Loopback, node.Self.Url.Port, Stop);
        var wire = client.GetStream();
        // The numbers are the names' indexes in HPACK's static table.
        byte[] fields =
        [
            .. Field(2, verb),
            .. Field(6, scheme),
            .. Field(1, authority),
            .. Field(4, path),
            .. Field(31, type),
            .. Field(58, "müller"),
        ];
        byte[] request =
        [
            .. "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8,
            .. Frame(Settings, flags: 0, stream: 0, []),
            .. Frame(Headers, EndOfHeaders, stream: 1, fields),
            .. Frame(Data, EndOfStream, stream: 1, body),
        ];
        await wire.WriteAsync(request, Stop);

        var header = new byte[9];
        do
        {
            await wire.ReadExactlyAsync(header, Stop);
            await wire.ReadExactlyAsync(new byte[BinaryPrimitives.ReadInt32BigEndian(header) >>> 8], Stop);
            Assert.NotEqual(Reset, header[3]);
        } while (header[8] != 1 || (header[4] & EndOfStream) == 0);
    }

    private static byte[] Field(byte name, string value) =>
        [(byte)(0x40 | name), (byte)Encoding.UTF8.GetByteCount(value), .. Encoding.UTF8.GetBytes(value)];

    private static byte[] Frame(byte kind, byte flags, byte stream, byte[] payload) =>
        [0, 0, (byte)payload.Length, kind, flags, 0, 0, 0, stream, .. payload];
}
