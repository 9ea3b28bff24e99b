using System.Net;
using System.Net.Sockets;

namespace RaftCluster.Node.Consensus.Transport;

/// <summary>A connection to another node: a socket, or what protects it.</summary>
internal sealed class PeerSocket : IDisposable
{
    private readonly Socket _socket;
    private Stream? _protected;

    private PeerSocket(Socket socket) => _socket = socket;

    /// <summary>Whether the other end said goodbye: nothing comes unasked.</summary>
    public bool IsOver => _socket.Poll(0, SelectMode.SelectRead);

    /// <summary>The address of the other end.</summary>
    public EndPoint Remote => _socket.RemoteEndPoint!;

    /// <summary>Connects.</summary>
    /// <param name="to">The other node.</param>
    /// <param name="host">Where it is.</param>
    /// <param name="protection">What protects the connection; null for clear text.</param>
    /// <param name="token">Ends the attempt.</param>
    /// <exception cref="SocketException">Nobody listens there, or can't be reached.</exception>
    /// <exception cref="IOException">Somebody else does.</exception>
    public static async ValueTask<PeerSocket> ConnectAsync(Member to, PeerHost host, IPeerProtection? protection, CancellationToken token)
    {
        var connecting = new PeerSocket(await host.ConnectAsync(token).ConfigureAwait(false));
        try
        {
            if (protection?.Covers(to) == true)
            {
                connecting._protected = await protection.ProtectAsync(
                    new NetworkStream(connecting._socket), to, token).ConfigureAwait(false);
            }

            return connecting;
        }
        catch
        {
            connecting.Dispose();
            throw;
        }
    }

    /// <summary>Sends all of it.</summary>
    public ValueTask SendAsync(ReadOnlyMemory<byte> frame, CancellationToken token) =>
        _protected is null ? SendClearAsync(frame, token) : _protected.WriteAsync(frame, token);

    /// <summary>Receives some; 0 at the end.</summary>
    public ValueTask<int> ReceiveAsync(Memory<byte> into, CancellationToken token) =>
        _protected is null ? _socket.ReceiveAsync(into, token) : _protected.ReadAsync(into, token);

    /// <inheritdoc/>
    public void Dispose()
    {
        // The socket first: a goodbye that waits for room in it would hold up whoever gives the connection up.
        _socket.Dispose();
        _protected?.Dispose();
    }

    private async ValueTask SendClearAsync(ReadOnlyMemory<byte> frame, CancellationToken token)
    {
        while (!frame.IsEmpty)
        {
            frame = frame[await _socket.SendAsync(frame, token).ConfigureAwait(false)..];
        }
    }
}
