using System.Runtime.InteropServices;
using System.Runtime.Intrinsics.X86;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// The memory of a <see cref="WrittenRowCache"/>: a queue of chunks, in which rows lie in the order in which they were
/// added. To make space it drops the oldest chunk with all its rows. The chunks are native memory, because a large
/// managed heap makes the collector keep more garbage. Not thread-safe.
/// </summary>
/// <remarks>
/// A row is known by its position: the number of its chunk, then its offset there in units of 32 bytes. Chunks are
/// numbered from 1, and no number is used twice. So a later row has a higher position, and 0 is no position.
/// </remarks>
internal sealed unsafe class RowArena(long maxBytes)
{
    private const int ChunkBytes = 128 << 10;

    /// <summary>A row's space is a multiple of this many bytes, which leaves some room for it to grow.</summary>
    private const int Unit = 32;

    private const int UnitsPerChunk = ChunkBytes / Unit;

    /// <summary>Up to this many chunks stay, however much of them is unused.</summary>
    private const int MinChunks = 8;

    // A ring: the chunk with the number n is at n modulo the length. Those from _first to before _end exist.
    private readonly Chunk[] _chunks = new Chunk[Math.Max(1, maxBytes / ChunkBytes)];
    private ulong _first = 1;
    private ulong _end = 1;

    // The units at the end of the newest chunk that no row has had yet.
    private int _freeUnits;

    // The units of all rows that were neither removed nor dropped.
    private long _liveUnits;

    public long Bytes => (long)Count * ChunkBytes;

    private int Count => (int)(_end - _first);

    // Without this rule, a few rows that come and go would gradually take the maximum memory.
    private bool IsMostlyUnused => Count >= MinChunks && 2 * _liveUnits < (long)Count * UnitsPerChunk;

    /// <summary>Whether the chunk of a position still exists.</summary>
    public bool Has(ulong position) => position / UnitsPerChunk >= _first;

    public ReadOnlySpan<byte> KeyAt(ulong position)
    {
        var header = HeaderAt(position);
        return new ReadOnlySpan<byte>(header + 1, header->KeyLength);
    }

    public ReadOnlySpan<byte> RecordAt(ulong position) => RecordAfter(HeaderAt(position));

    /// <summary>Starts to load the beginning of a row into the CPU's cache. Only for x86.</summary>
    public void Prefetch(ulong position)
    {
        const int lineBytes = 64;
        var start = (byte*)HeaderAt(position);
        for (var line = 0; line < 6; line++)
        {
            Sse.Prefetch0(start + (line * lineBytes));
        }
    }

    /// <summary>Copies a row of at most <see cref="WrittenRowCache.MaxRowLength"/> bytes into the arena.</summary>
    /// <returns>Its position.</returns>
    public ulong Add(ReadOnlySpan<byte> rowKey, ReadOnlySpan<byte> record)
    {
        var units = UnitsFor(rowKey.Length, record.Length);
        if (units > _freeUnits)
        {
            AddChunk();
        }

        var position = (_end * UnitsPerChunk) - (ulong)_freeUnits;
        _freeUnits -= units;
        CountLive(position, units);

        var header = HeaderAt(position);
        *header = new Header((ushort)units, (ushort)rowKey.Length, (ushort)record.Length);
        rowKey.CopyTo(new Span<byte>(header + 1, rowKey.Length));
        record.CopyTo(RecordAfter(header));
        return position;
    }

    /// <summary>Overwrites a row's record, unless the new one needs more space than the row has.</summary>
    public bool TryReplace(ulong position, ReadOnlySpan<byte> record)
    {
        var header = HeaderAt(position);
        if (UnitsFor(header->KeyLength, record.Length) > header->Units)
        {
            return false;
        }

        *header = *header with { RecordLength = (ushort)record.Length };
        record.CopyTo(RecordAfter(header));
        return true;
    }

    /// <summary>Counts a row's space as unused. It does nothing for a position that the arena does not have.</summary>
    public void Remove(ulong position)
    {
        if (Has(position))
        {
            CountLive(position, -HeaderAt(position)->Units);
        }
    }

    /// <summary>Drops all rows, and frees their memory.</summary>
    public void Clear()
    {
        while (Count > 0)
        {
            DropOldestChunk();
        }

        _freeUnits = 0;
    }

    private static int UnitsFor(int keyLength, int recordLength) =>
        (int)(((long)sizeof(Header) + keyLength + recordLength + Unit - 1) / Unit);

    private static Span<byte> RecordAfter(Header* header) =>
        new((byte*)(header + 1) + header->KeyLength, header->RecordLength);

    private ref Chunk ChunkOf(ulong number) => ref _chunks[number % (ulong)_chunks.Length];

    private Header* HeaderAt(ulong position) =>
        (Header*)(ChunkOf(position / UnitsPerChunk).Memory + (position % UnitsPerChunk * Unit));

    private void CountLive(ulong position, int units)
    {
        ChunkOf(position / UnitsPerChunk).LiveUnits += units;
        _liveUnits += units;
    }

    private void AddChunk()
    {
        while (Count == _chunks.Length || IsMostlyUnused)
        {
            DropOldestChunk();
        }

        ChunkOf(_end) = new Chunk { Memory = (byte*)NativeMemory.Alloc(ChunkBytes) };
        _end++;
        _freeUnits = UnitsPerChunk;
    }

    private void DropOldestChunk()
    {
        var oldest = ChunkOf(_first++);
        _liveUnits -= oldest.LiveUnits;
        NativeMemory.Free(oldest.Memory);
    }

    /// <summary>What precedes a row's key and record. <c>Units</c> is the space of all three.</summary>
    private readonly record struct Header(ushort Units, ushort KeyLength, ushort RecordLength);

    private struct Chunk
    {
        public byte* Memory;
        public int LiveUnits;
    }
}
