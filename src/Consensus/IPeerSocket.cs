using System.Net;

namespace RaftCluster.Node.Consensus;

/// <summary>The caller's end of a connection to another node. A simulation has one in memory.</summary>
internal interface IPeerSocket : IDisposable
{
    /// <summary>Whether the other end has closed the connection.</summary>
    bool IsClosedByPeer { get; }

    EndPoint Remote { get; }

    /// <summary>
    /// Runs the TLS handshake, in which the other end must prove that it is the member <paramref name="to"/>. All later
    /// traffic is encrypted.
    /// </summary>
    /// <exception cref="IOException">The other end is not that node.</exception>
    ValueTask ProtectAsync(Member to, IPeerProtection protection, CancellationToken token);

    ValueTask SendAsync(ReadOnlyMemory<byte> frame, CancellationToken token);

    /// <summary>Receives the bytes that are available. Returns 0 when the connection has ended.</summary>
    ValueTask<int> ReceiveAsync(Memory<byte> into, CancellationToken token);
}
