using System.Buffers;
using System.Buffers.Binary;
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
/// </remarks>
/// <param name="unread">Knows the open requests.</param>
/// <param name="refund">Returns the hidden bytes to the client's flow control window.</param>
/// <param name="time">The node's clock.</param>
internal sealed class LateData(UnreadBytes unread, WindowRefund refund, TimeProvider time)
{
    // The header of a frame is payload length:u24, kind:u8, flags:u8, a reserved bit and stream id:u31.
    private const int HeaderLength = 9;
    private const int KindOffset = 3;
    private const int StreamOffset = 5;
    private const byte Data = 0;

    /// <summary>A kind of frame that HTTP/2 does not define, and that the server must therefore ignore.</summary>
    private const byte Undefined = 0xFF;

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
    /// How many of the bytes the server may read: all but an incomplete header at the end, whose frame may be late too.
    /// </returns>
    public long Hide(ReadOnlySequence<byte> frames, int newestStream)
    {
        if (time.GetElapsedTime(_markedAt) >= _markInterval)
        {
            _markedStream = newestStream;
            _markedAt = time.GetTimestamp();
        }

        var length = frames.Length;
        Span<byte> header = stackalloc byte[HeaderLength];
        while (frames.Length >= HeaderLength)
        {
            frames.Slice(0, HeaderLength).CopyTo(header);
            var payloadLength = BinaryPrimitives.ReadInt32BigEndian(header) >>> 8;
            var stream = BinaryPrimitives.ReadInt32BigEndian(header[StreamOffset..]) & int.MaxValue;
            if (header[KindOffset] == Data && IsLate(stream))
            {
                MemoryMarshal.AsMemory(frames.Slice(KindOffset).First).Span[0] = Undefined;
                refund.Add(payloadLength);
            }

            frames = frames.Slice(Math.Min(frames.Length, HeaderLength + payloadLength));
        }

        return length - frames.Length;
    }

    // Only odd streams are requests. Data on any other is an error, which the server reports.
    private bool IsLate(int stream) => stream <= _markedStream && int.IsOddInteger(stream) && !unread.IsOpen(stream);
}
