using RaftCluster.StateMachine.Indexes;
using RaftCluster.StateMachine.Leases;

namespace RaftCluster.StateMachine.Storage;

/// <content>
/// The class reads from <c>view</c>, a snapshot of the store in RocksDB. This part leaves out the rows that have
/// expired but are not deleted yet, and their index entries.
/// </content>
internal sealed partial class RowReader
{
    private bool HidesExpired => _scans is { ExpiredBy: > 0 };

    public void HideExpired(long time) => Scans.ExpiredBy = time;

    private bool IsHidden(string table, Row row, long revision)
    {
        if (!HidesExpired)
        {
            return false;
        }

        var lease = row.Lease;
        if (SystemTables.IsSystem(table) && IndexedTableOf(table) is { } indexed)
        {
            // The value of an entry is the key of its row.
            lease = Find(indexed, row.Value.Span, revision)?.Lease ?? 0;
        }

        return lease > 0 && RowDeadlines.Of(this, lease)?.Time <= Scans.ExpiredBy;
    }

    private string? IndexedTableOf(string entries) =>
        entries.StartsWith("$index.", StringComparison.Ordinal)
            ? (
                Scans.IndexedTables ??= TableIndex
                    .All(this)
                    .ToDictionary(static one => one.Index.Entries, static one => one.Table)
            ).GetValueOrDefault(entries)
            : null;

    private IEnumerable<Row> Visible(string table, IEnumerable<Row> rows, long revision) =>
        HidesExpired ? WithoutHidden(table, rows, revision) : rows;

    // Apart from its caller, so that other reads allocate no closure.
    private IEnumerable<Row> WithoutHidden(string table, IEnumerable<Row> rows, long revision) =>
        rows.Where(row => !IsHidden(table, row, revision));

    private bool IsCounted(string table, RowCursor at, long revision) =>
        !HidesExpired || !IsHidden(table, at.Record.ToRow(at.Key), revision);
}
