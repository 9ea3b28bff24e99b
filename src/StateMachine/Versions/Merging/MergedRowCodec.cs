using System.Collections.Immutable;
using System.Text;

namespace RaftCluster.StateMachine.Versions.Merging;

/// <summary>
/// A row whose columns are merged, as bytes. All numbers are little-endian.
/// <code>
/// row     = seen, stamps, stamp, head length:u16, head, columns
///           or, with branches: seen, count:u16, branch × count, stamp, sums
/// sums    = columns
/// branch  = stamp, head length:u16, head, seen, columns
/// columns = count:u16, column × count
/// seen    = count:u16, (origin:u64, number:i64) × count
/// stamps  = count:u16, stamp × count
/// stamp   = time:i64, origin:u64
/// column  = name length:u16, name, kind:u8, by kind:
///   latest (0)          = stamp, there:u8, [length:u32, JSON]
///   sum (1)             = count:u16, (origin:u64, number:i64, length:u16, part) × count
///   set (2) and map (3) = count:u32, (length:u32, item, count:u16, (stamp, length:u32, JSON) × count) × count
/// </code>
/// In a table without a schema, a row may have any number of columns, with names of any length. So a column count or a
/// name length of 65,535 is followed by the true one as u32.
/// </summary>
/// <remarks>
/// <c>seen</c> is a version vector. A row's <c>stamps</c> are those of its live writes, and its single <c>stamp</c> is
/// that of its latest write or delete. A <c>head</c> is metadata, such as the expiry, which is not interpreted here.
/// <c>there</c> is 0 for a column that was removed. A <c>part</c> is what one origin has added to a sum, as text.
/// <c>SumParts</c> also stores other amounts as parts, with special keys in place of the origin.
/// An <c>item</c> is an element of a set or the name of a map's member, followed by its writes.
/// <para>
/// The form with branches keeps a set of columns for each concurrent write. Its <c>sums</c> have the newest state of
/// every part of its sums, even after a delete, so that a write which creates the row again can cancel them. The bytes
/// do not tell whether a row has branches, so the caller chooses the method that reads them.
/// </para>
/// </remarks>
internal static class MergedRowCodec
{
    private const byte LatestKind = 0;
    private const byte SumKind = 1;
    private const byte SetKind = 2;
    private const byte MapKind = 3;

    // The usual space for all of a row but the items of its sets and maps.
    private const int SpareBytes = 4 << 10;

    // The message of the invariant that fails if a count or a length does not fit into its field.
    private const string LimitMessage = "a count or length in a merged row must be within its limit";

    /// <summary>Writes a row in the form that it has, with or without branches.</summary>
    public static void Write(ByteWriter writer, MergedRow row)
    {
        // Size the buffer once. Items.Length is the encoded length of a set or a map, in bytes.
        var columns = row.IsBranched ? row.Branches.SelectMany(static branch => branch.Columns) : row.Columns;
        writer.Reserve(
            SpareBytes + columns.Sum(static column => (column.Value as MergedColumn.Collection)?.Items.Length ?? 0)
        );
        Write(writer, row.Seen);

        // Each live write has one branch, so this count serves both forms.
        writer.U16(row.Writes.Length, LimitMessage);
        if (row.IsBranched)
        {
            foreach (var branch in row.Branches)
            {
                Write(writer, branch);
            }

            Write(writer, row.Last);
            Write(writer, row.Sums);
            return;
        }

        foreach (var stamp in row.Writes)
        {
            Write(writer, stamp);
        }

        Write(writer, row.Last);
        writer.ShortBytes(row.Head.Span, ushort.MaxValue, LimitMessage);
        Write(writer, row.Columns);
    }

    public static void Write(ByteWriter writer, VersionVector seen)
    {
        writer.U16(seen.Origins.Length, LimitMessage);
        foreach (var (origin, number) in seen.Origins)
        {
            writer.I64((long)origin);
            writer.I64(number);
        }
    }

    public static byte[] BytesOf(Branch branch)
    {
        var writer = new ByteWriter();
        Write(writer, branch);
        return writer.End();
    }

    /// <summary>Reads a row in the form without branches.</summary>
    /// <exception cref="ExpectationException">The bytes are damaged, or in an unknown format.</exception>
    public static MergedRow Read(ref SpanReader reader)
    {
        var seen = ReadVersionVector(ref reader);
        var writes = new Stamp[reader.U16("write count")];
        for (var at = 0; at < writes.Length; at++)
        {
            writes[at] = ReadStamp(ref reader);
        }

        return new MergedRow(seen, [.. writes], ReadStamp(ref reader), ReadHead(ref reader), ReadColumns(ref reader));
    }

    /// <summary>Reads a row in the form with branches: one set of columns for each concurrent write.</summary>
    /// <exception cref="ExpectationException">The bytes are damaged, or in an unknown format.</exception>
    public static MergedRow ReadBranched(ref SpanReader reader)
    {
        var seen = ReadVersionVector(ref reader);
        var branches = new Branch[reader.U16("branch count")];
        for (var at = 0; at < branches.Length; at++)
        {
            branches[at] = new Branch(
                ReadStamp(ref reader),
                ReadHead(ref reader),
                ReadVersionVector(ref reader),
                ReadColumns(ref reader)
            );
            reader.Require(at == 0 || branches[at].Stamp > branches[at - 1].Stamp, "branches are out of order");
        }

        return MergedRow.Of(seen, ReadStamp(ref reader), branches, ReadColumns(ref reader));
    }

