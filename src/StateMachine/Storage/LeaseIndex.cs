using System.Buffers.Binary;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Lists the rows of each lease, so that the end of a lease finds the rows to remove. The lists are stored in the
/// column family <see cref="Family.LeaseRows"/>. Reads include the changes of the log entry that is being applied.
/// <code>
/// key = lease:u64 (big-endian), row key (see <see cref="RowKey"/>); value = nothing
/// </code>
/// For one thread.
/// </summary>
internal sealed class LeaseIndex
{
    /// <summary>The bytes of the lease id with which each key starts.</summary>
    public const int LeaseLength = 8;

    /// <summary>The snapshot handle that makes a cursor read the newest state.</summary>
    private const nint NoSnapshot = 0;

    /// <summary>Clearing a dictionary costs its capacity, so a large entry must not leave a large one.</summary>
    private const int KeptCapacity = 1024;

    private readonly Database _database;
    private readonly EntryBatch _batch;

    // The current entry's changes, which are not in the database yet: true if a key is added, false if removed.
    private readonly Dictionary<byte[], bool> _pending = new(KeysByBytes.Instance);

    // A cache of row counts by lease. CountOf scans a lease's rows once, and Set keeps the count current.
    private readonly Dictionary<long, long> _counts = [];

    public LeaseIndex(Database database, EntryBatch batch)
    {
        _database = database;
        _batch = batch;
        using var cursor = new Cursor(database, Family.LeaseRows, NoSnapshot, from: [], to: []);
        IsInUse = cursor.First();
    }

    /// <summary>
    /// Whether the index has a row, or has had one since the store was opened. If not, scans are skipped.
    /// </summary>
    public bool IsInUse { get; private set; }

    public static void WritePrefix(Span<byte> target, long lease) =>
        BinaryPrimitives.WriteInt64BigEndian(target, lease);

    public static ReadOnlySpan<byte> RowKeyOf(ReadOnlySpan<byte> key) => key[LeaseLength..];

    public void Set(long lease, in RowId row, bool listed)
    {
        // A row key takes one byte besides its table's name and its key.
        var key = new byte[LeaseLength + 1 + row.Table.Length + row.Key.Length];
        WritePrefix(key, lease);
        RowKey.Write(key.AsSpan(LeaseLength), row.Table, row.Key);
        // A cached count changes only if the row is really added or removed.
        if (_counts.TryGetValue(lease, out var count) && IsListed(key) != listed)
        {
            _counts[lease] = listed ? count + 1 : count - 1;
            if (_counts[lease] == 0)
            {
                // Drop the count, because most leases end and are never queried again.
                _counts.Remove(lease);
            }
        }

        _pending[key] = listed;
        if (listed)
        {
            IsInUse = true;
            _batch.Put(Family.LeaseRows, key, []);
        }
        else
        {
            _batch.Delete(Family.LeaseRows, key);
        }
    }

    public long CountOf(long lease)
    {
        if (!_counts.TryGetValue(lease, out var count))
        {
            count = RowsOf(lease).Count;
            if (count > 0)
            {
                _counts.Add(lease, count);
            }
        }

        return count;
    }

    /// <summary>The rows of a lease, in order.</summary>
    public List<RowId> RowsOf(long lease)
    {
        if (!IsInUse)
        {
            return [];
        }

        var from = new byte[LeaseLength];
        var to = new byte[LeaseLength];
        WritePrefix(from, lease);
        WritePrefix(to, lease + 1);

        // The caller usually removes them all. Keeping the count would cost a lookup for each, and a recount only
        // another scan like this one.
        _counts.Remove(lease);
        List<RowId> rows = [];
        using (var cursor = new Cursor(_database, Family.LeaseRows, NoSnapshot, from, to))
        {
            var pending = _pending.GetAlternateLookup<ReadOnlySpan<byte>>();
            for (var isValid = cursor.First(); isValid; isValid = cursor.Next())
            {
                if (!pending.ContainsKey(cursor.Key))
                {
                    rows.Add(ToRowId(RowKeyOf(cursor.Key)));
                }
            }
        }

        var stored = rows.Count;
        foreach (var (key, listed) in _pending)
        {
            if (listed && key.AsSpan().StartsWith(from))
            {
                rows.Add(ToRowId(RowKeyOf(key)));
            }
        }

        if (rows.Count > stored)
        {
            rows.Sort(RowId.Order);
        }

        return rows;
    }

    /// <summary>The rows of a range that are on leases, with their lease ids, ordered by lease.</summary>
    /// <returns>Null if all leases together have more than <paramref name="maxRows"/> rows.</returns>
    public List<(long Lease, RowId Row)>? InRange(ReadOnlySpan<byte> table, KeyRange range, long maxRows)
    {
        if (!IsInUse)
        {
            return [];
        }

        var keys = new SortedSet<byte[]>(KeysByBytes.Instance);
        using (var cursor = new Cursor(_database, Family.LeaseRows, NoSnapshot, from: [], to: []))
        {
            for (var isValid = cursor.First(); isValid; isValid = cursor.Next())
            {
                if (--maxRows < 0)
                {
                    return null;
                }

                if (IsIn(table, range, cursor.Key))
                {
                    keys.Add(cursor.Key.ToArray());
                }
            }
        }

        foreach (var (key, listed) in _pending)
        {
            if (IsIn(table, range, key))
            {
                AddOrRemove(keys, key, listed);
            }
        }

        return [.. keys.Select(static key => (BinaryPrimitives.ReadInt64BigEndian(key), ToRowId(RowKeyOf(key))))];
    }

    /// <summary>Resets the state of the current entry, whether or not it was written.</summary>
    public void Clear()
    {
        _pending.Clear();
        _pending.TrimExcess(KeptCapacity);
    }

    /// <summary>Applies one of the current entry's changes to keys that were read from the database.</summary>
    private static void AddOrRemove(SortedSet<byte[]> keys, byte[] key, bool listed)
    {
        if (listed)
        {
            keys.Add(key);
        }
        else
        {
            keys.Remove(key);
        }
    }

    private static bool IsIn(ReadOnlySpan<byte> table, KeyRange range, ReadOnlySpan<byte> key)
    {
        var rowKey = RowKeyOf(key);
        return RowKey.TableOf(rowKey).SequenceEqual(table) && range.Contains(RowKey.KeyOf(rowKey));
    }

    private bool IsListed(byte[] key)
    {
        if (_pending.TryGetValue(key, out var listed))
        {
            return listed;
        }

        using var stored = _database.Get(Family.LeaseRows, key);
        return stored.Found;
    }

    private static RowId ToRowId(ReadOnlySpan<byte> rowKey) =>
        new(RowKey.TableOf(rowKey).ToArray(), RowKey.KeyOf(rowKey).ToArray());
}
