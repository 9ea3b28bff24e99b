using System.Net;
using System.Net.Sockets;

namespace RaftCluster.Node.Consensus.Transport;

/// <summary>A connection to another node: a socket, optionally wrapped in a secure stream.</summary>
internal sealed class PeerSocket : IPeerSocket
{
    private readonly Socket _socket;
    private Stream? _protected;

    private PeerSocket(Socket socket) => _socket = socket;

    /// <summary>
    /// Whether the other end has closed the connection. It never sends unrequested data, so a readable socket means
    /// that.
    /// </summary>
    public bool IsClosedByPeer => _socket.Poll(microSeconds: 0, SelectMode.SelectRead);

    public EndPoint Remote => _socket.RemoteEndPoint!;

    /// <summary>Connects.</summary>
    /// <exception cref="SocketException">No process listens there, or the host is unreachable.</exception>
    public static async ValueTask<IPeerSocket> ConnectAsync(PeerHost host, CancellationToken token) =>
        host.Simulated is { } connect ? await connect(token) : new PeerSocket(await host.ConnectAsync(token));

    /// <inheritdoc cref="PeerHost.ConnectToOwnAddressAsync"/>
    public static async ValueTask<IPeerSocket> ConnectToOwnAddressAsync(PeerHost host, CancellationToken token) =>
        host.Simulated is { } connect
            ? await connect(token)
            : new PeerSocket(await host.ConnectToOwnAddressAsync(token));

    public async ValueTask ProtectAsync(Member to, IPeerProtection protection, CancellationToken token) =>
        _protected = await protection.ProtectAsync(new NetworkStream(_socket), to, token);

    public ValueTask SendAsync(ReadOnlyMemory<byte> frame, CancellationToken token) =>
        _protected is null ? SendClearAsync(frame, token) : _protected.WriteAsync(frame, token);

    public ValueTask<int> ReceiveAsync(Memory<byte> into, CancellationToken token) =>
        _protected is null ? _socket.ReceiveAsync(into, token) : _protected.ReadAsync(into, token);

    public void Dispose()
    {
        // Close the socket first. Otherwise a closing message that waits for buffer space would block the caller.
        _socket.Dispose();
        _protected?.Dispose();
    }

    private async ValueTask SendClearAsync(ReadOnlyMemory<byte> frame, CancellationToken token)
    {
        while (!frame.IsEmpty)
        {
            frame = frame[await _socket.SendAsync(frame, token)..];
        }
    }
}
