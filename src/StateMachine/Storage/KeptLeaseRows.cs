namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Keeps in memory the rows of those leases whose part of the <see cref="LeaseIndex"/> is mostly tombstones, such as
/// that of a session which locks many names in turn. For one thread.
/// </summary>
internal sealed class KeptLeaseRows
{
    private const int MaxBytes = 4 << 20;
    private const int OverheadPerRow = 128;

    private readonly Dictionary<long, SortedSet<RowId>> _rows = [];
    private long _bytes;

    /// <summary>The rows of a lease; null if they are not kept.</summary>
    public IReadOnlySet<RowId>? Of(long lease) => _rows.GetValueOrDefault(lease);

    /// <summary>Whether a lease with this many rows would fit, if its keys are short.</summary>
    public bool MayFit(long rows) => _bytes + ((rows + 1) * 2 * OverheadPerRow) <= MaxBytes;

    public void KeepIfFits(long lease, List<RowId> rows)
    {
        if (_bytes + SizeOf(rows) <= MaxBytes)
        {
            _rows.Add(lease, new SortedSet<RowId>(rows, RowId.Order));
            _bytes += SizeOf(rows);
        }
    }

    public void Set(long lease, in RowId row, bool listed)
    {
        if (_rows.TryGetValue(lease, out var rows) && (listed ? rows.Add(row) : rows.Remove(row)))
        {
            _bytes += listed ? SizeOf(row) : -SizeOf(row);
            if (_bytes > MaxBytes)
            {
                Forget(lease);
            }
        }
    }

    public void Forget(long lease) => _bytes -= _rows.Remove(lease, out var rows) ? SizeOf(rows) : 0;

    public void Clear()
    {
        _rows.Clear();
        _bytes = 0;
    }

    private static long SizeOf(IEnumerable<RowId> rows) => OverheadPerRow + rows.Sum(static row => SizeOf(row));

    private static long SizeOf(in RowId row) => OverheadPerRow + row.Table.Length + row.Key.Length;
}
