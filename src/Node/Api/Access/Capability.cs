using System.Collections.Immutable;
using System.Text.Json;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Api;

/// <summary>Parts of the API that a right includes, and that <c>without</c> takes away from a caller.</summary>
[Flags]
internal enum Capability : byte
{
    None = 0,

    /// <summary>The state of the nodes and the cluster, metrics and logs.</summary>
    Monitor = 1,

    /// <summary>Making, reading, renewing and ending leases.</summary>
    Leases = 2,

    Subscriptions = 4,

    All = Monitor | Leases | Subscriptions,
}

/// <summary>Reads and writes the JSON member <c>without</c>, a list of capabilities.</summary>
internal static class Capabilities
{
    /// <summary>The names of the capabilities, in the order of their bits.</summary>
    public static ImmutableArray<string> Names { get; } = ["monitor", "leases", "subscriptions"];

    public static IEnumerable<string> NamesOf(Capability set) => Names.Where((_, bit) => ((int)set & (1 << bit)) != 0);

    /// <summary>Reads the member of an object; <paramref name="absent"/> if it is missing.</summary>
    public static Capability ReadWithout(ObjectReader reader, Capability absent = Capability.None) =>
        reader.Parse("without", Parse, absent);

    /// <summary>Writes the member, unless its list is empty.</summary>
    public static void WriteWithout(Utf8JsonWriter json, Capability without)
    {
        if (without == Capability.None)
        {
            return;
        }

        json.WriteStartArray("without");
        foreach (var name in NamesOf(without))
        {
            json.WriteStringValue(name);
        }

        json.WriteEndArray();
    }

    private static ValidationError? Parse(JsonElement json, out Capability set)
    {
        set = Capability.None;
        if (json.ValueKind != JsonValueKind.Array)
        {
            return json.ValueKind == JsonValueKind.Null ? null : NotAList();
        }

        foreach (var item in json.EnumerateArray())
        {
            var bit = item.ValueKind == JsonValueKind.String ? Names.IndexOf(item.GetString()!) : -1;
            if (bit < 0)
            {
                return NotAList();
            }

            set |= (Capability)(1 << bit);
        }

        return null;

        static ValidationError NotAList() => new("", $"is not a list of these words: {string.Join(", ", Names)}");
    }
}
