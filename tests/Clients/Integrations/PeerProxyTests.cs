using System.Net;
using System.Net.Sockets;
using RaftCluster.Testing;

namespace RaftCluster.Tests.Integrations;

/// <summary>The proxy through which the testing package delays and cuts the links between nodes.</summary>
public sealed class PeerProxyTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory, InlineData(true), InlineData(false)]
    public async Task Delayed_data_arrives_although_its_sender_has_closed(bool isCallerSending)
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "other systems may lack the address 127.0.0.2");
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        var port = ((IPEndPoint)listener.LocalEndpoint).Port;
        var polls = 0;
        using var proxy = PeerProxy.Start(port, (_, _) => ++polls < 20);
        using var caller = new TcpClient();
        await caller.ConnectAsync(PeerProxy.Host, port, Cancellation);
        using var node = await listener.AcceptTcpClientAsync(Cancellation);
        var hello = new byte[31];
        await caller.GetStream().WriteAsync(hello, Cancellation);
        await node.GetStream().ReadExactlyAsync(hello, Cancellation);
        var (sender, receiver) = isCallerSending ? (caller, node) : (node, caller);

        await sender.GetStream().WriteAsync("last frame"u8.ToArray(), Cancellation);
        sender.Close();

        using var received = new StreamReader(receiver.GetStream());
        Assert.Equal("last frame", await received.ReadToEndAsync(Cancellation));
    }
}
