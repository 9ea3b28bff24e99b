using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Time.Testing;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Tests.Consensus;

/// <summary>
/// Where a name leads, when that changes, when nobody can say, and when it leads to several addresses.
/// </summary>
public sealed class PeerHostTests : IDisposable
{
    private static readonly IPAddress _first = IPAddress.Parse("127.0.0.1");
    private static readonly IPAddress _second = IPAddress.Parse("127.0.0.2");

    private readonly FakeTimeProvider _time = new();
    private readonly Dictionary<IPAddress, TcpListener> _listening = [];
    private readonly int _port = FreePorts.Find(1)[0];
    private Func<Task<IPAddress[]>> _answer = () => throw new SocketException((int)SocketError.HostNotFound);
    private int _asked;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose()
    {
        foreach (var listener in _listening.Values)
        {
            listener.Dispose();
        }
    }

    [Fact]
    public async Task A_name_that_leads_elsewhere_is_followed()
    {
        Listen(_first);
        Listen(_second);
        var host = Host();
        _answer = () => Task.FromResult<IPAddress[]>([_first]);
        Assert.Equal(_first, await ConnectAsync(host));

        _answer = () => Task.FromResult<IPAddress[]>([_second]);
        Assert.Equal(_first, await ConnectAsync(host)); // One answer does for a second.
        Assert.Equal(1, _asked);
        _time.Advance(PeerHost.CacheTime);
        Assert.Equal(_second, await ConnectAsync(host));
    }

    [Fact]
    public async Task Host_resolved_once_is_found_without_a_name_server()
    {
        Listen(_first);
        var host = Host();
        Assert.Equal(
            SocketError.HostNotFound,
            (await Assert.ThrowsAsync<SocketException>(() => ConnectAsync(host))).SocketErrorCode
        );
        _time.Advance(PeerHost.CacheTime);
        _answer = () => Task.FromResult<IPAddress[]>([_first]);
        Assert.Equal(_first, await ConnectAsync(host));

        _time.Advance(PeerHost.CacheTime);
        _answer = () => throw new SocketException((int)SocketError.TryAgain);
        Assert.Equal(_first, await ConnectAsync(host));
        _time.Advance(PeerHost.CacheTime);
        _answer = () => Task.FromResult<IPAddress[]>([]);
        Assert.Equal(_first, await ConnectAsync(host));

        // Nor does it wait for one that does not answer.
        _time.Advance(PeerHost.CacheTime);
        var silent = new TaskCompletionSource<IPAddress[]>();
        var asked = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _answer = () =>
        {
            asked.TrySetResult();
            return silent.Task;
        };
        var connecting = ConnectAsync(host);
        await asked.Task.WaitAsync(Cancellation);
        Assert.Equal(5, _asked);
        while (!connecting.IsCompleted)
        {
            _time.Advance(PeerHost.LookupTimeout);
            await Task.Yield();
        }

        Assert.Equal(_first, await connecting);
        silent.SetResult([_first]);
    }

    [Fact]
    public async Task Host_with_several_addresses_rejects_only_when_all_of_them_do()
    {
        Listen(_second);
        _answer = () => Task.FromResult<IPAddress[]>([_first, _second]);
        var host = Host();
        Assert.Equal(_second, await ConnectAsync(host));

        _listening[_second].Stop();
        Assert.Equal(
            SocketError.ConnectionRefused,
            (await Assert.ThrowsAsync<SocketException>(() => ConnectAsync(host))).SocketErrorCode
        );

        // One that can't be reached may have the node behind it.
        _answer = () => Task.FromResult<IPAddress[]>([_first, IPAddress.Broadcast, _second]);
        _time.Advance(PeerHost.CacheTime);
        Assert.NotEqual(
            SocketError.ConnectionRefused,
            (await Assert.ThrowsAsync<SocketException>(() => ConnectAsync(host))).SocketErrorCode
        );
    }

    [Fact]
    public async Task Two_that_connect_at_once_both_find_the_address_that_answers()
    {
        Listen(_second);
        _answer = () => Task.FromResult<IPAddress[]>([_first, _second]);
        for (var time = 0; time < 50; time++)
        {
            var host = Host();
            Assert.Equal(
                [_second, _second],
                await Task.WhenAll(Task.Run(() => ConnectAsync(host)), Task.Run(() => ConnectAsync(host)))
            );
        }
    }

    [Fact]
    public async Task Moved_node_stays_reachable_when_another_channel_fails_meanwhile()
    {
        Listen(_second);
        var host = MovedHost();
        using var found = await host.ConnectAsync(Cancellation);

        host.RecordFailure();
        host.RecordSuccess(found.RemoteEndPoint!);

        Assert.Equal(_second, await ConnectAsync(host));
    }

    [Fact]
    public async Task A_node_that_answered_at_its_known_address_is_looked_for_nowhere_else()
    {
        Listen(_first);
        Listen(_second);
        var host = MovedHost();
        using var found = await host.ConnectAsync(Cancellation);

        host.RecordSuccess(found.RemoteEndPoint!);
        host.RecordFailure();

        Assert.Equal(_first, await ConnectAsync(host));
    }

    [Fact]
    public async Task Next_address_is_tried_while_the_first_is_unresponsive()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "only Linux ignores connections beyond the backlog");
        using var full = new TcpListener(_first, _port);
        full.Start(backlog: 0);
        using var filling = new TcpClient();
        await filling.ConnectAsync(_first, _port, Cancellation);
        await Eventually.HoldsAsync("the backlog is full", full.Pending);
        Listen(_second);
        _answer = () => Task.FromResult<IPAddress[]>([_first, _second]);

        var connecting = ConnectAsync(Host());
        while (!connecting.IsCompleted)
        {
            _time.Advance(TimeSpan.FromMilliseconds(250));
            await Task.Yield();
        }

        Assert.Equal(_second, await connecting);
    }

    [Fact]
    public async Task Next_address_is_tried_after_a_rejected_handshake()
    {
        Listen(_first);
        Listen(_second);
        _answer = () => Task.FromResult<IPAddress[]>([_first, _second]);
        var host = Host();
        using var wrong = await host.ConnectAsync(Cancellation);

        host.RecordFailure(wrong.RemoteEndPoint);

        Assert.Equal(_second, await ConnectAsync(host));
    }

    [Fact]
    public async Task Connections_send_keep_alive_probes()
    {
        Listen(_first);
        using var socket = await MovedHost().ConnectAsync(Cancellation);

        Assert.NotEqual(0, socket.GetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive));
        Assert.Equal(10, socket.GetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveTime));
    }

    private PeerHost MovedHost() =>
        new(new PeerAddress("old.raft", _port), _ => Task.FromResult<IPAddress[]>([_first]), _time)
        {
            Alternative = new(new PeerAddress("new.raft", _port), _ => Task.FromResult<IPAddress[]>([_second]), _time),
        };

    private PeerHost Host() =>
        new(
            new PeerAddress("n2.raft", _port),
            name =>
            {
                Assert.Equal("n2.raft", name);
                _asked++;
                return _answer();
            },
            _time
        );

    private void Listen(IPAddress at)
    {
        Needs.Loopback(at);
        var listener = new TcpListener(at, _port);
        listener.Start();
        _listening[at] = listener;
    }

    private static async Task<IPAddress> ConnectAsync(PeerHost host)
    {
        using var socket = await host.ConnectAsync(Cancellation);
        return ((IPEndPoint)socket.RemoteEndPoint!).Address;
    }
}
