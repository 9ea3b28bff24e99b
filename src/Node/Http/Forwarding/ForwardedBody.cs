using System.Net;

namespace RaftCluster.Node.Http;

/// <summary>
/// The body of a forwarded write, which records when sending starts. Before that the leader can't have acted on the
/// request, so a failure has certainly changed nothing. A write without a body gets an empty one, so that its start is
/// recorded too.
/// </summary>
internal sealed class ForwardedBody(ReadOnlyMemory<byte> body) : HttpContent
{
    private volatile bool _hasStarted;

    public bool HasStarted => _hasStarted;

    protected override Task SerializeToStreamAsync(Stream stream, TransportContext? context) =>
        SerializeToStreamAsync(stream, context, CancellationToken.None);

    protected override Task SerializeToStreamAsync(
        Stream stream,
        TransportContext? context,
        CancellationToken cancellationToken
    )
    {
        _hasStarted = true;
        return body.IsEmpty ? Task.CompletedTask : stream.WriteAsync(body, cancellationToken).AsTask();
    }

    protected override bool TryComputeLength(out long length)
    {
        length = body.Length;
        return true;
    }
}
