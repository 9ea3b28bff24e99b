using System.Buffers;
using System.IO.Pipelines;
using System.Text;

namespace RaftCluster.Node.Http.Listening;

/// <summary>
/// Adds <c>Content-Length: 0</c> to a PUT or POST of HTTP/1.0 that has no length, which Kestrel would reject. By
/// default, nginx forwards a request without a body in that form. Such a request is the only one of its connection.
/// </summary>
internal sealed class MissingLengthReader(PipeReader input) : PipeReader
{
    /// <summary>A longer head passes unchanged, because no budget counts it yet.</summary>
    private const int MaxHeadLength = 8 << 10;

    // Where reads go once the first request was inspected: the input, or an amended copy of the head. Null before.
    private PipeReader? _inspected;

    private PipeReader Source => _inspected ?? input;

    public override ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default) =>
        _inspected?.ReadAsync(cancellationToken) ?? InspectAsync(cancellationToken);

    public override bool TryRead(out ReadResult result) => Source.TryRead(out result);

    public override void AdvanceTo(SequencePosition consumed) => Source.AdvanceTo(consumed);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined) =>
        Source.AdvanceTo(consumed, examined);

    public override void CancelPendingRead() => Source.CancelPendingRead();

    public override void Complete(Exception? exception = null) => input.Complete(exception);

    /// <summary>
    /// Reads until it knows whether the first head (request line and headers) needs a length. If so, all further reads
    /// get the amended head instead of the input. Otherwise they get the input unchanged.
    /// </summary>
    private async ValueTask<ReadResult> InspectAsync(CancellationToken stop)
    {
        while (true)
        {
            var read = await input.ReadAsync(stop);
            var text = Encoding.Latin1.GetString(read.Buffer.Slice(0, Math.Min(read.Buffer.Length, MaxHeadLength)));
            var end = text.IndexOf("\r\n\r\n", StringComparison.Ordinal);
            if (read.IsCanceled || !MayLackLength(end < 0 ? text : text[..(end + 2)]))
            {
                _inspected = input;
                return read;
            }

            if (end >= 0)
            {
                input.AdvanceTo(read.Buffer.End);
                var head = Encoding.Latin1.GetBytes($"{text[..end]}\r\nContent-Length: 0\r\n\r\n");
                _inspected = Create(new ReadOnlySequence<byte>(head));
                return await _inspected.ReadAsync(stop);
            }

            if (read.IsCompleted || text.Length == MaxHeadLength)
            {
                _inspected = input;
                return read;
            }

            input.AdvanceTo(read.Buffer.Start, read.Buffer.End);
        }
    }

    private static bool MayLackLength(string head) =>
        (head.StartsWith("PUT ", StringComparison.Ordinal) || head.StartsWith("POST ", StringComparison.Ordinal))
        && head.AsSpan(0, head.IndexOf('\n', StringComparison.Ordinal) + 1).EndsWith(" HTTP/1.0\r\n")
        && !head.Contains("\nContent-Length:", StringComparison.OrdinalIgnoreCase)
        && !head.Contains("\nTransfer-Encoding:", StringComparison.OrdinalIgnoreCase);
}
