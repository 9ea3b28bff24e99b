using System.Net;
using System.Net.Sockets;
using System.Text;
using Google.Protobuf;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Tests.Node.Features.Etcd;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Node.Platform.Budgets;

/// <summary>What the server has received and no request has read is in a budget.</summary>
public sealed class UnreadInputTests
{
    private static readonly byte[] _long = new byte[900_000];

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Body_that_a_feed_never_reads_is_reserved_until_the_feed_ends()
    {
        await using var node = await TestNode.LeaderAsync();
        var pool = node.Services.Budgets.UnreadInput;
        using var request = new HttpRequestMessage(HttpMethod.Get, "/v1/changes")
        {
            Version = HttpVersion.Version20,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Content = new ByteArrayContent(_long),
        };

        using (await node.Http2.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, Stop))
        {
            await Eventually.HoldsAsync("the body is reserved", () => pool.Used > 850_000);
            Assert.InRange(pool.Used, 850_000, 950_000);
        }

        await Eventually.HoldsAsync("the memory is back", () => pool.Used == 0);
    }

    [Fact]
    public async Task Long_bodies_that_are_read_arrive_while_the_pool_is_full()
    {
        await using var node = await TestNode.LeaderAsync();
        using var others = node.Services.Budgets.UnreadInput.Fill();
        var put = new PutRequest { Key = ByteString.CopyFrom(1), Value = ByteString.CopyFrom(_long) };

        Assert.Equal(201, (await node.PutAsync("a", new string('v', _long.Length))).Status);
        Assert.Equal(201, (await TestNode.SendAsync(node.Http2, "PUT", "/v1/kv/b", _long)).Status);
        Assert.Equal(EtcdStatus.Ok, await new EtcdClient(node).FailAsync("KV/Put", put));
    }

    [Fact]
    public async Task Stream_that_reads_its_messages_needs_nothing_of_the_pool()
    {
        await using var node = await TestNode.LeaderAsync();
        using var others = node.Services.Budgets.UnreadInput.Fill();
        var create = new WatchRequest { CreateRequest = new() { Key = ByteString.CopyFrom(new byte[1000]) } };
        await using var stream = await new EtcdClient(node).OpenAsync("Watch/Watch");

        for (var watches = 0; watches < 100; watches++)
        {
            await stream.SendAsync(create);
            Assert.True((await stream.ReadAsync<WatchResponse>()).Created);
        }
    }

    [Fact]
    public async Task Unfinished_request_line_is_reserved_until_its_connection_ends()
    {
        await using var node = await TestNode.LeaderAsync();
        var pool = node.Services.Budgets.UnreadInput;

        using (await SendUnfinishedLineAsync(node))
        {
            await Eventually.HoldsAsync("the line is reserved", () => pool.Used > 50_000);
        }

        await Eventually.HoldsAsync("the memory is back", () => pool.Used == 0);
    }

    [Fact]
    public async Task Long_request_line_without_memory_closes_its_connection()
    {
        await using var node = await TestNode.LeaderAsync();
        using var others = node.Services.Budgets.UnreadInput.Fill();
        using var connection = await SendUnfinishedLineAsync(node);

        var reset = await Assert.ThrowsAsync<SocketException>(async () =>
            await connection.ReceiveAsync(new byte[1], Stop)
        );

        Assert.Equal(SocketError.ConnectionReset, reset.SocketErrorCode);
    }

    private static async Task<Socket> SendUnfinishedLineAsync(TestNode node)
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        await socket.ConnectAsync(IPAddress.Loopback, node.Self.Url.Port, Stop);
        await socket.SendAsync(Encoding.ASCII.GetBytes($"GET /{new string('a', 40_000)}"), Stop);
        return socket;
    }
}
