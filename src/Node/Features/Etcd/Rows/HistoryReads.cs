using Google.Protobuf;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Etcd.Rows;

/// <summary>
/// Plans the reads of a writing transaction when their results are too large for its log entry. The entry then only
/// writes, and the responding node serves each read from history: at the revision before the transaction, or at the
/// transaction's own.
/// </summary>
/// <remarks>
/// For example, in "get a, put a, get a" the first get reads before the transaction, and the second after it. In
/// "put a, get a, delete a" neither revision has what the get must see.
/// </remarks>
internal sealed class HistoryReads
{
    /// <summary>The operations that read at the transaction's own revision.</summary>
    private readonly HashSet<RequestOp> _readsAfterWrites = new(ReferenceEqualityComparer.Instance);

    /// <summary>Chooses the revision for each read.</summary>
    /// <returns>
    /// Null if a read lies between two writes of its keys, so that no revision has the rows it must see.
    /// </returns>
    public static HistoryReads? Of(TxnRequest request)
    {
        var reads = new HistoryReads();
        return reads.TryPlan(request, earlier: [], later: []) ? reads : null;
    }

    /// <summary>
    /// The rows that an operation returns, as a range; null if it returns none. With <c>PrevKv</c>, a write returns the
    /// rows that it replaces.
    /// </summary>
    public static RangeRequest? RangeOf(RequestOp operation) =>
        operation switch
        {
            { RequestPut: { PrevKv: true } put } => new RangeRequest { Key = put.Key },
            { RequestDeleteRange: { PrevKv: true } delete } => new RangeRequest
            {
                Key = delete.Key,
                RangeEnd = delete.RangeEnd,
            },
            _ => operation.RequestRange,
        };

    /// <summary>Whether an operation must see the rows after the transaction, rather than before it.</summary>
    public bool IsAfter(RequestOp operation) => _readsAfterWrites.Contains(operation);

    private static IEnumerable<KeyRange> WritesOf(RequestOp operation) =>
        operation switch
        {
            { RequestPut: { } put } => [KeyRanges.Of(put.Key, ByteString.Empty)],
            { RequestDeleteRange: { } delete } => [KeyRanges.Of(delete.Key, delete.RangeEnd)],
            { RequestTxn: { } inner } => inner.Success.Concat(inner.Failure).SelectMany(WritesOf),
            _ => [],
        };

    private bool TryPlan(TxnRequest request, KeyRange[] earlier, KeyRange[] later) =>
        TryPlan([.. request.Success], earlier, later) && TryPlan([.. request.Failure], earlier, later);

    // Plans one branch, and returns false if no revision fits one of its reads. The two arrays are the keys that
    // enclosing transactions write before and after it.
    private bool TryPlan(RequestOp[] branch, KeyRange[] earlier, KeyRange[] later)
    {
        var writes = Array.ConvertAll(branch, static operation => WritesOf(operation).ToArray());
        for (var at = 0; at < branch.Length; at++)
        {
            var before = earlier.Concat(writes.Take(at).SelectMany(static keys => keys));
            var after = later.Concat(writes.Skip(at + 1).SelectMany(static keys => keys));
            if (branch[at].RequestTxn is { } inner && !TryPlan(inner, [.. before], [.. after]))
            {
                return false;
            }

            // Skip an operation that returns no rows, and a read that names its own revision (one above 0).
            if (RangeOf(branch[at]) is not { Revision: <= 0 } range)
            {
                continue;
            }

            var readKeys = KeyRanges.Of(range.Key, range.RangeEnd);
            var followsWrite = before.Any(keys => KeyRanges.Overlap(keys, readKeys));
            if (!followsWrite)
            {
                // The revision before the transaction has what this read must see.
                continue;
            }

            // The transaction's own revision has it, unless this operation or a later one writes the keys again.
            var isWrittenAgain = after.Concat(writes[at]).Any(keys => KeyRanges.Overlap(keys, readKeys));
            if (isWrittenAgain)
            {
                return false;
            }

            _readsAfterWrites.Add(branch[at]);
        }

        return true;
    }
}
