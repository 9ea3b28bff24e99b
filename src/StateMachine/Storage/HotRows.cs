using System.IO.Hashing;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// A set-associative cache of recently written rows. It saves the RocksDB lookup when a row is written again, which
/// costs up to a third of applying a small put. It never has long rows, or rows that were not written since the store
/// was opened. Only the applying thread uses it; that is the only writer of rows, so the cache always matches RocksDB.
/// </summary>
/// <remarks>
/// A key's hash selects one set of four slots, and the row can be only in those. A tag is 16 other bits of that hash,
/// which rule out most slots without comparing keys.
/// </remarks>
internal sealed class HotRows
{
    /// <summary>
    /// The maximum bytes of key and record together. For longer rows, copying costs more than a lookup.
    /// </summary>
    public const int MaxRowLength = 512;

    // 32,768 rows in sets of four: 20 MiB if every slot has a row of the maximum length.
    private const int Sets = 8192;
    private const int SlotsPerSet = 4;

    // A slot's array is rounded up to a multiple of this many bytes, so that it can be reused for a similar row.
    private const int SlotLengthStep = 64;

    // The tag of an empty slot.
    private const ushort NoRow = 0;

    private readonly Slot[] _slots = new Slot[Sets * SlotsPerSet];

    // Part of each key's hash. The tags fit the processor's cache, so a miss does not touch the four slots.
    private readonly ushort[] _tags = new ushort[Sets * SlotsPerSet];

    // The tags of rows that were written once, and have no slot yet.
    private readonly ushort[] _writtenOnceTags = new ushort[Sets * SlotsPerSet];
    private uint _random;
    private int _evictions;

    /// <summary>Looks for a row.</summary>
    /// <param name="record">Its record; valid until anything is written or removed.</param>
    public bool TryGet(ReadOnlySpan<byte> rowKey, out RowMetadata metadata, out ReadOnlyMemory<byte> record)
    {
        if (Find(rowKey, out _) is var at and >= 0)
        {
            ref readonly var slot = ref _slots[at];
            metadata = slot.Metadata;
            record = slot.Bytes.AsMemory(slot.KeyLength, slot.Length - slot.KeyLength);
            return true;
        }

        metadata = RowMetadata.None;
        record = default;
        return false;
    }

    /// <summary>
    /// Records a row's new state. A row gets an empty slot at once, but evicts another row only at its second write,
    /// because caching rows that never return wastes time and processor cache.
    /// </summary>
    public void Set(ReadOnlySpan<byte> rowKey, in RowMetadata metadata, ReadOnlySpan<byte> record)
    {
        var at = Find(rowKey, out var hash);
        var length = rowKey.Length + record.Length;

        // The row has become too long to cache, so its older version must not stay.
        if (length > MaxRowLength)
        {
            ClearSlot(at);
            return;
        }

        // Use the row's own slot, or an empty one of its set.
        at = at >= 0 ? at : Array.IndexOf(_tags, NoRow, SetOf(hash), SlotsPerSet);
        if (at < 0)
        {
            if (!RecordWriteWithoutSlot(hash))
            {
                return;
            }

            // Evict the set's slots in turn.
            at = SetOf(hash) + (_evictions++ & (SlotsPerSet - 1));
        }

        _tags[at] = TagOf(hash);
        ref var slot = ref _slots[at];
        if (slot.Bytes is null || slot.Bytes.Length < length)
        {
            slot.Bytes = GC.AllocateUninitializedArray<byte>(
                (length + SlotLengthStep - 1) / SlotLengthStep * SlotLengthStep
            );
        }

        rowKey.CopyTo(slot.Bytes);
        record.CopyTo(slot.Bytes.AsSpan(rowKey.Length));
        slot.KeyLength = rowKey.Length;
        slot.Length = length;
        slot.Metadata = metadata;
    }

    /// <summary>Forgets all rows.</summary>
    public void Clear() => Array.Clear(_tags);

    /// <summary>Forgets a row.</summary>
    public void Remove(ReadOnlySpan<byte> rowKey) => ClearSlot(Find(rowKey, out _));

    /// <summary>The index of the first slot in the set that a hash selects.</summary>
    private static int SetOf(ulong hash) => (int)(hash % Sets) * SlotsPerSet;

    /// <summary>The top 16 bits of a hash, but never the tag of an empty slot.</summary>
    private static ushort TagOf(ulong hash) => (ushort)Math.Max(hash >> 48, NoRow + 1);

    /// <summary>Remembers the write of a row whose set is full.</summary>
    /// <returns>Whether an earlier write of it was remembered, so that it may now evict another row.</returns>
    private bool RecordWriteWithoutSlot(ulong hash)
    {
        ref var remembered = ref _writtenOnceTags[hash % (Sets * SlotsPerSet)];
        if (remembered == TagOf(hash))
        {
            return true;
        }

        // Overwrite another row's tag only half of the time. Otherwise two alternating rows would keep each other out
        // forever. The coin is the top bit of a linear congruential generator.
        _random = (_random * 1_664_525) + 1_013_904_223;
        if (remembered == NoRow || _random > int.MaxValue)
        {
            remembered = TagOf(hash);
        }

        return false;
    }

    /// <summary>Empties a slot. It does nothing for -1, which is a row that is not cached.</summary>
    private void ClearSlot(int at)
    {
        if (at >= 0)
        {
            _tags[at] = NoRow;
        }
    }

    /// <summary>The slot of a row; -1 for none.</summary>
    private int Find(ReadOnlySpan<byte> rowKey, out ulong hash)
    {
        hash = XxHash3.HashToUInt64(rowKey);
        var set = SetOf(hash);
        for (var at = set; at < set + SlotsPerSet; at++)
        {
            ref readonly var slot = ref _slots[at];
            if (_tags[at] == TagOf(hash) && slot.Bytes.AsSpan(0, slot.KeyLength).SequenceEqual(rowKey))
            {
                return at;
            }
        }

        return -1;
    }

    /// <summary>One cached row.</summary>
    private struct Slot
    {
        /// <summary>The key, then the record; may be longer than both.</summary>
        public byte[]? Bytes;

        public int KeyLength;

        /// <summary>The length of the key and the record together.</summary>
        public int Length;

        public RowMetadata Metadata;
    }
}
