using RaftCluster.StateMachine.Indexes;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.StateMachine;

/// <summary>
/// Estimates the memory that the end of a lease needs. All rows of the lease are deleted in one revision, together with
/// their entries in secondary indexes. A shared row with a TTL also moves its value into its record.
/// </summary>
public sealed class LeasedRowMemory(IRowReader rows)
{
    // A lease lists its rows table by table, so only the last table is remembered.
    private (string? Table, long OfEntries, bool IsShared) _last;

    /// <summary>The bytes for one row.</summary>
    public long Of(RowName row)
    {
        if (row.Table != _last.Table)
        {
            var ofEntries = RemovalMemory.OfEntries(TableIndex.EntriesPerRow(rows, row.Table));
            _last = (row.Table, ofEntries, RangePlanner.IsShared(rows, row.Table));
        }

        // The value is read, and then copied into the record.
        var ofValue = _last.IsShared ? 2 * ExpiredValues.LengthOf(rows, row.Table, row.Key.Span) : 0;
        return RemovalMemory.OfLeasedRow(row.Key.Length) + _last.OfEntries + ofValue;
    }
}
