using System.Collections.Immutable;
using System.Text.Json;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>Writes rows of a table as the next JSON values.</summary>
internal delegate void RowOutput(Utf8JsonWriter json, string table, ReadOnlySpan<Row> rows, bool keysOnly);

internal static class ResultWriter
{
    /// <summary>Returns the complete response.</summary>
    /// <param name="operations">The operations of the branch that was taken.</param>
    public static byte[] ToJson(
        Outcome.Transacted transacted,
        ImmutableArray<OperationInput> operations,
        RowOutput rows
    ) =>
        JsonText.Write(json =>
        {
            json.WriteStartObject();
            WriteAll(json, transacted, operations, rows);
            json.WriteEndObject();
        });

    /// <summary>Writes the members of the response.</summary>
    /// <param name="operations">The operations of the branch that was taken.</param>
    public static void WriteAll(
        Utf8JsonWriter json,
        Outcome.Transacted transacted,
        ImmutableArray<OperationInput> operations,
        RowOutput rows
    )
    {
        Expect.That(transacted.Results.Length == operations.Length, "each operation has its result");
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

    /// <summary>
    /// Writes the result of a transaction's only operation directly as members, without the array <c>results</c>. It is
    /// for the items of a batch.
    /// </summary>
    public static void WriteSingle(Utf8JsonWriter json, Outcome.Transacted transacted, OperationInput operation)
    {
        Expect.That(transacted.Results.Length == 1 && !operation.IsRead, "it is one operation, which writes");
        var result = transacted.Results[0];

        // WriteResult writes the member "revision" for all results but these two, so add it for them.
        if (result is OperationResult.Deleted or OperationResult.Patched { Found: false })
        {
            json.WriteNumber("revision", transacted.Revision);
        }

        operation.WriteResult(
            json,
            result,
            transacted.Revision,
            static (_, table, _, _) => throw new ExpectationException($"no rows of {table} are shown")
        );
    }
}
