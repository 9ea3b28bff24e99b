using System.Buffers;
using System.IO.Pipelines;
using System.Text;
using Microsoft.AspNetCore.Connections;

namespace RaftCluster.Node.Http.Listening;

/// <summary>
/// Filters an HTTP/2 client's bytes, and removes a scheme from <c>:authority</c>. Clients of etcd 3.4 put a URL with
/// <c>http://</c> there when they query one server's status. etcd accepts that, but Kestrel would reset the stream.
/// </summary>
/// <remarks>
/// It has two modes. At first it copies complete frames from the input into a buffer, repairs the HEADERS frames among
/// them, and lets the server read from that buffer. If the first request needs no repair, it switches to passing the
/// input through unchanged, once the server has consumed the buffer.
/// </remarks>
/// <param name="input">What the client sends.</param>
internal sealed class AuthorityReader(PipeReader input) : PipeReader
{
    /// <summary>The default limit of HTTP/2 for a frame's payload.</summary>
    private const int MaxPayloadLength = 16 << 10;

    /// <summary>Frames that were inspected, and not yet consumed.</summary>
    private readonly ArrayBufferWriter<byte> _frames = new();

    // What the last read returned to the server, and how many bytes of _frames the server has consumed.
    private ReadOnlySequence<byte> _lastBuffer;
    private int _consumed;

    // Whether the server has examined all buffered frames, so that its next read must wait for new ones.
    private bool _isExamined = true;
    private bool _hasPreface;

    // Whether some request had a scheme in its authority, so that all later ones are inspected too.
    private bool _hasSeenScheme;

    /// <summary>Whether the last read returned <see cref="_frames"/> rather than the input's buffer.</summary>
    private bool _lastReadWasBuffered;

    /// <summary>Whether nothing needs inspecting any more, so that all bytes pass through unchanged.</summary>
    private bool _isPassThrough;

    /// <summary>Whether the client has closed. Reads that only drain the buffer report that too.</summary>
    private bool _isCompleted;

    private bool IsBufferEmpty => _consumed == _frames.WrittenCount;

    /// <summary>The connection middleware that installs the reader.</summary>
    public static ConnectionDelegate Before(ConnectionDelegate next) =>
        connection =>
        {
            connection.Transport = new DuplexPipe(
                new AuthorityReader(connection.Transport.Input),
                connection.Transport.Output
            );
            return next(connection);
        };

    /// <inheritdoc/>
    public override ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
    {
        _lastReadWasBuffered = !_isPassThrough || !IsBufferEmpty;
        return _lastReadWasBuffered ? ReadFramesAsync(cancellationToken) : input.ReadAsync(cancellationToken);
    }

    /// <inheritdoc/>
    public override bool TryRead(out ReadResult result)
    {
        _lastReadWasBuffered = !_isPassThrough || !IsBufferEmpty;
        if (!_lastReadWasBuffered)
        {
            return input.TryRead(out result);
        }

        if (!_isExamined)
        {
            result = CurrentResult(isCanceled: false);
            return true;
        }

        if (!input.TryRead(out result))
        {
            return false;
        }

        BufferFrames(result);
        var hasNew = !_isExamined || result.IsCanceled || result.IsCompleted;
        result = CurrentResult(result.IsCanceled);
        return hasNew;
    }

    /// <inheritdoc/>
    public override void AdvanceTo(SequencePosition consumed) => AdvanceTo(consumed, consumed);

