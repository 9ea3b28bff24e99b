namespace RaftCluster.StateMachine;

/// <summary>
/// Each lease has a stored list of its rows. This class buffers a transaction's additions to those lists, and its
/// removals from them.
/// </summary>
internal sealed class LeaseLists(IRowChanges rows)
{
    // By lease and row: true if the row is added, false if it is removed. A list keeps the order in which its rows came,
    // which is the same on all nodes.
    private readonly SortedDictionary<long, Dictionary<RowId, bool>> _lists = [];

    // The change in each lease's row count, relative to the store.
    private readonly Dictionary<long, long> _countDeltas = [];

    /// <summary>The changes in order: the lease, the row, and whether the row is now listed.</summary>
    public IEnumerable<(long Lease, RowId Row, bool Listed)> Changes =>
        _lists.Count == 0 ? [] : _lists.SelectMany(list => list.Value.Select(row => (list.Key, row.Key, row.Value)));

    /// <summary>The leases that lost rows, in order.</summary>
    public long[] LeasesWithRemovals =>
        _lists.Count == 0 ? [] : [.. _lists.Where(list => list.Value.ContainsValue(false)).Select(list => list.Key)];

    /// <summary>
    /// Adds a row to a lease's list, or removes it, without updating <see cref="CountOf"/>. The rows of locks are
    /// attached to their leases this way.
    /// </summary>
    public void Set(long lease, in RowId row, bool listed)
    {
        if (!_lists.TryGetValue(lease, out var list))
        {
            _lists.Add(lease, list = new Dictionary<RowId, bool>(RowId.Equality));
        }

        list[row] = listed;
    }

    /// <summary>Withdraws the change of a row, so that the stored list keeps it.</summary>
    public void Withdraw(long lease, in RowId row) => _lists[lease].Remove(row);

    /// <summary>Moves a row from one lease to another, and updates their counts. The lease 0 means none.</summary>
    public void Move(in RowId row, long from, long to)
    {
        if (from > 0)
        {
            Set(from, row, listed: false);
            _countDeltas[from] = _countDeltas.GetValueOrDefault(from) - 1;
        }

        if (to > 0)
        {
            Set(to, row, listed: true);
            _countDeltas[to] = _countDeltas.GetValueOrDefault(to) + 1;
        }
    }

    /// <summary>
    /// The number of rows of a lease, with this transaction's moves. It omits what the transaction has changed with
    /// <see cref="Set"/> alone.
    /// </summary>
    public long CountOf(long lease) => rows.CountOfLease(lease) + _countDeltas.GetValueOrDefault(lease);

    /// <summary>Whether a lease had no rows before this transaction.</summary>
    public bool WasEmpty(long lease) => rows.CountOfLease(lease) == 0;

    /// <summary>Whether a lease has no rows. One that gains a row, or has more than it loses, needs no scan.</summary>
    public bool IsEmpty(long lease)
    {
        var list = _lists.GetValueOrDefault(lease);
        return list?.ContainsValue(true) != true
            && rows.KnownCountOfLease(lease) <= (list?.Count ?? 0)
            && RowsOf(lease).Count == 0;
    }

    /// <summary>The rows of a lease, in order.</summary>
    public List<RowId> RowsOf(long lease)
    {
        var stored = rows.RowsOfLease(lease);
        if (!_lists.TryGetValue(lease, out var list))
        {
            return stored;
        }

        var all = new SortedSet<RowId>(stored, RowId.Order);
        foreach (var (row, listed) in list)
        {
            if (listed)
            {
                all.Add(row);
            }
            else
            {
                all.Remove(row);
            }
        }

        return [.. all];
    }
}
