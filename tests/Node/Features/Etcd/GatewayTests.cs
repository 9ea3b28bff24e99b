using System.Net.WebSockets;
using System.Text;
using System.Text.Json;
using RaftCluster.Tests.Node.Platform.Security;
using static RaftCluster.Tests.Node.Platform.Security.GuardedNode;

namespace RaftCluster.Tests.Node.Features.Etcd;

/// <summary>The JSON gateway takes what etcd's takes.</summary>
public sealed class GatewayTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("cluster/member/list", 200)]
    [InlineData("maintenance/status", 200)]
    [InlineData("lease/leases", 200)]
    [InlineData("kv/range", 400)]
    public async Task Call_without_a_body_has_the_empty_request(string path, int status)
    {
        await using var node = await StartAsync();

        Assert.Equal(status, (await node.SendAsync($"POST /v3/{path}")).Status);
    }

    [Fact]
    public async Task Watch_on_a_socket_takes_further_requests_and_ends_with_it()
    {
        await using var node = await StartAsync();
        using var socket = await ConnectAsync(node, "watch", Admin);
        foreach (var key in (string[])["a", "b"])
        {
            var created = await AskAsync(socket, $"{{'create_request':{{'key':'{Base64(key)}'}}}}");
            Assert.True(created.GetProperty("result").GetProperty("created").GetBoolean());
        }

        await node.DoAsync("PUT /v1/kv/b x");

        var change = (await ReadAsync(socket)).GetProperty("result").GetProperty("events")[0];
        Assert.Equal(Base64("b"), change.GetProperty("kv").GetProperty("key").GetString());
        var negative = await AskAsync(socket, $"{{'create_request':{{'key':'{Base64("c")}','start_revision':-1}}}}");
        Assert.False(negative.GetProperty("result").TryGetProperty("canceled", out _));
        await node.DoAsync("PUT /v1/kv/c x");
        change = (await ReadAsync(socket)).GetProperty("result").GetProperty("events")[0];
        Assert.Equal(Base64("c"), change.GetProperty("kv").GetProperty("key").GetString());
        await socket.CloseOutputAsync(WebSocketCloseStatus.NormalClosure, null, Cancellation);
        await Eventually.HoldsAsync("nobody follows changes", () => node.Node.Feeds.Readers == 0);
    }

    [Fact]
    public async Task Socket_renews_a_lease_and_tells_a_malformed_request()
    {
        await using var node = await StartAsync();
        var lease = await node.GrantLeaseAsync();
        using var socket = await ConnectAsync(node, "lease/keepalive", Admin);

        var renewed = await AskAsync(socket, $"{{'ID':{lease}{new string(' ', 5000)}}}");
        var malformed = await AskAsync(socket, "{");

        Assert.Equal("3600", renewed.GetProperty("result").GetProperty("TTL").GetString());
        Assert.Equal(400, malformed.GetProperty("error").GetProperty("http_code").GetInt32());
    }

    [Fact]
    public async Task Socket_needs_a_token_and_an_allowed_origin()
    {
        await using var node = await StartAsync();

        using var socket = await ConnectAsync(node, "watch", "wrong");

        Assert.Equal(401, (await ReadAsync(socket)).GetProperty("error").GetProperty("http_code").GetInt32());
        await Assert.ThrowsAsync<WebSocketException>(() => ConnectAsync(node, "watch", Admin, "https://other.example"));
    }

    private static async Task<WebSocket> ConnectAsync(
        GuardedNode node,
        string path,
        string token,
        string? origin = null
    )
    {
        var socket = new ClientWebSocket();
        socket.Options.AddSubProtocol("Bearer");
        socket.Options.AddSubProtocol(token);
        socket.Options.SetRequestHeader("Origin", origin ?? $"http://{node.Node.Self.Url.Authority}");
        await socket.ConnectAsync(new Uri($"ws://{node.Node.Self.Url.Authority}/v3/{path}"), Cancellation);
        return socket;
    }

    private static async Task<JsonElement> AskAsync(WebSocket socket, string request)
    {
        var bytes = Encoding.UTF8.GetBytes(request.Replace('\'', '"'));
        await socket.SendAsync(bytes.AsMemory(), WebSocketMessageType.Text, endOfMessage: true, Cancellation);
        return await ReadAsync(socket);
    }

    private static async Task<JsonElement> ReadAsync(WebSocket socket)
    {
        var buffer = new byte[16 << 10];
        var length = 0;
        ValueWebSocketReceiveResult part;
        do
        {
            part = await socket.ReceiveAsync(buffer.AsMemory(length), Cancellation);
            length += part.Count;
        } while (!part.EndOfMessage);

        return JsonDocument.Parse(buffer.AsMemory(0, length)).RootElement;
    }
}
