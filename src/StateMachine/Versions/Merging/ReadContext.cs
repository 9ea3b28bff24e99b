using System.Buffers.Binary;
using System.Buffers.Text;
using System.IO.Hashing;
using System.Text;
using System.Text.Json;
using RaftCluster.StateMachine.Json;

namespace RaftCluster.StateMachine.Versions.Merging;

/// <summary>
/// A summary of what a client has read of a row that is merged column by column. The client gets it as a token, and
/// sends that back with a put, which then writes only the cells that the client has changed. A cell is a column's
/// value, an element of a set, or a member of a map. A read calls <c>Of</c> and <c>Write</c>. A put calls <c>Read</c>
/// and <c>IsUsableFor</c>, and then <c>MergedEdit</c> asks for single cells.
/// </summary>
/// <remarks>
/// For example, a client reads <c>{"x":1,"y":1}</c>, and another writer then sets y to 2. The client puts
/// <c>{"x":5,"y":1}</c> with its context. Its y equals the cell that it read, so only x is written, and the row becomes
/// <c>{"x":5,"y":2}</c>.
/// <para>
/// The token lists a hash of each cell. If those would make it too long, it has only one hash of them all, the digest.
/// A put is then accepted only if the row has not changed. All numbers are little-endian.
/// </para>
/// <code>
/// token   = base64url(format:u8 (2), seen, columns:u32, whole:u8, (cells, sums) or digest:u64, check:u32)
/// seen    = the version vector of the writes that were read
/// columns = a hash of the table's schema
/// whole   = 1 if cells and sums follow, 0 if the digest does (HasCells)
/// cells   = count:u16, hash:u64 × count
/// sums    = count:u16, (hash of the column's name:u64, length:u16, the sum as text) × count
/// check   = a hash of the token and of its row's id
/// </code>
/// </remarks>
public sealed class ReadContext
{
    /// <summary>The maximum bytes of cells in a token, because proxies accept headers of about 4 KiB.</summary>
    private const int MaxBytes = 2400;

    // Format 1 is the token of rows that are not merged (ContextToken).
    private const byte Format = 2;
    private const int CheckLength = 4;
    private const int HashBytes = sizeof(ulong);

    // The invariant that the writer names if a count or a length does not fit its field.
    private const string Limit = "a context must be within its limit";

    // The hashes of the cells that were read. A sum is kept as a number instead, because a put adds the difference.
    private readonly HashSet<ulong> _cells = [];
    private readonly Dictionary<ulong, byte[]> _sums = [];
    private uint _schemaHash;
    private ulong _digest;

    private ReadContext(VersionVector seen) => Seen = seen;

    /// <summary>The writes that the client has read: the row's live writes, and those that they built on.</summary>
    public VersionVector Seen { get; }

    /// <summary>
    /// Whether it lists each cell. It is false only if it comes from the token of a large row. Such a token has only
    /// a digest, which tells whether the row has changed.
    /// </summary>
    internal bool HasCells { get; private set; } = true;

    /// <summary>Builds the context of a row.</summary>
    /// <param name="row">The row, which need not exist.</param>
    /// <param name="forms">The columns of its table; none for a table without a schema.</param>
    public static ReadContext Of(MergedRow row, IReadOnlyDictionary<string, ColumnForm> forms)
    {
        var context = new ReadContext(row.SeenByWrites) { _schemaHash = HashOf(forms) };

        // With a schema its columns count, and otherwise those that the row has.
        IEnumerable<string> names = forms.Count > 0 ? forms.Keys : row.Columns.Keys;
        foreach (var name in row.Exists ? names : [])
        {
            if (MergedColumn.VisibleValue(row.Columns, forms, name) is { } visible)
            {
                using var value = JsonIdentity.Parse(visible);
                context.AddCells(name, forms.GetValueOrDefault(name).Rule, value.RootElement);
            }
        }

        return context;
    }

    /// <summary>Reads a token.</summary>
    /// <param name="rowId">Identifies the row that it was sent for.</param>
    /// <returns>Null if the token is invalid, or for another row.</returns>
    public static ReadContext? Read(string token, ReadOnlySpan<byte> rowId)
    {
        ReadOnlySpan<byte> bytes = Base64Url.IsValid(token) ? Base64Url.DecodeFromChars(token) : [];

        var hasFormatAndCheck = bytes.Length >= sizeof(byte) + CheckLength && bytes[0] == Format;
        if (
            !hasFormatAndCheck
            || BinaryPrimitives.ReadUInt32LittleEndian(bytes[^CheckLength..]) != CheckOf(bytes[..^CheckLength], rowId)
        )
        {
            return null;
        }

        try
        {
            var reader = new SpanReader(bytes[1..^CheckLength], "context");
            return Read(ref reader);
        }
        catch (ExpectationException)
        {
            // Any client can compute the check, so the content may be malformed.
            return null;
        }
    }

