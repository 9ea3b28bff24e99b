using System.Buffers.Text;
using System.Text;
using System.Text.Json;
using RaftCluster.Shared;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Core.Tables;

/// <summary>
/// A filter on one column, as callers write it: <c>column:op:value</c>. The column's type decides how the value is
/// read. For example:
/// <code>
/// age:gt:30              a number column: the value is JSON
/// name:eq:Ann            a string column: the value is text, or a JSON string if it has double quotes
/// tag:eq:5               a column of any type, or a table without columns: it matches both 5 and "5"
/// at:ge:2030-01-31       a column of times: a date is its midnight in UTC
/// name:eq:null           null, in every type of column
/// address.city:eq:Rome   dots lead into objects
/// age:in:[30,40]         a JSON array, whose values keep their types
/// name:prefix:An         always text
/// tags:contains:red      an element of an array, read as in a column of any type
/// </code>
/// </summary>
/// <param name="Text">The operand, as the caller wrote it.</param>
internal sealed record Where(string Column, Comparison Comparison, string Text)
{
    public const string Form = "column:op:value, op being one of eq, ne, lt, le, gt, ge, in, prefix, contains";

    public static readonly string[] Operators = ["eq", "ne", "lt", "le", "gt", "ge", "in", "prefix", "contains"];

    /// <summary>Reads a filter.</summary>
    /// <returns>Null if the text is not a filter.</returns>
    public static Where? Parse(string text)
    {
        var firstColon = text.IndexOf(':', StringComparison.Ordinal);
        var secondColon = firstColon < 0 ? -1 : text.IndexOf(':', firstColon + 1);
        return firstColon > 0 && secondColon > 0 && TryParse(text[(firstColon + 1)..secondColon], out var comparison)
            ? new Where(text[..firstColon], comparison, text[(secondColon + 1)..])
            : null;
    }

    public static bool TryParse(string? name, out Comparison comparison)
    {
        var at = Array.IndexOf(Operators, name);

        // The operators are in the order of the enum, which starts at 1.
        comparison = (Comparison)(at + 1);
        return at >= 0;
    }

    /// <summary>Finds the column, and turns the text into the JSON that its values are compared with.</summary>
    /// <returns>The validation error; null if there is none.</returns>
    public ValidationError? Bind(TableDefinition definition, out BoundFilter bound)
    {
        bound = null!;
        if (RowField.Locate(Column, definition) is not { } named)
        {
            return definition.UnknownColumn(Column);
        }

        // A value inside an object may have any type.
        var columnType = definition.TypeOf(Column);
        if (Operands.CheckColumn(columnType, Comparison) is { } unfit)
        {
            return new ValidationError(Column, unfit);
        }

        var type = Operands.TypeOf(columnType, Comparison);
        var isList = Comparison == Comparison.In;
        if ((isList ? ReadList(type, out var operand) : ReadOperand(type, out operand)) is { } wrong)
        {
            var subject = isList ? "a list" : $"'{Text}'";
            return new ValidationError(Column, $"is compared with {subject}, which {wrong}");
        }

        // An operand that is no JSON string may also match the string with the same text, in two cases:
        // - In a column of any type, eq:5 finds 5 and "5".
        // - A string column that is not nullable has no null, so eq:null finds the word "null". This holds only for eq,
        //   because ne:null asks for every row that has a value.
        var canOnlyBeText = Comparison == Comparison.Equal && type == ColumnKind.String && !named.Column!.Nullable;
        var matchesText = !isList && operand[0] != '"' && (type == ColumnKind.Any || canOnlyBeText);

        bound = new BoundFilter(named, Comparison, operand, matchesText ? Operands.Quote(Text) : null);
        return null;
    }

    /// <summary>
    /// A cheap test of whether text may be JSON. Parsing plain text would throw an exception, which costs more than the
    /// look-up in an index that the filter may need.
    /// </summary>
    private static bool MayBeJson(ReadOnlySpan<byte> text)
    {
        text = text.Trim(" \t\r\n"u8);
        return text is [(byte)'"' or (byte)'{' or (byte)'[', ..]
            || text.SequenceEqual("true"u8)
            || text.SequenceEqual("false"u8)
            || (Utf8Parser.TryParse(text, out double _, out var length) && length == text.Length);
    }

    /// <inheritdoc cref="Operands.ReadList"/>
    private string? ReadList(ColumnKind type, out byte[] operand)
    {
        operand = Encoding.UTF8.GetBytes(Text);
        if (StrictJson.Check(operand) is { } invalid)
        {
            return $"{Operands.NotAnArray} ({(invalid.Path.Length > 0 ? invalid.Path : "it")} {invalid.Detail})";
        }

        using var json = JsonDocument.Parse(operand, StrictJson.Options);
        return Operands.ReadList(type, json.RootElement, out operand);
    }

    /// <summary>Turns the caller's text into JSON, in the form in which a column of this type stores it.</summary>
    /// <returns>What is wrong with the text; null if it fits the type.</returns>
    private string? ReadOperand(ColumnKind type, out byte[] operand)
    {
        var text =
            type != ColumnKind.Time ? Text
            : Text is ['"', .. var quoted, '"'] ? $"\"{Operands.CompleteTime(quoted)}\""
            : Operands.CompleteTime(Text);
        operand = Encoding.UTF8.GetBytes(text);
        if (text == "null" && Comparison != Comparison.Prefix)
        {
            return null;
        }

        // The value is JSON of the column's type, such as 5 or "Ann".
        var isJson = MayBeJson(operand) && StrictJson.Check(operand) is null;
        using var json = isJson ? JsonDocument.Parse(operand, StrictJson.Options) : null;
        if (json is not null && type.Accepts(json.RootElement.ValueKind))
        {
            operand = type.TextOf(json.RootElement);
            return type.Check(json.RootElement);
        }

        // Anything else, such as Ann without quotes, can only be a string.
        var wrong = type.Format?.Convert(text, out text);
        operand = Operands.Quote(text);
        return type.Accepts(JsonValueKind.String) ? wrong : $"is not JSON of type {type}";
    }
}
