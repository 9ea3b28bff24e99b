using System.Buffers.Binary;
using RaftCluster.StateMachine.Idempotency;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// The outcome records in <see cref="Family.Keys"/>, with the current entry's changes, indexed by key and by time:
/// <code>
/// 0x01, key                     = record
/// 0x02, time:u64 (big-endian), key = length of the record:u32 (little-endian)
/// </code>
/// For one thread.
/// </summary>
internal sealed class KeptRecords : IKeptRecords
{
    private const byte ByKey = 1;
    private const byte ByTime = 2;
    private const int TimeLength = 8;
    private const int ReadAhead = 64;

    /// <summary>The exclusive end of the index by time.</summary>
    public static readonly byte[] EndOfOrder = [ByTime + 1];

    private readonly Database _database;
    private readonly EntryBatch _batch;
    private readonly EntryMemory _memory;

    // The current entry's changes: records by key (null if removed), and the keys added to and removed from the index
    // by time.
    private readonly Dictionary<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>?> _changed = new(KeysByBytes.Instance);
    private readonly Dictionary<ReadOnlyMemory<byte>, int> _added = new(KeysByBytes.Instance);
    private readonly HashSet<ReadOnlyMemory<byte>> _removed = new(KeysByBytes.Instance);
    private long _since = long.MaxValue;

    // A read-ahead queue of the oldest stored records. It has all that come before _nextFrom.
    private readonly Queue<KeptRecord> _oldest = new();
    private byte[] _nextFrom = [ByTime];
    private bool _leftOut;

    private (long Count, long Bytes) _stored;
    private (long Count, long Bytes) _now;

    public KeptRecords(Database database, EntryBatch batch, EntryMemory memory)
    {
        _database = database;
        _batch = batch;
        _memory = memory;
        _stored = StoreFormat.ReadKeys(database);
        _now = _stored;
    }

    public long Count => _now.Count;

    public long Bytes => _now.Bytes;

    public byte[]? Find(byte[] key)
    {
        if (_changed.TryGetValue(key, out var own))
        {
            return own?.ToArray();
        }

        using var stored = _database.Get(Family.Keys, KeyOf(key));
        return stored.Found ? stored.Bytes.ToArray() : null;
    }

    public void Keep(byte[] key, long time, byte[] record)
    {
        var order = OrderOf(time, key);
        Span<byte> length = stackalloc byte[4];
        BinaryPrimitives.WriteInt32LittleEndian(length, record.Length);
        _batch.Put(Family.Keys, KeyOf(key), record);
        _batch.Put(Family.Keys, order, length);
        _changed[key] = _memory.Hold(record);
        _added[order] = record.Length;
        _since = Math.Min(_since, time);
        _now = (_now.Count + 1, _now.Bytes + record.Length);
    }

    public void Forget(in KeptRecord record)
    {
        var order = OrderOf(record.Time, record.Key);
        if (_oldest.TryPeek(out var oldest) && oldest.Time == record.Time && oldest.Key.AsSpan().SequenceEqual(record.Key))
        {
            _oldest.Dequeue();
        }
        else
        {
            _leftOut |= !_added.ContainsKey(order);
        }

        _batch.Delete(Family.Keys, KeyOf(record.Key));
        _batch.Delete(Family.Keys, order);
        _changed[record.Key] = null;
        _added.Remove(order);
        _removed.Add(order);
        _now = (_now.Count - 1, _now.Bytes - record.Length);
    }

    public KeptRecord? Oldest()
    {
        var stored = OldestStored();
        if (_added.Count == 0 || stored?.Time < _since)
        {
            return stored;
        }

        // Rare: nothing is stored yet, or all stored records have the same time as the new ones.
        var (least, length) = stored is { } first ? (OrderOf(first.Time, first.Key), first.Length) : (EndOfOrder, 0);
        foreach (var (order, added) in _added)
        {
            if (order.Span.SequenceCompareTo(least) < 0)
            {
                least = order.ToArray();
length = added;
            }
        }

        return Read(least, length);
    }

    /// <summary>Adds the counts to the entry's batch, if they changed.</summary>
    public void Complete()
    {
        if (_changed.Count > 0)
        {
            Span<byte> record = stackalloc byte[MetaRecords.KeysLength];
            MetaRecords.WriteKeys(record, _now.Count, _now.Bytes);
            _batch.Put(Family.Meta, MetaRecords.KeysKey, record);
        }
    }

    /// <summary>Confirms the entry's changes, after it was written.</summary>
    public void Accept()
    {
        if (_changed.Count == 0)
        {
            return;
        }

        // The read-ahead queue is stale if a record in its middle was removed, or if one was added before its end (with
        // the same time as the last one, but a lower key).
        if (_leftOut || _added.Keys.Any(order => order.Span.SequenceCompareTo(_nextFrom) < 0))
        {
            ReadAnew();
        }

        _stored = _now;
        End();
    }

    /// <summary>Discards the entry's changes, if it was not written.</summary>
    public void Clear()
    {
        if (_changed.Count > 0)
        {
            ReadAnew();
            _now = _stored;
            End();
        }
    }

    /// <summary>The storage key of a record.</summary>
    public static byte[] KeyOf(byte[] key) => [ByKey, .. key];

    /// <summary>The key of a record in the index by time.</summary>
    public static byte[] OrderOf(long time, byte[] key)
    {
        var order = new byte[1 + TimeLength + key.Length];
        order[0] = ByTime;
        BinaryPrimitives.WriteInt64BigEndian(order.AsSpan(1), time);
        key.CopyTo(order, 1 + TimeLength);
        return order;
    }

    private static KeptRecord Read(ReadOnlySpan<byte> order, int length) =>
        new(BinaryPrimitives.ReadInt64BigEndian(order[1..]), order[(1 + TimeLength)..].ToArray(), length);

    private void ReadAnew()
    {
        _oldest.Clear();
        _nextFrom = [ByTime];
    }

    private void End()
    {
        _leftOut = false;
        _changed.Clear();
        _added.Clear();
        _removed.Clear();
        _since = long.MaxValue;
    }

    private KeptRecord? OldestStored()
    {
        while (true)
        {
            while (_oldest.TryPeek(out var oldest))
            {
                if (!_removed.Contains(OrderOf(oldest.Time, oldest.Key)))
                {
                    return oldest;
                }

                _oldest.Dequeue();
            }

            if (!ReadMore())
            {
                return null;
            }
        }
    }

    private bool ReadMore()
    {
        using var cursor = new Cursor(_database, Family.Keys, snapshot: 0, _nextFrom, EndOfOrder);
        for (var stands = cursor.First(); stands && _oldest.Count < ReadAhead; stands = cursor.Next())
        {
            Invariant.Holds(cursor.Value.Length == 4, "a kept record's length is there");
            _oldest.Enqueue(Read(cursor.Key, BinaryPrimitives.ReadInt32LittleEndian(cursor.Value)));
            _nextFrom = [.. cursor.Key, 0];
        }

        return _oldest.Count > 0;
    }
}
