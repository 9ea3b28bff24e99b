using System.Buffers;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;
using RaftCluster.Node.Platform.Connections;

namespace RaftCluster.Node.Http.Listening;

/// <summary>
/// Passes a client's bytes to the server, and charges a memory budget for those that the server buffers before a
/// request reads them. The server itself limits them only per connection, not in total.
/// </summary>
internal abstract class MeteredInput(PipeReader input) : PipeReader
{
    // What the last read returned. AdvanceTo needs it to tell the consumed bytes from the remaining ones.
    private ReadOnlySequence<byte> _buffer;

    /// <summary>The connection middleware that installs the meter.</summary>
    /// <param name="isHttp2">Whether a connection without TLS speaks HTTP/2.</param>
    public static ConnectionDelegate Before(ConnectionDelegate next, bool isHttp2, TimeProvider time) =>
        connection =>
        {
            var tls = connection.Features.Get<ITlsApplicationProtocolFeature>();
            var tracked = connection.Features.Get<TrackedConnection>()!;
            var transport = connection.Transport;
            // With TLS, the handshake has chosen the protocol.
            var speaksHttp2 = tls?.ApplicationProtocol.Span.SequenceEqual("h2"u8) ?? isHttp2;
            // HTTP/2 is charged for the unread bytes of each request, and HTTP/1.1 for long request lines and headers.
            MeteredInput metered = speaksHttp2
                ? new MeteredFrames(
                    transport.Input,
                    tracked.CountUnread(),
                    connection.Features.Get<WindowRefund>()!,
                    time
                )
                : new MeteredHeads(new MissingLengthReader(transport.Input), tracked);
            connection.Transport = new DuplexPipe(metered, transport.Output);
            return next(connection);
        };

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public override async ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
    {
        await ReserveAsync();
        while (true)
        {
            var result = await input.ReadAsync(cancellationToken);
            _buffer = result.IsCompleted ? result.Buffer : Admit(result.Buffer);
            if (!_buffer.IsEmpty || result.IsCanceled || result.IsCompleted)
            {
                return new ReadResult(_buffer, result.IsCanceled, result.IsCompleted);
            }

            input.AdvanceTo(result.Buffer.Start, result.Buffer.End);
        }
    }

    public override bool TryRead(out ReadResult result)
    {
        var hasRead = input.TryRead(out result);
        _buffer = result.Buffer;
        return hasRead;
    }

    public override void AdvanceTo(SequencePosition consumed) => AdvanceTo(consumed, consumed);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined)
    {
        var taken = _buffer.Slice(_buffer.Start, consumed);
        Count(taken, _buffer.Length - taken.Length);
        input.AdvanceTo(consumed, examined);
    }

    public override void CancelPendingRead() => input.CancelPendingRead();

    public override void Complete(Exception? exception = null) => input.Complete(exception);

    /// <summary>Reserves memory for what the server has buffered so far, before it receives more.</summary>
    protected abstract ValueTask ReserveAsync();

    /// <summary>Returns the first of the received bytes that the server may read now; none to wait for more.</summary>
    protected virtual ReadOnlySequence<byte> Admit(in ReadOnlySequence<byte> received) => received;

    /// <summary>
    /// Records that the server has consumed some bytes, and left <paramref name="left"/> more for its next read.
    /// </summary>
    protected abstract void Count(in ReadOnlySequence<byte> consumed, long left);
}
