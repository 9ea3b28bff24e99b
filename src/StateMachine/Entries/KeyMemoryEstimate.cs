using System.Collections.Immutable;

namespace RaftCluster.StateMachine;

/// <summary>
/// Estimates how much memory the keys of an encoded transaction need, before it is proposed. Which of its branches runs
/// is not known yet, so the costlier one counts.
/// </summary>
public static class KeyMemoryEstimate
{
    /// <summary>
    /// Estimates the memory that the keys of a transaction need on each node: the keys of the rows that it removes, and
    /// its long keys, which are those beyond <see cref="FieldLimits.MaximumKeyLength"/>.
    /// </summary>
    /// <param name="transaction">What <see cref="EntryCodec"/> encoded, without an envelope.</param>
    /// <param name="store">The rows; null to count only the long keys.</param>
    /// <param name="leases">This node's estimates for leases; null to ignore leases.</param>
    /// <param name="maxBytes">The limit at which to stop counting the memory for removals.</param>
    public static KeyMemory Of(
        ReadOnlyMemory<byte> transaction,
        IStateMachine? store = null,
        LeaseMemory? leases = null,
        long maxBytes = 0
    )
    {
        // A transaction that stores a long key has a prefix, which spares decoding all others.
        var mayHaveLongKeys =
            transaction.Length > FieldLimits.MaximumKeyLength
            && EntryCodec.FormatOf(transaction.Span) >= EntryCodec.FormatOfLongKeys;
        if (store is null && !mayHaveLongKeys)
        {
            return default;
        }

        var view = EntryReader.ReadInPlace(transaction);
        if (view.Kind is CommandKind.Put or CommandKind.Delete)
        {
            // A single put or delete removes no range, and only a put stores its key.
            var ofLongKey = view.Kind == CommandKind.Put ? LengthIfLong(view.Key.Length) : 0;
            return new KeyMemory(ToRemove: 0, OfLongKeys: ofLongKey);
        }

        using var rows = store?.Read();
        if (view.Clearing is { } clearing)
        {
            return new KeyMemory(
                ToRemove: rows?.MemoryToRemove(clearing.Table, clearing.Range, isClearing: true, maxBytes) ?? 0,
                OfLongKeys: 0
            );
        }

        var decoded = view.Transaction ?? Transaction.Of(view.ToCommand().ToOperation());
        return new KeyMemory(
            ToRemove: rows is null ? 0 : MemoryToRemove(decoded, rows, leases, maxBytes),
            OfLongKeys: mayHaveLongKeys ? BytesOfLongKeys(decoded) : 0
        );
    }

