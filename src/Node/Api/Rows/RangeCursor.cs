using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// Reads the rows for a <see cref="RangeScan"/>, from the table or through an index, and applies the filter. It also
/// yields some rows that do not match, so that the scan can pause in a long run of those. For one read at a time.
/// </summary>
/// <param name="filter">Null if all rows match.</param>
/// <param name="index">Null to read the table itself.</param>
internal sealed class RangeCursor(RowForm form, RowFilter? filter, IndexScan? index)
{
    /// <summary>After so many bytes the store returns a row that does not match.</summary>
    private const int MaxSkippedBytes = 8 << 10;

    // What Skips leaves for Examine: the bytes skipped before the row that the store returns, and whether it matches.
    private int _skippedBytes;
    private bool _storeFoundMatch;

    public RowForm Form => form;

    /// <summary>The level to list, which excludes a filter and an index; null for all rows.</summary>
    public KeyLevel? Level { get; init; }

    public IndexScan? Index => index;

    /// <summary>Whether there is neither a filter nor an index, so that the rows read are the rows returned.</summary>
    public bool IsPlainList => filter is null && index is null;

    /// <summary>Whether every key or index entry in the range matches, so that a count need not read values.</summary>
    public bool MatchesAll => index is null ? filter is null : index.IsExact;

    /// <summary>How many rows were read, including those that the store has skipped.</summary>
    public long Scanned { get; set; }

    // Pushing the filter down to the store saves copying the rows that fail it. But the store would test password
    // hashes that the caller may not read, and so reveal them.
    private bool IsFilterPushedDown => filter is not null && index is null && !form.HidesPasswords;

    /// <param name="positions">Keys of the table, or with an index its <see cref="IndexScan.Positions"/>.</param>
    public Candidates Read(IRowReader view, string table, KeyRange positions, long revision, bool descending)
    {
        if (Level is not null)
        {
            return new Candidates(this, Level.Read(view, table, positions, revision, descending).GetEnumerator());
        }

        var rows = index is null
            ? view.List(table, positions, revision, descending, IsFilterPushedDown ? Skips : null)
            : index.Read(view, positions, revision, descending);
        return new Candidates(this, rows.GetEnumerator());
    }

    /// <summary>The store calls this for each row, and leaves out those for which it returns true.</summary>
    private bool Skips(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        _storeFoundMatch = filter!.Accepts(value);
        if (_storeFoundMatch || _skippedBytes + key.Length + value.Length > MaxSkippedBytes)
        {
            return false;
        }

        Scanned++;
        _skippedBytes += key.Length + value.Length;
        return true;
    }

    private Candidate Examine(Row row)
    {
        var position = index?.Position ?? row.Key;
        var bytesRead = _skippedBytes + row.Key.Length + row.Value.Length;
        _skippedBytes = 0;

        // The index returns an empty key for an entry that is stale, or whose row is outside the query's keys.
        var isPlaceholder = row.Key.IsEmpty;
        Scanned += isPlaceholder ? 0 : 1;
        var isMatch = !isPlaceholder && (IsFilterPushedDown ? _storeFoundMatch : PassesFilter(row));
        return new Candidate(Level?.ItemOf(row) ?? row, position, isMatch, bytesRead);
    }

    private bool PassesFilter(Row row) =>
        filter is null || filter.Accepts((form.HidesPasswords ? form.ValueOf(row) : row.Value).Span);

    /// <summary>A row that was read.</summary>
    /// <param name="Position">The key from which a later read continues: the row's, or that of its index entry.</param>
    /// <param name="BytesRead">The row's size, plus that of the rows which the store has skipped before it.</param>
    public readonly record struct Candidate(Row Row, ReadOnlyMemory<byte> Position, bool IsMatch, int BytesRead)
    {
        public int Size => Row.Key.Length + Row.Value.Length;
    }

    /// <summary>An enumerator for <c>foreach</c> that, unlike an iterator method, allocates nothing.</summary>
    public struct Candidates(RangeCursor cursor, IEnumerator<Row> rows) : IDisposable
    {
        public Candidate Current { get; private set; }

        public readonly Candidates GetEnumerator() => this;

        public bool MoveNext()
        {
            var hasRow = rows.MoveNext();
            Current = hasRow ? cursor.Examine(rows.Current) : default;
            return hasRow;
        }

        public readonly void Dispose() => rows.Dispose();
    }
}
