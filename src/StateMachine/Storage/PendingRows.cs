namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// The rows that an entry's transactions have changed so far, so that its later transactions see them before the batch
/// is written.
/// </summary>
internal sealed class PendingRows
{
    private const int MaxRetainedCapacity = 4096;

    private readonly Dictionary<ReadOnlyMemory<byte>, PendingRow> _rows = new(KeysByBytes.Instance);
    private readonly Dictionary<ReadOnlyMemory<byte>, PendingRow>.AlternateLookup<ReadOnlySpan<byte>> _bySpan;
    private SortedSet<ReadOnlyMemory<byte>>? _inOrder;

    public PendingRows() => _bySpan = _rows.GetAlternateLookup<ReadOnlySpan<byte>>();

    /// <summary>Returns the row's new state if the entry has changed it.</summary>
    public bool TryGet(ReadOnlySpan<byte> rowKey, out PendingRow row)
    {
        row = default;
        return _rows.Count > 0 && _bySpan.TryGetValue(rowKey, out row);
    }

    /// <summary>Records a row's new state. The caller must not modify the key until <see cref="Clear"/>.</summary>
    public void Set(ReadOnlyMemory<byte> rowKey, in PendingRow row)
    {
        _rows[rowKey] = row;
        _inOrder?.Add(rowKey);
    }

    /// <summary>
    /// Adds the keys of the changed rows in a range to a list, in order. The end is exclusive, and must be greater than
    /// the start.
    /// </summary>
    public void AddKeysBetween(List<ReadOnlyMemory<byte>> keys, ReadOnlySpan<byte> from, ReadOnlySpan<byte> to)
    {
        if (_rows.Count == 0)
        {
            return;
        }

        // Sort at the first range request. Set maintains the order from then on.
        _inOrder ??= new SortedSet<ReadOnlyMemory<byte>>(_rows.Keys, KeysByBytes.Instance);
        var end = to.ToArray();
        foreach (var key in _inOrder.GetViewBetween(from.ToArray(), end))
        {
            // The view includes its upper bound, but the range does not.
            if (!key.Span.SequenceEqual(end))
            {
                keys.Add(key);
            }
        }
    }

    public void Clear()
    {
        _inOrder = null;
        _rows.Clear();
        if (_rows.Capacity > MaxRetainedCapacity)
        {
            // Shrink, because the cost of clearing depends on the capacity.
            _rows.TrimExcess(MaxRetainedCapacity);
        }
    }
}

/// <summary>The state of a row within an entry.</summary>
/// <param name="Metadata">Its metadata; none if it was removed.</param>
/// <param name="Record">Its record; empty when it was removed.</param>
internal readonly record struct PendingRow(RowMetadata Metadata, ReadOnlyMemory<byte> Record)
{
    /// <summary>Whether the row was removed, but left in place. A lookup must settle it before it is written again.</summary>
    public bool IsHidden { get; init; }
}
