namespace RaftCluster.StateMachine;

/// <summary>
/// The rows of one table that a transaction has touched. They are indexed by key, and also sorted once a range is
/// requested.
/// </summary>
/// <param name="name">The table's name in UTF-8.</param>
internal sealed class OverlayTable(byte[] name)
{
    private Dictionary<ReadOnlyMemory<byte>, OverlayRow>? _rows;
    private SortedSet<OverlayRow>? _inOrder;

    public byte[] Name => name;

    /// <summary>The ranges that the transaction has cleared, which have no touched rows; null for none.</summary>
    public List<KeyRange>? Cleared { get; set; }

    public bool IsCleared(ReadOnlySpan<byte> key)
    {
        for (var at = 0; at < Cleared?.Count; at++)
        {
            if (Cleared[at].Contains(key))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>A row; null when it was not touched.</summary>
    public OverlayRow? Find(ReadOnlySpan<byte> key) =>
        _rows is not null && _rows.GetAlternateLookup<ReadOnlySpan<byte>>().TryGetValue(key, out var row) ? row : null;

    /// <summary>Adds a row that is not there yet.</summary>
    public void Add(OverlayRow row)
    {
        _rows ??= new Dictionary<ReadOnlyMemory<byte>, OverlayRow>(KeysByBytes.Instance);
        _rows.Add(row.Id.Key, row);
        _inOrder?.Add(row);
    }

    /// <summary>The rows of a range, in ascending or descending key order.</summary>
    /// <param name="start">The inclusive start.</param>
    /// <param name="end">The exclusive end; empty for no bound.</param>
    public IEnumerable<OverlayRow> Between(ReadOnlySpan<byte> start, ReadOnlySpan<byte> end, bool descending)
    {
        if (_rows is null)
        {
            return [];
        }

        // Sort at the first range request. Add maintains the order from then on.
        _inOrder ??= new SortedSet<OverlayRow>(_rows.Values, OverlayRow.Order);
        var first = Probe(start.ToArray());
        if (end.IsEmpty)
        {
            // GetViewBetween throws if its upper bound is below its lower one, as when all rows are before the start.
            return OverlayRow.Order.Compare(_inOrder.Max, first) < 0
                ? []
                : InDirection(_inOrder.GetViewBetween(first, _inOrder.Max!), descending);
        }

        var last = Probe(end.ToArray());
        // The view includes its upper bound, but the range does not.
        return InDirection(_inOrder.GetViewBetween(first, last), descending)
            .Where(row => OverlayRow.Order.Compare(row, last) != 0);
    }

    private static IEnumerable<OverlayRow> InDirection(SortedSet<OverlayRow> rows, bool descending) =>
        descending ? rows.Reverse() : rows;

    /// <summary>A dummy row with a key, as a bound for searching the sorted set.</summary>
    private OverlayRow Probe(byte[] key) => new(new RowId(name, key), default);
}
