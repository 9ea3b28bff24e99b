using System.Text.Json;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Json;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Node.Core.Tables;

/// <summary>
/// Validates a list of <c>set</c> and <c>remove</c> steps, so that the patched row fits its table whatever the row
/// contains, and converts it to a <see cref="PathPatch"/>.
/// </summary>
internal static class PathPatchInput
{
    public static readonly string[] StepNames = ["set", "remove"];

    private static readonly JsonElement _null = JsonElement.Parse("null");

    /// <summary>Whether a patch is meant as such a list.</summary>
    public static bool Matches(JsonElement json) =>
        json.ValueKind == JsonValueKind.Array
        && json.EnumerateArray()
            .Any(static step =>
                step.ValueKind == JsonValueKind.Object
                && step.TryGetProperty("op", out var op)
                && op.ValueKind == JsonValueKind.String
                && StepNames.Contains(op.GetString())
            );

    public static ValidationError? Read(TableDefinition definition, JsonElement steps, out byte[] patch)
    {
        var error =
            steps.GetArrayLength() > Transaction.MaximumOperations
                ? new ValidationError("", $"has more than {Transaction.MaximumOperations} steps")
                : null;
        patch = JsonText.Write(json =>
        {
            json.WriteStartArray();
            foreach (var (at, step) in steps.EnumerateArray().Index())
            {
                error ??= WriteStep(json, definition, new ObjectReader(step))?.In(JsonPaths.Item("", at));
            }

            json.WriteEndArray();
        });
        return error;
    }

    /// <summary>
    /// For each column that a valid patch reaches into: what reads show if a row lacks it, as one JSON object.
    /// </summary>
    /// <param name="hides">Gets the kinds of values that each of those columns hides.</param>
    public static byte[] MissingFor(TableDefinition definition, JsonElement steps, List<byte> hides)
    {
        var names = steps
            .EnumerateArray()
            .Select(static step => step.GetProperty("path"))
            .Where(static path => path.GetArrayLength() > 1)
            .Select(static path => path[0].GetString()!)
            .Distinct()
            .ToList();
        return definition.IsFree || names.Count == 0
            ? []
            : JsonText.Write(json =>
            {
                json.WriteStartObject();
                foreach (var column in names.Select(name => definition.Find(name)!))
                {
                    json.WritePropertyName(column.Utf8Name);
                    json.WriteRawValue(column.ValueInOlderRows ?? "null"u8, skipInputValidation: true);
                    hides.Add((byte)column.Hidden);
                }

                json.WriteEndObject();
            });
    }

    /// <summary>How many columns, set elements and map entries a converted patch writes.</summary>
    public static long CountItems(TableDefinition definition, ReadOnlyMemory<byte> patch)
    {
        using var steps = JsonDocument.Parse(patch, StrictJson.Options);
        return steps
            .RootElement.EnumerateArray()
            .Sum(step =>
            {
                var path = step.GetProperty("path");
                var value = path.GetArrayLength() == 1 && step.TryGetProperty("value", out var whole) ? whole : _null;
                return (definition.Forms.GetValueOrDefault(path[0].GetString()!).Rule, value.ValueKind) switch
                {
                    (ColumnRule.Set, JsonValueKind.Array) => value.GetArrayLength(),
                    (ColumnRule.Map, JsonValueKind.Object) => value.GetPropertyCount(),
                    _ => 1L,
                };
            });
    }

    private static ValidationError? WriteStep(Utf8JsonWriter json, TableDefinition definition, ObjectReader reader)
    {
        var op = reader.Text("op");
        if (op is not ("set" or "remove"))
        {
            return reader.Fault
                ?? new ValidationError("op", "must be set or remove: these can't be mixed with other steps");
        }

        var path = reader.Required("path");
        var value = op == "set" ? reader.Required("value") : _null;
        var checkCase = reader.Optional("checkCase");
        var requiresParent = reader.Flag("requireParent");
        reader.End();
        if ((reader.Fault ?? Check(definition, path, value)) is { } error)
        {
            return error;
        }

        if (checkCase is not null && !PathPatch.ArePositionsIn(path, checkCase.Value))
        {
            return new ValidationError("checkCase", "must be a list of positions of names in the path, counted from 0");
        }

        json.WriteStartObject();
        if (checkCase is { } positions)
        {
            // A declared column's name is exact, and a row may still hold a dropped column in another letter case.
            json.WriteStartArray("checkCase");
            foreach (var position in positions.EnumerateArray().Where(one => definition.IsFree || one.GetInt32() > 0))
            {
                position.WriteTo(json);
            }

            json.WriteEndArray();
        }

        if (requiresParent)
        {
            json.WriteBoolean("requireParent", true);
        }

        json.WritePropertyName("path");
        JsonText.WriteValue(json, path);
        if (!definition.IsFree && path.GetArrayLength() == 1)
        {
            // Every row has every column, so a removal stores null.
            json.WritePropertyName("value");
            definition.TypeOf(path[0].GetString()!).Write(json, value);
        }
        else if (op == "set")
        {
            json.WritePropertyName("value");
            JsonText.WriteValue(json, value);
        }

        json.WriteEndObject();
        return null;
    }

    private static ValidationError? Check(TableDefinition definition, JsonElement path, JsonElement value)
    {
        if (!PathPatch.IsPath(path))
        {
            return new ValidationError("path", "must be a list: a column name, then any field names and array indexes");
        }

        if (path.GetArrayLength() + DepthOf(value) > StrictJson.MaximumDepth)
        {
            return new ValidationError("path", $"would nest the row more than {StrictJson.MaximumDepth} levels deep");
        }

        if (definition.IsFree)
        {
            return null;
        }

        var name = path[0].GetString()!;
        if (definition.Find(name) is not { } column)
        {
            return definition.UnknownColumn(name);
        }

        if (path.GetArrayLength() == 1)
        {
            return RowInput.Check(column, value);
        }

        return column.Type.Accepts(
            path[1].ValueKind == JsonValueKind.String ? JsonValueKind.Object : JsonValueKind.Array
        )
            ? null
            : new ValidationError("path", $"does not match the column '{name}', whose type is {column.Type}");
    }

    private static int DepthOf(JsonElement value) =>
        value.ValueKind switch
        {
            JsonValueKind.Object => 1
                + value.EnumerateObject().Select(static one => DepthOf(one.Value)).DefaultIfEmpty().Max(),
            JsonValueKind.Array => 1 + value.EnumerateArray().Select(DepthOf).DefaultIfEmpty().Max(),
            _ => 0,
        };
}
