using System.Buffers.Binary;
using RaftCluster.StateMachine.Idempotency;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// The outcome records in <see cref="Family.Keys"/>, with the changes of the log entry that is being applied.
/// They are indexed by key and by time:
/// <code>
/// 0x01, key                = record
/// a key of an OutcomeIndex = length of the record:u32 (little-endian)
/// </code>
/// For one thread.
/// </summary>
/// <remarks>
/// An outcome is the stored result of a request with an idempotency key. The index by time serves to evict the oldest.
/// For each entry, the store calls <see cref="Complete"/> before it writes the batch, <see cref="Accept"/> if that
/// succeeds, and <see cref="Clear"/> in any case.
/// </remarks>
internal sealed class OutcomeRecords : IOutcomeRecords
{
    private const byte ByKey = 1;
    private const int ReadAheadCount = 64;

    private readonly Database _database;
    private readonly EntryBatch _batch;
    private readonly EntryMemory _memory;

    // The current entry's changes: records by key (null if removed), and the keys added to the index by time (with
    // their records' lengths) and removed from it. Reads need them, because the batch is not in the database yet.
    private readonly Dictionary<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>?> _changed = new(KeysByBytes.Instance);
    private readonly Dictionary<ReadOnlyMemory<byte>, int> _added = new(KeysByBytes.Instance);
    private readonly HashSet<ReadOnlyMemory<byte>> _removed = new(KeysByBytes.Instance);
    private long _earliestAddedTime = long.MaxValue;

    // A read-ahead queue of the oldest stored records. It has all that come before _nextFrom, the key in the index by
    // time at which the next read starts.
    private readonly Queue<OutcomeRecordInfo> _readAhead = new();
    private byte[] _nextFrom;

    // Whether the entry removed a stored record other than the first of that queue.
    private bool _removedFromMiddle;

    // The totals before the current entry, and with its changes.
    private (long Count, long Bytes) _storedTotals;
    private (long Count, long Bytes) _totals;

    public OutcomeRecords(Database database, EntryBatch batch, EntryMemory memory, OutcomeIndex index)
    {
        _database = database;
        _batch = batch;
        _memory = memory;
        Index = index;
        _nextFrom = index.Start;
        _storedTotals = StoreFormat.ReadOutcomeTotals(database, index);
        _totals = _storedTotals;
    }

    public OutcomeIndex Index { get; }

    public long Count => _totals.Count;

    public long Bytes => _totals.Bytes;

    public byte[]? Find(byte[] key)
    {
        if (_changed.TryGetValue(key, out var changed))
        {
            return changed?.ToArray();
        }

        using var stored = _database.Get(Family.Keys, KeyOf(key));
        return stored.Found ? stored.Bytes.ToArray() : null;
    }

    public void Store(in OutcomeRecordInfo info, byte[] record)
    {
        var (key, timeKey) = (info.Key, Index.KeyOf(info));
        Span<byte> length = stackalloc byte[4];
        BinaryPrimitives.WriteInt32LittleEndian(length, record.Length);
        _batch.Put(Family.Keys, KeyOf(key), record);
        _batch.Put(Family.Keys, timeKey, length);
        _changed[key] = _memory.Retain(record);
        _added[timeKey] = record.Length;
        _earliestAddedTime = Math.Min(_earliestAddedTime, info.Time);
        _totals = (_totals.Count + 1, _totals.Bytes + record.Length);
    }

    public void Forget(in OutcomeRecordInfo record)
    {
        var timeKey = Index.KeyOf(record);
        // Usually the oldest record is evicted. One from the middle goes when its key is stored again.
        if (IsFirstOfReadAhead(record))
        {
            _readAhead.Dequeue();
        }
        else if (!_added.ContainsKey(timeKey))
        {
            _removedFromMiddle = true;
        }

        _batch.Delete(Family.Keys, KeyOf(record.Key));
        _batch.Delete(Family.Keys, timeKey);
        _changed[record.Key] = null;
        _added.Remove(timeKey);
        _removed.Add(timeKey);
        _totals = (_totals.Count - 1, _totals.Bytes - record.Length);
    }

