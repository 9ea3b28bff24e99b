using System.Collections.Immutable;

namespace RaftCluster.StateMachine;

/// <summary>Tells transactions that make rows from those that make room, or only read.</summary>
public static class Growth
{
    // No row is longer, and no operation shorter.
    private const long LongestRow = 6 << 20;
    private const int ShortestOperation = 4;

    /// <summary>Whether a transaction may make or rewrite rows: in either branch it puts, patches, adds, or makes a lease or a lock.</summary>
    /// <param name="transaction">What <see cref="EntryCodec"/> encoded, without a frame.</param>
    /// <exception cref="InvariantException">It is framed, or not a transaction.</exception>
    public static bool IsIn(ReadOnlySpan<byte> transaction)
    {
        var reader = new SpanReader(transaction[EntryCodec.LengthPrefix..], "transaction");
        switch (EntryCodec.ReadKind(ref reader))
        {
            case CommandKind.Put:
                return true;
            case CommandKind.Delete or CommandKind.DeleteRange:
                return false;
            case CommandKind.Clear:
                return ClearingCodec.Read(ref reader).First.Then.Any(Grows);
            case CommandKind.Transaction:
                var read = TransactionCodec.Read(ref reader);
                return read.Then.Any(Grows) || read.Else.Any(Grows);
            default:
                throw new InvariantException("whether a transaction grows is asked before it is framed");
        }
    }

    /// <summary>
    /// Whether a transaction has enough operations to replace so many bytes, were its rows the largest.
    /// </summary>
    /// <param name="transaction">What <see cref="EntryCodec"/> encoded, without a frame.</param>
    /// <param name="bytes">The bytes.</param>
    public static bool MayReplace(ReadOnlySpan<byte> transaction, long bytes)
    {
        var reader = new SpanReader(transaction[EntryCodec.LengthPrefix..], "transaction");
        var most = Math.Min(transaction.Length / ShortestOperation, Transaction.MaximumOperations);
        if (EntryCodec.ReadKind(ref reader) != CommandKind.Transaction || most * LongestRow <= bytes)
        {
            return false;
        }

        var read = TransactionCodec.Read(ref reader);
        return All(read.Then.Concat(read.Else)).Count() * LongestRow > bytes;
    }

    /// <summary>
    /// About how many bytes of rows a transaction removes or replaces: they stay on the disk as history until
    /// that is dropped, so they take as much room again at first.
    /// </summary>
    /// <param name="transaction">What <see cref="EntryCodec"/> encoded, without a frame.</param>
    /// <param name="rows">The rows.</param>
    /// <param name="most">Where to stop counting.</param>
    /// <returns>The sum; what is above <paramref name="most"/> may be short of it.</returns>
    public static long Removes(ReadOnlySpan<byte> transaction, IRowReader rows, long most)
    {
        var reader = new SpanReader(transaction[EntryCodec.LengthPrefix..], "transaction");
        var kind = EntryCodec.ReadKind(ref reader);
        if (kind == CommandKind.Clear)
        {
            return 0; // They stay where they are until there is room.
        }

        var read = kind == CommandKind.Transaction
            ? TransactionCodec.Read(ref reader)
            : Transaction.Of(EntryReader.ReadCommand(ref reader, kind, frame: null).ToCommand().ToOperation());
        var sum = 0L;
        foreach (var operation in All(read.Then.Concat(read.Else)).TakeWhile(_ => sum <= most))
        {
            sum += operation switch
            {
                // A drop or a revocation must work on any disk, and such a row is short.
                Operation.Delete { Table: SystemTables.Tables or SystemTables.Tokens } => 0,
                Operation.Delete delete => LengthOf(rows, delete.Table, delete.Key),
                Operation.DeleteRange range => LengthOf(rows, range.Table, new KeyRange(range.Start, range.End), most - sum),
                Operation.Put { Key.IsEmpty: false } put => LengthOf(rows, put.Table, put.Key),

                // These write the whole row anew, beside its history.
                Operation.Append or Operation.Patch or Operation.Add or Operation.Rewrite =>
                    2 * LengthOf(rows, operation.Table, operation.Touches()[0].Start),

                // Nothing spares a merged record the entry's temporary files, which double that.
                Operation.RenewExpiry renewal =>
                    rows.RowsOfLease(renewal.Lease).Sum(row => 4 * LengthOfRecord(rows, row.Table, row.Key)),
                _ => 0,
            };
        }

        return sum;
    }

    /// <summary>What the keys of a transaction ask of each node's memory.</summary>
    /// <param name="transaction">What <see cref="EntryCodec"/> encoded, without a frame.</param>
    /// <param name="store">The rows; null to count only the long keys.</param>
    /// <param name="leases">What this node knows of leases; null to leave them out.</param>
    /// <param name="most">Where to stop counting the memory for removals.</param>
    public static KeyMemory MemoryOfKeys(
        ReadOnlySpan<byte> transaction, IStateMachine? store = null, LeaseMemory? leases = null, long most = 0)
    {
        var mayHaveLongKeys = transaction.Length > FieldLimits.MaximumKeyLength;
        if (store is null && !mayHaveLongKeys)
        {
            return default;
        }

        var reader = new SpanReader(transaction[EntryCodec.LengthPrefix..], "transaction");
        var kind = EntryCodec.ReadKind(ref reader);
        switch (kind)
        {
            case CommandKind.Put when mayHaveLongKeys:
                return new KeyMemory(0, IfLong(EntryReader.ReadCommand(ref reader, kind, frame: null).Key.Length));
            case CommandKind.Put or CommandKind.Delete:
            case not CommandKind.Transaction when store is null:
                return default;
        }

        using var rows = store?.Read();
        if (kind == CommandKind.Clear)
        {
            var clearing = ClearingCodec.Read(ref reader);
            return new KeyMemory(rows!.MemoryToRemove(clearing.Table, clearing.Range, together: true, most), 0);
        }

        var read = kind == CommandKind.Transaction
            ? TransactionCodec.Read(ref reader)
            : Transaction.Of(EntryReader.ReadCommand(ref reader, kind, frame: null).ToCommand().ToOperation());
        return new KeyMemory(
            rows is null ? 0 : MemoryToRemove(read, rows, leases, most), mayHaveLongKeys ? BytesOfLongKeys(read) : 0);
    }

