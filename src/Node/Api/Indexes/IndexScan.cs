using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Indexes;

namespace RaftCluster.Node.Api;

/// <summary>
/// Finds the rows of a range read through a secondary index, for <see cref="RangeScan"/>. The query's filters only
/// narrow the entries that are read: the caller still checks every filter on every row.
/// </summary>
/// <remarks>
/// An index has one entry for each row. The entry's key starts with the row's encoded column values, and its value is
/// the row's key. With an index on (city, age), the filters <c>city:eq:Oslo</c> and <c>age:gt:30</c> select the entries
/// with the prefix Oslo whose next value is above 30.
/// <para>
/// A position is the key from which a scan continues, as on the next page. There are three ways to scan:
/// </para>
/// <list type="bullet">
/// <item>If every column has an <c>eq</c> filter, the entries are stored in the order of their rows' keys. A position
/// is a row's key, as without an index. In a unique index, that is usually a lookup of one entry.</item>
/// <item>Otherwise, if the query names no index, a few entries are sorted into that same order in memory.</item>
/// <item>Otherwise the rows come in the order of the index, and a position is an entry's key.</item>
/// </list>
/// </remarks>
internal sealed class IndexScan
{
    // The most entries that a list sorts by their rows' keys. It reads them without a pause, and again for each page.
    private const int MaxSortedEntries = 2000;
    private const int MaxSortedBytes = 256 << 10;

    private const int MaxBatch = 32;

    private readonly TableIndex _index;
    private readonly RangeQuery _query;

    // The encoded values of the leading columns that have an eq filter.
    private readonly byte[] _prefix = [];

    // Whether the entries come in the order of their rows' keys, either as stored or from _sorted.
    private bool _isInKeyOrder = true;

    // All entries of the range, if they had to be sorted into that order.
    private List<Row>? _sorted;

    // Whether the prefix is the complete key of the only possible entry: the index is unique, and no value is null.
    private readonly bool _isOneEntry;

    // Whether the revision was already old when the read began. Reads of current rows must then not skip the stale
    // entries that this one finds.
    private bool _isPast;

    private IndexScan(TableIndex index, RangeQuery query, RowFilter? filter)
    {
        (_index, _query, _isOneEntry) = (index, query, index.IsUnique);
        Entries = KeyRange.All;
        // Counts the filters that the range of entries enforces by itself.
        var enforced = 0;
        foreach (var column in index.Columns)
        {
            var equalAt = FindEqualFilter(query, column);
            if (equalAt < 0)
            {
                // The first column without an eq filter ends the prefix. Its bounds, such as gt, narrow the range.
                _isInKeyOrder = _isOneEntry = false;
                for (var at = 0; at < query.Filters.Length; at++)
                {
                    if (
                        query.Filters[at].Column == column.Name
                        && OperandOf(filter!.Filters[at]) is { IsRangeBound: true } bound
                    )
                    {
                        Entries = Entries.Within(RangeOf(bound));
                        enforced += bound.SortedLength == bound.Value.Length ? 1 : 0;
                    }
                }

                break;
            }

            var equal = OperandOf(filter!.Filters[equalAt]);
            _prefix = [.. _prefix, .. equal.Value];
            _isOneEntry &= !IndexValue.IsNull(equal.Value);
            Entries = KeyRange.Prefix(_prefix);
            enforced++;
        }

        // StaleAt is not 0 while the index still has entries of rows that a large range delete has removed.
        IsExact =
            enforced == query.Filters.Length
            && index.StaleAt == 0
            && query.Range is { Start.IsEmpty: true, End.IsEmpty: true };
    }

    /// <summary>The system table that stores the index's entries.</summary>
    public string Table => _index.Entries;

    /// <summary>The range of entries that can match the filters.</summary>
    public KeyRange Entries { get; }

    /// <summary>
    /// Whether every entry in that range belongs to a matching row, so that a count need not read the rows.
    /// </summary>
    public bool IsExact { get; }

    /// <summary>The range of all positions of the scan.</summary>
    public KeyRange Positions => _isInKeyOrder ? _query.Range : Entries;

    /// <summary>The table in which a position is a key: that of the rows, or that of the entries.</summary>
    public string TableOfPositions => _isInKeyOrder ? _query.Table : Table;

    /// <summary>The position of the row that <see cref="Read"/> has returned last.</summary>
    public ReadOnlyMemory<byte> Position { get; private set; }