    /// <summary>The oldest record, including the current entry's changes; null if there is none.</summary>
    public OutcomeRecordInfo? Oldest()
    {
        var stored = OldestStored();
        var isStoredOldest = _added.Count == 0 || stored?.Time < _earliestAddedTime;
        return isStoredOldest ? stored : OldestWithAdded(stored);
    }

    /// <summary>
    /// Finds the oldest among the oldest stored record and those that the current entry has added. This is rare:
    /// nothing is stored yet, or all stored records have the same time as the new ones.
    /// </summary>
    private OutcomeRecordInfo OldestWithAdded(OutcomeRecordInfo? stored)
    {
        var oldestTimeKey = Index.End;
        var length = 0;
        if (stored is { } first)
        {
            oldestTimeKey = Index.KeyOf(first);
            length = first.Length;
        }

        foreach (var (timeKey, addedLength) in _added)
        {
            if (timeKey.Span.SequenceCompareTo(oldestTimeKey) < 0)
            {
                oldestTimeKey = timeKey.ToArray();
                length = addedLength;
            }
        }

        return OutcomeIndex.InfoOf(oldestTimeKey, length);
    }

    /// <summary>Adds the counts to the entry's batch, if they changed.</summary>
    public void Complete()
    {
        if (_changed.Count > 0)
        {
            Span<byte> record = stackalloc byte[MetaRecords.OutcomeTotalsLength];
            MetaRecords.WriteOutcomeTotals(record, _totals.Count, _totals.Bytes);
            _batch.Put(Family.Meta, Index.TotalsKey, record);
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
        var hasRemoved = _removedFromMiddle && _readAhead.Any(one => _removed.Contains(Index.KeyOf(one)));
        if (hasRemoved || _added.Keys.Any(timeKey => timeKey.Span.SequenceCompareTo(_nextFrom) < 0))
        {
            // Go back only to the oldest record. Before it are the tombstones of all that were evicted.
            var oldest = _readAhead.TryPeek(out var first) ? Index.KeyOf(first) : _nextFrom;
            RestartReadAhead(_added.Keys.Append(oldest).Min(KeysByBytes.Instance).ToArray());
        }

        _storedTotals = _totals;
        ResetChanges();
    }

    /// <summary>Discards the entry's changes, if it was not written.</summary>
    public void Clear()
    {
        if (_changed.Count > 0)
        {
            RestartReadAhead(Index.Start);
            _totals = _storedTotals;
            ResetChanges();
        }
    }

    /// <summary>The storage key of a record.</summary>
    public static byte[] KeyOf(byte[] key) => [ByKey, .. key];

    private bool IsFirstOfReadAhead(in OutcomeRecordInfo record) =>
        _readAhead.TryPeek(out var first) && first.Time == record.Time && first.Key.AsSpan().SequenceEqual(record.Key);

    private void RestartReadAhead(byte[] from)
    {
        _readAhead.Clear();
        _nextFrom = from;
    }

    private void ResetChanges()
    {
        _removedFromMiddle = false;
        _changed.Clear();
        _added.Clear();
        _removed.Clear();
        _earliestAddedTime = long.MaxValue;
    }

    /// <summary>The oldest record in the database that the current entry has not removed; null for none.</summary>
    private OutcomeRecordInfo? OldestStored()
    {
        while (true)
        {
            while (_readAhead.TryPeek(out var oldest))
            {
                if (!_removed.Contains(Index.KeyOf(oldest)))
                {
                    return oldest;
                }

                _readAhead.Dequeue();
            }

            if (!ReadMore())
            {
                return null;
            }
        }
    }

    // Fills the read-ahead queue, and returns whether it has any record.
    private bool ReadMore()
    {
        // The snapshot 0 means the newest state.
        using var cursor = new Cursor(_database, Family.Keys, snapshot: 0, _nextFrom, Index.End);
        for (var isValid = cursor.First(); isValid && _readAhead.Count < ReadAheadCount; isValid = cursor.Next())
        {
            Invariant.Holds(
                cursor.Value.Length == 4,
                "the index of idempotency records must contain each record's length"
            );
            _readAhead.Enqueue(OutcomeIndex.InfoOf(cursor.Key, BinaryPrimitives.ReadInt32LittleEndian(cursor.Value)));
            // A key followed by a zero byte is the lowest key after it.
            _nextFrom = [.. cursor.Key, 0];
        }

        return _readAhead.Count > 0;
    }
}
