namespace RaftCluster.StateMachine.Indexes;

/// <summary>
/// Estimates the memory that the end of a lease needs. All rows of the lease are deleted in one revision, together with
/// their entries in secondary indexes.
/// </summary>
public sealed class LeasedRowMemory(IRowReader rows)
{
    // A lease lists its rows table by table, so only the last table is remembered.
    private (string? Table, long OfEntries) _last;

    /// <summary>The bytes for one row.</summary>
    public long Of(RowName row)
    {
        if (row.Table != _last.Table)
        {
            _last = (row.Table, RemovalMemory.OfEntries(TableIndex.EntriesPerRow(rows, row.Table)));
        }

        return RemovalMemory.OfLeasedRow(row.Key.Length) + _last.OfEntries;
    }
}
