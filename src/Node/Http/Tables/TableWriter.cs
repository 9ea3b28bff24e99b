using System.Text.Json;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http;

internal static class TableWriter
{
    /// <summary>A single table, in the form that a PUT accepts.</summary>
    public static byte[] One(Table table) =>
        JsonText.Write(json =>
        {
            json.WriteStartObject();
            WriteName(json, table);
            DefinitionWriter.Write(json, table.Definition);
            json.WriteEndObject();
        });

    /// <inheritdoc cref="WriteItem"/>
    public static byte[] Item(Table table, TableSize? size) => JsonText.Write(json => WriteItem(json, table, size));

    /// <summary>A table as an item of a list, with its revisions.</summary>
    /// <param name="size">Its size; null in a list at an earlier revision.</param>
    public static void WriteItem(Utf8JsonWriter json, Table table, TableSize? size)
    {
        json.WriteStartObject();
        WriteName(json, table);
        DefinitionWriter.Write(json, table.Definition);
        // Only the replicas of a table without a leader know its size.
        if (size is { } knownSize && table.Definition.Leaderless is null)
        {
            json.WriteNumber("rows", knownSize.Rows);
            json.WriteNumber("bytes", knownSize.Bytes);
        }

        // The revision is 0 for a built-in table that has no stored definition.
        if (table.Revision > 0)
        {
            json.WriteNumber("revision", table.Revision);
            json.WriteNumber("created", table.Created);
            json.WriteNumber("version", table.Version);
        }

        json.WriteEndObject();
    }

    private static void WriteName(Utf8JsonWriter json, Table table)
    {
        json.WriteString("name", table.Name);
        if (table.IsBuiltIn)
        {
            json.WriteBoolean("builtIn", true);
        }
    }
}
