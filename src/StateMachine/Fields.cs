namespace RaftCluster.StateMachine;

/// <summary>
/// Reads and writes the fields that operations, conditions and results have in common, and checks their limits.
/// </summary>
internal static class Fields
{
    private const string NameLimit = "a lock's name must be within its limits";

    public static void WriteTable(this ByteWriter writer, string table)
    {
        Expect.That(table.Length >= 1, "a table name must not be empty");
        writer.TinyText(table, FieldLimits.MaximumTableLength, "a table's name must be within its limits");
    }

    public static string ReadTable(this scoped ref SpanReader reader) => Names.Of(reader.ReadTableBytes());

    public static ReadOnlySpan<byte> ReadTableBytes(this scoped ref SpanReader reader)
    {
        var table = reader.Utf8Slice(reader.U8("table length"), "table");
        reader.Require(table.Length is >= 1 and <= FieldLimits.MaximumTableLength, "table name length is out of range");
        return table;
    }

    /// <summary>Writes a row's key, or with a <paramref name="minLength"/> of 0 the bound of a range.</summary>
    public static void WriteKey(this ByteWriter writer, ReadOnlySpan<byte> key, int minLength = 1)
    {
        Expect.That(key.Length >= minLength, "a key must be within its limits");
        Expect.That(key.Length <= MaxLengthFor(minLength), "a key must be within its limits");
        writer.Key(key);
    }

    public static byte[] ReadKey(this scoped ref SpanReader reader, int minLength = 1) =>
        reader.ReadKeySpan(minLength).ToArray();

    /// <summary>Reads a key, which is copied unless the reader is <see cref="SpanReader.InPlace"/>.</summary>
    public static ReadOnlyMemory<byte> ReadKeyInPlace(this scoped ref SpanReader reader) =>
        reader.LastRead(reader.ReadKeySpan(minLength: 1).Length);

    private static ReadOnlySpan<byte> ReadKeySpan(this scoped ref SpanReader reader, int minLength)
    {
        var key = reader.Key("key");
        reader.Require(key.Length >= minLength && key.Length <= MaxLengthFor(minLength), "key length is out of range");
        return key;
    }

    public static void WriteColumn(this ByteWriter writer, string column) =>
        writer.Text(column, FieldLimits.MaximumColumnLength, "a column's name must be within its limit");

    public static string ReadColumn(this scoped ref SpanReader reader) =>
        reader.Text(FieldLimits.MaximumColumnLength, "column");

    /// <summary>Writes up to four flags in one byte, the first in the lowest bit.</summary>
    public static void WriteFlags(
        this ByteWriter writer,
        bool first,
        bool second = false,
        bool third = false,
        bool fourth = false,
        bool fifth = false,
        bool sixth = false
    ) =>
        writer.U8(
            (byte)(
                (first ? 1 : 0)
                | (second ? 2 : 0)
                | (third ? 4 : 0)
                | (fourth ? 8 : 0)
                | (fifth ? 16 : 0)
                | (sixth ? 32 : 0)
            )
        );

    /// <summary>Reads a byte of flags, in which only the lowest <paramref name="knownBits"/> bits may be set.</summary>
    public static byte ReadFlags(this scoped ref SpanReader reader, int knownBits)
    {
        var flags = reader.U8("flags");
        reader.Require(flags >> knownBits == 0, "flags are unknown");
        return flags;
    }

    public static void WriteTtl(this ByteWriter writer, long ttlMs)
    {
        Expect.That(ttlMs >= 1, "a lease's TTL must be positive");
        writer.I64(ttlMs);
    }

    public static long ReadTtl(this scoped ref SpanReader reader)
    {
        var ttl = reader.I64("lease time");
        reader.Require(ttl >= 1, "lease TTL is below 1");
        return ttl;
    }

    public static void WriteLockName(this ByteWriter writer, string name)
    {
        Expect.That(name.Length >= 1, NameLimit);
        writer.Text(name, FieldLimits.MaximumKeyLength, NameLimit);
    }

    public static string ReadLockName(this scoped ref SpanReader reader)
    {
        var name = reader.Text(FieldLimits.MaximumKeyLength, "lock name");
        reader.Require(name.Length >= 1, "lock name is empty");
        return name;
    }

    public static void WriteOwner(this ByteWriter writer, string owner) =>
        writer.Text(owner, FieldLimits.MaximumOwnerLength, "an owner must be within its limit");

    public static string ReadOwner(this scoped ref SpanReader reader) =>
        reader.Text(FieldLimits.MaximumOwnerLength, "owner");

    public static void WriteRow(this ByteWriter writer, Row row)
    {
        writer.WriteKey(row.Key.Span);
        writer.TinyText(
            row.ContentType,
            FieldLimits.MaximumContentTypeLength,
            "a content type must be within its limit"
        );
        writer.WriteNumbers(row.Revision, row.Created, row.Version, row.Lease);
        writer.LongBytes(row.Value.Span);
    }

    public static Row ReadRow(this scoped ref SpanReader reader)
    {
        var key = reader.ReadKey();
        var contentType = reader.Utf8Slice(reader.U8("content type length"), "content type");
        var revision = reader.I64("revision");
        var created = reader.I64("created");
        var version = reader.I64("version");
        var lease = reader.I64("lease");
        return new Row(key, reader.LongBytes("value"), Names.OrNull(contentType), revision, created, version, lease);
    }

    public static void WriteNumbers(this ByteWriter writer, params ReadOnlySpan<long> numbers)
    {
        foreach (var number in numbers)
        {
            writer.I64(number);
        }
    }

    /// <summary>A key that may be empty is a range bound, which may be one byte longer than the longest key.</summary>
    private static int MaxLengthFor(int minLength) =>
        minLength == 0 ? FieldLimits.MaximumBoundLength : FieldLimits.MaximumLongKeyLength;
}
