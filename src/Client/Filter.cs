using System.Globalization;
using System.Text.Encodings.Web;
using System.Text.Json;

namespace RaftCluster.Client;

/// <summary>How two values are compared.</summary>
public enum Comparison
{
    /// <summary>They are equal.</summary>
    Equal,

    /// <summary>They differ.</summary>
    NotEqual,

    /// <summary>The row's value is less than the operand.</summary>
    Less,

    /// <summary>The row's value is less than or equal to the operand.</summary>
    LessOrEqual,

    /// <summary>The row's value is greater than the operand.</summary>
    Greater,

    /// <summary>The row's value is greater than or equal to the operand.</summary>
    GreaterOrEqual,

    /// <summary>A column equals one of the values in the operand, which is a JSON array.</summary>
    In,

    /// <summary>A column is a string that starts with the operand.</summary>
    Prefix,

    /// <summary>A column is an array, and one of its elements equals the operand.</summary>
    Contains,
}

/// <summary>A condition on a column that a row must meet to be listed: <c>where=column:op:value</c>.</summary>
/// <param name="Column">The column's name.</param>
/// <param name="Comparison">The comparison operator.</param>
/// <param name="Value">
/// The operand as text, which the node parses by the column's type. <c>null</c> means null, and text in double quotes
/// is a JSON string, so use <see cref="Text"/> for user input.
/// </param>
public readonly record struct Filter(string Column, Comparison Comparison, string Value)
{
    /// <summary>Creates a filter that matches a column equal to a string.</summary>
    /// <param name="column">The column's name.</param>
    /// <param name="value">The text.</param>
    public static Filter Equal(string column, string value) => Text(column, Comparison.Equal, value);

    /// <summary>Creates a filter that matches a column equal to a Boolean.</summary>
    /// <param name="column">The column's name.</param>
    /// <param name="value">The Boolean.</param>
    public static Filter Equal(string column, bool value) => new(column, Comparison.Equal, value ? "true" : "false");

    /// <summary>Creates a filter that compares a column with a string, byte by byte.</summary>
    /// <param name="column">The column's name.</param>
    /// <param name="comparison">The comparison operator.</param>
    /// <param name="value">The text.</param>
    public static Filter Text(string column, Comparison comparison, string value) =>
        new(column, comparison, Quote(value));

    /// <summary>Creates a filter that compares a column of times with a time.</summary>
    /// <param name="column">The column's name. Any other column compares the time as text.</param>
    /// <param name="comparison">The comparison operator.</param>
    /// <param name="value">The time.</param>
    public static Filter Time(string column, Comparison comparison, DateTimeOffset value) =>
        new(column, comparison, TextOf(value));

    /// <inheritdoc cref="Time(string, Comparison, DateTimeOffset)"/>
    /// <exception cref="ArgumentException">The time is neither UTC nor local.</exception>
    public static Filter Time(string column, Comparison comparison, DateTime value) =>
        value.Kind is DateTimeKind.Unspecified
            ? throw new ArgumentException(
                "The DateTime has no time zone: its Kind must be Utc or Local.",
                nameof(value)
            )
            : Time(column, comparison, new DateTimeOffset(value.ToUniversalTime()));

    /// <summary>Creates a filter that compares a column with a number.</summary>
    /// <param name="column">The column's name.</param>
    /// <param name="comparison">The comparison operator.</param>
    /// <param name="value">The number to compare with.</param>
    public static Filter Number(string column, Comparison comparison, decimal value) =>
        new(column, comparison, value.ToString(CultureInfo.InvariantCulture));

    /// <summary>Creates a filter that matches a column equal to any of some values.</summary>
    /// <param name="column">The column's name.</param>
    /// <param name="values">At most 1,000 values. Without any, no row matches.</param>
    public static Filter In(string column, params IEnumerable<string?> values) =>
        OfList(column, values.Select(static value => value is null ? "null" : Quote(value)));

    /// <inheritdoc cref="In(string, IEnumerable{string})"/>
    public static Filter In(string column, params IEnumerable<int> values) =>
        In(column, values.Select(static value => (decimal)value));

    /// <inheritdoc cref="In(string, IEnumerable{string})"/>
    public static Filter In(string column, params IEnumerable<long> values) =>
        In(column, values.Select(static value => (decimal)value));

    /// <inheritdoc cref="In(string, IEnumerable{string})"/>
    public static Filter In(string column, params IEnumerable<decimal> values) =>
        OfList(column, values.Select(static value => value.ToString(CultureInfo.InvariantCulture)));

    /// <inheritdoc cref="In(string, IEnumerable{string})"/>
    public static Filter In(string column, params IEnumerable<DateTimeOffset> values) =>
        In(column, values.Select(TextOf));

    /// <summary>Creates a filter that matches the strings which start with a text. Case matters.</summary>
    /// <param name="column">The column's name.</param>
    /// <param name="text">The beginning, in which no character has a special meaning.</param>
    public static Filter Prefix(string column, string text) => Text(column, Comparison.Prefix, text);

    /// <summary>Creates a filter that matches the arrays which have an element.</summary>
    /// <param name="column">The column's name.</param>
    /// <param name="element">The whole element.</param>
    public static Filter Contains(string column, string element) => Text(column, Comparison.Contains, element);

    /// <inheritdoc cref="Contains(string, string)"/>
    public static Filter Contains(string column, decimal element) => Number(column, Comparison.Contains, element);

    /// <summary>
    /// Reads <c>column:op:value</c>, with <c>op</c> one of <c>eq ne lt le gt ge in prefix contains</c>; the value may
    /// hold colons.
    /// </summary>
    /// <param name="text">The text.</param>
    /// <exception cref="FormatException">The text is not a filter.</exception>
    public static Filter Parse(string text)
    {
        ArgumentNullException.ThrowIfNull(text);
        return
            text.Split(':', 3) is [{ Length: > 0 } column, var op, var value]
            && WireNames.ComparisonOf(op) is { } comparison
            ? new Filter(column, comparison, value)
            : throw new FormatException(
                $"'{text}' is not a filter; the format is column:op:value, with op one of eq, ne, lt, le, gt, ge, "
                    + "in, prefix, contains."
            );
    }

    /// <summary><c>column:op:value</c>.</summary>
    public override string ToString() => $"{Column}:{WireNames.Of(Comparison)}:{Value}";

    private static Filter OfList(string column, IEnumerable<string> json) =>
        new(column, Comparison.In, $"[{string.Join(',', json)}]");

    private static string Quote(string text) =>
        $"\"{JsonEncodedText.Encode(text, JavaScriptEncoder.UnsafeRelaxedJsonEscaping)}\"";

    private static string TextOf(DateTimeOffset time) => time.UtcDateTime.ToString("O", CultureInfo.InvariantCulture);
}
