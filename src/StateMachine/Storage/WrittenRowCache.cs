using System.IO.Hashing;
using System.Runtime.InteropServices;
using System.Runtime.Intrinsics.X86;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Keeps the newest record of recently written rows, so that the next write or read of such a row needs no search in
/// RocksDB. That search is more than half of applying a put. A flush or a compaction empties RocksDB's own cache of
/// these rows, and leaves this one as it is.
/// </summary>
/// <remarks>
/// The applying thread is the only writer of rows, and reports each change here before readers can see it. So a cached
/// record is always the row's newest. Other threads use only <see cref="Read"/> and <see cref="Bytes"/>.
/// <para>
/// The records lie in a <see cref="RowArena"/>, which drops the oldest first. A hash table has their positions. A key's
/// hash selects one set of eight slots. Each slot has a position and a tag: 16 other bits of the hash, which rule out
/// most slots without comparing keys.
/// </para>
/// </remarks>
/// <param name="maxBytes">The maximum memory of the records. The table takes a 32nd of that in addition.</param>
internal sealed unsafe class WrittenRowCache(long maxBytes)
{
    /// <summary>The maximum bytes of key and record together. A longer row would evict too many others.</summary>
    public const int MaxRowLength = 16 << 10;

    private const int SlotsPerSet = 8;
    private const int BytesPerSlot = 256;
    private const int PositionBits = 48;

    // Held for each change, and by other threads while they read.
    private readonly Lock _gate = new();
    private readonly RowArena _arena = new(maxBytes);
    private readonly ulong _sets = (ulong)Math.Max(1, maxBytes / BytesPerSlot / SlotsPerSet);

    // Null until the first write. The system provides its pages only when they are used.
    private ulong* _slots;

    /// <summary>The memory that the records take now.</summary>
    public long Bytes
    {
        get
        {
            lock (_gate)
            {
                return _arena.Bytes;
            }
        }
    }

    /// <summary>Looks up a row for the applying thread.</summary>
    /// <returns>Its position; null if it is not cached.</returns>
    public ulong? Find(ReadOnlySpan<byte> rowKey)
    {
        var slot = SlotOf(rowKey, XxHash3.HashToUInt64(rowKey));
        return slot is null ? null : PositionIn(*slot);
    }

    /// <summary>
    /// Has the CPU load the slots and rows of some keys into its cache. It then waits for memory twice for all of them,
    /// where <see cref="Find"/> would wait twice for each.
    /// </summary>
    /// <param name="bytes">Holds the keys.</param>
    public void Prefetch(ReadOnlySpan<byte> bytes, ReadOnlySpan<Range> rowKeys)
    {
        if (!Sse.IsSupported || _slots is null)
        {
            return;
        }

        Span<ulong> hashes = stackalloc ulong[rowKeys.Length];
        for (var at = 0; at < hashes.Length; at++)
        {
            hashes[at] = XxHash3.HashToUInt64(bytes[rowKeys[at]]);
            Sse.Prefetch0(SetOf(hashes[at]));
            Sse.Prefetch0(SetOf(hashes[at]) + SlotsPerSet - 1);
        }

        foreach (var hash in hashes)
        {
            foreach (var slot in new ReadOnlySpan<ulong>(SetOf(hash), SlotsPerSet))
            {
                if (TagOf(slot) == TagOf(hash) && _arena.Has(PositionIn(slot)))
                {
                    _arena.Prefetch(PositionIn(slot));
                }
            }
        }
    }

    /// <summary>The record of a row that was found. Both are valid only until the cache is next changed.</summary>
    public ReadOnlySpan<byte> RecordAt(ulong position) => _arena.RecordAt(position);

    /// <summary>Copies a row as it was at a revision, on any thread.</summary>
    /// <param name="rowKey">The table's prefix and the key.</param>
    /// <param name="revision">A revision that is applied.</param>
    /// <returns>Null if the cache can't tell. The row may still exist.</returns>
    public Row? Read(ReadOnlySpan<byte> rowKey, long revision)
    {
        // Readers must not queue here, and RocksDB serves them without a lock.
        if (!_gate.TryEnter())
        {
            return null;
        }

        try
        {
            // Nothing has changed the row since this record was written, so it is valid for all later revisions.
            return Find(rowKey) is { } position && RowRecord.RevisionOf(RecordAt(position)) <= revision
                ? RowRecord.Read(RecordAt(position)).ToRow(RowKey.KeyOf(rowKey))
                : null;
        }
        finally
        {
            _gate.Exit();
        }
    }

    /// <summary>Records a row's new state.</summary>
    public void Set(ReadOnlySpan<byte> rowKey, ReadOnlySpan<byte> record)
    {
        var hash = XxHash3.HashToUInt64(rowKey);
        var slot = SlotOf(rowKey, hash);
        lock (_gate)
        {
            if (slot is not null && _arena.TryReplace(PositionIn(*slot), record))
            {
                return;
            }

            if (rowKey.Length + record.Length > MaxRowLength)
            {
                Release(slot);
                return;
            }

            slot = slot is null ? OldestSlotOf(hash) : slot;
            Release(slot);
            *slot = (TagOf(hash) << PositionBits) | _arena.Add(rowKey, record);
        }
    }

    public void Remove(ReadOnlySpan<byte> rowKey)
    {
        var slot = SlotOf(rowKey, XxHash3.HashToUInt64(rowKey));
        lock (_gate)
        {
            Release(slot);
        }
    }

    /// <summary>Forgets all rows. Their slots stay, with positions that the arena no longer has.</summary>
    public void Clear()
    {
        lock (_gate)
        {
            _arena.Clear();
        }
    }

    /// <summary>Frees the memory. Called when no thread uses the cache any more.</summary>
    public void Free()
    {
        _arena.Clear();
        NativeMemory.Free(_slots);
        _slots = null;
    }

    private static ulong TagOf(ulong hash) => hash >> PositionBits;

    private static ulong PositionIn(ulong slot) => slot & ((1UL << PositionBits) - 1);

    private ulong* SetOf(ulong hash) => _slots + ((((uint)hash * _sets) >> 32) * SlotsPerSet);

    /// <summary>The slot of a row; null if it is not cached.</summary>
    private ulong* SlotOf(ReadOnlySpan<byte> rowKey, ulong hash)
    {
        if (_slots is null)
        {
            return null;
        }

        var set = SetOf(hash);
        for (var slot = set; slot < set + SlotsPerSet; slot++)
        {
            var position = PositionIn(*slot);
            if (TagOf(*slot) == TagOf(hash) && _arena.Has(position) && _arena.KeyAt(position).SequenceEqual(rowKey))
            {
                return slot;
            }
        }

        return null;
    }

    /// <summary>The slot for a new row. Empty slots, and those of dropped records, have the lowest positions.</summary>
    private ulong* OldestSlotOf(ulong hash)
    {
        if (_slots is null)
        {
            _slots = (ulong*)NativeMemory.AllocZeroed((nuint)(_sets * SlotsPerSet), sizeof(ulong));
        }

        var set = SetOf(hash);
        var oldest = set;
        for (var slot = set + 1; slot < set + SlotsPerSet; slot++)
        {
            oldest = PositionIn(*slot) < PositionIn(*oldest) ? slot : oldest;
        }

        return oldest;
    }

    /// <summary>Empties a slot, if there is one.</summary>
    private void Release(ulong* slot)
    {
        if (slot is not null)
        {
            _arena.Remove(PositionIn(*slot));
            *slot = 0;
        }
    }
}
