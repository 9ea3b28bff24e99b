using System.IO.Hashing;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// A set-associative cache of recently written rows. It saves the RocksDB lookup when a row is written again, which
/// costs up to a third of applying a small put. It never has long rows, or rows that were not written since the store
/// was opened. Only the applying thread uses it; that is the only writer of rows, so the cache always matches RocksDB.
/// </summary>
internal sealed class HotRows
{
    /// <summary>
    /// The maximum bytes of key and record together. For longer rows, copying costs more than a lookup.
    /// </summary>
    public const int LongestRow = 512;

    // 32,768 rows in sets of four: 20 MiB if every slot has a row of the maximum length.
    private const int Sets = 8192;
    private const int PlacesOfSet = 4;
    private const int Granularity = 64;

    // The tag of an empty slot.
    private const ushort NoRow = 0;

    private readonly Place[] _places = new Place[Sets * PlacesOfSet];

    // Part of each key's hash. The tags fit the processor's cache, so a miss does not touch the four slots.
    private readonly ushort[] _tags = new ushort[Sets * PlacesOfSet];

    // The tags of rows that were written once, and have no slot yet.
    private readonly ushort[] _seen = new ushort[Sets * PlacesOfSet];
    private uint _chance;
    private int _next;

    /// <summary>Looks for a row.</summary>
    /// <param name="rowKey">Its key.</param>
    /// <param name="held">Its metadata.</param>
    /// <param name="record">Its record; valid until anything is written or removed.</param>
    public bool TryGet(ReadOnlySpan<byte> rowKey, out RowMetadata held, out ReadOnlyMemory<byte> record)
    {
        if (Find(rowKey, out _) is var at and >= 0)
        {
            ref readonly var place = ref _places[at];
            held = place.Held;
            record = place.Bytes.AsMemory(place.KeyLength, place.Length - place.KeyLength);
            return true;
        }

        held = RowMetadata.None;
record = default;
        return false;
    }

    /// <summary>
    /// Records a row's new state. A row gets an empty slot at once, but evicts another row only at its second write,
    /// because caching rows that never return wastes time and processor cache.
    /// </summary>
    public void Set(ReadOnlySpan<byte> rowKey, in RowMetadata held, ReadOnlySpan<byte> record)
    {
        var at = Find(rowKey, out var hash);
        var length = rowKey.Length + record.Length;
        if (length > LongestRow)
        {
            Empty(at);
            return;
        }

        at = at >= 0 ? at : Array.IndexOf(_tags, NoRow, SetOf(hash), PlacesOfSet);
        ref var seen = ref _seen[hash % (Sets * PlacesOfSet)];
        if (at < 0 && seen != TagOf(hash))
        {
            // Overwrite another row's tag only half of the time. Otherwise two alternating rows would keep each other
            // out forever.
            _chance = (_chance * 1_664_525) + 1_013_904_223;
            seen = seen == NoRow || _chance > int.MaxValue ? TagOf(hash) : seen;
            return;
        }

        at = at >= 0 ? at : SetOf(hash) + (_next++ & (PlacesOfSet - 1));
        _tags[at] = TagOf(hash);
        ref var place = ref _places[at];
        if (place.Bytes is null || place.Bytes.Length < length)
        {
            place.Bytes = GC.AllocateUninitializedArray<byte>((length + Granularity - 1) / Granularity * Granularity);
        }

        rowKey.CopyTo(place.Bytes);
        record.CopyTo(place.Bytes.AsSpan(rowKey.Length));
        place.KeyLength = rowKey.Length;
place.Length = length;
place.Held = held;
    }

    /// <summary>Forgets all rows.</summary>
    public void Clear() => Array.Clear(_tags);

    /// <summary>Forgets a row.</summary>
    public void Remove(ReadOnlySpan<byte> rowKey) => Empty(Find(rowKey, out _));

    private static int SetOf(ulong hash) => (int)(hash % Sets) * PlacesOfSet;

    private static ushort TagOf(ulong hash) => (ushort)Math.Max(hash >> 48, NoRow + 1);

    private void Empty(int at)
    {
        if (at >= 0)
        {
            _tags[at] = NoRow;
        }
    }

    /// <summary>The slot of a row; -1 for none.</summary>
    /// <param name="rowKey">Its key.</param>
    /// <param name="hash">The key's hash.</param>
    private int Find(ReadOnlySpan<byte> rowKey, out ulong hash)
    {
        hash = XxHash3.HashToUInt64(rowKey);
        var set = SetOf(hash);
        for (var at = set; at < set + PlacesOfSet; at++)
        {
            ref readonly var place = ref _places[at];
            if (_tags[at] == TagOf(hash) && place.Bytes.AsSpan(0, place.KeyLength).SequenceEqual(rowKey))
            {
                return at;
            }
        }

        return -1;
    }

    /// <summary>One cached row.</summary>
    private struct Place
    {
        /// <summary>The key, then the record; may be longer than both.</summary>
        public byte[]? Bytes;

        public int KeyLength;

        /// <summary>The length of the key and the record together.</summary>
        public int Length;

        public RowMetadata Held;
    }
}
