using System.Text.Json;
using RaftCluster.Node.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http;

/// <summary>Writes a table as JSON.</summary>
internal static class TableWriter
{
    /// <summary>A table by itself, in the form that can be put again.</summary>
    public static byte[] One(Table table) => JsonText.Write(json =>
    {
        json.WriteStartObject();
        WriteName(json, table);
        DefinitionWriter.Write(json, table.Definition);
        json.WriteEndObject();
    });

    /// <inheritdoc cref="WriteItem"/>
    public static byte[] Item(Table table, TableSize? size) => JsonText.Write(json => WriteItem(json, table, size));

    /// <summary>A table in a list, with its place in history.</summary>
    /// <param name="json">Where to.</param>
    /// <param name="table">The table.</param>
    /// <param name="size">How much it holds; null for a list of an earlier revision, which does not say.</param>
    public static void WriteItem(Utf8JsonWriter json, Table table, TableSize? size)
    {
        json.WriteStartObject();
        WriteName(json, table);
        DefinitionWriter.WriteListed(json, table.Definition);
        // Only the copies of a table without a leader know its size.
        if (size is { } holds && table.Definition.Leaderless is null)
        {
            json.WriteNumber("rows", holds.Rows);
            json.WriteNumber("bytes", holds.Bytes);
        }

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
