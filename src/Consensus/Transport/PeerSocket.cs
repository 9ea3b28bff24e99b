using System.Net;
using System.Net.Sockets;

namespace RaftCluster.Node.Consensus.Transport;

/// <summary>A connection to another node: a socket, optionally wrapped in a secure stream.</summary>
internal sealed class PeerSocket : IPeerSocket
{
    private readonly Socket _socket;
    private readonly Stream _plain;
    private Stream? _protected;

    private PeerSocket(Socket socket, bool hasOwnThread = false)
    {
        _socket = socket;
        _plain = (hasOwnThread ? SocketStream.TryStart(socket) : null) ?? (Stream)new NetworkStream(socket);
    }

    /// <summary>
    /// Whether the other end has closed the connection. It never sends unrequested data, so a readable socket means
    /// that.
    /// </summary>
    public bool IsClosedByPeer => _socket.Poll(microSeconds: 0, SelectMode.SelectRead);

    public EndPoint Remote => _socket.RemoteEndPoint!;

    /// <summary>Connects.</summary>
    /// <param name="hasOwnThread">Whether the responses arrive on a <see cref="SocketStream"/>'s thread.</param>
    /// <exception cref="SocketException">No process listens there, or the host is unreachable.</exception>
    public static async ValueTask<IPeerSocket> ConnectAsync(
        PeerHost host,
        bool hasOwnThread,
        CancellationToken token
    ) =>
        host.Simulated is { } connect
            ? await connect(token)
            : new PeerSocket(await host.ConnectAsync(token), hasOwnThread);

    /// <inheritdoc cref="PeerHost.ConnectToOwnAddressAsync"/>
    public static async ValueTask<IPeerSocket> ConnectToOwnAddressAsync(PeerHost host, CancellationToken token) =>
        host.Simulated is { } connect
            ? await connect(token)
            : new PeerSocket(await host.ConnectToOwnAddressAsync(token));

    public async ValueTask ProtectAsync(Member to, IPeerProtection protection, CancellationToken token) =>
        _protected = await protection.ProtectAsync(_plain, to, token);

    public ValueTask SendAsync(ReadOnlyMemory<byte> frame, CancellationToken token) =>
        (_protected ?? _plain).WriteAsync(frame, token);

    public ValueTask<int> ReceiveAsync(Memory<byte> into, CancellationToken token) =>
        (_protected ?? _plain).ReadAsync(into, token);

    public void Dispose()
    {
        // Close the socket first. Otherwise a closing message that waits for buffer space would block the caller.
        _socket.Dispose();
        _protected?.Dispose();
        _plain.Dispose();
    }
}
