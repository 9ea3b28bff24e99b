using System.Buffers.Binary;
using System.Collections.Immutable;
using System.IO.Hashing;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.StateMachine.Replicas;

/// <summary>
/// Encodes and decodes records. A record is all that a replica of a table without a leader stores of one row, and what
/// it sends to the other replicas. Shared tables use kinds 2 to 4 too. All numbers are little-endian.
/// <code>
/// record  = format:u8 (1), kind:u8, by kind:
///   one (1)     = version (to the end)
///   several (2) = count:u16, (origin:u64, number:i64) × count, count:u16, (length:u32, version) × count
///   merged (3)  = the row's columns (to the end, see <see cref="MergedRowCodec"/>)
///   branches (4) = the same, with branches
/// version = flags:u8 (1 deleted), time:i64, origin:u64, content (to the end, see <see cref="ReplicaValue"/>)
/// </code>
/// Tables whose rule is <see cref="ConflictRule.Newest"/> have the first kind, those with
/// <see cref="ConflictRule.Merge"/> the third or fourth, and the others the second.
/// </summary>
/// <remarks>
/// An origin is a writer's id. The origins and numbers of kind 2 are the row's version vector, <c>Seen</c>.
/// Kinds 3 and 4 are two forms of a row that is merged column by column. Kind 3 is the older one, with a single set of
/// columns for all writes. Kind 4 has a branch for each concurrent write: the columns and the expiry as that write left
/// them. So one write can be deleted or expire while the others stay.
/// <para>
/// <c>ReplicaRecord.Merge.cs</c> merges the records of two replicas, and <c>ReplicaRecord.Limits.cs</c> limits how far
/// a write may make a record grow.
/// </para>
/// </remarks>
public static partial class ReplicaRecord
{
    private const byte Format = 1;

    private const byte One = 1;
    private const byte Several = 2;
    private const byte Merged = 3;
    private const byte Branched = 4;

    private const byte Deleted = 1;

    // The format and the kind of a record; the flags, the time and the origin of a version.
    private const int HeadLength = 1 + 1;
    private const int VersionHeadLength = 1 + 8 + 8;

    // In a record of kind 1, the time follows the format, the kind and the flags.
    private const int TimeOffset = HeadLength + 1;

    // An entry of a version vector: the origin and its number.
    private const int OriginLength = 8 + 8;

    /// <summary>Writes kind 1: the only version of a row.</summary>
    public static byte[] Encode(RowVersion version)
    {
        var record = GC.AllocateUninitializedArray<byte>(HeadLength + VersionHeadLength + version.Content.Length);
        var writer = new SpanWriter(record);
        writer.U8(Format);
        writer.U8(One);
        Write(ref writer, version);
        writer.AssertFull();
        return record;
    }

    /// <summary>Writes kinds 2 to 4: a row that may have several concurrent versions, or merged columns.</summary>
    public static byte[] Encode(RowVersions row)
    {
        var writer = new ByteWriter();
        Write(writer, row);
        return writer.End();
    }

    /// <summary>Appends the bytes of <see cref="Encode(RowVersions)"/> to a writer.</summary>
    internal static void Write(ByteWriter writer, RowVersions row)
    {
        writer.U8(Format);
        if (row.Merged is { } merged)
        {
            writer.U8(merged.IsBranched ? Branched : Merged);
            MergedRowCodec.Write(writer, merged);
            return;
        }

        writer.U8(Several);
        writer.U16(row.Seen.Origins.Length, "a row must not have more writers (origins) than the limit");
        foreach (var (origin, number) in row.Seen.Origins)
        {
            writer.I64((long)origin);
            writer.I64(number);
        }

        writer.U16(row.Versions.Length, "a row must not have more versions than the limit");
        foreach (var version in row.Versions)
        {
            var bytes = new byte[VersionHeadLength + version.Content.Length];
            var inner = new SpanWriter(bytes);
            Write(ref inner, version);
            writer.LongBytes(bytes);
        }
    }

    /// <summary>Reads a record of any kind. Unlike <c>TryRead</c>, it does not look into the contents.</summary>
    /// <param name="record">The record, of which the contents are slices. Empty for an unknown row.</param>
    /// <exception cref="ExpectationException">The record is damaged, or in an unknown format.</exception>
    public static RowVersions Read(ReadOnlyMemory<byte> record)
    {
        if (record.IsEmpty)
        {
            return RowVersions.None;
        }

        var reader = new SpanReader(record.Span, "record of a leaderless row");
        var kind = ReadKind(ref reader);
        return kind switch
        {
            One => RowVersions.Of(VersionVector.Empty, [ReadVersion(record[reader.Offset..])]),
            Merged => RowVersions.Of(MergedRowCodec.Read(ref reader)),
            Branched => RowVersions.Of(MergedRowCodec.ReadBranched(ref reader)),
            _ => ReadSeveral(ref reader, record),
        };
    }

