using System.Text.Json.Nodes;

namespace RaftCluster.Client;

/// <summary>
/// Adds <c>sites</c> to a conditional definition of a shared table. A node would otherwise have to guess from the rest
/// of the definition whether the caller means to end the sharing.
/// </summary>
internal static class StatedSharing
{
    /// <summary>Gives a definition the table's sites, rule and homes, and the merge rules of its columns.</summary>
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

    /// <summary>Adds to a result what a node reports when it keeps the sharing.</summary>
    internal static DefineResult.Defined Report(DefineResult.Defined defined) =>
        defined with
        {
            Kept = ["sites", .. defined.Kept],
            Warnings = ["the table is still shared. To end that, state \"sites\":[]", .. defined.Warnings],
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
