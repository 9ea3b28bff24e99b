using System.Globalization;
using System.IO.Pipelines;
using System.Text;
using System.Text.Unicode;
using RaftCluster.Shared;

namespace RaftCluster.Node.Http;

/// <summary>
/// Writes a chunked HTTP/1.1 body with a trailer (RFC 9112, 7.1). Kestrel sends trailers only in HTTP/2. If a response
/// declares itself as chunked, Kestrel sends its bytes unchanged, so this stream can do the framing.
/// </summary>
internal sealed class ChunkedBody(PipeWriter body) : SequentialStream
{
    // Eight hexadecimal digits at most, and two ends of lines.
    private const int FramingBytes = 12;

    public override bool CanWrite => true;

    public override async ValueTask WriteAsync(
        ReadOnlyMemory<byte> buffer,
        CancellationToken cancellationToken = default
    )
    {
        // A chunk of length 0 would end the body.
        if (buffer.IsEmpty)
        {
            return;
        }

        // One buffer and one flush, because the server would send each of several writes separately, in small blocks.
        var chunk = body.GetSpan(buffer.Length + FramingBytes);
        _ = Utf8.TryWrite(
            chunk,
            CultureInfo.InvariantCulture,
            $"{buffer.Length:x}\r\n{buffer.Span}\r\n",
            out var length
        );
        body.Advance(length);
        await body.FlushAsync(cancellationToken);
    }

    /// <summary>Ends the body with a trailer.</summary>
    public async ValueTask EndAsync(string field, string value, CancellationToken cancellationToken) =>
        await body.WriteAsync(Encoding.ASCII.GetBytes($"0\r\n{field}: {value}\r\n\r\n"), cancellationToken);

    public override Task FlushAsync(CancellationToken cancellationToken) => body.FlushAsync(cancellationToken).AsTask();

    public override void Flush() => throw new NotSupportedException();
}
