namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// The keys that were inserted into a <see cref="RowGap"/>. While they are few, a scan looks them up one by one, and so
/// passes none of the tombstones between them. It may name keys that have no row, but never lacks one that has.
/// </summary>
internal sealed class GapKeys
{
    /// <summary>Looking up a key costs about as much as stepping over this many tombstones.</summary>
    public const int StepsPerLookup = 8;

    public const int MaxBytes = 16 << 10;
    private const int OverheadPerKey = 48;

    // In key order. A removed key stays for readers with an older view, until its space is needed.
    private readonly List<Entry> _entries = [];
    private int _bytes;

    // Readers before this revision may need keys that were dropped.
    private long _completeFrom;

    public static int SizeOf(ReadOnlySpan<byte> rowKey) => rowKey.Length + OverheadPerKey;

    /// <summary>Records an insert, in any order with other changes; false if there is no space for it.</summary>
    public bool TryAdd(ReadOnlySpan<byte> rowKey, long revision)
    {
        if (IndexOf(rowKey) is >= 0 and var at)
        {
            _entries[at] = _entries[at] with { InsertedAt = Math.Max(_entries[at].InsertedAt, revision) };
            return true;
        }

        while (_bytes + SizeOf(rowKey) > MaxBytes)
        {
            if (!TryDropRemoved())
            {
                return false;
            }
        }

        _entries.Insert(~IndexOf(rowKey), new Entry(rowKey.ToArray(), revision, RemovedAt: 0));
        _bytes += SizeOf(rowKey);
        return true;
    }

    public void OnRemoved(ReadOnlySpan<byte> rowKey, long revision)
    {
        if (IndexOf(rowKey) is >= 0 and var at)
        {
            _entries[at] = _entries[at] with { RemovedAt = Math.Max(_entries[at].RemovedAt, revision) };
        }
    }

    /// <summary>The keys of a range that may have rows at a revision, in order; null if that is not known.</summary>
    public List<byte[]>? Between(byte[] from, byte[] to, long revision)
    {
        if (revision < _completeFrom)
        {
            return null;
        }

        List<byte[]> keys = [];
        for (var (at, end) = (PositionOf(from), PositionOf(to)); at < end; at++)
        {
            if (!_entries[at].IsGoneAt(revision))
            {
                keys.Add(_entries[at].Key);
            }
        }

        return keys;
    }

    public GapKeys Cut(byte[] from, byte[] to)
    {
        var piece = new GapKeys { _completeFrom = _completeFrom };
        piece._entries.AddRange(_entries[PositionOf(from)..PositionOf(to)]);
        piece._bytes = piece._entries.Sum(static entry => SizeOf(entry.Key));
        return piece;
    }

    /// <summary>Drops the older half of the removed keys; false if there are none.</summary>
    private bool TryDropRemoved()
    {
        var removals = _entries
            .Where(static entry => entry.IsGoneAt(long.MaxValue))
            .Select(static entry => entry.RemovedAt)
            .Order()
            .ToList();
        if (removals.Count == 0)
        {
            return false;
        }

        _completeFrom = Math.Max(_completeFrom, removals[removals.Count / 2]);
        _entries.RemoveAll(entry => entry.IsGoneAt(_completeFrom));
        _bytes = _entries.Sum(static entry => SizeOf(entry.Key));
        return true;
    }

    private int PositionOf(ReadOnlySpan<byte> rowKey) => IndexOf(rowKey) is var at && at < 0 ? ~at : at;

    /// <summary>The key's position, or the complement of the position that it would get.</summary>
    private int IndexOf(ReadOnlySpan<byte> rowKey)
    {
        var (low, high) = (0, _entries.Count);
        while (low < high)
        {
            var middle = (low + high) / 2;
            var order = rowKey.SequenceCompareTo(_entries[middle].Key);
            if (order == 0)
            {
                return middle;
            }

            (low, high) = order < 0 ? (low, middle) : (middle + 1, high);
        }

        return ~low;
    }

    /// <summary>A key with the latest insert and the latest removal that are known.</summary>
    private readonly record struct Entry(byte[] Key, long InsertedAt, long RemovedAt)
    {
        public bool IsGoneAt(long revision) => InsertedAt < RemovedAt && RemovedAt <= revision;
    }
}
