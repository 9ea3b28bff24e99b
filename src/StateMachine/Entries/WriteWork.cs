using System.Collections.Immutable;
using System.Text;
using RaftCluster.StateMachine.Indexes;

namespace RaftCluster.StateMachine;

/// <summary>
/// Estimates how long other writes will wait while a transaction is applied. The unit is changing one short row. Unlike
/// <see cref="TransactionWork"/>, whose numbers set released limits and charges, it counts every write, and only the
/// costlier branch. It depends on the transaction and the rows alone, so all nodes get the same number.
/// </summary>
public sealed class WriteWork
{
    // The weights are in bytes that can be written in the same time.
    private const int OfRow = 4096;
    private const int OfScannedRow = OfRow / 16;
    private const int OfParsedByte = 16;

    // A row leaves the list of its lease, and often ends that lease.
    private const int OfLeasedRow = 4 * OfRow;

    // A shared row has a version record, and replacing an index entry takes a delete and a put.
    private const int RowsPerCopy = 2;

    private static readonly long _memoryOfLeasedRow = RemovalMemory.OfLeasedRow(keyLength: 32);

    private readonly IRowReader _rows;
    private readonly long _max;
    private readonly Dictionary<string, long> _copiesByTable = new(StringComparer.Ordinal);
    private readonly Dictionary<(string Table, string Key), long> _lengths = [];
    private long _sum;

    private WriteWork(IRowReader rows, long max) => (_rows, _max) = (rows, max * OfRow);

    /// <summary>The work of an encoded transaction. Counting stops above <paramref name="max"/>.</summary>
    public static long Of(ReadOnlyMemory<byte> transaction, IRowReader rows, long max) =>
        Of(Decode(transaction, rows), rows, max);

    /// <summary>The work of deleting some rows of a table one by one.</summary>
    public static long OfRemoval(IRowReader rows, string table, TableSize size)
    {
        var ofOne = new WriteWork(rows, max: 0);
        ofOne.AddChange(table, size.Bytes / Math.Max(1, size.Rows));
        return ofOne._sum * size.Rows / OfRow;
    }

    /// <summary>The work of merging a device's rows, whose bases and values have this many bytes.</summary>
    public static long OfUpload(long rows, long bytes) => rows + (bytes * OfParsedByte / OfRow);

    /// <summary>Whether an upload would be applied, and is neither a retry nor out of step.</summary>
    public static bool IsNextUpload(UploadSender sender, IRowReader rows)
    {
        var last = rows.Get(SystemTables.Devices, sender.Key.Span, rows.Position.Revision);
        return sender.Number == (last is null ? 0 : DeviceRecord.Read(last.Value).Number) + 1;
    }

    /// <summary>Whether an encoded transaction exceeds a limit. One that can't be split never does.</summary>
    public static bool Exceeds(ReadOnlyMemory<byte> transaction, IRowReader rows, long max)
    {
        var decoded = Decode(transaction, rows);
        var isOfOneRow =
            decoded is
            { Then: [not (Operation.DeleteRange or Operation.Range or Operation.Choose)], Else: [] or [Operation.Get] };
        return !(isOfOneRow && AreOfOneRow(decoded.If)) && Of(decoded, rows, max) > max;
    }

    /// <summary>Whether an encoded transaction adds rows to a lease whose end would then exceed a limit.</summary>
    public static bool OverfillsLease(ReadOnlyMemory<byte> transaction, IRowReader rows, LeaseMemory leases, long max)
    {
        // Each row is removed twice: from its table, and from the list of its lease.
        var budget = max * _memoryOfLeasedRow / 2;
        return KeyMemoryEstimate.MemoryOfLeases(Decode(transaction, rows), rows, leases, budget) > budget;
    }

    /// <summary>Whether a first condition on a row is followed only by one on each of some of its columns.</summary>
    private static bool AreOfOneRow(ImmutableArray<Condition> conditions) =>
        conditions switch
        {
            [] or [{ End: null }] => true,
            [{ End: null } first, .. var rest] => first.Table == rest[0].Table
                && first.Key.Span.SequenceEqual(rest[0].Key.Span)
                && ConditionEvaluation.CountColumnsOfOneRow(rest.AsSpan()) == rest.Length
                && rest.DistinctBy(static each => each.Column).Count() == rest.Length,
            _ => false,
        };

    private static long Of(Transaction transaction, IRowReader rows, long max)
    {
        var work = new WriteWork(rows, max);
        work.Add(new Operation.Choose(transaction.If, transaction.Then, transaction.Else));
        return (work._sum + OfRow - 1) / OfRow;
    }

