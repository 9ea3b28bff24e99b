using System.Buffers.Text;
using System.Text.Json;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Json;

namespace RaftCluster.Node.Core.Tables;

/// <summary>
/// The filters of a read, such as <c>age:gt:30</c>, all of which a row must pass. A scan tests every row, so they work
/// on the row's JSON bytes, and avoid parsing where they can.
/// </summary>
internal sealed class RowFilter
{
    private const int NotFound = 0;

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
        if (SearchValue(row, name) is > NotFound and var at)
        {
            var value = new Utf8JsonReader(row[at..], options);
            value.Read();
            var first = (int)value.TokenStartIndex;
            value.Skip();
            return (at + first)..(at + (int)value.BytesConsumed);
        }

        // The text search could not decide, so parse member by member. The first read passes the opening brace.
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
    /// Searches the text for <c>"name":</c>, and returns the offset of the value behind it. A match is certain to be a
    /// member of the row itself only if no inner object and no escape precede it. Otherwise, or without a match, this
    /// returns <see cref="NotFound"/>, and the caller must parse the row.
    /// </summary>
    private static int SearchValue(ReadOnlySpan<byte> row, ReadOnlySpan<byte> name)
    {
        // Other names could be stored with escapes, or be confused with the punctuation between two strings.
        var isWord = !name.IsEmpty && char.IsAsciiLetter((char)name[0]) && name.IndexOfAny("\"\\"u8) < 0;
        if (!isWord || row[0] != '{')
        {
            return NotFound;
        }

        // Visit each occurrence of the name, until one has a quote before it, and a quote and a colon after it.
        var from = 1;
        while (row[from..].IndexOf(name) is >= 0 and var found)
        {
            var start = from + found;
            from = start + name.Length;
            if (row[start - 1] == '"' && row[from..].StartsWith("\":"u8))
            {
                var isCertain = row[1..start].IndexOfAny("{\\"u8) < 0;
                return isCertain ? from + "\":".Length : NotFound;
            }
        }

        return NotFound;
    }
}

/// <summary>A filter whose value has been read by the type of its column.</summary>
/// <param name="Operand">The JSON to compare with, in its stored form; an array for <c>in</c>.</param>
/// <param name="Text">
/// The operand to use instead if the row's value is a string; empty to use the same. For <c>age:eq:5</c> in a column of
/// any type, the operand is <c>5</c> and this is <c>"5"</c>, so both kinds of rows match.
/// </param>
internal sealed record BoundFilter(
    RowField Field,
    Comparison Comparison,
    ReadOnlyMemory<byte> Operand,
    ReadOnlyMemory<byte> Text = default
)
{
    // The operand as a number; null if it is none.
    private readonly double? _number = NumberOf(Operand.Span);

    // The values that in or contains looks for; null for other operators.
    private readonly JsonSet? _wanted = Comparison switch
    {
        Comparison.In => JsonSet.OfElements(Operand.Span),
        Comparison.Contains => JsonSet.Of(Operand.Span, Text.Span),
        _ => null,
    };

    // A shortcut for a filter such as name:eq:Ann. A row without escapes can pass only if its bytes contain Ann. The
    // quotes are left out, because they are too common to search for quickly. Empty if the shortcut does not apply, as
    // when a row may lack the column and show a default.
    private readonly ReadOnlyMemory<byte> _requiredText =
        Comparison is Comparison.Equal or Comparison.Prefix or Comparison.Contains
        && IsPlainText(Operand.Span)
        && Field.Column?.ValueInOlderRows is null
            ? Operand[1..^1]
            : default;

    public Column? Column => Field.Column;

    /// <inheritdoc cref="RowFilter.Accepts"/>
    public bool Accepts(ReadOnlySpan<byte> row)
    {
        if (!_requiredText.IsEmpty && row.IndexOf(_requiredText.Span) < 0 && !row.Contains((byte)'\\'))
        {
            return false;
        }

        var value = Field.ValueIn(row) is { IsEmpty: false } found ? found : "null"u8;
        if (_wanted is not null)
        {
            return Comparison == Comparison.In ? _wanted.Contains(value) : _wanted.ContainsElementOf(value);
        }

        if (Comparison == Comparison.Prefix)
        {
            return IsPlainText(value) && IsPlainText(Operand.Span)
                ? value[1..^1].StartsWith(Operand.Span[1..^1])
                : value[0] == '"' && JsonValues.Holds(value.ToArray(), Comparison, Operand);
        }

        var operand = !Text.IsEmpty && value[0] == '"' ? Text : Operand;
        return QuickOrder(value, operand.Span) is { } order
            ? Comparisons.Holds(order, Comparison)
            : JsonValues.Holds(value.ToArray(), Comparison, operand);
    }

    private static bool IsPlainText(ReadOnlySpan<byte> json) => json[0] == '"' && !json.Contains((byte)'\\');

    private static double? NumberOf(ReadOnlySpan<byte> json) =>
        Utf8Parser.TryParse(json, out double number, out _) ? number : null;

    /// <summary>Compares the usual values without parsing a document; null for all others.</summary>
    private int? QuickOrder(ReadOnlySpan<byte> value, ReadOnlySpan<byte> operand)
    {
        if (IsPlainText(value) && IsPlainText(operand))
        {
            return value[1..^1].SequenceCompareTo(operand[1..^1]);
        }

        if (value[0] is (byte)'t' or (byte)'f' && operand[0] is (byte)'t' or (byte)'f')
        {
            // Two booleans: f sorts before t, as false does before true.
            return value[0] - operand[0];
        }

        // Rounding to doubles keeps the order, but may make different numbers equal. So equal doubles count only if
        // their texts are equal too.
        return _number is { } right && NumberOf(value) is { } left && (left != right || value.SequenceEqual(operand))
            ? left.CompareTo(right)
            : null;
    }
}
