using System.Collections.Immutable;
using System.Text.Json;
using RaftCluster.Node.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>Writes rows of a table as the next values.</summary>
internal delegate void RowOutput(Utf8JsonWriter json, string table, ReadOnlySpan<Row> rows, bool keysOnly);

/// <summary>Writes what a transaction did.</summary>
internal static class ResultWriter
{
    /// <summary>The answer.</summary>
    /// <param name="transacted">What was done.</param>
    /// <param name="operations">The operations of the branch that was taken.</param>
    /// <param name="rows">Writes the rows that were read.</param>
    public static byte[] Show(
        Outcome.Transacted transacted, ImmutableArray<OperationInput> operations, RowOutput rows) =>
        JsonText.Write(json =>
        {
            json.WriteStartObject();
            WriteAll(json, transacted, operations, rows);
            json.WriteEndObject();
        });

    /// <summary>The members of the answer.</summary>
    /// <param name="json">Where they go.</param>
    /// <param name="transacted">What was done.</param>
    /// <param name="operations">The operations of the branch that was taken.</param>
    /// <param name="rows">Writes the rows that were read.</param>
    public static void WriteAll(
        Utf8JsonWriter json, Outcome.Transacted transacted, ImmutableArray<OperationInput> operations, RowOutput rows)
    {
        Invariant.Holds(transacted.Results.Length == operations.Length, "each operation has its result");
        json.WriteBoolean("succeeded", transacted.Succeeded);
        json.WriteNumber("revision", transacted.Revision);
        json.WriteStartArray("results");
        for (var at = 0; at < operations.Length; at++)
        {
            json.WriteStartObject();
            json.WriteString("op", operations[at].Head.Form.Name);
            operations[at].WriteResult(json, transacted.Results[at], transacted.Revision, rows);
            json.WriteEndObject();
        }

        json.WriteEndArray();
    }

    /// <summary>The members that tell what the only operation of a transaction did.</summary>
    public static void WriteOnly(Utf8JsonWriter json, Outcome.Transacted transacted, OperationInput operation)
    {
        Invariant.Holds(transacted.Results.Length == 1 && !operation.IsRead, "it is one operation, which writes");
        var result = transacted.Results[0];
        if (result is OperationResult.Deleted or OperationResult.Patched { Found: false })
        {
            json.WriteNumber("revision", transacted.Revision);
        }

        operation.WriteResult(
            json, result, transacted.Revision,
            static (_, table, _, _) => throw new InvariantException($"no rows of {table} are shown"));
    }
}
