using System.Buffers.Binary;
using System.Collections.Immutable;
using System.IO.Hashing;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.StateMachine.Replicas;

/// <summary>
/// Encodes and merges records. A record is all that a replica of a table without a leader stores of one row, and what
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
/// The origins and numbers of kind 2 are the row's version vector, <c>Seen</c>. Kind 1 has none.
/// Kinds 3 and 4 are two forms of a row that is merged column by column. Kind 3 is the older one, with a single set of
/// columns for all writes. Kind 4 has a branch for each concurrent write: the columns and the expiry as that write left
/// them. So one write can be deleted or expire while the others stay.
/// </remarks>
public static class ReplicaRecord
{
    /// <summary>
    /// The maximum length that a write may give a record. The merge of several such records still fits into one message
    /// between replicas.
    /// </summary>
    public const int MaxBytes = 10 << 20;

    /// <summary>The maximum number of columns that a write may give a merged row, including removed ones.</summary>
    public const int MaxColumns = 1000;

    /// <summary>The maximum length of such a column's name, in characters.</summary>
    public const int MaxColumnNameLength = 1000;

    /// <summary>The maximum number of origins (writer ids) that a put or a patch may give a row.</summary>
    public const int MaxOrigins = 400;

    /// <summary>
    /// The limit of origins for a delete, which must still work on a row that has the maximum. It stays below the 1,000
    /// that a context token holds.
    /// </summary>
    private const int MaxOriginsOfDelete = 2 * MaxOrigins;

    private const byte Format = 1;

    private const byte One = 1;
    private const byte Several = 2;
    private const byte Merged = 3;
    private const byte Branched = 4;

    private const byte Deleted = 1;

    // The format and the kind of a record; the flags, the time and the origin of a version.
    private const int HeadLength = 1 + 1;
    private const int VersionHeadLength = 1 + 8 + 8;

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
        writer.U16(row.Seen.Origins.Length, "a row was written by no more origins than its limit");
        foreach (var (origin, number) in row.Seen.Origins)
        {
            writer.I64((long)origin);
            writer.I64(number);
        }