    /// <summary>
    /// Whether the keys of a transaction's ranges, and of the leases that it ends, need more than
    /// <paramref name="maxBytes"/> bytes of memory.
    /// </summary>
    /// <param name="transaction">What <see cref="EntryCodec"/> encoded, without an envelope.</param>
    public static bool RemovesMoreThan(ReadOnlyMemory<byte> transaction, IStateMachine store, long maxBytes)
    {
        // The estimate counts only ranges here. The rows of leases that end are counted below.
        if (Growth.AsEndLeases(transaction.Span) is not { } end)
        {
            return Of(transaction, store, leases: null, maxBytes).ToRemove > maxBytes;
        }

        using var rows = store.Read();
        var memory = new LeasedRowMemory(rows);
        var sum = 0L;
        foreach (var row in end.Ids.SelectMany(rows.RowsOfLease))
        {
            sum += memory.Of(row);
            if (sum > maxBytes)
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>
    /// The total length of the long keys that a transaction may write. <c>Touches</c> lists the keys of an operation,
    /// and a single key is in <c>Start</c>.
    /// </summary>
    internal static long BytesOfLongKeys(Transaction transaction) =>
        Growth
            .Flatten(transaction.Then.Concat(transaction.Else))
            .Where(static operation => operation.Grows)
            .SelectMany(static operation => operation.Touches())
            .Sum(static keys => LengthIfLong(keys.Start.Length));

    private static long LengthIfLong(int length) => length > FieldLimits.MaximumKeyLength ? length : 0;

    /// <summary>
    /// The memory for the largest removal that a transaction can cause: now by its range deletes, or later by the end
    /// of a lease that it puts rows on. That end can't be rejected, so the put must be checked instead.
    /// </summary>
    private static long MemoryToRemove(Transaction transaction, IRowReader rows, LeaseMemory? leases, long maxBytes)
    {
        var ofRanges = Math.Max(
            MemoryOfRanges(transaction.Then, rows, maxBytes),
            MemoryOfRanges(transaction.Else, rows, maxBytes)
        );
        return leases is not null && (MayPutOnLease(transaction.Then) || MayPutOnLease(transaction.Else))
            ? Math.Max(ofRanges, MemoryOfLeases(transaction, rows, leases, maxBytes))
            : ofRanges;
    }

    /// <summary>The memory for a branch's range deletes. Of a nested choice, the costlier branch counts.</summary>
    private static long MemoryOfRanges(ImmutableArray<Operation> branch, IRowReader rows, long maxBytes)
    {
        var sum = 0L;
        for (var index = 0; index < branch.Length && sum <= maxBytes; index++)
        {
            sum += branch[index] switch
            {
                Operation.DeleteRange range => MemoryOfRange(range, rows, maxBytes - sum),
                Operation.Choose choose => Math.Max(
                    MemoryOfRanges(choose.Then, rows, maxBytes - sum),
                    MemoryOfRanges(choose.Else, rows, maxBytes - sum)
                ),
                _ => 0,
            };
        }

        return sum;
    }

    private static long MemoryOfRange(Operation.DeleteRange range, IRowReader rows, long maxBytes)
    {
        var ofLargeParts = range.LargeParts.IsEmpty
            ? 0
            : rows.MemoryToRemove(range.Table, new KeyRange(range.Start, range.End), isClearing: true, maxBytes);
        return ofLargeParts
            + range.SmallParts.Sum(part => rows.MemoryToRemove(range.Table, part, isClearing: false, maxBytes));
    }

    /// <summary>
    /// Whether a branch may put a row on a lease. This is a quick check before the costlier <see
    /// cref="MemoryOfLeases"/>, so a nested choice counts as yes without being inspected.
    /// </summary>
    private static bool MayPutOnLease(ImmutableArray<Operation> branch) =>
        branch.Any(static operation => operation is Operation.Choose || LeaseAndRowOf(operation).Lease > 0);

    /// <summary>
    /// The memory needed to end the costliest of the leases that a transaction puts rows on, with those rows added.
    /// </summary>
    private static long MemoryOfLeases(Transaction transaction, IRowReader rows, LeaseMemory leases, long maxBytes)
    {
        var rowsByLease = Growth
            .Flatten(transaction.Then.Concat(transaction.Else))
            .Select(LeaseAndRowOf)
            .GroupBy(static put => put.Lease, static put => (put.Table, put.Key));
        var costliest = 0L;
        foreach (var rowsOnLease in rowsByLease)
        {
            // The group of lease 0 has the operations that put no row on a lease.
            var lease = rowsOnLease.Key;
            if (lease > 0)
            {
                costliest = Math.Max(costliest, leases.EstimateWith(rows, lease, rowsOnLease, maxBytes));
            }
        }

        return costliest;
    }

    /// <summary>The row that an operation puts on a lease. The lease is 0 if it puts none.</summary>
    private static (long Lease, string Table, ReadOnlyMemory<byte> Key) LeaseAndRowOf(Operation operation) =>
        operation switch
        {
            Operation.Put put => (put.Lease.Id, put.Table, put.Key),
            Operation.Rewrite rewrite => (rewrite.Lease ?? 0, rewrite.Table, rewrite.Key),
            _ => default,
        };
}
