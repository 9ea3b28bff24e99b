using System.Buffers.Binary;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Encodes and decodes the store's metadata. The RocksDB column family <see cref="Family.Meta"/> holds, by key:
/// <code>
/// "format"  = the store's format:u8 (2 at first, 3 once it may have cleared ranges, 4 once it has a subscription);
///             255 (<see cref="StoreFormat.Unfinished"/>) instead while a large entry is partly written
/// "applied" = format:u8 (1), index:i64, term:i64, revision:i64, time:i64, state hash:16 bytes (big-endian)
/// "floor"   = format:u8 (1), oldest revision that can be read:i64
/// "keys"    = format:u8 (1), outcomes kept under idempotency keys:i64, the bytes of their records:i64;
///             none before the first one
/// "size:", table name = format:u8 (1), rows:i64, bytes of their keys and values:i64
/// "cleared:", revision:u64 (big-endian, to sort) = rows that were removed at once: see <see cref="ClearedRange"/>
/// "count:", "tally:" = the index that counts rows: see <see cref="CountRun"/>
/// "note:", name = see <see cref="Notes"/>
/// "progress:", part:u8, subscription = its progress: see <see cref="ProgressRecord"/>
/// "progress:", 3, number:u32, subscription = a delta of its position, from number 1 on; under 0, their count:u32
/// "journal" = offset:i64 of the next step of the <see cref="EntryJournal"/>; only while an entry is partly written
/// "sizes" = format:u8 (1), revision:i64 up to which the "size:" records are up to date
/// </code>
/// All other numbers are little-endian.
/// </summary>
internal static class MetaRecords
{
    /// <summary>The first byte of the records. It is unrelated to the store's format under the key "format".</summary>
    public const byte Format = 1;
    public const int PositionLength = 1 + (4 * 8) + 16;
    public const int FloorLength = 1 + 8;
    public const int OutcomeTotalsLength = 1 + 8 + 8;

    public static ReadOnlySpan<byte> FormatKey => "format"u8;

    public static ReadOnlySpan<byte> AppliedKey => "applied"u8;

    public static ReadOnlySpan<byte> FloorKey => "floor"u8;

    public static ReadOnlySpan<byte> JournalKey => "journal"u8;

    public static ReadOnlySpan<byte> OutcomeTotalsKey => "keys"u8;

    public static ReadOnlySpan<byte> ReceiptTotalsKey => "receipts"u8;

    public const int SizeLength = 1 + 8 + 8;
    public const int SizesRevisionLength = 1 + 8;

    public static ReadOnlySpan<byte> SizePrefix => "size:"u8;

    public static ReadOnlySpan<byte> SizesRevisionKey => "sizes"u8;

    public static ReadOnlySpan<byte> NotePrefix => "note:"u8;

    public static ReadOnlySpan<byte> ClearedPrefix => "cleared:"u8;

    public static byte[] ProgressKey(string name, ProgressPart part) =>
        [.. "progress:"u8, (byte)part, .. System.Text.Encoding.UTF8.GetBytes(name)];

    public static byte[] DeltaKey(string name, uint number)
    {
        Span<byte> bytes = stackalloc byte[sizeof(uint)];
        BinaryPrimitives.WriteUInt32LittleEndian(bytes, number);
        return [.. "progress:"u8, (byte)ProgressPart.Delta, .. bytes, .. System.Text.Encoding.UTF8.GetBytes(name)];
    }

    public static byte[] DeltaCountKey(string name) => DeltaKey(name, number: 0);

    public static byte[] ClearedKey(long revision)
    {
        var key = new byte[ClearedPrefix.Length + sizeof(long)];
        ClearedPrefix.CopyTo(key);
        BinaryPrimitives.WriteInt64BigEndian(key.AsSpan(ClearedPrefix.Length), revision);
        return key;
    }

    public static long RevisionOfCleared(ReadOnlySpan<byte> key) =>
        BinaryPrimitives.ReadInt64BigEndian(key[ClearedPrefix.Length..]);

    public static void WriteSize(Span<byte> target, TableSize size)
    {
        var writer = new SpanWriter(target);
        writer.U8(Format);
        writer.I64(size.Rows);
        writer.I64(size.Bytes);
        writer.AssertFull();
    }

    public static TableSize ReadSize(ReadOnlySpan<byte> record)
    {
        var reader = new SpanReader(record, "table size");
        reader.Require(reader.U8("format") == Format, "format is unknown");
        var size = new TableSize(reader.I64("rows"), reader.I64("bytes"));
        reader.Require(reader.AtEnd && size.Rows >= 0 && size.Bytes >= 0, "it is corrupt");
        return size;
    }

    public static void WriteSizesRevision(Span<byte> target, long revision)
    {
        var writer = new SpanWriter(target);
        writer.U8(Format);
        writer.I64(revision);
        writer.AssertFull();
    }

    /// <summary>The revision up to which a store's table sizes are up to date; null when it has none.</summary>
    public static long? ReadSizesRevision(Database database)
    {
        using var record = database.Get(Family.Meta, SizesRevisionKey);
        if (!record.Found)
        {
            return null;
        }

        var reader = new SpanReader(record.Bytes, "table sizes");
        reader.Require(reader.U8("format") == Format, "format is unknown");
        return reader.I64("revision");
    }

    public static void WritePosition(Span<byte> target, in AppliedPosition position)
    {
        var writer = new SpanWriter(target);
        writer.U8(Format);
        writer.I64(position.Index);
        writer.I64(position.Term);
        writer.I64(position.Revision);
        writer.I64(position.Time);
        position.StateHash.Write(writer.Take(Hash128.Length));
        writer.AssertFull();
    }

    public static AppliedPosition ReadPosition(ReadOnlySpan<byte> record)
    {
        var reader = new SpanReader(record, "applied position");
        reader.Require(reader.U8("format") == Format, "format is unknown");
        var index = reader.I64("index");
        var term = reader.I64("term");
        var revision = reader.I64("revision");
        var time = reader.I64("time");
        var hash = Hash128.Read(reader.Slice(Hash128.Length, "state hash"));
        reader.Require(reader.AtEnd, "unexpected trailing bytes");
        return new AppliedPosition(index, term, revision, hash, time);
    }

    public static void WriteOutcomeTotals(Span<byte> target, long count, long bytes)
    {
        var writer = new SpanWriter(target);
        writer.U8(Format);
        writer.I64(count);
        writer.I64(bytes);
        writer.AssertFull();
    }

    public static (long Count, long Bytes) ReadOutcomeTotals(ReadOnlySpan<byte> record)
    {
        var reader = new SpanReader(record, "kept outcomes");
        reader.Require(reader.U8("format") == Format, "format is unknown");
        var count = reader.I64("count");
        var bytes = reader.I64("bytes");
        reader.Require(reader.AtEnd && count >= 0 && bytes >= 0, "it is corrupt");
        return (count, bytes);
    }

    public static void WriteFloor(Span<byte> target, long floor)
    {
        var writer = new SpanWriter(target);
        writer.U8(Format);
        writer.I64(floor);
        writer.AssertFull();
    }

    public static long ReadFloor(ReadOnlySpan<byte> record)
    {
        var reader = new SpanReader(record, "compaction floor");
        reader.Require(reader.U8("format") == Format, "format is unknown");
        var floor = reader.I64("floor");
        reader.Require(reader.AtEnd && floor >= 0, "it is corrupt");
        return floor;
    }
}
