using System.Buffers;
using System.Buffers.Binary;

namespace RaftCluster.Node.Http.Listening;

/// <summary>The kinds of HTTP/2 frames that the listener's filters handle.</summary>
internal enum Http2FrameKind : byte
{
    /// <summary>A part of a body.</summary>
    Data = 0,

    /// <summary>The header fields that begin a request, or its trailers.</summary>
    Headers = 1,

    /// <summary>Lets the other side send more.</summary>
    WindowUpdate = 8,

    /// <summary>Header fields that did not fit in the frame before.</summary>
    Continuation = 9,

    /// <summary>A kind that HTTP/2 does not define, and that a server must therefore ignore.</summary>
    Undefined = 0xFF,
}

/// <summary>
/// The header of an HTTP/2 frame (RFC 9113, 4.1): payload length:u24, kind:u8, flags:u8, a reserved bit and stream
/// id:u31. Each request has its own stream, and stream 0 is the connection.
/// </summary>
internal readonly record struct Http2FrameHeader(int PayloadLength, Http2FrameKind Kind, byte Flags, int Stream)
{
    /// <summary>The length of a header, in bytes.</summary>
    public const int Length = 9;

    public const int KindOffset = 3;

    private const int FlagsOffset = 4;
    private const int StreamOffset = 5;
    private const byte EndHeadersFlag = 4;
    private const byte PaddedFlag = 8;

    /// <summary>What a client sends before its first frame.</summary>
    public static ReadOnlySpan<byte> Preface => "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8;

    /// <summary>The length of the header and the payload together.</summary>
    public int FrameLength => Length + PayloadLength;

    /// <summary>Whether the first byte of the payload is the length of the padding at its end.</summary>
    public bool IsPadded => (Flags & PaddedFlag) != 0;

    public bool EndsHeaders => (Flags & EndHeadersFlag) != 0;

    /// <summary>Reads the header at the start of at least <see cref="Length"/> bytes.</summary>
    public static Http2FrameHeader Read(ReadOnlySpan<byte> bytes) =>
        new(
            BinaryPrimitives.ReadInt32BigEndian(bytes) >>> 8,
            (Http2FrameKind)bytes[KindOffset],
            bytes[FlagsOffset],
            BinaryPrimitives.ReadInt32BigEndian(bytes[StreamOffset..]) & int.MaxValue
        );

    /// <inheritdoc cref="Read(ReadOnlySpan{byte})"/>
    public static Http2FrameHeader Read(in ReadOnlySequence<byte> bytes)
    {
        Span<byte> header = stackalloc byte[Length];
        bytes.Slice(0, Length).CopyTo(header);
        return Read(header);
    }

    /// <summary>Writes the header into the first <see cref="Length"/> bytes.</summary>
    public void WriteTo(Span<byte> bytes)
    {
        BinaryPrimitives.WriteInt32BigEndian(bytes, (PayloadLength << 8) | (byte)Kind);
        bytes[FlagsOffset] = Flags;
        BinaryPrimitives.WriteInt32BigEndian(bytes[StreamOffset..], Stream);
    }
}
