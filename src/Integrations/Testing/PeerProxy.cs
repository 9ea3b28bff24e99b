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

    private readonly int _port;
    private readonly HoldsBack _holdsBack;
    private readonly TcpListener _listener;

    private PeerProxy(int port, HoldsBack holdsBack)
    {
        (_port, _holdsBack) = (port, holdsBack);
        _listener = new TcpListener(IPAddress.Parse(Host), port);
    }

    /// <summary>Whether data must still wait, in either direction of a connection.</summary>
    /// <param name="caller">The name of the node that has opened the connection.</param>
    /// <param name="received">The timestamp at which the proxy has received the data.</param>
    internal delegate bool HoldsBack(string caller, long received);

    internal static PeerProxy Start(int port, HoldsBack holdsBack)
    {
        var proxy = new PeerProxy(port, holdsBack);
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
            var caller = Encoding.UTF8.GetString(hello.AsSpan(CallerOffset));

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

    /// <summary>
    /// Carries one direction. It reads ahead of its writes, so that a delay adds latency and does not add up. When the
    /// sender closes, it delivers what it has read, and only then closes both directions.
    /// </summary>
    private async Task PumpAsync(NetworkStream from, NetworkStream to, string caller, CancellationTokenSource closed)
    {
        var chunks = Channel.CreateBounded<(byte[] Bytes, long Received)>(MaxChunks);
        var reading = ReadAsync();
        try
        {
            await WriteAsync().ConfigureAwait(false);
            await closed.CancelAsync().ConfigureAwait(false);
        }
        finally
        {
            // A failed write ends only this direction, because the other may still hold the receiver's last data.
            _ = chunks.Writer.TryComplete();
            await reading.ConfigureAwait(false);
        }

        async Task ReadAsync()
        {
            var buffer = new byte[ChunkBytes];
            try
            {
                while (await from.ReadAsync(buffer, closed.Token).ConfigureAwait(false) is > 0 and var length)
                {
                    await chunks
                        .Writer.WriteAsync((buffer[..length], Stopwatch.GetTimestamp()), closed.Token)
                        .ConfigureAwait(false);
                }
            }
            finally
            {
                _ = chunks.Writer.TryComplete();
            }
        }

        async Task WriteAsync()
        {
            await foreach (var (bytes, received) in chunks.Reader.ReadAllAsync(closed.Token).ConfigureAwait(false))
            {
                while (_holdsBack(caller, received))
                {
                    await Task.Delay(_pause, closed.Token).ConfigureAwait(false);
                }

                await to.WriteAsync(bytes, closed.Token).ConfigureAwait(false);
            }
        }
    }
}
