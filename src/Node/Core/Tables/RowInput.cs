using System.Runtime.InteropServices;
using System.Text.Json;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Node.Core.Tables;

/// <summary>
/// Validates a caller's JSON and turns it into the stored row, with every column in the definition's order and defaults
/// filled in. So if a stored row lacks a column, that column was added later.
/// </summary>
internal static class RowInput
{
    /// <summary>Reads a row.</summary>
    /// <param name="json">The caller's row, which is already known to be strict JSON.</param>
    /// <returns>The validation error, with the column's name as its path; null if there is none.</returns>
    public static ValidationError? Read(
        TableDefinition definition,
        JsonElement json,
        DefaultsContext defaults,
        out byte[] row
    )
    {
        row = [];
        // CheckRow limits the number of elements and members in a merged row of a shared table.
        if ((CheckObject(json) ?? SharedLimits.CheckRow(definition, json, SharedLimits.MaxItems)) is { } wrong)
        {
            return wrong;
        }

        if (definition.IsFree)
        {
            row = JsonText.Of(json);
            return null;
        }

        // The caller's value for each column, by the column's index. An omitted one stays Undefined.
        var specified = new JsonElement[definition.Columns.Length];
        var at = -1;
        foreach (var member in json.EnumerateObject())
        {
            // Most rows have the definition's order, and need no string for a name.
            var isNext = at + 1 < specified.Length && member.NameEquals(definition.Columns[at + 1].Utf8Name);
            at = isNext ? at + 1 : definition.IndexOf(member.Name);
            if (at < 0)
            {
                return definition.UnknownColumn(member.Name);
            }

            if (Check(definition.Columns[at], member.Value) is { } error)
            {
                return error;
            }

            specified[at] = member.Value;
        }

        if (FindMissingColumn(definition, specified) is { } missing)
        {
            return missing;
        }

        row = Write(definition, specified, defaults);
        return null;
    }

    /// <summary>Serializes some or all columns of a row, with each value in its stored form.</summary>
    public static byte[] TextOf(TableDefinition definition, JsonElement row) =>
        JsonText.Write(json =>
        {
            json.WriteStartObject();
            foreach (var member in row.EnumerateObject())
            {
                var name = member.Name;
                json.WritePropertyName(name);
                definition.TypeOf(name).Write(json, member.Value);
            }

            json.WriteEndObject();
        });

    public static ValidationError? CheckObject(in JsonElement json) =>
        json.ValueKind == JsonValueKind.Object
            ? null
            : new ValidationError("", $"is {ColumnTypes.Describe(json)}: a row must be a JSON object");

    public static ValidationError? Check(Column column, in JsonElement value)
    {
        if (value.ValueKind == JsonValueKind.Null)
        {
            return column.Nullable
                ? null
                : new ValidationError(JsonPaths.Member("", column.Name), "is null, but the column is not nullable");
        }

        if (column.Type.Check(value) is { } wrong)
        {
            return new ValidationError(JsonPaths.Member("", column.Name), wrong);
        }

        return column.Merge != ColumnRule.Sum || SumParts.IsWithinLimits(JsonMarshal.GetRawUtf8Value(value))
            ? null
            : new ValidationError(
                JsonPaths.Member("", column.Name),
                "is a sum, and has more than 1,000 digits before or after the decimal point"
            );
    }

    private static ValidationError? FindMissingColumn(TableDefinition definition, JsonElement[] specified)
    {
        for (var at = 0; at < specified.Length; at++)
        {
            var column = definition.Columns[at];
            if (specified[at].ValueKind == JsonValueKind.Undefined && column.MustBeGiven)
            {
                return new ValidationError(
                    JsonPaths.Member("", column.Name),
                    "is missing: the column is not nullable and has no default"
                );
            }
        }

        return null;
    }

    private static byte[] Write(TableDefinition definition, JsonElement[] specified, DefaultsContext defaults) =>
        JsonText.Write(json =>
        {
            json.WriteStartObject();
            for (var at = 0; at < specified.Length; at++)
            {
                var column = definition.Columns[at];
                json.WritePropertyName(column.Utf8Name);
                if (specified[at].ValueKind == JsonValueKind.Undefined)
                {
                    WriteDefault(json, column, defaults);
                }
                else
                {
                    column.Type.Write(json, specified[at]);
                }
            }

            json.WriteEndObject();
        });

    private static void WriteDefault(Utf8JsonWriter json, Column column, DefaultsContext defaults)
    {
        switch (column.Default)
        {
            case ColumnDefault.Now:
                json.WriteStringValue(defaults.Now);
                break;
            case ColumnDefault.Uuid:
                json.WriteStringValue(defaults.NewUuid());
                break;
            case ColumnDefault.Constant constant:
                json.WriteRawValue(constant.Json, skipInputValidation: true);
                break;
            default:
                json.WriteNullValue();
                break;
        }
    }
}