        writer.U16(row.Versions.Length, "a row has no more versions than its limit");
        foreach (var version in row.Versions)
        {
            var bytes = new byte[VersionHeadLength + version.Content.Length];
            var inner = new SpanWriter(bytes);
            Write(ref inner, version);
            writer.LongBytes(bytes);
        }
    }

    /// <summary>Writes a row that a write has changed.</summary>
    /// <returns>
    /// Null if it has grown beyond a limit. Merges between replicas are never rejected, so the format itself allows
    /// much more.
    /// </returns>
    public static byte[]? EncodeWithinLimits(RowVersions row, RowVersions before, bool isDelete = false)
    {
        if (row.Seen.Origins.Length > AllowedOrigins(before, isDelete) || ExceedsColumnLimits(row, before))
        {
            return null;
        }

        // Merges may have taken the row beyond the limit. It can then still be written, as long as it does not grow.
        var record = Encode(row);
        return record.Length <= MaxBytes || record.Length <= Encode(before).Length ? record : null;
    }

    /// <summary>
    /// How many origins a row may have after a write, which adds its own origin and those in its client's context. One
    /// context must not use up the limit, so a write may take the row to half of it, and beyond that add only one. A
    /// row with 10 origins may grow to 200, a row with 250 to 251, and a row with 400 only by a delete.
    /// </summary>
    private static int AllowedOrigins(RowVersions before, bool isDelete)
    {
        var limit = isDelete ? MaxOriginsOfDelete : MaxOrigins;
        return Math.Max(MaxOrigins / 2, Math.Min(before.Seen.Origins.Length + 1, limit));
    }

    private static bool ExceedsColumnLimits(RowVersions row, RowVersions before)
    {
        if (row.Merged is not { Columns: var columns })
        {
            return false;
        }

        // A row that merges have taken beyond the limit may keep its number of columns.
        var allowedColumns = Math.Max(MaxColumns, before.Merged?.Columns.Count ?? 0);
        return columns.Count > allowedColumns || columns.Keys.Any(static name => name.Length > MaxColumnNameLength);
    }

    /// <summary>Reads a record of any kind. Unlike <c>TryRead</c>, it decodes no expiry.</summary>
    /// <param name="record">The record, of which the contents are slices. Empty for an unknown row.</param>
    /// <exception cref="InvariantException">The record is damaged, or in an unknown format.</exception>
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
    /// <exception cref="InvariantException">The record is damaged, or in an unknown format.</exception>
    internal static List<(Stamp Stamp, ReadOnlyMemory<byte> Bytes)> BranchesOf(ReadOnlyMemory<byte> record) =>
        record.Span is [Format, Branched, ..] ? MergedRowCodec.SliceBranches(record[HeadLength..]) : [];

    /// <summary>Reads a record without throwing, because a damaged one must fail only its own row.</summary>
    /// <returns>Null when it can't be read.</returns>
    public static RowVersions? TryRead(ReadOnlyMemory<byte> record)
    {
        try
        {
            // Outside this scope, an InvariantException ends the process before it can be caught.
            using var tolerance = Invariant.Tolerate();
            var row = Read(record);
            // Each branch has its own expiry, in its head (its metadata). Give the row's single version the latest of
            // them. That also decodes the head of every branch, so a damaged one is detected here.
            if (row.Merged is { IsBranched: true, Exists: true } merged)
            {
                return row.WithContent(MergedRowExpiry.VersionOf(merged).Content);
            }

            return row.Versions.All(IsReadable) ? row : null;
        }
        catch (Exception damaged) when (damaged is InvariantException or InvalidOperationException or ArgumentException)
        {
            return null;
        }
    }

    /// <summary>
    /// Merges two records of a row. An unreadable one loses, so that a write or a healthy replica replaces it.
    /// </summary>
    /// <returns>
    /// The same memory as one of the two, if the other adds nothing to it; the first if both are equal.
    /// </returns>
    public static ReadOnlyMemory<byte> Merge(ReadOnlyMemory<byte> mine, ReadOnlyMemory<byte> other)
    {
        if (mine.IsEmpty || other.IsEmpty)
        {
            return mine.IsEmpty ? other : mine;
        }

        if (mine.Span.SequenceEqual(other.Span))
        {
            return mine;
        }

        // Under the rule "newest", each record has one version, and the later stamp wins.
        if (OnlyVersionOf(mine) is { } myVersion && OnlyVersionOf(other) is { } otherVersion)
        {
            return myVersion >= otherVersion ? mine : other;
        }

        var myRow = TryRead(mine);
        var otherRow = TryRead(other);
        if (myRow is null && otherRow is null)
        {
            // Of two unreadable records, all replicas keep the same one.
            return mine.Span.SequenceCompareTo(other.Span) > 0 ? mine : other;
        }

        if (myRow is null || otherRow is null)
        {
            return myRow is null ? other : mine;
        }

        if (FindWinnerInOlderForm(myRow, otherRow) is { } winner)
        {
            return ReferenceEquals(winner, myRow) ? mine : other;
        }

        // Return one of the inputs if the result equals it, so that the caller can tell that nothing was added.
        var merged = Encode(MergeVersions(myRow, otherRow));
        if (merged.AsSpan().SequenceEqual(mine.Span))
        {
            return mine;
        }

        if (merged.AsSpan().SequenceEqual(other.Span))
        {
            return other;
        }

        return merged;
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
    /// For a record with one version (kind 1), it is that version's time: the 8 bytes after the format, the kind and
    /// the flags. For any other record it is the hash, which is 0 for a missing row.
    /// </summary>
    public static long StateOf(ReadOnlySpan<byte> record) =>
        record is [Format, One, _, .. { Length: >= 8 } rest]
            ? BinaryPrimitives.ReadInt64LittleEndian(rest)
            : (long)HashOf(record);

    /// <summary>
    /// Of two merged rows in the older form without branches, one that has seen all writes of the other wins as it is.
    /// A sweep may have emptied the columns of its tombstone (<see cref="Tombstones.WithoutColumns"/>), and a merge
    /// column by column would bring them back.
    /// </summary>
    /// <returns>One of the two; null if they must be merged, or if either has another form.</returns>
    private static RowVersions? FindWinnerInOlderForm(RowVersions left, RowVersions right)
    {
        if (left.Merged is not { IsBranched: false } leftRow || right.Merged is not { IsBranched: false } rightRow)
        {
            return null;
        }

        var leftHasSeenAll = leftRow.Seen.Covers(rightRow.Seen);
        var rightHasSeenAll = rightRow.Seen.Covers(leftRow.Seen);
        if (leftHasSeenAll != rightHasSeenAll)
        {
            return leftHasSeenAll ? left : right;
        }

        // If both have seen the same writes, the one that has dropped its columns wins.
        if (leftHasSeenAll && leftRow.Columns.IsEmpty != rightRow.Columns.IsEmpty)
        {
            return leftRow.Columns.IsEmpty ? left : right;
        }

        return null;
    }

    /// <summary>
    /// Merges two decoded rows, without losing a change of the expiry that only one of them has. For example, one
    /// replica extends the expiry to 13:00, while another patches the row and inherits 12:00. The patch's branch
    /// replaces the other one, and must get 13:00.
    /// </summary>
    private static RowVersions MergeVersions(RowVersions left, RowVersions right)
    {
        var both = left.Merge(right);
        if (left.Merged is { } first && right.Merged is { } second && both.Merged is { IsBranched: true } joined)
        {
            var withExpiryChanges = MergedRowExpiry.PreserveExpiryChanges(joined, first, second);
            if (withExpiryChanges != joined)
            {
                return RowVersions.Of(withExpiryChanges);
            }
        }

        return both;
    }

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
        var time = BinaryPrimitives.ReadInt64LittleEndian(bytes[(HeadLength + 1)..]);
        if (flags > Deleted || time <= 0)
        {
            return null;
        }

        var version = ReadVersion(record[HeadLength..]);
        return IsReadable(version) ? version : null;
    }

    private static byte ReadKind(scoped ref SpanReader reader)
    {
        reader.Require(reader.U8("format") == Format, "format is unknown: a newer version wrote it, or it is damaged");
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
        reader.Require(stamp.Time > 0, "a version has a time");
        return new RowVersion(stamp, flags == Deleted, bytes[reader.Offset..]);
    }
}