    /// <summary>
    /// Whether the keys of a transaction's ranges, and of the leases that it ends, take more than so much memory.
    /// </summary>
    /// <param name="transaction">What <see cref="EntryCodec"/> encoded, without a frame.</param>
    /// <param name="store">The rows.</param>
    /// <param name="most">The bytes.</param>
    public static bool RemovesMoreThan(ReadOnlySpan<byte> transaction, IStateMachine store, long most)
    {
        if (EndOfLeases(transaction) is not { } end)
        {
            return MemoryOfKeys(transaction, store, leases: null, most).ToRemove > most;
        }

        using var rows = store.Read();
        var sum = 0L;
        return end.Ids.SelectMany(rows.RowsOfLease).Any(
            row => (sum += RemovalMemory.OfLeasedRow(row.Key.Length)) > most);
    }

    /// <summary>The end of leases that is all of a transaction; null for any other transaction.</summary>
    /// <param name="transaction">What <see cref="EntryCodec"/> encoded, without a frame.</param>
    public static Operation.EndLeases? EndOfLeases(ReadOnlySpan<byte> transaction)
    {
        var reader = new SpanReader(transaction[EntryCodec.LengthPrefix..], "transaction");
        return EntryCodec.ReadKind(ref reader) == CommandKind.Transaction
            && TransactionCodec.Read(ref reader).Then is [Operation.EndLeases end]
            ? end
            : null;
    }

    private static long BytesOfLongKeys(Transaction transaction) => All(transaction.Then.Concat(transaction.Else))
        .Where(Grows)
        .SelectMany(static operation => operation.Touches())
        .Sum(static keys => IfLong(keys.Start.Length));

    private static long IfLong(int length) => length > FieldLimits.MaximumKeyLength ? length : 0;

    private static long MemoryToRemove(Transaction transaction, IRowReader rows, LeaseMemory? leases, long most)
    {
        var ofRanges = Math.Max(MemoryOfKeys(transaction.Then, rows, most), MemoryOfKeys(transaction.Else, rows, most));
        return leases is not null && (MayPutOnLease(transaction.Then) || MayPutOnLease(transaction.Else))
            ? Math.Max(ofRanges, MemoryOfLeases(transaction, rows, leases, most))
            : ofRanges;
    }

    private static long MemoryOfKeys(ImmutableArray<Operation> branch, IRowReader rows, long most)
    {
        var sum = 0L;
        for (var at = 0; at < branch.Length && sum <= most; at++)
        {
            sum += branch[at] switch
            {
                Operation.DeleteRange range =>
                    rows.MemoryToRemove(range.Table, new KeyRange(range.Start, range.End), together: false, most - sum),
                Operation.Choose choose =>
                    Math.Max(MemoryOfKeys(choose.Then, rows, most - sum), MemoryOfKeys(choose.Else, rows, most - sum)),
                _ => 0,
            };
        }

        return sum;
    }

    private static bool MayPutOnLease(ImmutableArray<Operation> branch) =>
        branch.Any(static operation => operation is Operation.Choose || PutOf(operation).Lease > 0);

    private static long MemoryOfLeases(Transaction transaction, IRowReader rows, LeaseMemory leases, long most) =>
        All(transaction.Then.Concat(transaction.Else)).Select(PutOf)
            .GroupBy(static put => put.Lease, static put => (put.Table, put.Key))
            .Max(puts => puts.Key > 0 ? leases.With(rows, puts.Key, puts, most) : (long?)null) ?? 0;

    private static (long Lease, string Table, ReadOnlyMemory<byte> Key) PutOf(Operation operation) => operation switch
    {
        Operation.Put put => (put.Lease.Id, put.Table, put.Key),
        Operation.Rewrite rewrite => (rewrite.Lease ?? 0, rewrite.Table, rewrite.Key),
        _ => default,
    };

    private static IEnumerable<Operation> All(IEnumerable<Operation> operations) => operations.SelectMany(
        static operation => operation is Operation.Choose choose ? All(choose.Then.Concat(choose.Else)) : [operation]);

    private static long LengthOf(IRowReader rows, string table, ReadOnlyMemory<byte> key) =>
        rows.Get(table, key.Span, rows.Position.Revision) is { } row
            ? LengthOf(row) + LengthOfRecord(rows, table, key)
            : 0;

    /// <summary>The record beside a shared row holds a merged row once more, or its open versions.</summary>
    private static long LengthOfRecord(IRowReader rows, string table, ReadOnlyMemory<byte> key) =>
        rows.Get(SystemTables.Versions, Sites.SharedRows.KeyOf(table, key.Span), rows.Position.Revision)?.Value.Length
        ?? 0;

    private static long LengthOf(IRowReader rows, string table, KeyRange range, long most)
    {
        if (rows.SizeOf(table).Bytes is var all && all <= most)
        {
            return all; // However many of them are meant.
        }

        var sum = 0L;
        foreach (var row in rows.Range(table, range, rows.Position.Revision))
        {
            sum += LengthOf(row);
            if (sum > most)
            {
                break;
            }
        }

        return sum;
    }

    private static long LengthOf(Row row) => row.Key.Length + row.Value.Length;

    private static bool Grows(Operation operation) => operation.Grows;
}
