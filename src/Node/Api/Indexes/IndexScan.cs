using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Indexes;

namespace RaftCluster.Node.Api;

/// <summary>
/// Finds the rows of a list through an index. The filters only narrow the entries that are read: the caller still
/// checks every filter on every row.
/// </summary>
/// <remarks>
/// A scan continues from a position. If <c>eq</c> binds all columns, the entries are in the order of their rows' keys,
/// and a position is a row's key, as without an index. Otherwise it is an entry's key.
/// </remarks>
internal sealed class IndexScan
{
    private readonly TableIndex _index;
    private readonly RangeQuery _query;

    // The values of the leading columns that eq binds, and whether those are all.
    private readonly byte[] _prefix = [];
    private readonly bool _isInKeyOrder = true;
    private readonly bool _isOneEntry;

    private IndexScan(TableIndex index, RangeQuery query, List<Operand> operands)
    {
        (_index, _query, _isOneEntry) = (index, query, index.IsUnique);
        Entries = KeyRange.All;
        var exact = 0;
        foreach (var column in index.Columns)
        {
            var ofColumn = operands.FindAll(operand => operand.Column == column.Name);
            if (ofColumn.Find(static operand => operand.Comparison == Comparison.Equal) is not { } equal)
            {
                _isInKeyOrder = _isOneEntry = false;
                foreach (var bound in ofColumn.Where(static operand => operand.IsBound))
                {
                    Entries = Entries.Within(RangeOf(bound));
                    exact += bound.Ordered == bound.Value.Length ? 1 : 0;
                }

                break;
            }

            _prefix = [.. _prefix, .. equal.Value];
            _isOneEntry &= !IndexValue.IsNull(equal.Value);
            Entries = KeyRange.Prefix(_prefix);
            exact++;
        }

        IsExact =
            exact == operands.Count && index.StaleAt == 0 && query.Range is { Start.IsEmpty: true, End.IsEmpty: true };
    }

    /// <summary>The table of the entries.</summary>
    public string Table => _index.Entries;

    /// <summary>The entries that the filters leave.</summary>
    public KeyRange Entries { get; }

    /// <summary>Whether each of those stands for a row that matches, so that counting needs no rows.</summary>
    public bool IsExact { get; }

    /// <summary>All positions of the scan.</summary>
    public KeyRange Positions => _isInKeyOrder ? _query.Range : Entries;

    /// <summary>The table that has rows whose keys are the positions.</summary>
    public string TableOfPositions => _isInKeyOrder ? _query.Table : Table;

    /// <summary>The position of the row that <see cref="Read"/> has returned last.</summary>
    public ReadOnlyMemory<byte> Position { get; private set; }

    /// <summary>
    /// Chooses the index that a query names, or else one that gives the same rows in the same order as a scan.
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
        TableIndex? index;
        if (query.Index is { } name)
        {
            if (IndexChecks.FindReady(indexes, query.Table, name, out index) is { } problem)
            {
                // An earlier revision stays as it is.
                return problem with
                {
                    Retryable = problem.Retryable && query.Revision is null,
                    Revision = view.Position.Revision,
                };
            }
        }
        else
        {
            index = indexes
                .Where(each => each.State == IndexState.Ready && each.Columns.All(column => IsBound(query, column)))
                .MaxBy(static each => (each.IsUnique, each.Columns.Length));
        }

        scan = index is null ? null : new IndexScan(index, query, OperandsOf(query, filter));
        return null;
    }

    /// <summary>
    /// Reads the rows at some positions. For an entry that is passed over it returns a row without a key, so that the
    /// caller can pause in a long run of them.
    /// </summary>
    public IEnumerable<Row> Read(IRowReader view, KeyRange positions, long revision, bool descending)
    {
        var keys = _isInKeyOrder ? positions : _query.Range;
        foreach (var entry in EntriesAt(view, positions, revision, descending))
        {
            var key = entry.Value;
            Position = _isInKeyOrder ? key : entry.Key;

            // The caller's token may cover only these keys, so no other row is read or counted.
            var row = keys.Contains(key.Span) ? view.Get(_query.Table, key.Span, revision) : null;
            var isCurrent = row is not null && (_index.StaleAt == 0 || _index.IsEntryOf(entry.Key.Span, row));
            if (isCurrent || !_isOneEntry)
            {
                yield return isCurrent ? row! : entry with { Key = default };
            }
        }
    }

    private static bool IsBound(RangeQuery query, IndexColumn column) =>
        query.Filters.Any(where => where.Comparison == Comparison.Equal && where.Column == column.Name);

    private static List<Operand> OperandsOf(RangeQuery query, RowFilter? filter) =>
        [
            .. query.Filters.Zip(
                filter?.Filters ?? [],
                static (where, bound) =>
                {
                    // In a column that can't be null, eq:null means that text.
                    var json = bound.Text.IsEmpty ? bound.Operand : bound.Text;
                    return new Operand(where.Column, where.Comparison, IndexValue.Of(json, out var ordered), ordered);
                }
            ),
        ];

    private IEnumerable<Row> EntriesAt(IRowReader view, KeyRange positions, long revision, bool descending)
    {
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

        return view.Range(Table, positions, revision, descending);
    }

    /// <summary>The entries that may pass a bound on the column after the prefix. Null passes none.</summary>
    private KeyRange RangeOf(Operand bound)
    {
        // Shortened values with the same beginning are in no order, so all of them are read.
        var same = KeyRange.Prefix((byte[])[.. _prefix, .. bound.Value.AsSpan(0, bound.Ordered)]);
        var includesSame =
            bound.Ordered < bound.Value.Length
            || bound.Comparison is Comparison.LessOrEqual or Comparison.GreaterOrEqual;
        return bound.Comparison is Comparison.Less or Comparison.LessOrEqual
            ? new KeyRange((byte[])[.. _prefix, .. IndexValue.AfterNull], includesSame ? same.End : same.Start)
            : new KeyRange(includesSame ? same.Start : same.End, End: default);
    }

    /// <summary>A filter with its operand as an <see cref="IndexValue"/>, and the length of that which sorts.</summary>
    private sealed record Operand(string Column, Comparison Comparison, byte[] Value, int Ordered)
    {
        public bool IsBound => Comparison != Comparison.NotEqual && !IndexValue.IsNull(Value);
    }
}
