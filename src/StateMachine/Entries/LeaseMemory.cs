namespace RaftCluster.StateMachine;

/// <summary>
/// Estimates the memory needed to end a lease, without scanning its rows for each put. This is a local cache, not
/// replicated state. Thread-safe.
/// </summary>
public sealed class LeaseMemory
{
    private const int MaxLeases = 16_384;

    // Only a scan sees the puts made through other nodes, so each node scans again after it has added this fraction of
    // the budget.
    private const int ScansPerBudget = 16;

    // For each lease id, the bytes that the last scan found, and those that puts through this node have added since.
    private readonly Dictionary<long, (long Scanned, long Added)> _known = [];

    /// <summary>About how much memory the end of a lease takes after more rows are put on it.</summary>
    /// <param name="budget">The limit in bytes. A result above it always comes from a fresh scan.</param>
    /// <returns>The estimate in bytes; it may be 0 when the lease has all these rows already.</returns>
    public long EstimateWith(
        IRowReader rows,
        long lease,
        IEnumerable<(string Table, ReadOnlyMemory<byte> Key)> puts,
        long budget
    )
    {
        var added = puts.Sum(static put => RemovalMemory.OfLeasedRow(put.Key.Length));
        // Use the cached result of the last scan, while little was added since and the sum stays within the budget.
        lock (_known)
        {
            if (
                _known.TryGetValue(lease, out var known)
                && known.Added + added <= Math.Min(budget / ScansPerBudget, budget - known.Scanned)
            )
            {
                _known[lease] = (known.Scanned, known.Added + added);
                return known.Scanned + known.Added + added;
            }
        }

        // Count only the rows that are new to the lease, because a lease at its limit must still accept new values for
        // its existing rows. An empty key is yet to be generated, so its row is new.
        added = puts.Where(put =>
                put.Key.IsEmpty || rows.Get(put.Table, put.Key.Span, rows.Position.Revision)?.Lease != lease
            )
            .Sum(static put => RemovalMemory.OfLeasedRow(put.Key.Length));
        if (added == 0)
        {
            return 0;
        }

        var scanned = rows.RowsOfLease(lease).Sum(static row => RemovalMemory.OfLeasedRow(row.Key.Length));
        lock (_known)
        {
            if (_known.Count >= MaxLeases)
            {
                _known.Clear();
            }

            // Puts that exceed the budget will be rejected, so they are not remembered as added.
            _known[lease] = (scanned, scanned + added <= budget ? added : 0);
        }

        return scanned + added;
    }
}
