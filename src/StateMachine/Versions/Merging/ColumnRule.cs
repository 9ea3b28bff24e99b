using System.Text.Json;

namespace RaftCluster.StateMachine.Versions.Merging;

/// <summary>What becomes of a column that several wrote who did not know of each other.</summary>
public enum ColumnRule : byte
{
    /// <summary>The latest value wins.</summary>
    Newest = 0,

    /// <summary>It is a number, to which each adds its part.</summary>
    Sum = 1,

    /// <summary>It is an array without order: an element stays unless somebody who had seen it removed it.</summary>
    Set = 2,

    /// <summary>It is an object: a member stays unless somebody who had seen it removed it, and its latest value wins.</summary>
    Map = 3,
}

/// <summary>What the rules are called.</summary>
public static class ColumnRules
{
    /// <summary>The names, in the order of the rules.</summary>
    public static IReadOnlyList<string> Names { get; } = ["newest", "sum", "set", "map"];

    /// <summary>A rule's name.</summary>
    public static string Name(this ColumnRule rule) => Names[(int)rule];

    /// <summary>The rule for a value: one of another type is merged as a whole.</summary>
    internal static ColumnRule For(this ColumnRule rule, JsonElement value) => (rule, value.ValueKind) switch
    {
        (ColumnRule.Sum, JsonValueKind.Number) or (ColumnRule.Set, JsonValueKind.Array)
            or (ColumnRule.Map, JsonValueKind.Object) => rule,
        _ => ColumnRule.Newest,
    };

    /// <summary>Whether a value, as JSON, is of the type that the rule's columns have.</summary>
    internal static bool Takes(this ColumnRule rule, ReadOnlySpan<byte> json) => rule switch
    {
        ColumnRule.Sum => json is [(byte)'-' or (>= (byte)'0' and <= (byte)'9'), ..],
        ColumnRule.Set => json is [(byte)'[', ..],
        ColumnRule.Map => json is [(byte)'{', ..],
        _ => true,
    };

    /// <summary>Reads a rule's name.</summary>
    public static bool TryParse(string? name, out ColumnRule rule)
    {
        for (var at = 0; at < Names.Count; at++)
        {
            if (Names[at] == name)
            {
                rule = (ColumnRule)at;
                return true;
            }
        }

        rule = default;
        return false;
    }
}