    /// <summary>Finds the stamp and the bytes of each branch of a row, without decoding its sets and maps.</summary>
    /// <exception cref="ExpectationException">The bytes are damaged, or in an unknown format.</exception>
    public static List<(Stamp Stamp, ReadOnlyMemory<byte> Bytes)> SliceBranches(ReadOnlyMemory<byte> row)
    {
        var reader = new SpanReader(row.Span, "merged row");
        var branches = new List<(Stamp, ReadOnlyMemory<byte>)>();
        _ = ReadVersionVector(ref reader);
        for (var left = reader.U16("branch count"); left > 0; left--)
        {
            var start = reader.Offset;
            var stamp = ReadStamp(ref reader);
            _ = ReadHead(ref reader);
            _ = ReadVersionVector(ref reader);
            SkipColumns(ref reader);
            branches.Add((stamp, row[start..reader.Offset]));
        }

        return branches;
    }

    public static VersionVector ReadVersionVector(ref SpanReader reader)
    {
        var origins = new (ulong, long)[reader.U16("origin count")];
        for (var at = 0; at < origins.Length; at++)
        {
            origins[at] = ((ulong)reader.I64("origin"), reader.I64("number"));
        }

        return VersionVector.Of(origins);
    }

    private static void Write(ByteWriter writer, Branch branch)
    {
        Write(writer, branch.Stamp);
        writer.ShortBytes(branch.Head.Span, ushort.MaxValue, LimitMessage);
        Write(writer, branch.Seen);
        Write(writer, branch.Columns);
    }

    private static void Write(ByteWriter writer, ImmutableSortedDictionary<string, MergedColumn> columns)
    {
        writer.U16(Math.Min(columns.Count, ushort.MaxValue), LimitMessage);
        if (columns.Count >= ushort.MaxValue)
        {
            writer.U32((uint)columns.Count);
        }

        foreach (var (name, column) in columns)
        {
            // Key writes a length of 65,535 or more in the long form.
            writer.Key(Encoding.UTF8.GetBytes(name));
            Write(writer, column);
        }
    }

    private static byte[] ReadHead(ref SpanReader reader) => reader.Slice(reader.U16("head length"), "head").ToArray();

    private static ImmutableSortedDictionary<string, MergedColumn> ReadColumns(ref SpanReader reader)
    {
        var columns = MergedRow.None.Columns.ToBuilder();
        for (var left = ReadColumnCount(ref reader); left > 0; left--)
        {
            var name = Encoding.UTF8.GetString(reader.Key("column name"));
            columns[name] = ReadColumn(ref reader);
        }

        return columns.ToImmutable();
    }

    private static void SkipColumns(ref SpanReader reader)
    {
        for (var left = ReadColumnCount(ref reader); left > 0; left--)
        {
            _ = reader.Key("column name");

            // Peek at the kind with a copy of the reader. Only sets and maps are large enough to be worth skipping.
            var afterKind = reader;
            if (afterKind.U8("column kind") is SetKind or MapKind)
            {
                reader = afterKind;
                ItemList.Skip(ref reader);
            }
            else
            {
                _ = ReadColumn(ref reader);
            }
        }
    }

    private static uint ReadColumnCount(ref SpanReader reader) =>
        reader.U16("column count") is var count and < ushort.MaxValue ? count : reader.U32("column count");

    private static void Write(ByteWriter writer, in Stamp stamp)
    {
        writer.I64(stamp.Time);
        writer.I64((long)stamp.Origin);
    }

    private static Stamp ReadStamp(ref SpanReader reader) => Stamp.At(reader.I64("time"), (ulong)reader.I64("origin"));

    private static void Write(ByteWriter writer, MergedColumn column)
    {
        switch (column)
        {
            case MergedColumn.Latest latest:
                writer.U8(LatestKind);
                Write(writer, latest.Stamp);
                writer.Flag(latest.Json is not null);
                if (latest.Json is { } json)
                {
                    writer.LongBytes(json.Span);
                }

                break;
            case MergedColumn.Sum sum:
                writer.U8(SumKind);
                writer.U16(sum.Parts.Count, LimitMessage);
                foreach (var (origin, (number, part)) in sum.Parts)
                {
                    writer.I64((long)origin);
                    writer.I64(number);
                    writer.Text(part, ushort.MaxValue, LimitMessage);
                }

                break;
            case MergedColumn.Collection collection:
                writer.U8(collection.IsMap ? MapKind : SetKind);
                collection.Items.Write(writer);
                break;
            default:
                throw Expect.Unhandled(column);
        }
    }

    private static MergedColumn ReadColumn(ref SpanReader reader)
    {
        var kind = reader.U8("column kind");
        reader.Require(kind <= MapKind, "column kind is unknown");
        if (kind == LatestKind)
        {
            var stamp = ReadStamp(ref reader);
            return new MergedColumn.Latest(
                stamp,
                reader.Flag("there") ? reader.LongBytes("value") : (ReadOnlyMemory<byte>?)null
            );
        }

        if (kind == SumKind)
        {
            var parts = ImmutableSortedDictionary.CreateBuilder<ulong, (long, string)>();
            for (var left = reader.U16("part count"); left > 0; left--)
            {
                var origin = (ulong)reader.I64("origin");
                parts[origin] = (reader.I64("number"), reader.Text(ushort.MaxValue, "part"));
            }

            return new MergedColumn.Sum(parts.ToImmutable());
        }

        return new MergedColumn.Collection(IsMap: kind == MapKind, ItemList.Read(ref reader));
    }
}
