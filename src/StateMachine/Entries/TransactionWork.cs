using System.Collections.Immutable;
using System.Text;
using RaftCluster.StateMachine.Indexes;

namespace RaftCluster.StateMachine;

/// <summary>
/// Estimates, before transactions are proposed, how long each node will need to apply them. The unit is scanning one
/// short row, about a microsecond. A long row counts by its length, and a tombstone (here RocksDB's marker of a deleted
/// key, which a scan must skip) as a short row. Both branches of a transaction count.
/// </summary>
/// <remarks>
/// The caller enumerates <see cref="Add(Transaction)"/> for each transaction of a request, and compares the properties
/// with its limits. Counting a range reads its rows, which can take long itself. So the counting methods are lazy: they
/// add to the properties while they are enumerated, and each yielded <c>true</c> only marks a step after which the
/// caller can pause or stop.
/// </remarks>
public sealed class TransactionWork(IRowReader rows)
{
    /// <summary>The limit of <see cref="Limited"/> for one request.</summary>
    public const long Maximum = 1_000_000;

    /// <summary>The work of changing one entry of an index.</summary>
    public const int OfIndexEntry = 16;

    /// <summary>A removal of this many rows already runs alone, so counting further would change nothing.</summary>
    private const int MaxRemovalWork = 1 << 17;

    private const int RowsPerStep = 1024;

    /// <summary>Enough for a conditional put, and a get in its other branch.</summary>
    private const int FewParts = 4;

    // How many bytes of a row make one unit of work when they are only read, and when they are parsed as JSON. A row of
    // 4 KiB thus costs 1 + 2 units to read, and 1 + 16 to parse.
    private const int BytesPerUnit = 2048;
    private const int ParsedBytesPerUnit = 256;

    private readonly Dictionary<(string Table, string Key), VisitedRow> _rowsNamedByKey = [];

    // The rows that a put of the current branch has replaced, so that the rest of it can't meet their stored values.
    private readonly HashSet<VisitedRow> _replaced = [];

    // The cost of each range that was scanned in full, so that naming it again needs no second scan.
    private readonly Dictionary<(string Table, string Start, string End), (long Work, long Bytes)> _costByRange = [];

    // The range deletes so far. A later scan of such a range must skip the rows that they removed.
    private readonly List<Operation.DeleteRange> _deletes = [];

    private readonly List<ParsedRows> _parsed = [];

    // The most tombstones that any one scan has skipped.
    private long _maxTombstones;

    public long Total { get; private set; }

    /// <summary>
    /// The part of the work that a short request can multiply, as by naming one long row or range a hundred times. It
    /// excludes the first visit of each named row and the first removal of each range, which other limits bound, and
    /// the tombstones of one scan, which no caller can avoid.
    /// </summary>
    public long Limited { get; private set; }

    /// <summary>
    /// The total length of the rows that are partly changed. Every node stores each of them again in full.
    /// </summary>
    public long RewrittenBytes =>
        _rowsNamedByKey.Values.Where(static row => row.IsChanged).Sum(static row => row.Length);

    /// <summary>The total length of the named rows that are read. Every node reads each of them in full.</summary>
    public long ReadBytes => _rowsNamedByKey.Values.Where(static row => row.IsRead).Sum(static row => row.Length);

    /// <summary>The length of the rows that conditions, gets and ranges read, as often as they read them.</summary>
    public long ExaminedBytes { get; private set; }

    /// <summary>The length of the rows that are partly changed, as often as they are changed.</summary>
    public long ChangedBytes { get; private set; }

    /// <summary>What each transaction parses, in the order in which they were added.</summary>
    public IReadOnlyList<ParsedRows> Parsed => _parsed;

    /// <summary>Decodes a transaction; null for a single put or delete, and for the removal of a range.</summary>
    /// <param name="transaction">What <see cref="EntryCodec"/> encoded, without an envelope.</param>
    public static Transaction? Decode(ReadOnlySpan<byte> transaction) =>
        EntryReader.ReadStandalone(transaction).Transaction;

    /// <summary>
    /// Whether a transaction scans a range, so that its work can be estimated only from the newest rows.
    /// </summary>
    public static bool ScansRanges(Transaction transaction) =>
        ScansRanges(transaction.If, transaction.Then, transaction.Else);

    /// <summary>Whether the transactions could be slow for some content of the store. Reads no rows.</summary>
    /// <remarks>A single visit of a long row counts, because many requests share an entry.</remarks>
    public static bool MayTakeLong(IReadOnlyList<Transaction> transactions) =>
        transactions.Any(static transaction =>
            !transaction.If.IsEmpty || transaction.Then.Any(ReadsRows) || transaction.Else.Any(ReadsRows)
        );

