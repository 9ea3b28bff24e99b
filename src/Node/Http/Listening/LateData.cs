using System.Buffers;
using System.Runtime.InteropServices;
using RaftCluster.Node.Platform.Connections;

namespace RaftCluster.Node.Http.Listening;

/// <summary>
/// Hides from the server those DATA frames of an HTTP/2 connection that arrive long after their request has ended.
/// </summary>
/// <remarks>
/// A client may still be sending a body when its request is rejected, and RFC 9113 (5.1) says to ignore those frames.
/// Kestrel does so only for 5 seconds, and then ends the whole connection with <c>STREAM_CLOSED</c>. A connection that
/// waits for memory can take longer than that.
/// <para>
/// Bytes can't be removed from the server's input. So a late frame gets a kind that HTTP/2 does not define, which every
/// server must skip. But the client has counted it against the connection's flow control window, and the server returns
/// only DATA to that window. So <paramref name="refund"/> returns its length.
/// </para>
/// </remarks>
/// <param name="unread">Knows which requests are still open.</param>
internal sealed class LateData(UnreadBytes unread, WindowRefund refund, TimeProvider time)
{
    /// <summary>
    /// How far one call looks. The server takes no more with one read, and all frames beyond that would be inspected
    /// again for each read.
    /// </summary>
    private const int MaxScanLength = 4 << 10;

    /// <summary>Well below Kestrel's 5 seconds.</summary>
    private static readonly TimeSpan _markInterval = TimeSpan.FromSeconds(2);

    // The newest stream at the last mark. Later streams are too young to be forgotten, and are left to the server,
    // which frees a stream sooner if it sees its last frame.
    private int _markedStream;
    private long _markedAt = time.GetTimestamp();

    /// <summary>Changes the kind of each late frame, in place.</summary>
    /// <param name="frames">What the server is about to read. It begins with a frame.</param>
    /// <param name="newestStream">The newest stream that the server has read before.</param>
    /// <returns>
    /// How many of the bytes the server may read: those of the inspected frames. That leaves out an incomplete header,
    /// whose frame may be late too.
    /// </returns>
    public long Hide(ReadOnlySequence<byte> frames, int newestStream)
    {
        if (time.GetElapsedTime(_markedAt) >= _markInterval)
        {
            _markedStream = newestStream;
            _markedAt = time.GetTimestamp();
        }

        var inspected = 0L;
        while (frames.Length >= Http2FrameHeader.Length && inspected < MaxScanLength)
        {
            var header = Http2FrameHeader.Read(frames);
            if (header.Kind == Http2FrameKind.Data && IsLate(header.Stream))
            {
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
    private bool IsLate(int stream) => stream <= _markedStream && int.IsOddInteger(stream) && !unread.IsOpen(stream);
}