    // Reads the rest of a record with a version vector and any number of versions, whose contents are slices of it.
    private static RowVersions ReadSeveral(scoped ref SpanReader reader, ReadOnlyMemory<byte> record)
    {
        var origins = new (ulong, long)[reader.U16("origin count")];
        for (var index = 0; index < origins.Length; index++)
        {
            origins[index] = ((ulong)reader.I64("origin"), reader.I64("number"));
        }

        var versions = ImmutableArray.CreateBuilder<RowVersion>(reader.U16("version count"));
        for (var index = 0; index < versions.Capacity; index++)
        {
            var length = reader.U32("version length");
            var start = reader.Offset;
            reader.Slice(length, "version");
            versions.Add(ReadVersion(record.Slice(start, (int)length)));
        }

        reader.Require(reader.AtEnd, "bytes follow the last version");
        return RowVersions.Of(VersionVector.Of(origins), versions);
    }

    /// <summary>The stamp and the bytes of each branch of a record; none for the kinds without branches.</summary>
    /// <exception cref="ExpectationException">The record is damaged, or in an unknown format.</exception>
    internal static List<(Stamp Stamp, ReadOnlyMemory<byte> Bytes)> BranchesOf(ReadOnlyMemory<byte> record) =>
        record.Span is [Format, Branched, ..] ? MergedRowCodec.SliceBranches(record[HeadLength..]) : [];

    /// <summary>Reads a record without throwing, because a damaged one must fail only its own row.</summary>
    /// <returns>Null when it can't be read.</returns>
    public static RowVersions? TryRead(ReadOnlyMemory<byte> record)
    {
        try
        {
            var row = Read(record);
            // Each branch has its own expiry, in its head (its metadata). Give the row's single version the latest of
            // them. That also decodes the head of every branch, so a damaged one is detected here.
            if (row.Merged is { IsBranched: true, Exists: true } merged)
            {
                return row.WithContent(MergedRowExpiry.VersionOf(merged).Content);
            }

            return row.Versions.All(IsReadable) ? row : null;
        }
        catch (Exception damaged)
            when (damaged is ExpectationException or InvalidOperationException or ArgumentException)
        {
            return null;
        }
    }

    /// <summary>How many versions a record has.</summary>
    public static int CountOf(ReadOnlySpan<byte> record)
    {
        // Only kind 2 can have several. The two bytes after the kind are its count of origins.
        if (record is not [Format, Several, _, _, ..])
        {
            return record.IsEmpty ? 0 : 1;
        }

        // The count of versions follows the version vector.
        var originCount = BinaryPrimitives.ReadUInt16LittleEndian(record[HeadLength..]);
        var countOffset = HeadLength + sizeof(ushort) + (OriginLength * originCount);
        // A truncated record counts as one version.
        return record.Length < countOffset + sizeof(ushort)
            ? 1
            : BinaryPrimitives.ReadUInt16LittleEndian(record[countOffset..]);
    }

    /// <summary>The hash by which replicas compare records; 0 for an unknown row.</summary>
    public static ulong HashOf(ReadOnlySpan<byte> record) => record.IsEmpty ? 0 : XxHash3.HashToUInt64(record);

    /// <summary>
    /// A number that changes with each write of a row, so that a retry can tell whether the row was written meanwhile.
    /// For a record with one version (kind 1), it is that version's time. For any other record it is the hash, which
    /// is 0 for a missing row.
    /// </summary>
    public static long StateOf(ReadOnlySpan<byte> record) =>
        record is [Format, One, ..] && record.Length >= TimeOffset + sizeof(long)
            ? BinaryPrimitives.ReadInt64LittleEndian(record[TimeOffset..])
            : (long)HashOf(record);

    private static bool IsReadable(RowVersion version) =>
        version.IsDelete || ReplicaValue.IsReadable(version.Content.Span);

    /// <summary>The version of a valid record of kind 1; null for any other record. It never throws.</summary>
    private static RowVersion? OnlyVersionOf(ReadOnlyMemory<byte> record)
    {
        var bytes = record.Span;
        if (bytes is not [Format, One, var flags, ..] || bytes.Length < HeadLength + VersionHeadLength)
        {
            return null;
        }

        // ReadVersion would throw for these.
        var time = BinaryPrimitives.ReadInt64LittleEndian(bytes[TimeOffset..]);
        if (flags > Deleted || time <= 0)
        {
            return null;
        }

        var version = ReadVersion(record[HeadLength..]);
        return IsReadable(version) ? version : null;
    }

    private static byte ReadKind(scoped ref SpanReader reader)
    {
        reader.Require(reader.U8("format") == Format, "format is unknown: a newer version wrote it, or it is corrupt");
        var kind = reader.U8("kind");
        reader.Require(kind is One or Several or Merged or Branched, "kind is unknown");
        return kind;
    }

    private static void Write(scoped ref SpanWriter writer, RowVersion version)
    {
        writer.U8(version.IsDelete ? Deleted : (byte)0);
        writer.I64(version.Stamp.Time);
        writer.I64((long)version.Stamp.Origin);
        writer.Bytes(version.Content.Span);
    }

    private static RowVersion ReadVersion(ReadOnlyMemory<byte> bytes)
    {
        var reader = new SpanReader(bytes.Span, "version of a leaderless row");
        var flags = reader.U8("flags");
        reader.Require(flags <= Deleted, "flags are unknown");
        var stamp = Stamp.At(reader.I64("time"), (ulong)reader.I64("origin"));
        reader.Require(stamp.Time > 0, "a version's timestamp must be positive");
        return new RowVersion(stamp, flags == Deleted, bytes[reader.Offset..]);
    }
}
