using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Text;
using System.Threading.Channels;

namespace RaftCluster.Testing;

/// <summary>
/// Carries the other nodes' connections to one node, and holds their data back while either end is isolated or slow.
/// The node advertises <see cref="Host"/>, and listens on the same port of 127.0.0.1.
/// </summary>
internal sealed class PeerProxy : IDisposable
{
    internal const string Host = "127.0.0.2";

    // A connection begins with a hello, which has the caller's name here, after one byte for its length
    // (docs/internals/formats/peer.md). The names n1 to n9 have two bytes.
    private const int CallerOffset = 29;
    private const int CallerLength = 2;

    private const int ChunkBytes = 64 << 10;
    private const int MaxChunks = 256;

    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(5);

    private readonly TestCluster _cluster;
    private readonly TestClusterNode _node;
    private readonly int _port;
    private readonly TcpListener _listener;

    private PeerProxy(TestCluster cluster, TestClusterNode node, int port)
    {
        (_cluster, _node, _port) = (cluster, node, port);
        _listener = new TcpListener(IPAddress.Parse(Host), port);
    }

    internal static PeerProxy Start(TestCluster cluster, TestClusterNode node, int port)
    {
        var proxy = new PeerProxy(cluster, node, port);
        proxy._listener.Start();
        _ = proxy.AcceptAsync();
        return proxy;
    }

    /// <summary>Refuses new connections, as a dead node's port does. The others end with the node's process.</summary>
    public void Dispose() => _listener.Dispose();

    private static bool IsClosed(Exception failure) =>
        failure is IOException or SocketException or InvalidOperationException or OperationCanceledException;

    private async Task AcceptAsync()
    {
        try
        {
            while (true)
            {
                _ = CarryAsync(await _listener.AcceptTcpClientAsync().ConfigureAwait(false));
            }
        }
        catch (Exception failure) when (IsClosed(failure))
        {
            // The node was killed.
        }
    }

    private async Task CarryAsync(TcpClient accepted)
    {
        using var incoming = accepted;
        using var outgoing = new TcpClient(AddressFamily.InterNetwork) { NoDelay = true };
        using var closed = new CancellationTokenSource();
        try
        {
            incoming.NoDelay = true;
            await outgoing.ConnectAsync(IPAddress.Loopback, _port).ConfigureAwait(false);
            var (from, to, hello) = (incoming.GetStream(), outgoing.GetStream(), new byte[CallerOffset + CallerLength]);
            await from.ReadExactlyAsync(hello).ConfigureAwait(false);
            var name = Encoding.UTF8.GetString(hello.AsSpan(CallerOffset));
            var caller = _cluster.Nodes.FirstOrDefault(node => node.Id == name);

            // The node can't act on this part before the rest of the hello arrives.
            await to.WriteAsync(hello).ConfigureAwait(false);
            await Task.WhenAll(PumpAsync(from, to, caller, closed), PumpAsync(to, from, caller, closed))
                .ConfigureAwait(false);
        }
        catch (Exception failure) when (IsClosed(failure))
        {
            // One side has closed its connection, and the other's is closed with it.
        }
    }

    /// <summary>Reads ahead of its writes, so that a delay adds latency and does not add up.</summary>
    private async Task PumpAsync(
        NetworkStream from,
        NetworkStream to,
        TestClusterNode? caller,
        CancellationTokenSource closed
    )
    {
        var chunks = Channel.CreateBounded<(byte[] Bytes, long Received)>(MaxChunks);
        Task[] both = [ReadAsync(), WriteAsync()];
        await Task.WhenAny(both).ConfigureAwait(false);
        await closed.CancelAsync().ConfigureAwait(false);
        await Task.WhenAll(both).ConfigureAwait(false);

        async Task ReadAsync()
        {
            var buffer = new byte[ChunkBytes];
            while (await from.ReadAsync(buffer, closed.Token).ConfigureAwait(false) is > 0 and var length)
            {
                await chunks
                    .Writer.WriteAsync((buffer[..length], Stopwatch.GetTimestamp()), closed.Token)
                    .ConfigureAwait(false);
            }
        }

        async Task WriteAsync()
        {
            await foreach (var (bytes, received) in chunks.Reader.ReadAllAsync(closed.Token).ConfigureAwait(false))
            {
                while (_node.HoldsBack(received) || caller?.HoldsBack(received) == true)
                {
                    _cluster.ThrowIfDisposed();
                    await Task.Delay(_pause, closed.Token).ConfigureAwait(false);
                }

                await to.WriteAsync(bytes, closed.Token).ConfigureAwait(false);
            }
        }
    }
}
