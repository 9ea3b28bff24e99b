using System.Text.Json.Nodes;

namespace RaftCluster.Client;

/// <summary>
/// Keeps a table shared when a caller replaces its definition with one that does not mention <c>sites</c>, as a service
/// does that knows nothing of the sharing.
/// </summary>
/// <remarks>
/// A node normally keeps the sharing by itself. The exception is a write that names the definition's revision in
/// <c>If-Match</c>, and changes nothing but the sites: the node takes it as a request to stop sharing. Before such a
/// write, <see cref="TableCatalog"/> therefore copies the stored settings into the new definition.
/// </remarks>
internal static class StatedSharing
{
    /// <summary>
    /// Gives a definition the stored <c>sites</c>, <c>conflicts</c> and <c>home</c>, and each column's <c>merge</c>.
    /// They replace what the caller has written there, and one that the stored definition lacks is removed.
    /// </summary>
    /// <param name="stored">The table's definition, which is shared.</param>
    /// <param name="requested">A definition without <c>sites</c>, from <see cref="DefinitionMerge.Read"/>.</param>
    internal static void Inherit(JsonObject stored, JsonObject requested)
    {
        Copy("sites", stored, requested);
        Copy("conflicts", stored, requested);
        Copy("home", stored, requested);
        var storedColumns = DefinitionMerge.ColumnsOf(stored) ?? [];
        foreach (var (name, column) in DefinitionMerge.ColumnsOf(requested) ?? [])
        {
            Copy("merge", storedColumns.GetValueOrDefault(name), column);
        }
    }

    /// <summary>Adds the notes that the node would have sent, had it kept the sharing by itself.</summary>
    internal static DefineResult.Defined Report(DefineResult.Defined defined) =>
        defined with
        {
            Kept = ["sites", .. defined.Kept],
            Warnings = ["the table is still shared. To stop sharing it, specify \"sites\":[]", .. defined.Warnings],
        };

    private static void Copy(string member, JsonObject? from, JsonObject to)
    {
        if (from?[member] is { } value)
        {
            to[member] = value.DeepClone();
        }
        else
        {
            to.Remove(member);
        }
    }
}
