using System.Buffers.Binary;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// One version of a row as it is stored, the same in <see cref="Family.Rows"/> and <see cref="Family.History"/>:
/// <code>
/// record    = format:u8 (1), flags:u8, revision:i64, [lease:i64], rest
/// rest      = created:i64, version:i64, content type length:u8, content type, value (to the end);
///             omitted in a tombstone
/// flags     = 0x01 tombstone, 0x02 a lease follows the revision
/// </code>
/// Other flags are reserved for fields that follow the revision and the lease, in the order of their flags: 0x04
/// origin, 0x08 hybrid time. All numbers are little-endian.
/// </summary>
internal readonly ref struct RowRecord
{
    public const byte Format = 1;
    public const int TombstoneLength = 1 + 1 + 8;

    /// <summary>The fixed fields of a row without a lease, up to the length of its content type.</summary>
    public const int HeaderLength = TombstoneLength + 8 + 8 + 1;

    private const int LeaseLength = 8;
    private const byte Tombstone = 0x01;
    private const byte OnLease = 0x02;

    private RowRecord(bool isTombstone, RowMetadata metadata, ReadOnlySpan<byte> contentType, ReadOnlySpan<byte> value)
    {
        IsTombstone = isTombstone;
        Metadata = metadata;
        ContentType = contentType;
        Value = value;
    }

    /// <summary>Whether the row was removed at this revision.</summary>
    public bool IsTombstone { get; }

    /// <summary>The version's metadata. A tombstone has only its revision.</summary>
    public RowMetadata Metadata { get; }

    public ReadOnlySpan<byte> ContentType { get; }

    public ReadOnlySpan<byte> Value { get; }

    public static int LengthOf(in RowMetadata metadata, ReadOnlySpan<byte> contentType, ReadOnlySpan<byte> value) =>
        checked(HeaderLength + (metadata.Lease > 0 ? LeaseLength : 0) + contentType.Length + value.Length);

    public static void Write(
        Span<byte> target,
        in RowMetadata metadata,
        ReadOnlySpan<byte> contentType,
        ReadOnlySpan<byte> value
    )
    {
        var writer = new SpanWriter(target);
        writer.U8(Format);
        writer.U8(metadata.Lease > 0 ? OnLease : (byte)0);
        writer.I64(metadata.Revision);
        if (metadata.Lease > 0)
        {
            writer.I64(metadata.Lease);
        }

        writer.I64(metadata.Created);
        writer.I64(metadata.Version);
        writer.U8((byte)contentType.Length);
        writer.Bytes(contentType);
        writer.Bytes(value);
        writer.AssertFull();
    }

    public static void WriteTombstone(Span<byte> target, long revision)
    {
        var writer = new SpanWriter(target);
        writer.U8(Format);
        writer.U8(Tombstone);
        writer.I64(revision);
        writer.AssertFull();
    }

    public static RowRecord Read(ReadOnlySpan<byte> record)
    {
        var reader = new SpanReader(record, "row record");
        var format = reader.U8("format");
        reader.Require(format == Format, "format is unknown: a newer version wrote it, or it is corrupt");
        var flags = reader.U8("flags");
        reader.Require(
            flags is 0 or Tombstone or OnLease,
            "flags are unknown: a newer version wrote it, or it is corrupt"
        );
        var revision = reader.I64("revision");
        if (flags == Tombstone)
        {
            reader.Require(reader.AtEnd, "bytes follow a tombstone");
            var revisionOnly = new RowMetadata(revision, Created: 0, Version: 0);
            return new RowRecord(isTombstone: true, revisionOnly, contentType: default, value: default);
        }

        var lease = flags == OnLease ? reader.I64("lease") : 0;
        var metadata = new RowMetadata(revision, reader.I64("created"), reader.I64("version"), lease);
        var contentType = reader.Slice(reader.U8("content type length"), "content type");
        return new RowRecord(isTombstone: false, metadata, contentType, reader.Rest());
    }

    /// <summary>Reads only the revision, for a scan that skips most versions.</summary>
    public static long RevisionOf(ReadOnlySpan<byte> record)
    {
        Expect.That(record.Length >= TombstoneLength && record[0] == Format, "a row record must have a known format");
        // The revision follows the format and the flags.
        return BinaryPrimitives.ReadInt64LittleEndian(record[2..]);
    }

    /// <summary>Reads only the lease of a record whose revision was read; 0 for none.</summary>
    public static long LeaseOf(ReadOnlySpan<byte> record) =>
        record[1] == OnLease ? BinaryPrimitives.ReadInt64LittleEndian(record[TombstoneLength..]) : 0;

    /// <summary>Copies the record into a <see cref="Row"/>, with key and value in one array.</summary>
    public Row ToRow(ReadOnlySpan<byte> key)
    {
        var bytes = MemoryReturn.Allocate(key.Length + Value.Length);
        key.CopyTo(bytes);
        Value.CopyTo(bytes.AsSpan(key.Length));
        return new Row(
            bytes.AsMemory(0, key.Length),
            bytes.AsMemory(key.Length),
            Names.OrNull(ContentType),
            Metadata.Revision,
            Metadata.Created,
            Metadata.Version,
            Metadata.Lease
        );
    }
}
