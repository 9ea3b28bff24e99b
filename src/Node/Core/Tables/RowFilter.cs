using System.Buffers.Text;
using System.Text.Json;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Core.Tables;

/// <summary>A set of column filters, all of which a row must pass.</summary>
internal sealed class RowFilter
{
    private static readonly byte[] _null = "null"u8.ToArray();

    private readonly List<BoundFilter> _filters = [];

    private RowFilter() { }

    public IReadOnlyList<BoundFilter> Filters => _filters;

    /// <summary>Binds filters to a table's definition.</summary>
    /// <returns>The validation error; null if there is none.</returns>
    public static ValidationError? Bind(IEnumerable<Where> wheres, TableDefinition definition, out RowFilter filter)
    {
        filter = new RowFilter();
        foreach (var where in wheres)
        {
            if (where.Bind(definition, out var bound) is { } error)
            {
                return error;
            }

            filter._filters.Add(bound);
        }

        return null;
    }

    /// <summary>Whether a row passes. A missing member counts as null.</summary>
    /// <param name="row">The row's JSON object, as it is stored or as readers see it.</param>
    public bool Accepts(ReadOnlySpan<byte> row)
    {
        foreach (var filter in _filters)
        {
            if (!filter.Accepts(row))
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>The JSON of a row's member; the JSON text <c>null</c> when the row lacks it.</summary>
    public static ReadOnlyMemory<byte> Member(ReadOnlyMemory<byte> row, ReadOnlySpan<byte> name) =>
        row[Find(row.Span, name)] is { IsEmpty: false } json ? json : _null;

    /// <summary>Where the JSON of a member is; empty if the value lacks it, or is no object.</summary>
    public static Range Find(ReadOnlySpan<byte> row, ReadOnlySpan<byte> name)
    {
        // The depth has the same margin as in the parser that accepted the row.
        var options = new JsonReaderOptions { MaxDepth = StrictJson.MaximumDepth + 8 };
        if (SearchValue(row, name) is > 0 and var at)
        {
            var value = new Utf8JsonReader(row[at..], options);
            value.Read();
            var first = (int)value.TokenStartIndex;
            value.Skip();
            return (at + first)..(at + (int)value.BytesConsumed);
        }

        // The first read passes the opening brace.
        var reader = new Utf8JsonReader(row, options);
        reader.Read();
        while (reader.Read() && reader.TokenType == JsonTokenType.PropertyName)
        {
            var isMatch = reader.ValueTextEquals(name);
            reader.Read();
            var start = (int)reader.TokenStartIndex;
            reader.Skip();
            if (isMatch)
            {
                return start..(int)reader.BytesConsumed;
            }
        }

        return default;
    }

    /// <summary>
    /// Finds a member's value without parsing those before it; 0 if that can't be done. Before any escape or inner
    /// object, a word in quotes and a colon can only be a name of the row itself.
    /// </summary>
    private static int SearchValue(ReadOnlySpan<byte> row, ReadOnlySpan<byte> name)
    {
        var isWord = !name.IsEmpty && char.IsAsciiLetter((char)name[0]) && name.IndexOfAny("\"\\"u8) < 0;
        for (var from = 1; isWord && row[0] == '{' && row[from..].IndexOf(name) is >= 0 and var found; )
        {
            var start = from + found;
            from = start + name.Length;
            if (row[start - 1] == '"' && row[from..].StartsWith("\":"u8))
            {
                return row[1..start].IndexOfAny("{\\"u8) < 0 ? from + 2 : 0;
            }
        }

        return 0;
    }
}

/// <summary>A filter whose value has been read by the type of its column.</summary>
/// <param name="Name">The member of the row, in UTF-8.</param>
/// <param name="Column">That member's column; null in a table without columns.</param>
/// <param name="Operand">The JSON to compare with, in its stored form.</param>
/// <param name="Text">
/// The operand to use instead if the row's value is a string; empty to use the same. For <c>age:eq:5</c> in a column of
/// any type, the operand is <c>5</c> and this is <c>"5"</c>, so both kinds of rows match.
/// </param>
internal sealed record BoundFilter(
    byte[] Name,
    Column? Column,
    Comparison Comparison,
    ReadOnlyMemory<byte> Operand,
    ReadOnlyMemory<byte> Text = default
)
{
    private readonly double? _number = NumberOf(Operand.Span);

    // Only a row that contains this text, or has escapes, can pass. Quotes are too common to search for.
    private readonly ReadOnlyMemory<byte> _needle =
        Comparison == Comparison.Equal && IsPlainText(Operand.Span) && Column?.ValueInOlderRows is null
            ? Operand[1..^1]
            : default;

    /// <summary>
    /// The steps of a name with dots: those within the column, or all of them in a table without columns. There a
    /// member with the whole name comes first.
    /// </summary>
    public byte[][] Path { get; init; } = [];

    /// <inheritdoc cref="RowFilter.Accepts"/>
    public bool Accepts(ReadOnlySpan<byte> row)
    {
        if (!_needle.IsEmpty && row.IndexOf(_needle.Span) < 0 && !row.Contains((byte)'\\'))
        {
            return false;
        }

        var value = ValueIn(row) is { IsEmpty: false } found ? found : "null"u8;
        var operand = !Text.IsEmpty && value[0] == '"' ? Text : Operand;
        return QuickOrder(value, operand.Span) is { } order
            ? Comparisons.Holds(order, Comparison)
            : JsonValues.Holds(value.ToArray(), Comparison, operand);
    }

    private static bool IsPlainText(ReadOnlySpan<byte> json) => json[0] == '"' && !json.Contains((byte)'\\');

    private static double? NumberOf(ReadOnlySpan<byte> json) =>
        Utf8Parser.TryParse(json, out double number, out _) ? number : null;

    private ReadOnlySpan<byte> ValueIn(ReadOnlySpan<byte> row)
    {
        var value = row[RowFilter.Find(row, Name)];
        if (Column is not null)
        {
            value = !value.IsEmpty && Column.Shows(value) ? value : Column.ValueInOlderRows;
        }
        else if (value.IsEmpty && Path.Length > 0)
        {
            value = row;
        }
        else
        {
            return value;
        }

        foreach (var step in Path)
        {
            value = value.IsEmpty ? value : value[RowFilter.Find(value, step)];
        }

        return value;
    }

    /// <summary>Compares the usual values without parsing a document; null for all others.</summary>
    private int? QuickOrder(ReadOnlySpan<byte> value, ReadOnlySpan<byte> operand)
    {
        if (IsPlainText(value) && IsPlainText(operand))
        {
            return value[1..^1].SequenceCompareTo(operand[1..^1]);
        }

        if (value[0] is (byte)'t' or (byte)'f' && operand[0] is (byte)'t' or (byte)'f')
        {
            return value[0] - operand[0];
        }

        // Rounding keeps the order, but may make different numbers equal.
        return _number is { } right && NumberOf(value) is { } left && (left != right || value.SequenceEqual(operand))
            ? left.CompareTo(right)
            : null;
    }
}
