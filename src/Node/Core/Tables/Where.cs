using System.Text;
using System.Text.Json;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Core.Tables;

/// <summary>
/// A filter on one column, as callers write it: <c>column:op:value</c>. The column's type decides how the value is
/// read: as text for strings, and as JSON otherwise. In a column of any type, or a table without columns, a row's
/// string is compared with the value as text, and anything else with the value as JSON. <c>null</c> matches null in
/// every column, and text in double quotes is always a JSON string.
/// </summary>
/// <param name="Comparison">How its value is compared.</param>
/// <param name="Text">The operand, as the caller wrote it.</param>
internal sealed record Where(string Column, Comparison Comparison, string Text)
{
    /// <summary>The expected form of a filter, for error messages.</summary>
    public const string Form = "column:op:value, op being one of eq, ne, lt, le, gt, ge";

    public static readonly string[] Operators = ["eq", "ne", "lt", "le", "gt", "ge"];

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

    /// <summary>Reads the name of a comparison.</summary>
    public static bool TryParse(string? name, out Comparison comparison)
    {
        var at = Array.IndexOf(Operators, name);

        // The operators are in the order of the enum, which starts at 1.
        comparison = (Comparison)(at + 1);
        return at >= 0;
    }

    /// <summary>Turns the text into the JSON that a table's rows are compared with.</summary>
    /// <param name="operand">The JSON.</param>
    /// <param name="text">
    /// The operand to use instead if the row's value is a string; empty to use the same. For <c>age:eq:5</c> in a
    /// column of any type, the operand is <c>5</c> and this is <c>"5"</c>, so both kinds of rows match.
    /// </param>
    /// <returns>The validation error; null if there is none.</returns>
    public ValidationError? Bind(
        TableDefinition definition,
        out ReadOnlyMemory<byte> operand,
        out ReadOnlyMemory<byte> text
    )
    {
        text = default;
        operand = "null"u8.ToArray();
        var type = ColumnType.Any;

        // A free table has no columns: its rows are any JSON objects.
        if (!definition.IsFree)
        {
            var at = definition.IndexOf(Column);
            if (at < 0)
            {
                return definition.UnknownColumn(Column);
            }

            type = definition.Columns[at].Type;
        }

        if (Text == "null")
        {
            // The operand stays JSON null. In a column of any type, the string "null" matches too.
            text = type == ColumnType.Any ? "\"null\""u8.ToArray() : default(ReadOnlyMemory<byte>);
            return null;
        }

        // The value is JSON of the column's type, such as 5 or "Ann".
        var json = Encoding.UTF8.GetBytes(Text);
        var isJson = StrictJson.Check(json) is null;
        if (isJson && Fits(type, json))
        {
            operand = json;

            // In a column of any type, a value without quotes also matches as a string.
            text =
                type == ColumnType.Any && json[0] != '"'
                    ? JsonText.Write(writer => writer.WriteStringValue(Text))
                    : default;
            return null;
        }

        // Anything else, such as Ann without quotes, can only be a string.
        operand = JsonText.Write(writer => writer.WriteStringValue(Text));
        return type is ColumnType.String or ColumnType.Any
            ? null
            : new ValidationError(Column, $"is compared with '{Text}', which is not JSON of type {type.Name()}");
    }

    private static bool Fits(ColumnType type, byte[] json)
    {
        using var value = JsonDocument.Parse(json, StrictJson.Options);
        return type.Accepts(value.RootElement);
    }
}
