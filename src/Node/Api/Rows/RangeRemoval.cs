using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// A write that removes the rows of a range in one revision. A few rows are removed one by one. Many are removed in
/// bulk, by an entry of the kind <see cref="Clearing"/>, which blocks no other write and needs no disk space.
/// </summary>
internal abstract class RangeRemoval(string table, KeyRange range) : Write
{
    /// <summary>Up to this many rows are removed one by one, which is quick and takes little disk space.</summary>
    private const int MaxRowsOneByOne = 1_000;

    /// <summary>The limit on their bytes, because each such row is copied into history immediately.</summary>
    private const int MaxBytesOneByOne = 8 << 20;

    protected string TableName => table;

    protected KeyRange Range => range;

    /// <inheritdoc cref="Operation.DeleteRange.EarlierRows"/>
    public long EarlierRows { get; init; }

    public sealed override bool RemovesMany => true;

    /// <summary>The conditions of the removal, and the other operations that are applied with it.</summary>
    protected abstract Transaction BaseTransaction { get; }

    /// <summary>The complete transaction with the rows removed one by one.</summary>
    protected virtual byte[] OneByOne =>
        EntryCodec.EncodeTransaction(
            BaseTransaction with
            {
                Then = BaseTransaction.Then.Add(
                    new Operation.DeleteRange(table, range.Start, range.End) { EarlierRows = EarlierRows }
                ),
            }
        );

    /// <summary>Chooses between a clearing and the removal one by one, and encodes the transaction.</summary>
    public sealed override Plan Prepare(RequestContext request)
    {
        if (EarlierRows > 0)
        {
            return Plan.Propose(OneByOne);
        }

        var store = request.Node.Store;
        var largeSize = Measure(request.Node, table, range);
        if (largeSize is null && !NeedsClearing(store))
        {
            return Plan.Propose(OneByOne);
        }

        var clearing = new Clearing(BaseTransaction, table, range, largeSize ?? default);
        return Plan.Propose(EntryCodec.EncodeTransaction(clearing));
    }

    /// <summary>Whether even few rows must be removed together.</summary>
    protected virtual bool NeedsClearing(IStateMachine store) => false;

    /// <summary>Marks the large ranges of a transaction for clearing.</summary>
    internal static Plan InBulk(NodeServices node, Plan plan)
    {
        if (plan.Rejection is not null || TransactionWork.Decode(plan.Transaction.Span) is not { } transaction)
        {
            return plan;
        }

        using var rows = node.Store.Read();
        return new RangePlanner(rows, (name, keys) => Measure(node, name, keys)).Plan(transaction) is { } planned
            ? Plan.Propose(EntryCodec.EncodeTransaction(planned))
            : plan;
    }

    /// <summary>Measures a range. Returns null when it is small enough for its rows to be removed one by one.</summary>
    internal static KnownSize? Measure(NodeServices node, string table, KeyRange range)
    {
        var store = node.Store;
        KnownSize counted;
        using (var rows = store.Read())
        {
            // Count only up to one row beyond the limit at first, which is enough to recognize a small range.
            var sample = rows.SizeOf(table, range, MaxRowsOneByOne + 1);
            if (sample is { Rows: <= MaxRowsOneByOne, Bytes: <= MaxBytesOneByOne })
            {
                return null;
            }

            var hasCountedAll = sample.Rows <= MaxRowsOneByOne;
            counted = new KnownSize(rows.Position.Revision, hasCountedAll ? sample : rows.SizeOf(table, range));
        }

        // Counting took a while. Add what was written meanwhile here, rather than during apply, where other writes
        // would wait.
        using var newer = store.Read();
        return new KnownSize(newer.Position.Revision, newer.SizeOf(table, range, known: counted));
    }
}
