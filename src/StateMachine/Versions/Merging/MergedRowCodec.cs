using System.Collections.Immutable;
using System.Text;

namespace RaftCluster.StateMachine.Versions.Merging;

/// <summary>
/// A row whose columns are merged, as bytes. All numbers are little-endian.
/// <code>
/// row     = seen, stamps, stamp, head length:u16, head, count:u16, column × count
/// seen    = count:u16, (origin:u64, number:i64) × count
/// stamps  = count:u16, stamp × count
/// stamp   = time:i64, origin:u64
/// column  = name length:u16, name, kind:u8, by kind:
///   latest (0)          = stamp, there:u8, [length:u32, JSON]
///   sum (1)             = count:u16, (origin:u64, number:i64, length:u16, part) × count
///   set (2) and map (3) = count:u32, (length:u32, item, count:u16, (stamp, length:u32, JSON) × count) × count
/// </code>
/// A row without a list of columns may have any members. So a column count or a name length of 65,535 is followed by the true one as u32.
/// </summary>
internal static class MergedRowCodec
{
    private const byte LatestKind = 0;
    private const byte SumKind = 1;
    private const byte SetKind = 2;
    private const byte MapKind = 3;
    private const string Limit = "a row has no more of it than its limit";

    /// <summary>Writes one.</summary>
    public static void Write(ByteWriter writer, MergedRow row)
    {
        writer.U16(row.Seen.Origins.Length, Limit);
        foreach (var (origin, number) in row.Seen.Origins)
        {
            writer.I64((long)origin);
            writer.I64(number);
        }

        writer.U16(row.Writes.Length, Limit);
        foreach (var stamp in row.Writes)
        {
            Write(writer, stamp);
        }

        Write(writer, row.Last);
        writer.ShortBytes(row.Head.Span, ushort.MaxValue, Limit);
        writer.U16(Math.Min(row.Columns.Count, ushort.MaxValue), Limit);
        if (row.Columns.Count >= ushort.MaxValue)
        {
            writer.U32((uint)row.Columns.Count);
        }

        foreach (var (name, column) in row.Columns)
        {
            writer.Key(Encoding.UTF8.GetBytes(name));
            Write(writer, column);
        }
    }

    /// <summary>Reads one.</summary>
    /// <exception cref="InvariantException">It is none that this version of the code knows.</exception>
    public static MergedRow Read(ref SpanReader reader)
    {
        var origins = new (ulong, long)[reader.U16("origin count")];
        for (var at = 0; at < origins.Length; at++)
        {
            origins[at] = ((ulong)reader.I64("origin"), reader.I64("number"));
        }

        var writes = new Stamp[reader.U16("write count")];
        for (var at = 0; at < writes.Length; at++)
        {
            writes[at] = ReadStamp(ref reader);
        }

        var last = ReadStamp(ref reader);
        var head = reader.Slice(reader.U16("head length"), "head").ToArray();
        var columns = MergedRow.None.Columns.ToBuilder();
        for (var left = reader.U16("column count") is < ushort.MaxValue and var count ? count : reader.U32("column count"); left > 0; left--)
        {
            var name = Encoding.UTF8.GetString(reader.Key("column name"));
            columns[name] = ReadColumn(ref reader);
        }

        return new MergedRow(Seen.Of(origins), [.. writes], last, head, columns.ToImmutable());
    }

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
                writer.U16(sum.Parts.Count, Limit);
                foreach (var (origin, (number, part)) in sum.Parts)
                {
                    writer.I64((long)origin);
                    writer.I64(number);
                    writer.Text(part, ushort.MaxValue, Limit);
                }

                break;
            case MergedColumn.Many many:
                writer.U8(many.IsMap ? MapKind : SetKind);
                writer.U32((uint)many.Items.Count);
                foreach (var (item, writes) in many.Items)
                {
                    writer.LongBytes(Encoding.UTF8.GetBytes(item));
                    writer.U16(writes.Count, Limit);
                    foreach (var (stamp, says) in writes)
                    {
                        Write(writer, stamp);
                        writer.LongBytes(says.Span);
                    }
                }

                break;
            default:
                throw new InvariantException($"no form for {column}");
        }
    }

    private static MergedColumn ReadColumn(ref SpanReader reader)
    {
        var kind = reader.U8("column kind");
        reader.Require(kind <= MapKind, "column kind is unknown");
        if (kind == LatestKind)
        {
            var stamp = ReadStamp(ref reader);
            return new MergedColumn.Latest(stamp, reader.Flag("there") ? reader.LongBytes("value") : (ReadOnlyMemory<byte>?)null);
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

        var many = MergedColumn.Many.None(kind == MapKind);
        var items = many.Items.ToBuilder();
        for (var left = reader.U32("item count"); left > 0; left--)
        {
            var item = Encoding.UTF8.GetString(reader.LongBytes("item"));
            var writes = ImmutableSortedDictionary.CreateBuilder<Stamp, ReadOnlyMemory<byte>>();
            for (var writesLeft = reader.U16("write count"); writesLeft > 0; writesLeft--)
            {
                var stamp = ReadStamp(ref reader);
                writes[stamp] = reader.LongBytes("value");
            }

            items[item] = writes.ToImmutable();
        }

        return many with { Items = items.ToImmutable() };
    }
}