    /// <summary>
    /// Chooses the index that a query names. Otherwise it looks for one whose columns all have an <c>eq</c> filter,
    /// because that gives the same rows in the same order as reading the table. It prefers a unique one. Failing
    /// that, it takes one whose leading columns select few rows.
    /// </summary>
    /// <param name="filter">The query's filters, bound to the table; null for none.</param>
    /// <param name="scan">The scan; null if the table must be read without an index.</param>
    public static Problem? Choose(
        IRowReader view,
        long revision,
        RangeQuery query,
        RowFilter? filter,
        out IndexScan? scan
    )
    {
        scan = null;
        if (query.Index is null && !query.Filters.Any(static where => where.Comparison == Comparison.Equal))
        {
            return null;
        }

        var indexes = TableIndex.Of(view, query.Table, revision);
        TableIndex? index = null;
        if (query.Index is { } name)
        {
            if (IndexChecks.FindReady(indexes, query.Table, name, out index) is { } problem)
            {
                // A retry can't help a read at a fixed revision, at which the index will never be ready.
                return problem with
                {
                    Retryable = problem.Retryable && query.Revision is null,
                    Revision = view.Position.Revision,
                };
            }
        }
        else
        {
            foreach (var each in indexes)
            {
                var fits = each.State == IndexState.Ready && EqualColumns(query, each) == each.Columns.Length;
                index = fits && (index is null || RankOf(each) > RankOf(index)) ? each : index;
            }
        }

        scan = index is null
            ? TryFewEntriesInKeyOrder(view, revision, query, filter, indexes)
            : new IndexScan(index, query, filter) { _isPast = revision < view.Position.Revision };
        return null;

        static int RankOf(TableIndex one) => one.Columns.Length + (one.IsUnique ? TableIndex.MaxColumns : 0);
    }

    /// <summary>
    /// Reads the rows in a range of positions. For an entry that is stale, or whose row is outside the query's keys, it
    /// returns a placeholder with an empty key. That lets the caller pause in a long run of such entries, so the
    /// lookup of one entry needs none.
    /// </summary>
    public IEnumerable<Row> Read(IRowReader view, KeyRange positions, long revision, bool descending)
    {
        var keys = _isInKeyOrder ? positions : _query.Range;

        // Tells the store of long runs of stale entries, so that later scans jump over them.
        using var staleRun = _index.StaleAt > 0 ? new StaleRun(view, _index, revision, _isPast, descending) : null;
        var entries = EntriesAt(view, positions, revision, descending);
        if (IsExact && !_isOneEntry && view is IPrefetchingReader reader)
        {
            entries = Prefetching(reader, entries, revision);
        }

        foreach (var entry in entries)
        {
            var key = entry.Value;
            Position = _isInKeyOrder ? key : entry.Key;

            // The caller's token may cover only these keys, so no other row is read or counted.
            var isInRange = keys.Contains(key.Span);
            var row = isInRange ? _index.RowOf(entry, view, _query.Table, revision) : null;
            var isCurrent = row is not null && (_index.StaleAt == 0 || _index.IsEntryOf(entry.Key.Span, row));
            staleRun?.Observe(entry.Key, isStale: isInRange && !isCurrent);
            if (isCurrent || !_isOneEntry)
            {
                yield return isCurrent ? row! : entry with { Key = default };
            }
        }
    }

    /// <summary>Reads entries ahead, to look their rows up together. A page needs one more row than it has.</summary>
    private IEnumerable<Row> Prefetching(IPrefetchingReader reader, IEnumerable<Row> entries, long revision)
    {
        foreach (var batch in entries.Chunk(_query.Limit is < MaxBatch and int limit ? limit + 1 : MaxBatch))
        {
            reader.Prefetch(_query.Table, Array.ConvertAll(batch, static entry => entry.Value), revision);
            foreach (var entry in batch)
            {
                yield return entry;
            }
        }
    }