    /// <summary>Makes the token.</summary>
    /// <param name="rowId">Identifies the row: the same bytes for the same row.</param>
    public string Write(ReadOnlySpan<byte> rowId)
    {
        var writer = new ByteWriter();
        writer.U8(Format);
        MergedRowCodec.Write(writer, Seen);
        writer.U32(_schemaHash);
        var cellBytes = (long)HashBytes * _cells.Count;
        var sumBytes = _sums.Values.Sum(static sum => (long)HashBytes + sizeof(ushort) + sum.Length);

        // A number from before its column was a sum may be too long for a put to add the difference from it.
        var hasCells = cellBytes + sumBytes <= MaxBytes && _sums.Values.All(static sum => SumParts.IsWithinLimits(sum));
        writer.Flag(hasCells);
        if (hasCells)
        {
            WriteCells(writer);
        }
        else
        {
            writer.I64((long)_digest);
        }

        byte[] bytes = [.. writer.End(), .. new byte[CheckLength]];
        BinaryPrimitives.WriteUInt32LittleEndian(
            bytes.AsSpan(^CheckLength),
            CheckOf(bytes.AsSpan(..^CheckLength), rowId)
        );
        return Base64Url.EncodeToString(bytes);
    }

    /// <summary>
    /// Whether a put can find the client's changes by this context. The table's columns must be the same. If the
    /// context has only a digest, the row must also be unchanged, unless it no longer exists.
    /// </summary>
    public bool IsUsableFor(MergedRow row, IReadOnlyDictionary<string, ColumnForm> forms)
    {
        if (_schemaHash != HashOf(forms))
        {
            return false;
        }

        return HasCells || !row.Exists || Of(row, forms)._digest == _digest;
    }

    /// <summary>Whether the client has read all of a row's live writes.</summary>
    public bool HasSeen(MergedRow row) => Seen.Covers(row.SeenByWrites);

    /// <summary>
    /// Whether the client has read a cell. An identity is the canonical text of a JSON value, so 1.50 equals 1.5.
    /// </summary>
    /// <param name="item">The identity of the element or of the member's name; empty for a whole column.</param>
    /// <param name="value">The identity of the column's or member's value; empty for an element.</param>
    internal bool Has(string column, string item, string value) => _cells.Contains(HashOf(column, item, value));

    /// <summary>The sum that the client has read; 0 for none.</summary>
    internal ReadOnlySpan<byte> SumOf(string column) =>
        _sums.TryGetValue(HashOf(column, "", ""), out var sum) ? sum : "0"u8;

    private static ReadContext Read(ref SpanReader reader)
    {
        var context = new ReadContext(MergedRowCodec.ReadVersionVector(ref reader))
        {
            _schemaHash = reader.U32("columns"),
            HasCells = reader.Flag("whole"),
        };
        if (!context.HasCells)
        {
            context._digest = (ulong)reader.I64("digest");
            return context;
        }

        for (var left = reader.U16("cell count"); left > 0; left--)
        {
            context._cells.Add((ulong)reader.I64("cell"));
        }

        for (var left = reader.U16("sum count"); left > 0; left--)
        {
            var column = (ulong)reader.I64("column");
            context._sums[column] = reader.Slice(reader.U16("sum length"), "sum").ToArray();
            reader.Require(SumParts.IsWithinLimits(context._sums[column]), "a sum is not a valid number");
        }

        return context;
    }

    private static uint CheckOf(ReadOnlySpan<byte> bytes, ReadOnlySpan<byte> rowId) =>
        (uint)XxHash3.HashToUInt64(bytes, (long)XxHash3.HashToUInt64(rowId));

    // The hash of the columns' names and rules ("columns" in the token). XOR makes it independent of their order.
    private static uint HashOf(IReadOnlyDictionary<string, ColumnForm> forms) =>
        forms.Aggregate(0u, static (hash, column) => hash ^ (uint)HashOf(column.Key, column.Value.Rule.Name(), ""));

    // The hash of one cell; see Has for the arguments.
    private static ulong HashOf(string column, string item, string value) =>
        XxHash3.HashToUInt64(Encoding.UTF8.GetBytes($"{column}\0{item}\0{value}"));

    private void WriteCells(ByteWriter writer)
    {
        writer.U16(_cells.Count, Limit);
        foreach (var cell in _cells.Order())
        {
            writer.I64((long)cell);
        }

        writer.U16(_sums.Count, Limit);
        foreach (var (column, sum) in _sums.OrderBy(static sum => sum.Key))
        {
            writer.I64((long)column);
            writer.ShortBytes(sum, MaxBytes, Limit);
        }
    }

    private void AddCells(string name, ColumnRule rule, JsonElement value)
    {
        // A value whose type does not fit the column's rule counts as a single cell.
        switch (rule.For(value))
        {
            case ColumnRule.Sum:
                _sums[HashOf(name, "", "")] = JsonIdentity.BytesOf(value).ToArray();
                _digest ^= HashOf(name, "", JsonIdentity.Of(value));
                break;
            case ColumnRule.Set:
                foreach (var element in value.EnumerateArray())
                {
                    AddCell(HashOf(name, JsonIdentity.Of(element), ""));
                }

                break;
            case ColumnRule.Map:
                foreach (var member in value.EnumerateObject())
                {
                    AddCell(HashOf(name, JsonIdentity.Quote(member.Name), JsonIdentity.Of(member.Value)));
                }

                break;
            default:
                AddCell(HashOf(name, "", JsonIdentity.Of(value)));
                break;
        }
    }

    // The digest is the XOR of the distinct cells, so it does not depend on their order.
    private void AddCell(ulong cell)
    {
        if (_cells.Add(cell))
        {
            _digest ^= cell;
        }
    }
}
