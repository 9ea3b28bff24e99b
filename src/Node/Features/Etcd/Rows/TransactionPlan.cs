using System.Collections.Immutable;
using Google.Protobuf.Collections;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Etcd.Rows;

/// <summary>One request in a branch of a transaction.</summary>
/// <param name="Results">How many log operations it translates to. Each has one result when it is applied.</param>
/// <param name="Then">The branch of a nested transaction that is taken when its comparisons hold.</param>
internal readonly record struct TransactionStep(
    RequestOp Request,
    int Results,
    TransactionPlan? Then,
    TransactionPlan? Else
);

/// <summary>
/// Translates one branch of an etcd transaction into the operations of a log entry. A request that returns previous
/// values (<c>PrevKv</c>) or a count gets an additional read operation. For example, a put with <c>PrevKv</c> becomes a
/// get and a put. The steps record that, so that the results can be matched to the requests again.
/// </summary>
internal sealed class TransactionPlan
{
    private readonly List<Operation> _operations = [];
    private readonly List<TransactionStep> _steps = [];
    private readonly bool _withReads;

    // Whether a nested transaction, at any depth, has too many conditions or operations.
    private readonly bool _hasOversizedNested;

    /// <summary>Plans a branch.</summary>
    /// <param name="withReads">
    /// Whether the entry reads the rows for the response; otherwise the responding node reads them from the history
    /// afterwards (<see cref="HistoryReads"/>).
    /// </param>
    public TransactionPlan(RepeatedField<RequestOp> branch, bool withReads)
    {
        _withReads = withReads;
        foreach (var request in branch)
        {
            var countBefore = _operations.Count;
            var then = (TransactionPlan?)null;
            var otherwise = (TransactionPlan?)null;
            switch (request.RequestCase)
            {
                case RequestOp.RequestOneofCase.RequestRange:
                    AddRange(request.RequestRange);
                    break;
                case RequestOp.RequestOneofCase.RequestPut:
                    AddPut(request.RequestPut);
                    break;
                case RequestOp.RequestOneofCase.RequestDeleteRange:
                    AddDelete(request.RequestDeleteRange);
                    break;
                default:
                    // A nested transaction.
                    then = new TransactionPlan(request.RequestTxn.Success, withReads);
                    otherwise = new TransactionPlan(request.RequestTxn.Failure, withReads);
                    var conditions = Conditions(request.RequestTxn);
                    _hasOversizedNested |= !Fits(conditions, then, otherwise);
                    _operations.Add(new Operation.Choose(conditions, then.Operations, otherwise.Operations));
                    break;
            }

            _steps.Add(new TransactionStep(request, Results: _operations.Count - countBefore, then, otherwise));
        }
    }

    /// <summary>One step for each request of the branch, in order.</summary>
    public IReadOnlyList<TransactionStep> Steps => _steps;

    /// <summary>The operations for the log entry.</summary>
    public ImmutableArray<Operation> Operations => [.. _operations];

    /// <summary>
    /// Whether a transaction fits in a log entry. The limit applies to its conditions, to both branches together, and
    /// in the same way to each nested transaction.
    /// </summary>
    public static bool Fits(ImmutableArray<Condition> conditions, TransactionPlan then, TransactionPlan otherwise) =>
        Math.Max(conditions.Length, then._operations.Count + otherwise._operations.Count)
            <= Transaction.MaximumOperations
        && !then._hasOversizedNested
        && !otherwise._hasOversizedNested;

    public static ImmutableArray<Condition> Conditions(TxnRequest request) =>
        [.. request.Compare.SelectMany(Compares.Conditions)];

    private void AddRange(RangeRequest range)
    {
        if (range.Revision > 0 || !_withReads)
        {
            // It reads an old revision, or all reads were moved out of the entry. History does not change, so the
            // responding node reads it afterwards.
            return;
        }

        // In etcd, a range without an end is a single key.
        if (range.RangeEnd.IsEmpty)
        {
            _operations.Add(new Operation.Get(TableNames.KeyValue, range.Key.Memory));
            return;
        }

        var keys = KeyRanges.Of(range.Key, range.RangeEnd);
        // Read one row beyond the limit, to learn whether there are more. A request with a filter, or another order
        // than by key, needs all rows, and is limited afterwards. The limit 0 means none.
        var isLimited = RangeResponses.IsUnfilteredByKey(range) && range.Limit > 0;
        _operations.Add(
            new Operation.Range(
                TableNames.KeyValue,
                keys.Start,
                keys.End,
                Limit: isLimited ? (int)Math.Min(range.Limit, int.MaxValue - 1) + 1 : int.MaxValue,
                // Sorting by value needs the values, even if only keys are returned.
                KeysOnly: range.KeysOnly && range.SortTarget != RangeRequest.Types.SortTarget.Value,
                CountOnly: range.CountOnly,
                Descending: RangeResponses.IsUnfilteredByKey(range) && RangeResponses.IsDescending(range)
            )
        );
        if (isLimited && !range.CountOnly)
        {
            // etcd's response has the count of the whole range. A count ignores the limit, which only must be valid.
            _operations.Add(new Operation.Range(TableNames.KeyValue, keys.Start, keys.End, Limit: 1, CountOnly: true));
        }
    }

    private void AddPut(PutRequest put)
    {
        if (put.PrevKv && _withReads)
        {
            _operations.Add(new Operation.Get(TableNames.KeyValue, put.Key.Memory));
        }

        // "Ignore" means to keep the row's current value or lease, which a null tells the Rewrite.
        _operations.Add(
            put.IgnoreValue || put.IgnoreLease
                ? new Operation.Rewrite(
                    TableNames.KeyValue,
                    put.Key.Memory,
                    put.IgnoreValue ? (ReadOnlyMemory<byte>?)null : put.Value.Memory,
                    put.IgnoreLease ? null : put.Lease
                )
                : new Operation.Put(
                    TableNames.KeyValue,
                    put.Key.Memory,
                    put.Value.Memory,
                    ContentType: null,
                    new LeaseChoice(put.Lease, TtlMs: 0)
                )
        );
    }

    private void AddDelete(DeleteRangeRequest delete)
    {
        if (delete.RangeEnd.IsEmpty)
        {
            if (delete.PrevKv && _withReads)
            {
                _operations.Add(new Operation.Get(TableNames.KeyValue, delete.Key.Memory));
            }

            _operations.Add(new Operation.Delete(TableNames.KeyValue, delete.Key.Memory));
            return;
        }

        var keys = KeyRanges.Of(delete.Key, delete.RangeEnd);
        if (delete.PrevKv && _withReads)
        {
            _operations.Add(new Operation.Range(TableNames.KeyValue, keys.Start, keys.End, Limit: int.MaxValue));
        }

        _operations.Add(new Operation.DeleteRange(TableNames.KeyValue, keys.Start, keys.End));
    }
}