    /// <inheritdoc/>
    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined)
    {
        if (!_lastReadWasBuffered)
        {
            input.AdvanceTo(consumed, examined);
            return;
        }

        _isExamined = _lastBuffer.Slice(examined).IsEmpty;
        _consumed += (int)_lastBuffer.Slice(_lastBuffer.Start, consumed).Length;

        // Start the buffer anew. The reader may leave an incomplete header each time, which moves to the front.
        if (_frames.WrittenCount - _consumed < Http2FrameHeader.Length)
        {
            var rest = _frames.WrittenSpan[_consumed..].ToArray();
            _frames.ResetWrittenCount();
            _frames.Write(rest);
            _consumed = 0;
        }
    }

    /// <inheritdoc/>
    public override void CancelPendingRead() => input.CancelPendingRead();

    /// <inheritdoc/>
    public override void Complete(Exception? exception = null) => input.Complete(exception);

    private async ValueTask<ReadResult> ReadFramesAsync(CancellationToken stop)
    {
        var isCanceled = false;
        while (_isExamined && !isCanceled && !_isCompleted)
        {
            var read = await input.ReadAsync(stop);
            BufferFrames(read);
            isCanceled = read.IsCanceled;
        }

        return CurrentResult(isCanceled);
    }

    private ReadResult CurrentResult(bool isCanceled)
    {
        _lastBuffer = new ReadOnlySequence<byte>(_frames.WrittenMemory[_consumed..]);
        return new ReadResult(_lastBuffer, isCanceled, _isCompleted);
    }

    /// <summary>Moves the complete frames from the input to <see cref="_frames"/>.</summary>
    private void BufferFrames(in ReadResult read)
    {
        _isCompleted = read.IsCompleted;
        var rest = read.Buffer;
        while (!_isPassThrough && TryBufferFrame(ref rest))
        {
            _isExamined = false;
        }

        if ((_isPassThrough || read.IsCompleted) && !rest.IsEmpty)
        {
            // Buffer the rest too, so that it does not overtake the inspected frames.
            foreach (var segment in rest)
            {
                _frames.Write(segment.Span);
            }

            rest = rest.Slice(rest.End);
            _isExamined = false;
        }

        input.AdvanceTo(rest.Start, read.Buffer.End);
    }

    /// <summary>
    /// Moves the connection's preface, or one frame, to <see cref="_frames"/>. False if it has not arrived completely,
    /// or if this reader has switched to passing bytes through.
    /// </summary>
    private bool TryBufferFrame(ref ReadOnlySequence<byte> rest)
    {
        if (!_hasPreface)
        {
            return TryBufferPreface(ref rest);
        }

        if (rest.Length < Http2FrameHeader.Length)
        {
            return false;
        }

        var header = Http2FrameHeader.Read(rest);

        // The server rejects a longer frame by its header. Waiting for its end could take any amount of memory.
        _isPassThrough = header.PayloadLength > MaxPayloadLength;
        if (_isPassThrough || rest.Length < header.FrameLength)
        {
            return false;
        }

        var frame = rest.Slice(0, header.FrameLength);
        if (header.Kind == Http2FrameKind.Headers)
        {
            BufferHeadersFrame(frame.ToArray());
        }
        else
        {
            foreach (var segment in frame)
            {
                _frames.Write(segment.Span);
            }
        }

        rest = rest.Slice(frame.End);
        return true;
    }

    private bool TryBufferPreface(ref ReadOnlySequence<byte> rest)
    {
        Span<byte> firstBytes = stackalloc byte[(int)Math.Min(rest.Length, Http2FrameHeader.Preface.Length)];
        rest.Slice(0, firstBytes.Length).CopyTo(firstBytes);
        // A client that does not start with the preface does not speak HTTP/2.
        _isPassThrough = !Http2FrameHeader.Preface.StartsWith(firstBytes);
        _hasPreface = firstBytes.Length == Http2FrameHeader.Preface.Length;
        if (_isPassThrough || !_hasPreface)
        {
            return false;
        }

        _frames.Write(firstBytes);
        rest = rest.Slice(firstBytes.Length);
        return true;
    }

    private void BufferHeadersFrame(byte[] frame)
    {
        var repaired = WithoutScheme(frame);
        _hasSeenScheme |= repaired is not null;
        // A client whose first request has a plain host name will keep sending one.
        _isPassThrough = !_hasSeenScheme;
        _frames.Write(repaired ?? frame);
    }

    /// <summary>
    /// Returns the HEADERS frame with the scheme removed from its authority; null if there is none to remove.
    /// </summary>
    private static byte[]? WithoutScheme(byte[] frame)
    {
        // The header fields follow the length of the padding (1 byte) and the priority (5 bytes), if those are present.
        var header = Http2FrameHeader.Read(frame);
        var padLengthBytes = header.IsPadded ? 1 : 0;
        var priorityBytes = header.HasPriority ? 5 : 0;
        var begin = Http2FrameHeader.Length + padLengthBytes + priorityBytes;
        if (begin > frame.Length || AuthorityField.Find(frame.AsSpan(begin)) is not { } field)
        {
            return null;
        }

        var scheme = field.Value.IndexOf("://", StringComparison.Ordinal);
        // The new value is written with a length prefix of one byte, which holds at most 126.
        if (scheme < 0 || field.Value[(scheme + 3)..].TrimEnd('/') is not { Length: <= 126 } name)
        {
            return null;
        }

        // Replace the value and its length prefix, which field.At spans. Then correct the payload's length.
        byte[] changed =
        [
            .. frame.AsSpan(0, begin + field.At.Start.Value),
            (byte)name.Length,
            .. Encoding.ASCII.GetBytes(name),
            .. frame.AsSpan(begin + field.At.End.Value),
        ];
        (header with { PayloadLength = changed.Length - Http2FrameHeader.Length }).WriteTo(changed);
        return changed;
    }
}
