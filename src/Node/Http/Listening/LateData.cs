using System.Buffers;
using System.Runtime.InteropServices;
using RaftCluster.Node.Platform.Connections;

namespace RaftCluster.Node.Http.Listening;

/// <summary>
/// Works around a limit of Kestrel (the server): keeps it from closing an HTTP/2 connection when a part of a request's
/// body (a DATA frame) arrives long after that request has ended. The connection's input filter calls
/// <see cref="Hide"/> on the received bytes before each of Kestrel's reads.
/// </summary>
/// <remarks>
/// Example: a client uploads a large body, and the node rejects the request at once. The rest of the body is already on
/// its way, and the connection stops reading for 10 seconds because memory is short. RFC 9113 (5.1) says to ignore
/// those frames. But Kestrel forgets an ended request after 5 seconds. It then closes the connection with
/// <c>STREAM_CLOSED</c>, which fails all other requests on it.
/// <para>
/// Bytes can't be removed from Kestrel's input. So the type byte of a late frame is overwritten with a type that HTTP/2
/// does not define, which every server must skip.
/// </para>
/// </remarks>
/// <param name="unread">Knows which streams (requests) are still open.</param>
/// <param name="refund">
/// Tells the client that it may send that many more bytes (flow control). Kestrel does that only for DATA frames, so
/// without this the client would soon stop sending.
/// </param>
internal sealed class LateData(UnreadBytes unread, WindowRefund refund, TimeProvider time)
{
    /// <summary>
    /// How many bytes one call inspects. Kestrel consumes no more in one read, so any further frames would be inspected
    /// again for each read.
    /// </summary>
    private const int MaxScanLength = 4 << 10;

    /// <summary>
    /// How often <c>_newestOldStream</c> advances. A stream counts as old after at most this time, which is well below
    /// Kestrel's 5 seconds.
    /// </summary>
    private static readonly TimeSpan _agingInterval = TimeSpan.FromSeconds(2);

    // Stream ids rise, and those up to this one count as old. Only old streams have frames hidden. Kestrel still
    // remembers the younger ones, and frees such a stream sooner if it sees its last frame.
    private int _newestOldStream;
    private long _lastAgedAt = time.GetTimestamp();

    /// <summary>Changes the kind of each late frame, in place.</summary>
    /// <param name="frames">What the server is about to read. It begins with a frame.</param>
    /// <param name="newestStream">The highest stream id that the server has seen so far.</param>
    /// <returns>
    /// How many of the bytes the server may read: those of the inspected frames. That leaves out an incomplete header,
    /// whose frame may be late too.
    /// </returns>
    public long Hide(ReadOnlySequence<byte> frames, int newestStream)
    {
        if (time.GetElapsedTime(_lastAgedAt) >= _agingInterval)
        {
            _newestOldStream = newestStream;
            _lastAgedAt = time.GetTimestamp();
        }

        var inspected = 0L;
        while (frames.Length >= Http2FrameHeader.Length && inspected < MaxScanLength)
        {
            var header = Http2FrameHeader.Read(frames);
            if (header.Kind == Http2FrameKind.Data && IsLate(header.Stream))
            {
                // The input is read-only only by its type: this writes into the connection's receive buffer.
                var kind = MemoryMarshal.AsMemory(frames.Slice(Http2FrameHeader.KindOffset).First);
                kind.Span[0] = (byte)Http2FrameKind.Undefined;
                refund.Add(header.PayloadLength);
            }

            var arrived = Math.Min(frames.Length, header.FrameLength);
            frames = frames.Slice(arrived);
            inspected += arrived;
        }

        return inspected;
    }

    // Only odd streams are requests. Data on any other is an error, which the server reports.
    private bool IsLate(int stream) => stream <= _newestOldStream && int.IsOddInteger(stream) && !unread.IsOpen(stream);
}
