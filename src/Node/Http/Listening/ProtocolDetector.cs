using System.Buffers;
using System.IO.Pipelines;

namespace RaftCluster.Node.Http.Listening;

/// <summary>The protocol of a connection, as its first bytes reveal it.</summary>
internal enum WireProtocol : byte
{
    /// <summary>None of the others: HTTP/1.1, or the protocol between nodes.</summary>
    Other = 0,

    /// <summary>HTTP/2 without TLS.</summary>
    Http2 = 1,

    /// <summary>TLS, whatever is in it.</summary>
    Tls = 2,
}

/// <summary>Detects a connection's protocol from its first bytes, without consuming them.</summary>
internal static class ProtocolDetector
{
    /// <summary>
    /// The first line of HTTP/2's connection preface (RFC 9113, 3.4). No HTTP/1 request has this verb.
    /// </summary>
    private static ReadOnlySpan<byte> Http2 => "PRI * HTTP/2.0\r\n"u8;

    /// <summary>
    /// The type of a handshake record and the first byte of its version (RFC 8446, 5.1). Between nodes these bytes
    /// would start a frame of 790 bytes or more, and the first frame of a connection is shorter.
    /// </summary>
    private static ReadOnlySpan<byte> Tls => [0x16, 0x03];

    /// <summary>Waits until enough bytes have arrived to tell the protocol.</summary>
    /// <returns>Null when the connection ended without any bytes.</returns>
    public static async ValueTask<WireProtocol?> ReadAsync(PipeReader input, CancellationToken stop)
    {
        while (true)
        {
            var read = await input.ReadAsync(stop);
            var decided = Decide(read.Buffer);
            if (decided is not null || read.IsCompleted)
            {
                // Nothing was examined: the next reader sees the same bytes at once.
                input.AdvanceTo(read.Buffer.Start);
                return decided ?? (read.Buffer.IsEmpty ? null : WireProtocol.Other);
            }

            input.AdvanceTo(read.Buffer.Start, read.Buffer.End);
        }
    }

    /// <summary>
    /// Returns null while the bytes are too few to tell, because they could still become either prefix.
    /// </summary>
    private static WireProtocol? Decide(in ReadOnlySequence<byte> buffer)
    {
        Span<byte> prefix = stackalloc byte[Http2.Length];
        prefix = prefix[..(int)Math.Min(buffer.Length, prefix.Length)];
        buffer.Slice(0, prefix.Length).CopyTo(prefix);
        if (prefix.StartsWith(Http2))
        {
            return WireProtocol.Http2;
        }

        if (prefix.StartsWith(Tls))
        {
            return WireProtocol.Tls;
        }

        if (Http2.StartsWith(prefix) || Tls.StartsWith(prefix))
        {
            return null;
        }

        return WireProtocol.Other;
    }
}
