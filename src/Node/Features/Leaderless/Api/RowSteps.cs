using System.Text.Json;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Parses and checks the body of a <c>PATCH</c> to a table without a leader whose columns merge concurrent writes. The
/// body is a JSON merge patch, or a list of steps that each change single columns:
/// <code>
/// [{"op":"add","column":"stock","by":-1},{"op":"addElement","column":"tags","value":"sale"},
///  {"op":"patch","value":{…}}]
/// </code>
/// </summary>
internal static class RowSteps
{
    /// <summary>
    /// Converts the body of a patch to steps, and returns the validation error or null. An object is a single merge
    /// patch.
    /// </summary>
    public static ValidationError? Read(TableDefinition definition, JsonElement json, out List<RowStep> steps)
    {
        steps = [];
        if (PathPatchInput.Matches(json))
        {
            var error = PathPatchInput.Read(definition, json, out var patch);
            steps.Add(new RowStep(StepKind.Paths, Column: "", patch));
            return error;
        }

        if (json.ValueKind != JsonValueKind.Array)
        {
            var error = PatchInput.Read(definition, json, out var patch);
            steps.Add(new RowStep(StepKind.Patch, Column: "", patch));
            return error;
        }

        if (json.GetArrayLength() is 0 or > Transaction.MaximumOperations)
        {
            return new ValidationError(
                "",
                $"has {json.GetArrayLength()} steps, but must have 1 to {Transaction.MaximumOperations}"
            );
        }

        foreach (var item in json.EnumerateArray())
        {
            if (ReadStep(definition, new ObjectReader(item), out var step) is { } error)
            {
                return error.In(JsonPaths.Item("", steps.Count));
            }

            steps.Add(step);
        }

        return null;
    }

    /// <summary>Checks the column of any step but a patch: it must exist, and have the needed merge rule.</summary>
    public static ValidationError? Check(TableDefinition definition, RowStep step)
    {
        var rule = step.Kind == StepKind.Add ? ColumnRule.Sum : ColumnRule.Set;
        // A free table declares no columns, so no name is unknown in it.
        if (!definition.IsFree && definition.IndexOf(step.Column) < 0)
        {
            return definition.UnknownColumn(step.Column) with { Path = "column" };
        }

        if (definition.Forms.GetValueOrDefault(step.Column).Rule != rule)
        {
            return new ValidationError(
                "column",
                $"'{step.Column}' is not a column with \"merge\":\"{rule.Name()}\", so two writers could undo each "
                    + "other's changes"
            );
        }

        return rule != ColumnRule.Sum || SumParts.IsWithinLimits(step.Json.Span)
            ? null
            : new ValidationError(
                "by",
                "must be a number with at most 1,000 digits before and after the decimal point"
            );
    }

    /// <summary>
    /// The row that additions start from if the row is missing; null if the steps or the defaults can't create one.
    /// </summary>
    public static ReadOnlyMemory<byte>? DefaultsFor(
        TableDefinition definition,
        List<RowStep> steps,
        DefaultsContext moment
    )
    {
        // Only an addition creates a missing row. A patch or a removal needs an existing one.
        if (!steps.Exists(static step => step.Kind is StepKind.Add or StepKind.AddElement))
        {
            return null;
        }

        // Reading this row as if it were input fills in the other defaults, and fails if a column is required.
        using var empty = JsonDocument.Parse(JsonText.Write(json => WriteEmptyValues(json, definition)));
        return RowInput.Read(definition, empty.RootElement, moment, out var row) is null
            ? row
            : (ReadOnlyMemory<byte>?)null;
    }

    // Writes a row in which each sum, set or map without a default has its empty value.
    private static void WriteEmptyValues(Utf8JsonWriter json, TableDefinition definition)
    {
        json.WriteStartObject();
        var columns = definition.Columns.Where(static column =>
            column is { Default: null, Merge: not ColumnRule.Newest }
        );
        foreach (var column in columns)
        {
            json.WritePropertyName(column.Utf8Name);
            json.WriteRawValue(
                column.Merge switch
                {
                    ColumnRule.Sum => "0",
                    ColumnRule.Set => "[]",
                    _ => "{}",
                }
            );
        }

        json.WriteEndObject();
    }

    private static ValidationError? ReadStep(TableDefinition definition, ObjectReader reader, out RowStep step)
    {
        // The reader does not throw. It keeps its first error in Fault, and End adds one for an unknown member.
        step = default;
        var name = reader.Text("op");
        var nameIndex = Array.IndexOf(LeaderlessDefinition.StepNames, name);
        if (nameIndex < 0)
        {
            return reader.Fault
                ?? new ValidationError(
                    "op",
                    "must be one of "
                        + string.Join(", ", LeaderlessDefinition.StepNames)
                        + NearestName.Hint(name ?? "", LeaderlessDefinition.StepNames)
                );
        }

        var kind = (StepKind)nameIndex;
        var column = kind == StepKind.Patch ? "" : reader.Text("column");
        var value = kind == StepKind.Add ? reader.Optional("by") : reader.Required("value");
        reader.End();
        if (reader.Fault is not null || column is null)
        {
            return reader.Fault ?? new ValidationError("column", "is missing");
        }

        if (kind == StepKind.Patch)
        {
            var error = PatchInput.Read(definition, value!.Value, out var patch);
            step = new RowStep(kind, column, patch);
            return error?.In("value");
        }

        // An addition without "by" adds 1.
        step = new RowStep(kind, column, value is { } specified ? JsonText.Of(specified) : "1"u8.ToArray());
        return Check(definition, step);
    }
}