    /// <summary>
    /// Whether a transaction only compares, gets, puts or deletes a few single rows, and parses none. It is then slow
    /// only if one of them is long.
    /// </summary>
    public static bool ReadsFewRows(Transaction transaction) =>
        transaction.If.Length + transaction.Then.Length + transaction.Else.Length <= FewParts
        && transaction.If.All(static condition => condition.End is null && !IsParsed(condition))
        && transaction.Then.All(IsOnWholeRow)
        && transaction.Else.All(IsOnWholeRow);

    /// <summary>
    /// Counts a transaction lazily, one row per step of the enumeration, so that the caller can stop early.
    /// </summary>
    public IEnumerable<bool> Add(Transaction transaction)
    {
        _parsed.Add(new ParsedRows());
        return CountBranches(transaction.If, transaction.Then, transaction.Else);
    }

    private static bool ScansRanges(
        ImmutableArray<Condition> conditions,
        ImmutableArray<Operation> then,
        ImmutableArray<Operation> otherwise
    ) => conditions.Any(static condition => condition.End is not null) || then.Any(Scans) || otherwise.Any(Scans);

    private static bool Scans(Operation operation) =>
        operation is Operation.Range or Operation.DeleteRange
        || (operation is Operation.Choose choose && ScansRanges(choose.If, choose.Then, choose.Else));

    private static bool ReadsRows(Operation operation) =>
        operation
            is Operation.Choose
                or Operation.Range
                or Operation.DeleteRange
                or Operation.Get
                or Operation.Patch
                or Operation.Add
                or Operation.Append
                or Operation.Rewrite
                or Operation.Upload;

    private static bool IsOnWholeRow(Operation operation) =>
        operation is Operation.Get or Operation.Put or Operation.Delete;

    private static bool IsParsed(Condition condition) =>
        condition.Subject is ConditionSubject.Column or ConditionSubject.ColumnOr;

    // A key as a string, for the dictionaries. Latin-1 maps each byte to one character, so no two keys collide.
    private static string TextOf(ReadOnlyMemory<byte> key) => Encoding.Latin1.GetString(key.Span);

    private static bool IsBefore(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> end) =>
        end.IsEmpty || key.Span.SequenceCompareTo(end.Span) < 0;

    private IEnumerable<bool> CountBranches(
        ImmutableArray<Condition> conditions,
        ImmutableArray<Operation> then,
        ImmutableArray<Operation> otherwise
    )
    {
        IEnumerable<bool>[] parts =
        [
            conditions.SelectMany((_, at) => CountCondition(conditions, at)),
            then.SelectMany(CountOperation),
            otherwise.SelectMany(CountOperation),
        ];
        _replaced.Clear();
        foreach (var part in parts)
        {
            foreach (var step in part)
            {
                yield return step;
            }

            _replaced.Clear();
            _parsed[^1].EndPart();
        }
    }

    private IEnumerable<bool> CountCondition(ImmutableArray<Condition> conditions, int at)
    {
        var condition = conditions[at];

        // A condition with an end applies to all rows of a range.
        if (condition.End is { } end)
        {
            return CountWholeRange(condition.Table, new KeyRange(condition.Key, end));
        }

        var row = MarkAsRead(condition.Table, condition.Key);
        ExaminedBytes += row.Length;
        var sharesParse = at > 0 && ConditionEvaluation.CountColumnsOfOneRow(conditions.AsSpan(at - 1, 2)) == 2;
        if (IsParsed(condition) && !sharesParse)
        {
            _parsed[^1].Add(row, row.LongestValue);
        }

        return CountValueRead(condition.Table, condition.Key, IsParsed(condition), growth: 0);
    }

    private IEnumerable<bool> CountOperation(Operation operation) =>
        operation switch
        {
            Operation.Choose choose => CountBranches(choose.If, choose.Then, choose.Else),
            Operation.Range range => CountRangeRead(range),
            Operation.DeleteRange delete => CountRangeDelete(delete),
            Operation.Patch patch => CountRewrite(patch.Table, patch.Key, isParsed: true, growth: patch.Value.Length),
            Operation.Add add => CountRewrite(add.Table, add.Key, isParsed: true, growth: add.NewRow.Length),
            Operation.Append append => CountRewrite(
                append.Table,
                append.Key,
                isParsed: false,
                growth: append.Value.Length
            ),
            Operation.Rewrite rewrite => CountRewrite(rewrite.Table, rewrite.Key, isParsed: false, growth: 0),
            Operation.Get get => CountGet(get.Table, get.Key),
            Operation.Put put => CountPut(put),
            Operation.Upload upload => upload
                .Writes.SelectMany(static write => write.Rows)
                .SelectMany(row => CountMerge(upload.Tables[row.Table].Name, row)),
            _ => [],
        };

