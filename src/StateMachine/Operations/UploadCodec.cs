using System.Collections.Immutable;
using System.Text;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.StateMachine;

/// <summary>
/// Encodes and decodes an upload in an entry, and its rejections in a stored outcome. docs/internals/formats/entry.md
/// specifies the bytes.
/// </summary>
internal static class UploadCodec
{
    // The flags of a table. A table without a schema has any JSON objects as rows, and its Columns are default.
    private const int SchemalessFlag = 1;
    private const int MakesKeysFlag = 2;

    private delegate T ItemReader<out T>(scoped ref SpanReader reader);

    public static void Write(ByteWriter writer, Operation.Upload upload)
    {
        writer.Flag(upload.Sender is not null);
        if (upload.Sender is { } sender)
        {
            writer.WriteKey(sender.Key.Span);
            writer.I64(sender.Number);
            writer.Hash(sender.Hash);
        }

        if (upload.Sender?.Limit is { } quota)
        {
            WriteText(writer, quota.Token);
            writer.WriteNumbers(quota.Devices, quota.Bytes);
        }

        writer.U32((uint)upload.MaxRowLength);
        WriteList(writer, upload.Tables, WriteTable);
        WriteList(
            writer,
            upload.Writes,
            static (writer, write) =>
            {
                writer.Flag(write.Wins);
                WriteList(writer, write.Rows, WriteRow);
            }
        );
        WriteRejections(writer, upload.Rejected);
    }

    /// <summary>
    /// Reads an upload. No byte in it says whether its sender has a quota: the kind of the operation does, and the
    /// caller passes that as <paramref name="hasQuota"/>.
    /// </summary>
    public static Operation.Upload Read(scoped ref SpanReader reader, bool hasQuota)
    {
        var sender = reader.Flag("sender")
            ? new UploadSender(reader.ReadKey(), reader.I64("number"), reader.Hash("hash"))
            : null;
        if (hasQuota)
        {
            reader.Require(sender is not null, "a quota needs a sender");
            var quota = new DeviceQuota(ReadText(ref reader), reader.I64("devices"), reader.I64("bytes"));
            sender = sender is null ? null : sender with { Limit = quota };
        }

        var maxRowLength = (int)reader.U32("longest row");
        var tables = ReadList(ref reader, ReadTable);
        var writes = ReadList(ref reader, ReadWrite);
        reader.Require(
            writes.All(write => write.Rows.All(row => row.Table < tables.Length)),
            "a row's table is not listed"
        );
        return new Operation.Upload(sender, maxRowLength, tables, writes, ReadRejections(ref reader));
    }

    public static void WriteRejections(ByteWriter writer, ImmutableArray<UploadRejection> rejections) =>
        WriteList(
            writer,
            rejections,
            static (writer, rejection) =>
            {
                writer.U16(rejection.Write, "a write's index must be within its limit");
                writer.U16(rejection.Row, "a row's index must be within its limit");
                writer.U8((byte)rejection.Kind);
                WriteText(writer, rejection.Detail);
                WriteList(writer, rejection.Columns, WriteText);
            }
        );

    public static ImmutableArray<UploadRejection> ReadRejections(scoped ref SpanReader reader) =>
        ReadList(ref reader, ReadRejection);

    private static UploadRejection ReadRejection(scoped ref SpanReader reader)
    {
        var write = reader.U16("write");
        var row = reader.U16("row");
        var kind = (RejectionKind)reader.U8("refusal");
        reader.Require(Enum.IsDefined(kind), "rejection kind is unknown");
        return new UploadRejection(write, row, kind, ReadText(ref reader), ReadList(ref reader, ReadText));
    }

    private static void WriteTable(ByteWriter writer, UploadTable table)
    {
        writer.WriteTable(table.Name);
        // The first flag is the lowest bit: SchemalessFlag, then MakesKeysFlag.
        writer.WriteFlags(table.Columns.IsDefault, table.MakesKeys);
        WriteList(
            writer,
            table.Columns.IsDefault ? [] : table.Columns,
            static (writer, column) =>
            {
                writer.WriteColumn(column.Name);
                writer.U8((byte)column.Rule);
                writer.U8(column.Kinds);
                writer.LongBytes(column.Earlier.Span);
                writer.LongBytes(column.Default.Span);
                writer.Flag(column.IsGenerated);
            }
        );
    }

    private static UploadTable ReadTable(scoped ref SpanReader reader)
    {
        var name = reader.ReadTable();
        var flags = reader.ReadFlags(knownBits: 2);
        var columns = ReadList(ref reader, ReadColumn);
        return new UploadTable(
            name,
            (flags & SchemalessFlag) != 0 ? default : columns,
            MakesKeys: (flags & MakesKeysFlag) != 0
        );
    }

    private static TableColumn ReadColumn(scoped ref SpanReader reader)
    {
        var name = reader.ReadColumn();
        var rule = (ColumnRule)reader.U8("rule");
        var kinds = reader.U8("kinds");
        reader.Require(Enum.IsDefined(rule), "rule is unknown");
        return new TableColumn(
            name,
            rule,
            kinds,
            reader.LongBytes("earlier"),
            reader.LongBytes("default"),
            reader.Flag("generated")
        );
    }

    private static UploadedWrite ReadWrite(scoped ref SpanReader reader) =>
        new(reader.Flag("wins"), ReadList(ref reader, ReadRow));

    private static void WriteRow(ByteWriter writer, UploadRow row)
    {
        writer.U16(row.Table, "a table's index must be within its limit");
        writer.WriteKey(row.Key.Span);
        writer.LongBytes(row.Base.Span);
        writer.LongBytes(row.Value.Span);
        writer.LongBytes(row.Generated.Span);
    }

    private static UploadRow ReadRow(scoped ref SpanReader reader) =>
        new(
            reader.U16("table"),
            reader.ReadKey(),
            reader.LongBytes("base"),
            reader.LongBytes("value"),
            reader.LongBytes("generated")
        );

    private static void WriteText(ByteWriter writer, string text) => writer.LongBytes(Encoding.UTF8.GetBytes(text));

    private static string ReadText(scoped ref SpanReader reader) =>
        Encoding.UTF8.GetString(reader.Utf8Slice(reader.U32("text length"), "text"));

    private static void WriteList<T>(ByteWriter writer, ImmutableArray<T> items, Action<ByteWriter, T> write)
    {
        writer.U16(items.Length, "a list of an upload must be within its limit");
        foreach (var item in items)
        {
            write(writer, item);
        }
    }

    private static ImmutableArray<T> ReadList<T>(scoped ref SpanReader reader, ItemReader<T> read)
    {
        var items = ImmutableArray.CreateBuilder<T>(reader.U16("count"));
        while (items.Count < items.Capacity)
        {
            items.Add(read(ref reader));
        }

        return items.MoveToImmutable();
    }
}