    private static Transaction Decode(ReadOnlyMemory<byte> transaction, IRowReader rows)
    {
        var view = EntryReader.ReadInPlace(transaction);
        if (view.Clearing is not var (first, table, range, known))
        {
            return view.Transaction ?? Transaction.Of(view.ToCommand().ToOperation());
        }

        var delete = new Operation.DeleteRange(table, range.Start, range.End)
        {
            LargeParts = RangePlanner.IsShared(rows, table) ? [] : [new LargePart(range, known)],
        };
        return first with { Then = first.Then.Add(delete) };
    }

    private void Add(Operation operation)
    {
        switch (operation)
        {
            case Operation.Choose choose:
                AddEach(choose.If, Add);
                _sum = Math.Max(SumWith(choose.Then), SumWith(choose.Else));
                break;
            case Operation.Range range:
                AddRead(range);
                break;
            case Operation.DeleteRange delete:
                AddRemoval(delete);
                break;
            case Operation.Put put:
                AddChange(put.Table, LengthOf(put.Table, put.Key, growth: put.Value.Length));
                break;
            case Operation.Append append:
                AddChange(append.Table, LengthOf(append.Table, append.Key, growth: append.Value.Length));
                break;
            case Operation.Patch patch:
                AddChange(patch.Table, LengthOf(patch.Table, patch.Key, growth: patch.Value.Length), parses: 1);
                break;
            case Operation.Add add:
                AddChange(add.Table, LengthOf(add.Table, add.Key, growth: add.NewRow.Length), parses: 1);
                break;
            case Operation.Delete or Operation.Rewrite:
                AddChange(operation.Table, LengthOf(operation.Table, operation.Touches()[0].Start));
                break;
        }
    }

    private long SumWith(ImmutableArray<Operation> branch)
    {
        var before = _sum;
        AddEach(branch, Add);
        var after = _sum;
        _sum = before;
        return after;
    }

    private void Add(Condition condition)
    {
        var isParsed = condition.Subject is ConditionSubject.Column or ConditionSubject.ColumnOr;
        var lengths = condition.End is { } end
            ? Scan(condition.Table, new KeyRange(condition.Key, end)).Select(LengthOf)
            : [LengthOf(condition.Table, condition.Key)];
        AddEach(lengths, length => _sum += OfScannedRow + (isParsed ? length * OfParsedByte : length));
    }

    private void AddRead(Operation.Range range)
    {
        if (range.CountOnly)
        {
            // The count index serves it.
            _sum += OfRow;
            return;
        }

        var found = Scan(range.Table, new KeyRange(range.Start, range.End), range.Descending).Take(range.Limit);
        AddEach(found, row => _sum += OfScannedRow + LengthOf(row));
    }

    private void AddRemoval(Operation.DeleteRange delete)
    {
        AddEach(
            delete.SmallParts.SelectMany(part => Scan(delete.Table, part)),
            row =>
            {
                AddChange(delete.Table, LengthOf(row));
                _sum += row.Lease > 0 ? OfLeasedRow - OfRow : 0;
            }
        );
        if (!delete.LargeParts.IsEmpty)
        {
            var maxMemory = ((_max / OfLeasedRow) + 1) * _memoryOfLeasedRow;
            var memory = _rows.MemoryToRemove(delete.Table, new(delete.Start, delete.End), isClearing: true, maxMemory);
            _sum += memory / _memoryOfLeasedRow * OfLeasedRow;
        }
    }

    private void AddChange(string table, long length, int parses = 0)
    {
        if (!_copiesByTable.TryGetValue(table, out var copies))
        {
            copies = TableIndex.EntriesPerRow(_rows, table).Rows + (RangePlanner.IsShared(_rows, table) ? 1 : 0);
            _copiesByTable.Add(table, copies);
        }

        parses += copies > 0 ? 1 : 0;
        _sum += (OfRow * (1 + (RowsPerCopy * copies))) + (length * (1 + (OfParsedByte * parses)));
    }

    private void AddEach<T>(IEnumerable<T> items, Action<T> add)
    {
        foreach (var item in items.TakeWhile(_ => _sum <= _max))
        {
            add(item);
        }
    }

    private IEnumerable<Row> Scan(string table, KeyRange keys, bool descending = false) =>
        _rows.Range(table, keys, _rows.Position.Revision, descending);

    private static long LengthOf(Row? row) => row is null ? 0 : row.Key.Length + row.Value.Length;

    /// <summary>The length of a stored row, and of all that the transaction has written to it so far.</summary>
    private long LengthOf(string table, ReadOnlyMemory<byte> key, int growth = 0)
    {
        // The key is yet to be generated.
        if (key.IsEmpty)
        {
            return growth;
        }

        var name = (table, Encoding.Latin1.GetString(key.Span));
        if (!_lengths.TryGetValue(name, out var length))
        {
            length = LengthOf(_rows.Get(table, key.Span, _rows.Position.Revision));
        }

        return _lengths[name] = length + growth;
    }
}
