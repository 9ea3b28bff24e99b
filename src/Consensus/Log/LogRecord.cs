using System.Buffers.Binary;
using System.IO.Hashing;

namespace RaftCluster.Node.Consensus.Log;

/// <summary>
/// One record of a segment: a header of <see cref="HeaderBytes"/>, the payload, zeros up to a multiple of 8. Checksums
/// are seeded with the segment's salt (a random number) and the record's own offset. So neither a recycled file's old
/// bytes, nor a copy of a record inside someone's payload, nor a misdirected write is ever mistaken for a record.
/// </summary>
/// <param name="Length">The payload's length in bytes.</param>
/// <param name="Synced">
/// Everything in this segment before this offset was on the disk when this record was written.
/// </param>
/// <param name="Index">The entry's index. The entry replaces all entries at and after it.</param>
internal readonly record struct LogRecord(int Length, uint Synced, byte Kind, long Index, long Term, long PreviousTerm)
{
    public const int HeaderBytes = 48;

    public const int KindAt = 20;

    public const int MaximumLength = 1 << 30;

    /// <summary>
    /// The kind of a record that is not an entry, but marks everything before it as synced. The next entry overwrites
    /// it.
    /// </summary>
    public const byte Mark = 255;

    // Where the header's other fields are. It begins with the checksum of the whole record (8 bytes), and that of the
    // header alone (4 bytes). Each checksum covers what follows it. The kind is one byte, followed by three zeros.
    private const int HeaderChecksumAt = 8;
    private const int LengthAt = 12;
    private const int SyncedAt = 16;
    private const int IndexAt = 24;
    private const int TermAt = 32;
    private const int PreviousTermAt = 40;

    public int Size => SizeOf(Length);

    /// <summary>The size of a record with a payload of this length, rounded up to a multiple of 8.</summary>
    public static int SizeOf(int length) => (HeaderBytes + length + 7) & ~7;

    /// <summary>
    /// Writes the record to the beginning of <paramref name="target"/>, which is at least <see cref="Size"/> long.
    /// </summary>
    public void Write(Span<byte> target, ReadOnlySpan<byte> payload, ulong salt, long offset)
    {
        var seed = Seed(salt, offset);
        BinaryPrimitives.WriteInt32LittleEndian(target[LengthAt..], Length);
        BinaryPrimitives.WriteUInt32LittleEndian(target[SyncedAt..], Synced);
        BinaryPrimitives.WriteUInt32LittleEndian(target[KindAt..], Kind);
        BinaryPrimitives.WriteInt64LittleEndian(target[IndexAt..], Index);
        BinaryPrimitives.WriteInt64LittleEndian(target[TermAt..], Term);
        BinaryPrimitives.WriteInt64LittleEndian(target[PreviousTermAt..], PreviousTerm);
        BinaryPrimitives.WriteUInt32LittleEndian(
            target[HeaderChecksumAt..],
            (uint)XxHash3.HashToUInt64(target[LengthAt..HeaderBytes], seed)
        );
        payload.CopyTo(target[HeaderBytes..]);
        target[(HeaderBytes + Length)..Size].Clear();
        BinaryPrimitives.WriteUInt64LittleEndian(target, XxHash3.HashToUInt64(target[HeaderChecksumAt..Size], seed));
    }

    /// <summary>
    /// Reads a record's header, whose own checksum lets the length be trusted before the payload is there.
    /// </summary>
    public static bool TryReadHeader(ReadOnlySpan<byte> source, ulong salt, long offset, out LogRecord record)
    {
        record = default;
        if (
            source.Length < HeaderBytes
            || (uint)XxHash3.HashToUInt64(source[LengthAt..HeaderBytes], Seed(salt, offset))
                != BinaryPrimitives.ReadUInt32LittleEndian(source[HeaderChecksumAt..])
        )
        {
            return false;
        }

        record = new LogRecord(
            BinaryPrimitives.ReadInt32LittleEndian(source[LengthAt..]),
            BinaryPrimitives.ReadUInt32LittleEndian(source[SyncedAt..]),
            source[KindAt],
            BinaryPrimitives.ReadInt64LittleEndian(source[IndexAt..]),
            BinaryPrimitives.ReadInt64LittleEndian(source[TermAt..]),
            BinaryPrimitives.ReadInt64LittleEndian(source[PreviousTermAt..])
        );
        // Values that the writer never produces mean that this is not a record, even if the 32-bit checksum matches.
        return record.Length is >= 0 and <= MaximumLength
            && record.Synced <= offset
            && source[KindAt + 1] == 0
            && source[KindAt + 2] == 0
            && source[KindAt + 3] == 0;
    }

    /// <summary>Whether all of the record, header, payload and padding, is as it was written.</summary>
    public static bool IsIntact(ReadOnlySpan<byte> record, ulong salt, long offset) =>
        XxHash3.HashToUInt64(record[HeaderChecksumAt..], Seed(salt, offset))
        == BinaryPrimitives.ReadUInt64LittleEndian(record);

    private static long Seed(ulong salt, long offset) => unchecked((long)(salt + (ulong)offset));
}