    /// <summary>
    /// Counts a put. It reads nothing, but later operations on its row will find a value of its length. A longer value
    /// still counts outside its branch, because that branch may not run.
    /// </summary>
    private IEnumerable<bool> CountPut(Operation.Put put)
    {
        var row = GetOrAddRow(put.Table, put.Key);
        row.Length = Math.Max(row.Length, put.Value.Length);
        row.RecordValue(put.Value.Length);
        if (!put.KeyIsRevision)
        {
            _replaced.Add(row);
        }

        return [];
    }

    /// <summary>
    /// Counts an operation that reads a row and stores it again, up to <paramref name="growth"/> bytes longer.
    /// </summary>
    private IEnumerable<bool> CountRewrite(string table, ReadOnlyMemory<byte> key, bool isParsed, int growth)
    {
        var row = MarkAsRead(table, key);
        row.IsChanged = true;
        ChangedBytes += row.Length;
        if (isParsed)
        {
            _parsed[^1].Add(row, row.LongestValue);
        }

        row.RecordValue(growth);
        return CountValueRead(table, key, isParsed, growth);
    }

    private IEnumerable<bool> CountMerge(string table, UploadRow uploaded)
    {
        var steps = CountRewrite(table, uploaded.Key, isParsed: true, growth: 0);
        GetOrAddRow(table, uploaded.Key).RecordValue(uploaded.Value.Length);
        return steps;
    }

    /// <summary>Counts one reading of a row's whole value. Only the repeats add to <see cref="Limited"/>.</summary>
    private IEnumerable<bool> CountValueRead(string table, ReadOnlyMemory<byte> key, bool isParsed, int growth)
    {
        var row = MarkAsRead(table, key);
        row.Length += growth;
        AddWork(1 + (row.Length / (isParsed ? ParsedBytesPerUnit : BytesPerUnit)), isLimited: row.IsCounted);
        row.IsCounted = true;
        return [true];
    }

    /// <summary>
    /// Counts a get. It adds no work, because the size limit of results bounds how often a transaction gets a long row.
    /// </summary>
    private IEnumerable<bool> CountGet(string table, ReadOnlyMemory<byte> key)
    {
        ExaminedBytes += MarkAsRead(table, key).Length;
        return [true];
    }

    /// <summary>Marks a row as read, and looks up the length of its value if that is not known yet.</summary>
    private VisitedRow MarkAsRead(string table, ReadOnlyMemory<byte> key)
    {
        var row = GetOrAddRow(table, key);
        row.IsRead = true;
        if (!row.HasStoredLength && !_replaced.Contains(row))
        {
            var stored = rows.Get(table, key.Span, rows.Position.Revision)?.Value.Length ?? 0;
            row.Length = Math.Max(row.Length, stored);
            row.RecordValue(stored);
            row.HasStoredLength = true;
        }

        return row;
    }

    private IEnumerable<bool> CountRangeRead(Operation.Range range)
    {
        // A read must skip the rows that its transaction has removed, whatever its limit is. So after such a removal,
        // the complete range counts.
        var keys = new KeyRange(range.Start, range.End);
        var mayStopEarly = !OverlapsEarlierDelete(range.Table, keys);
        yield return true;
        if (mayStopEarly && range.CountOnly && TryCountFromIndex(range.Table, keys))
        {
            yield break;
        }

        var count = 0L;
        var bytes = 0L;
        foreach (var row in Scan(range.Table, keys, range.Descending))
        {
            yield return true;
            bytes += row.Key.Length + (range.KeysOnly ? 0 : row.Value.Length);

            // A count visits all rows, whatever the limit is.
            if (!mayStopEarly || range.CountOnly)
            {
                continue;
            }

            // The real read stops here too.
            count++;
            if (count > range.Limit || bytes > Transaction.MaximumResultBytes)
            {
                yield break;
            }
        }
    }

    private IEnumerable<bool> CountRangeDelete(Operation.DeleteRange delete)
    {
        var keys = new KeyRange(delete.Start, delete.End);

        // The first removal of a range adds only to Total. One that overlaps it scans the same rows again, and so adds
        // to Limited too.
        var isRepeated = OverlapsEarlierDelete(delete.Table, keys);
        _deletes.Add(delete);
        return isRepeated ? CountWholeRange(delete.Table, keys) : CountRemoval(delete.Table, keys);
    }

    /// <summary>
    /// Counts the work of a count that the index serves without a scan; false if there is no usable index.
    /// </summary>
    private bool TryCountFromIndex(string table, KeyRange keys)
    {
        var before = rows.SkippedTombstones;
        var count = rows.CountFromIndex(table, keys, rows.Position.Revision);
        CountTombstones(rows.SkippedTombstones - before, earlier: 0);
        return count is not null;
    }