    /// <summary>
    /// Loads the entries that an index's leading columns select, and sorts them, because a query that names no index
    /// returns its rows in key order. A count of entries needs no order. It returns null if they are too many, or no
    /// index fits.
    /// </summary>
    private static IndexScan? TryFewEntriesInKeyOrder(
        IRowReader view,
        long revision,
        RangeQuery query,
        RowFilter? filter,
        IEnumerable<TableIndex> indexes
    )
    {
        var index = indexes
            .Where(each => each is { State: IndexState.Ready, StaleAt: 0 } && EqualColumns(query, each) > 0)
            .MaxBy(each => EqualColumns(query, each));

        // A range of keys may have fewer rows than the index has entries.
        if (index is null || query.Range is not { Start.IsEmpty: true, End.IsEmpty: true })
        {
            return null;
        }

        var scan = new IndexScan(index, query, filter);
        if (query.CountOnly && scan.IsExact)
        {
            return scan;
        }

        // With m matches, the table fills a page after limit * rows / m rows. The index is cheaper while m is less.
        double rows = view.SizeOf(query.Table).Rows;
        var maxEntries = Math.Min(MaxSortedEntries, Math.Sqrt(rows * (query.Limit ?? rows)));
        List<Row> entries = [];
        var bytes = 0;
        foreach (var entry in view.List(scan.Table, scan.Entries, revision, descending: false))
        {
            entries.Add(entry);
            bytes += entry.Key.Length + entry.Value.Length;
            if (entries.Count > maxEntries || bytes > MaxSortedBytes)
            {
                return null;
            }
        }

        entries.Sort(static (one, other) => one.Value.Span.SequenceCompareTo(other.Value.Span));
        (scan._sorted, scan._isInKeyOrder) = (entries, true);
        return scan;
    }

    /// <summary>How many of an index's leading columns have an <c>eq</c> filter.</summary>
    private static int EqualColumns(RangeQuery query, TableIndex index)
    {
        var count = 0;
        while (count < index.Columns.Length && FindEqualFilter(query, index.Columns[count]) >= 0)
        {
            count++;
        }

        return count;
    }

    private static int FindEqualFilter(RangeQuery query, IndexColumn column)
    {
        for (var at = 0; at < query.Filters.Length; at++)
        {
            if (query.Filters[at] is { Comparison: Comparison.Equal } where && where.Column == column.Name)
            {
                return at;
            }
        }

        return -1;
    }

    private static Operand OperandOf(BoundFilter bound)
    {
        // Text is set if the operand must be read as a string: in a column that can't be null, eq:null means the text
        // "null".
        var json = bound.Text.IsEmpty ? bound.Operand : bound.Text;
        return new Operand(bound.Comparison, IndexValue.Of(json, out var ordered), ordered);
    }

    private IEnumerable<Row> EntriesAt(IRowReader view, KeyRange positions, long revision, bool descending)
    {
        if (_sorted is not null)
        {
            var within = _sorted.Where(sorted => positions.Contains(sorted.Value.Span));
            return descending ? within.Reverse() : within;
        }

        if (_isOneEntry)
        {
            return view.Get(Table, _prefix, revision) is { } entry ? [entry] : [];
        }

        if (_isInKeyOrder)
        {
            positions = new KeyRange(
                (byte[])[.. _prefix, .. positions.Start.Span],
                positions.End.IsEmpty ? Entries.End : (byte[])[.. _prefix, .. positions.End.Span]
            );
        }

        return view.List(Table, positions, revision, descending);
    }

    /// <summary>
    /// The entries that may satisfy a bound, such as <c>gt:30</c>, on the column after the prefix. A null value
    /// satisfies no bound.
    /// </summary>
    private KeyRange RangeOf(Operand bound)
    {
        // A long value is encoded as its beginning and a hash. Values with the same beginning are then in no useful
        // order, so all of them are read.
        var same = KeyRange.Prefix((byte[])[.. _prefix, .. bound.Value.AsSpan(0, bound.SortedLength)]);
        var includesSame =
            bound.SortedLength < bound.Value.Length
            || bound.Comparison is Comparison.LessOrEqual or Comparison.GreaterOrEqual;
        return bound.Comparison is Comparison.Less or Comparison.LessOrEqual
            ? new KeyRange((byte[])[.. _prefix, .. IndexValue.AfterNull], includesSame ? same.End : same.Start)
            : new KeyRange(includesSame ? same.Start : same.End, End: default);
    }

    /// <summary>
    /// A filter whose operand is encoded by <see cref="IndexValue"/>. <c>SortedLength</c> is the length of the part
    /// that determines its order: all of it, except for the hash of a long value.
    /// </summary>
    private readonly record struct Operand(Comparison Comparison, byte[] Value, int SortedLength)
    {
        public bool IsRangeBound => Comparison != Comparison.NotEqual && !IndexValue.IsNull(Value);
    }
}
