using System.Text.Json;
using RaftCluster.Shared;

namespace RaftCluster.Node.Core.Tables;

/// <summary>Checks the values of requests against a <see cref="ColumnKind"/>, and converts them for storage.</summary>
internal static class ColumnTypes
{
    /// <summary>Returns what is wrong with a value, in words that follow its path; null if it fits.</summary>
    /// <param name="column">The column's name, if the value's path does not have it.</param>
    public static string? Check(this ColumnKind type, in JsonElement value, string? column = null) =>
        type.Accepts(value.ValueKind)
            ? type.Format?.Convert(value.GetString()!, out _)
            : $"is {Describe(value)}, but the column{(column is null ? "" : $" '{column}'")} is of type {type.Name}";

    /// <summary>Writes a value in its stored form. One that does not fit the type is written as it is.</summary>
    public static void Write(this ColumnKind type, Utf8JsonWriter json, JsonElement value)
    {
        if (
            type.Format is { } format
            && value.ValueKind == JsonValueKind.String
            && format.Convert(value.GetString()!, out var stored) is null
        )
        {
            json.WriteStringValue(stored);
        }
        else
        {
            JsonText.WriteValue(json, value);
        }
    }

    /// <inheritdoc cref="Write"/>
    public static byte[] TextOf(this ColumnKind type, JsonElement value) =>
        JsonText.Write(json => type.Write(json, value));

    /// <summary>Converts a stored value of another kind; null if it does not fit this one.</summary>
    public static byte[]? Convert(this ColumnKind type, ReadOnlyMemory<byte> json)
    {
        if (type.Format is null || json.Span[0] != '"')
        {
            return type.Holds(json.Span) ? json.ToArray() : null;
        }

        using var value = JsonDocument.Parse(json);
        return type.Check(value.RootElement) is null ? type.TextOf(value.RootElement) : null;
    }

    public static string Describe(in JsonElement value) =>
        value.ValueKind switch
        {
            JsonValueKind.String => "a string",
            JsonValueKind.Number => "a number",
            JsonValueKind.True or JsonValueKind.False => "a boolean",
            JsonValueKind.Object => "an object",
            JsonValueKind.Array => "an array",
            _ => "null",
        };
}