    // Counts the rows that a range delete removes, in steps. SkippedTombstones is a running total of the current
    // thread, so the difference of two readings is what one step has skipped.
    private IEnumerable<bool> CountRemoval(string table, KeyRange keys)
    {
        var hasMoreRows = true;
        var workPerRow = 1 + (OfIndexEntry * TableIndex.EntriesPerRow(rows, table).Rows);
        while (hasMoreRows && Total < MaxRemovalWork)
        {
            var before = rows.SkippedTombstones;
            // This advances keys past the rows that it has counted.
            var count = rows.Count(table, ref keys, rows.Position.Revision, RowsPerStep);
            hasMoreRows = count == RowsPerStep;
            AddWork((count * workPerRow) + rows.SkippedTombstones - before, isLimited: false);
            yield return true;
        }
    }

    private bool OverlapsEarlierDelete(string table, KeyRange keys) =>
        _deletes.Exists(earlier =>
            earlier.Table == table && IsBefore(keys.Start, earlier.End) && IsBefore(earlier.Start, keys.End)
        );

    /// <summary>Counts a whole range. Each range is scanned once, however often it is named.</summary>
    private IEnumerable<bool> CountWholeRange(string table, KeyRange keys)
    {
        var name = (table, TextOf(keys.Start), TextOf(keys.End));
        if (_costByRange.TryGetValue(name, out var cost))
        {
            AddWork(cost.Work, isLimited: true);
            ExaminedBytes += cost.Bytes;
        }
        else
        {
            var workBefore = Total;
            var bytesBefore = ExaminedBytes;
            foreach (var _ in Scan(table, keys, descending: false))
            {
                yield return true;
            }

            _costByRange[name] = (Total - workBefore, ExaminedBytes - bytesBefore);
        }

        yield return true;
    }

    /// <summary>Yields the rows of a range, and adds the work for them and for the tombstones between them.</summary>
    private IEnumerable<Row> Scan(string table, KeyRange keys, bool descending)
    {
        if (!IsBefore(keys.Start, keys.End))
        {
            yield break;
        }

        using var iterator = rows.Range(table, keys, rows.Position.Revision, descending).GetEnumerator();
        var tombstones = 0L;
        while (true)
        {
            // The caller may switch threads between two steps, so tombstones are measured for each step.
            var before = rows.SkippedTombstones;
            var hasRow = iterator.MoveNext();
            var skipped = rows.SkippedTombstones - before;
            CountTombstones(skipped, earlier: tombstones);
            tombstones += skipped;
            if (!hasRow)
            {
                yield break;
            }

            var row = iterator.Current;
            ExaminedBytes += row.Key.Length + row.Value.Length;
            AddWork(1 + ((row.Key.Length + row.Value.Length) / BytesPerUnit), isLimited: true);
            yield return row;
        }
    }

    private VisitedRow GetOrAddRow(string table, ReadOnlyMemory<byte> key)
    {
        var name = (table, TextOf(key));
        if (!_rowsNamedByKey.TryGetValue(name, out var row))
        {
            _rowsNamedByKey[name] = row = new VisitedRow();
        }

        return row;
    }

    /// <summary>
    /// Counts the tombstones skipped in one step, given those skipped earlier in the same scan. Only the scan with the
    /// most tombstones is exempt from <see cref="Limited"/>.
    /// </summary>
    private void CountTombstones(long skipped, long earlier)
    {
        // For example, if one scan skips 500 tombstones and a second 800, then 500 + 300 are exempt, and 500 limited.
        var exempt = Math.Max(0, earlier + skipped - _maxTombstones);
        _maxTombstones += exempt;
        AddWork(exempt, isLimited: false);
        AddWork(skipped - exempt, isLimited: true);
    }

    private void AddWork(long work, bool isLimited)
    {
        Total += work;
        Limited += isLimited ? work : 0;
    }

    private sealed class VisitedRow
    {
        /// <summary>
        /// The greatest length that its value may have. The stored value counts only once it is read.
        /// </summary>
        public long Length { get; set; }

        /// <summary>
        /// The length of its stored value, or of the longest one that was written to it. Unlike <see cref="Length"/>,
        /// it does not add up patches, which mostly replace each other.
        /// </summary>
        public long LongestValue { get; private set; }

        public bool HasStoredLength { get; set; }

        public bool IsRead { get; set; }

        /// <summary>Whether a reading of its value was counted as work, which that of a get is not.</summary>
        public bool IsCounted { get; set; }

        /// <summary>Whether an operation changes a part of it, and so stores it again in full.</summary>
        public bool IsChanged { get; set; }

        public void RecordValue(long length) => LongestValue = Math.Max(LongestValue, length);
    }
}
