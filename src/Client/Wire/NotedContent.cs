using System.Net;

namespace RaftCluster.Client;

/// <summary>
/// A request's body that notes when it begins to go out. Until then the request can't have been applied, so a
/// failure before it is certain. Every write has one, if only an empty one: <see cref="SocketsHttpHandler"/>
/// silently repeats a request without a body when its connection dies, which a write must never be.
/// </summary>
internal sealed class NotedContent(ReadOnlyMemory<byte> body, AttemptTimer timer) : HttpContent
{
    /// <summary>A longer body goes out in parts, each of which tells the timer that the link carries bytes.</summary>
    internal const int PartLength = 16 << 10;

    private volatile bool _begun;

    internal bool Begun => _begun;

    internal ReadOnlyMemory<byte> Bytes => body;

    protected override Task SerializeToStreamAsync(Stream stream, TransportContext? context) =>
        SerializeToStreamAsync(stream, context, CancellationToken.None);

    protected override Task SerializeToStreamAsync(
        Stream stream, TransportContext? context, CancellationToken cancellationToken)
    {
        _begun = true;
        return body.Length <= PartLength
            ? stream.WriteAsync(body, cancellationToken).AsTask()
            : WritePartsAsync(stream, cancellationToken);
    }

    protected override void SerializeToStream(
        Stream stream, TransportContext? context, CancellationToken cancellationToken)
    {
        _begun = true;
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
