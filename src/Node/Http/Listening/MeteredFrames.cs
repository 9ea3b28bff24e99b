using System.Buffers;
using System.IO.Pipelines;
using RaftCluster.Node.Platform.Connections;

namespace RaftCluster.Node.Http.Listening;

/// <summary>
/// Sits between the socket and Kestrel (the server) on an HTTP/2 connection, and charges the memory budget for the
/// headers and bodies that Kestrel has buffered for requests. When the budget is used up, the connection receives
/// nothing until its requests have read some of those bytes. So it blocks only itself, and a request that reads always
/// makes progress.
/// <para>
/// For each of Kestrel's reads, the base class calls <see cref="ReserveAsync"/> (wait for memory), then
/// <see cref="Admit"/> (choose the bytes to pass on), and then <see cref="Count"/> (record what Kestrel has consumed).
/// A read may end anywhere within a frame, so this class tracks the frame boundaries.
/// </para>
/// </summary>
/// <param name="unread">Counts the bytes by request.</param>
/// <param name="refund">Returns the bytes of late frames to the client's flow control window.</param>
internal sealed class MeteredFrames(PipeReader input, UnreadBytes unread, WindowRefund refund, TimeProvider time)
    : MeteredInput(input)
{
    /// <summary>A compressed byte of a header becomes up to 1.6 characters of UTF-16: about 3 bytes.</summary>
    private const int MemoryPerHeaderByte = 3;

    /// <summary>The header of the frame that is arriving, and then the first byte of its payload.</summary>
    private readonly byte[] _frameStart = new byte[Http2FrameHeader.Length + 1];

    // Makes the server skip body frames of requests that ended long ago, for which it would close the connection.
    private readonly LateData _lateData = new(unread, refund, time);

    /// <summary>
    /// How many bytes of the current frame the server has consumed; 0 between frames. It starts negative, so that it
    /// reaches 0 at the end of the preface, the fixed text before a connection's first frame.
    /// </summary>
    private int _arrivedBytes = -Http2FrameHeader.Preface.Length;

    // Stream ids rise, so headers with a higher id than this one start a new request.
    private int _newestStream;
    private volatile bool _isEnding;

    /// <summary>The header of the frame that is arriving, once all of it is in <see cref="_frameStart"/>.</summary>
    private Http2FrameHeader Header => Http2FrameHeader.Read(_frameStart);

    /// <inheritdoc/>
    /// <remarks>The server does this only when the connection ends. So a wait for memory must end too.</remarks>
    public override void CancelPendingRead()
    {
        _isEnding = true;
        base.CancelPendingRead();
        unread.Wake();
    }

    /// <summary>Called before each read: waits until the budget covers the bytes that are still unread.</summary>
    /// <remarks>
    /// It waits only between frames. A frame's request may end during the wait, and <see cref="LateData"/> can hide the
    /// frame only if the server has not seen its header.
    /// </remarks>
    protected override ValueTask ReserveAsync() =>
        unread.IsReserved || _arrivedBytes != 0 ? default : WaitForMemoryAsync();

    protected override ReadOnlySequence<byte> Admit(in ReadOnlySequence<byte> received)
    {
        var restOfFrame = Math.Min(received.Length, BytesToNextFrame(received));
        if (restOfFrame > 0 && !unread.IsReserved)
        {
            // Stop at the end of this frame, so that the next read can wait for memory.
            return received.Slice(0, restOfFrame);
        }

        return received.Slice(0, restOfFrame + _lateData.Hide(received.Slice(restOfFrame), _newestStream));
    }

    /// <summary>Follows the frames in the bytes that the server has consumed, and counts each complete one.</summary>
    protected override void Count(in ReadOnlySequence<byte> consumed, long left)
    {
        foreach (var segment in consumed)
        {
            var rest = segment.Span;
            while (!rest.IsEmpty)
            {
                rest = rest[Consume(rest)..];
            }
        }
    }

    /// <summary>How many bytes are left of the preface, or of the frame that the server has begun to read.</summary>
    private int BytesToNextFrame(in ReadOnlySequence<byte> received)
    {
        if (_arrivedBytes <= 0)
        {
            return -_arrivedBytes;
        }

        // Only complete headers are admitted, so the rest of this one is here.
        if (_arrivedBytes < Http2FrameHeader.Length)
        {
            received.Slice(0, Http2FrameHeader.Length - _arrivedBytes).CopyTo(_frameStart.AsSpan(_arrivedBytes));
        }

        return Header.FrameLength - _arrivedBytes;
    }

    private async ValueTask WaitForMemoryAsync()
    {
        // Reserve returns null on success, and otherwise a task that completes when requests have read some bytes.
        while (unread.Reserve() is { } memoryReleased && !_isEnding)
        {
            await memoryReleased;
        }
    }

    /// <summary>Consumes bytes up to the end of the preface, of a frame's header or of its payload.</summary>
    /// <returns>The number of bytes consumed.</returns>
    private int Consume(ReadOnlySpan<byte> bytes)
    {
        // Where the current part ends, counted like _arrivedBytes from the start of the frame.
        var end = _arrivedBytes switch
        {
            < 0 => 0,
            < Http2FrameHeader.Length => Http2FrameHeader.Length,
            _ => Header.FrameLength,
        };
        var taken = Math.Min(bytes.Length, end - _arrivedBytes);
        // Keep the header and the payload's first byte, which CountFrame needs.
        if (_arrivedBytes is >= 0 and <= Http2FrameHeader.Length)
        {
            bytes[..Math.Min(taken, _frameStart.Length - _arrivedBytes)].CopyTo(_frameStart.AsSpan(_arrivedBytes));
        }

        _arrivedBytes += taken;
        if (_arrivedBytes == Header.FrameLength)
        {
            // Only a complete frame counts: no request could read a part of one, and so free its memory.
            CountFrame();
            _arrivedBytes = 0;
        }

        return taken;
    }

    private void CountFrame()
    {
        var (payloadLength, kind, _, stream) = Header;
        if (kind is Http2FrameKind.Headers or Http2FrameKind.Continuation)
        {
            unread.AddHeaders(
                stream,
                MemoryPerHeaderByte * payloadLength,
                isNew: stream > _newestStream,
                Header.EndsHeaders
            );
            _newestStream = Math.Max(_newestStream, stream);
        }
        else if (kind == Http2FrameKind.Data)
        {
            var padding = Header.IsPadded ? 1 + _frameStart[Http2FrameHeader.Length] : 0;
            unread.AddBody(stream, Math.Max(0, payloadLength - padding));
        }
    }
}
