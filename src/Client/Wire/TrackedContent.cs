using System.Net;

namespace RaftCluster.Client;

/// <summary>
/// A request body that records when sending starts. A request that fails before then was certainly not applied. Every
/// write has a body, even if empty, because <see cref="SocketsHttpHandler"/> silently retries a request without one
/// when its connection dies.
/// </summary>
internal sealed class TrackedContent(ReadOnlyMemory<byte> body, AttemptTimer timer) : HttpContent
{
    /// <summary>
    /// A longer body is sent in chunks. Each reports progress to the timer, so that a slow upload is not mistaken for a
    /// node that hangs. The timer is given the length of the complete body, not that of the chunk.
    /// </summary>
    internal const int PartLength = 16 << 10;

    private volatile bool _hasStarted;

    internal bool HasStarted => _hasStarted;

    internal ReadOnlyMemory<byte> Bytes => body;

    protected override Task SerializeToStreamAsync(Stream stream, TransportContext? context) =>
        SerializeToStreamAsync(stream, context, CancellationToken.None);

    protected override Task SerializeToStreamAsync(
        Stream stream,
        TransportContext? context,
        CancellationToken cancellationToken
    )
    {
        _hasStarted = true;
        return body.Length <= PartLength
            ? stream.WriteAsync(body, cancellationToken).AsTask()
            : WritePartsAsync(stream, cancellationToken);
    }

    protected override void SerializeToStream(
        Stream stream,
        TransportContext? context,
        CancellationToken cancellationToken
    )
    {
        _hasStarted = true;
        for (var at = 0; at < body.Length; at += PartLength)
        {
            stream.Write(PartAt(at).Span);
            timer.Sent(body.Length);
        }
    }

    protected override bool TryComputeLength(out long length)
    {
        length = body.Length;
        return true;
    }

    private async Task WritePartsAsync(Stream stream, CancellationToken cancellationToken)
    {
        for (var at = 0; at < body.Length; at += PartLength)
        {
            await stream.WriteAsync(PartAt(at), cancellationToken).ConfigureAwait(false);
            timer.Sent(body.Length);
        }
    }

    private ReadOnlyMemory<byte> PartAt(int at) => body.Slice(at, Math.Min(PartLength, body.Length - at));
}
