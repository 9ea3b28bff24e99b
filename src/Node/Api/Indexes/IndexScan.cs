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
/// the row's key. <see cref="IndexSelection"/> finds the entries that the filters select.
/// <para>
/// A position is the key from which a scan continues, as on the next page. There are four ways to scan:
/// </para>
/// <list type="bullet">
/// <item>If every column has an <c>eq</c> filter, the entries are stored in the order of their rows' keys. A position
/// is a row's key, as without an index. In a unique index, that is usually a lookup of one entry.</item>
/// <item>If some have <c>in</c> instead, and the query names no index, several such runs are merged.</item>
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

    // The most entries that a merge reads ahead for one prefix. All prefixes together hold at most MaxSortedEntries.
    private const int MaxReadAhead = 256;

    private readonly IndexSelection _selection;
    private readonly TableIndex _index;
    private readonly RangeQuery _query;

    // Whether the entries come in the order of their rows' keys: as stored, merged, or from _sorted.
    private bool _isInKeyOrder;

    // All selected entries, if they had to be sorted into that order.
    private List<Row>? _sorted;

    // Whether the only prefix is the complete key of the only possible entry.
    private readonly bool _isOneEntry;

    // Whether the revision was already old when the read began. Reads of current rows must then not skip the stale
    // entries that this one finds.
    private bool _isPast;

    private IndexScan(IndexSelection selection, RangeQuery query)
    {
        (_selection, _index, _query) = (selection, selection.Index, query);
        _isInKeyOrder = selection.IsComplete && (selection.Prefixes.Count == 1 || query.Index is null);
        _isOneEntry = selection.Prefixes is [var only] && selection.IsOneEntry(only);

        // StaleAt is not 0 while the index still has entries of rows that a large range delete has removed.
        IsExact =
            selection.EnforcedFilters == query.Filters.Length
            && _index.StaleAt == 0
            && query.Range is { Start.IsEmpty: true, End.IsEmpty: true };
    }

    /// <summary>The system table that stores the index's entries.</summary>
    public string Table => _index.Entries;

    /// <summary>The ranges of entries that can match the filters, in ascending order.</summary>
    public IReadOnlyList<KeyRange> Ranges => _selection.Ranges;

    /// <summary>
    /// Whether every entry in those ranges belongs to a matching row, so that a count need not read the rows.
    /// </summary>
    public bool IsExact { get; }

    /// <summary>The range of all positions of the scan.</summary>
    public KeyRange Positions => _isInKeyOrder ? _query.Range : KeyRange.All;

    /// <summary>The table in which a position is a key: that of the rows, or that of the entries.</summary>
    public string TableOfPositions => _isInKeyOrder ? _query.Table : Table;

    /// <summary>The position of the row that <see cref="Read"/> has returned last.</summary>
    public ReadOnlyMemory<byte> Position { get; private set; }

    /// <summary>
    /// Chooses the index that a query names. Otherwise it looks for one whose columns all have a filter <c>eq</c> or
    /// <c>in</c>, because that gives the same rows in the same order as reading the table. It prefers a unique one.
    /// Failing that, it takes one whose leading columns select few rows.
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
        if (
            query.Index is null
            && !query.Filters.Any(static where =>
                where.Comparison is Comparison.Equal or Comparison.In or Comparison.Prefix
            )
        )
        {
            return null;
        }

        var indexes = TableIndex.Of(view, query.Table, revision);
        var filters = filter?.Filters ?? [];
        IndexSelection? complete = null;
        IndexSelection? leading = null;
        if (query.Index is { } name)
        {
            if (IndexChecks.FindReady(indexes, query.Table, name, out var index) is { } problem)
            {
                // A retry can't help a read at a fixed revision, at which the index will never be ready.
                return problem with
                {
                    Retryable = problem.Retryable && query.Revision is null,
                    Revision = view.Position.Revision,
                };
            }

            scan = new IndexScan(new IndexSelection(index!, filters), query);
        }
        else
        {
            foreach (var each in indexes.Where(static index => index.State == IndexState.Ready))
            {
                // A row may have a stale entry under one prefix, and its current one under another. Those would have
                // the same position in a merge, so a slice that ended between them would skip the row.
                var selection = new IndexSelection(each, filters);
                if (selection.IsComplete && (each.StaleAt == 0 || selection.Prefixes.Count == 1))
                {
                    complete =
                        complete is null || RankOf(selection).CompareTo(RankOf(complete)) > 0 ? selection : complete;
                }
                else if (each.StaleAt == 0 && DepthOf(selection) > DepthOf(leading))
                {
                    leading = selection;
                }
            }

            scan = complete is null
                ? TryFewEntriesInKeyOrder(view, revision, query, leading)
                : new IndexScan(complete, query);
        }

        scan?._isPast = revision < view.Position.Revision;
        return null;

        static (bool, int, int) RankOf(IndexSelection one) =>
            (one.Index.IsUnique, one.PinnedColumns, -one.Prefixes.Count);

        static int DepthOf(IndexSelection? one) =>
            one is null ? 0 : (2 * one.PinnedColumns) + (one.HasTextPrefix ? 1 : 0);
    }

    /// <summary>
    /// Reads the rows in a range of positions. For an entry that is stale, or whose row is outside the query's keys, it
    /// returns a placeholder with an empty key. That lets the caller pause in a long run of such entries, so the
    /// lookup of one entry needs none.
    /// </summary>
    public IEnumerable<Row> Read(IRowReader view, KeyRange positions, long revision, bool descending)
    {
        var keys = _isInKeyOrder ? positions : _query.Range;

        // Tells the store of long runs of stale entries, so that later scans jump over them. With several ranges, a
        // run would also cover the entries between them.
        using var staleRun =
            _index.StaleAt > 0 && _selection.Prefixes.Count == 1
                ? new StaleRun(view, _index, revision, _isPast, descending)
                : null;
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
        IndexSelection? selection
    )
    {
        // A range of keys may have fewer rows than the index has entries.
        if (selection is null || query.Range is not { Start.IsEmpty: true, End.IsEmpty: true })
        {
            return null;
        }

        var scan = new IndexScan(selection, query);
        if (query.CountOnly && scan.IsExact)
        {
            return scan;
        }

        // With m matches, the table fills a page after limit * rows / m rows. The index is cheaper while m is less.
        double rows = view.SizeOf(query.Table).Rows;
        var maxEntries = Math.Min(MaxSortedEntries, Math.Sqrt(rows * (query.Limit ?? rows)));
        List<Row> entries = [];
        var bytes = 0;
        foreach (var entry in scan.EntriesAt(view, KeyRange.All, revision, descending: false))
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

    private IEnumerable<Row> EntriesAt(IRowReader view, KeyRange positions, long revision, bool descending)
    {
        if (_sorted is not null)
        {
            var within = _sorted.Where(sorted => positions.Contains(sorted.Value.Span));
            return descending ? within.Reverse() : within;
        }

        if (_isInKeyOrder)
        {
            return _selection.Prefixes is [var only]
                ? EntriesOf(view, only, positions, revision, descending)
                : Merge(view, positions, revision, descending);
        }

        var ranges = Ranges
            .Select(range => range.Within(positions))
            .Where(static range => range.Contains(range.Start.Span));
        return (descending ? ranges.Reverse() : ranges).SelectMany(range =>
            view.List(Table, range, revision, descending)
        );
    }

    /// <summary>The entries of a prefix that pins all columns, for the rows in a range of keys.</summary>
    private IEnumerable<Row> EntriesOf(
        IRowReader view,
        IndexSelection.Pinned pinned,
        KeyRange keys,
        long revision,
        bool descending
    )
    {
        var prefix = pinned.Values;
        if (_selection.IsOneEntry(pinned))
        {
            return view.Get(Table, prefix, revision) is { } entry && keys.Contains(entry.Value.Span) ? [entry] : [];
        }

        var entries = new KeyRange(
            (byte[])[.. prefix, .. keys.Start.Span],
            keys.End.IsEmpty ? KeyRange.Prefix(prefix).End : (byte[])[.. prefix, .. keys.End.Span]
        );
        return view.List(Table, entries, revision, descending);
    }

    /// <summary>
    /// Merges the entries of all prefixes by their rows' keys. It reads each prefix in batches, because a thousand open
    /// iterators of the store would take far more memory.
    /// </summary>
    private IEnumerable<Row> Merge(IRowReader view, KeyRange keys, long revision, bool descending)
    {
        var maxBatch = Math.Min(MaxReadAhead, MaxSortedEntries / Math.Max(1, _selection.Prefixes.Count));
        var batch = Math.Min(maxBatch, (_query.Limit ?? maxBatch) + 1);
        var order = Comparer<ReadOnlyMemory<byte>>.Create(
            (one, other) => descending ? other.Span.SequenceCompareTo(one.Span) : one.Span.SequenceCompareTo(other.Span)
        );

        // The last entry of a full batch carries its prefix, which may have more.
        var next = new PriorityQueue<(Row Entry, IndexSelection.Pinned? Unfinished), ReadOnlyMemory<byte>>(order);
        _selection.Prefixes.ForEach(prefix => Fill(prefix, keys));
        while (next.TryDequeue(out var first, out var key))
        {
            yield return first.Entry;
            if (first.Unfinished is { } unfinished)
            {
                // A key followed by a zero byte is the lowest key after it.
                Fill(unfinished, descending ? keys with { End = key } : keys with { Start = (byte[])[.. key.Span, 0] });
            }
        }

        void Fill(IndexSelection.Pinned prefix, KeyRange rest)
        {
            var count = 0;
            foreach (var entry in EntriesOf(view, prefix, rest, revision, descending).Take(batch))
            {
                IndexSelection.Pinned? more = ++count == batch ? prefix : null;
                next.Enqueue((entry, more), entry.Value);
            }
        }
    }
}
