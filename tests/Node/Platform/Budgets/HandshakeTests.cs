using System.Net.Security;
using System.Net.Sockets;
using RaftCluster.Node.Platform.Connections;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.Node.Platform.Security;

namespace RaftCluster.Tests.Node.Platform.Budgets;

/// <summary>TLS handshakes that never end take only their pool, and give way to others.</summary>
public sealed class HandshakeTests : IDisposable
{
    /// <summary>A record with the start of a ClientHello, which announces 128 KiB.</summary>
    private static readonly byte[] _unfinishedHello = [0x16, 3, 1, 0, 6, 1, 2, 0, 0, 3, 3];

    private readonly List<TcpClient> _clients = [];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => _clients.ForEach(client => client.Dispose());

    [Fact]
    public async Task Unfinished_handshakes_stay_in_their_pool_and_give_way()
    {
        var security = TestCertificates.Of("n1");
        await using var node = await TestNode.LeaderAsync(options => options with { Security = security });
        var pool = node.Services.Budgets.Handshakes;
        using var others = pool.Open();

        // None of them fits. One that did would pass its memory on when it is closed, and no wait might have to end.
        others.Resize(pool.Available - pool.SmallReserve - (HandshakeLimiter.Cost / 2));

        for (var count = 0; count < 8; count++)
        {
            await (await ConnectAsync(node)).WriteAsync(_unfinishedHello, Cancellation);
        }

        await Eventually.HoldsAsync("those that wait are closed", () => pool.Rejected >= 8 && !pool.HasWaiters);
        Assert.Equal(others.Amount, pool.Used);

        others.Dispose();
        await using var honest = new SslStream(await ConnectAsync(node));
        var tls = new SslClientAuthenticationOptions
        {
            TargetHost = "n1",
            RemoteCertificateValidationCallback = static (_, certificate, _, _) => certificate is not null,
        };
        await honest.AuthenticateAsClientAsync(tls, Cancellation);
        _clients.SkipLast(1).ToList().ForEach(client => client.Dispose());

        await Eventually.HoldsAsync("a finished handshake holds nothing", () => pool.Used == 0);
        Assert.True(honest.IsAuthenticated);
    }

    [Fact]
    public async Task Connections_that_send_nothing_reserve_no_handshake()
    {
        var security = TestCertificates.Of("n1");
        await using var node = await TestNode.LeaderAsync(options => options with { Security = security });
        var pool = node.Services.Budgets.Handshakes;
        for (var count = 0; count < 8; count++)
        {
            await ConnectAsync(node);
        }

        Assert.Equal(200, (await node.GetAsync("/livez")).Status);

        Assert.Equal(0, pool.Used);
    }

    private async Task<NetworkStream> ConnectAsync(TestNode node)
    {
        _clients.Add(new TcpClient());
        await _clients[^1].ConnectAsync(node.Self.Url.Host, node.Self.Url.Port, Cancellation);
        return _clients[^1].GetStream();
    }
}
