using System.Text.Json;
using RaftCluster.Shared;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Core.Tables;

/// <summary>The rules for operands that filters and conditions share.</summary>
internal static class Operands
{
    /// <summary>The maximum number of values of one <c>in</c>.</summary>
    public const int MaxValues = 1000;

    public const string NotAnArray = """is not a JSON array, such as [1,2] or ["a","b"]""";

    /// <summary>Says why an operator does not fit a column's type, in words that follow the column's name.</summary>
    /// <returns>Null if the operator applies.</returns>
    public static string? CheckColumn(ColumnKind type, Comparison comparison) =>
        comparison switch
        {
            Comparison.Prefix when !type.Accepts(JsonValueKind.String) =>
                $"is of type {type}, but the operator prefix applies only to strings",
            Comparison.Contains when !type.Accepts(JsonValueKind.Array) =>
                $"is of type {type}, but the operator contains applies only to arrays: it does not search text",
            _ => null,
        };

    /// <summary>The type of an operand, or for <c>in</c> that of its values.</summary>
    public static ColumnKind TypeOf(ColumnKind column, Comparison comparison) =>
        comparison switch
        {
            // The beginning of a timestamp is not a timestamp.
            Comparison.Prefix => ColumnKind.String,
            Comparison.Contains => ColumnKind.Any,
            _ => column,
        };

    /// <summary>Turns the values of <c>in</c> into an array of the forms in which a column stores them.</summary>
    /// <returns>What is wrong with the list, in words that follow its name; null if it is valid.</returns>
    public static string? ReadList(ColumnKind type, JsonElement list, out byte[] operand)
    {
        operand = [];
        if (list.ValueKind != JsonValueKind.Array)
        {
            return NotAnArray;
        }

        if (list.GetArrayLength() is > MaxValues and var count)
        {
            return $"has {count} values: at most {MaxValues} are allowed";
        }

        List<JsonElement> values = [];
        foreach (var given in list.EnumerateArray())
        {
            var isTime = type == ColumnKind.Time && given.ValueKind == JsonValueKind.String;
            var value = isTime ? JsonElement.Parse(Quote(CompleteTime(given.GetString()!))) : given;
            if (value.ValueKind != JsonValueKind.Null && type.Check(value) is { } wrong)
            {
                return $"has a value at index {values.Count} that {wrong}";
            }

            values.Add(value);
        }

        operand = JsonText.Write(json =>
        {
            json.WriteStartArray();
            values.ForEach(value => type.Write(json, value));
            json.WriteEndArray();
        });
        return null;
    }

    /// <summary>
    /// Turns a date into its midnight in UTC. In a URL, the + of an offset arrives as a space, so it also turns
    /// "10:00:00 02:00" back into "10:00:00+02:00".
    /// </summary>
    public static string CompleteTime(string text) =>
        text switch
        {
            [_, _, _, _, '-', _, _, '-', _, _] => $"{text}T00:00:00Z",
            [.., ' ', _, _, ':', _, _] => $"{text[..^6]}+{text[^5..]}",
            _ => text,
        };

    public static byte[] Quote(string text) => JsonText.Write(writer => writer.WriteStringValue(text));
}
