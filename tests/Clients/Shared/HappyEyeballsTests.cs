extern alias client;

using System.Net;
using System.Net.Sockets;
using HappyEyeballs = client::RaftCluster.Shared.HappyEyeballs;

namespace RaftCluster.Tests.Shared;

public sealed class HappyEyeballsTests
{
    [Fact]
    public async Task Unresponsive_address_does_not_hide_the_next_and_then_comes_last()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "only Linux ignores connections beyond a listener's backlog");
        var token = TestContext.Current.CancellationToken;
        IPAddress[] addresses = [IPAddress.Parse("127.0.8.1"), IPAddress.Parse("127.0.8.2")];
        using var full = new TcpListener(addresses[0], port: 0);
        full.Start(backlog: 0);
        var port = ((IPEndPoint)full.LocalEndpoint).Port;
        using var working = new TcpListener(addresses[1], port);
        working.Start();
        await using var filler = await HappyEyeballs.ConnectAsync(addresses[..1], port, TimeProvider.System, token);
        await Eventually.HoldsAsync("the backlog is full", () => full.Pending());

        await using var stream = await HappyEyeballs.ConnectAsync(addresses, port, TimeProvider.System, token);

        Assert.Equal(working.LocalEndpoint, stream.Socket.RemoteEndPoint);
        Assert.Equal(working.LocalEndpoint, HappyEyeballs.Order(addresses, port).Peek());
    }
}
