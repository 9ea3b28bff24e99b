using System.Text.Json;

namespace RaftCluster.StateMachine.Versions.Merging;

/// <summary>How concurrent writes of one column are merged.</summary>
public enum ColumnRule : byte
{
    /// <summary>The latest value wins.</summary>
    Newest = 0,

    /// <summary>A number to which each writer adds its part: a counter.</summary>
    Sum = 1,

    /// <summary>An unordered array. An element stays unless a writer that had seen it removed it.</summary>
    Set = 2,

    /// <summary>
    /// An object. A member stays unless a writer that had seen it removed it, and its latest value wins.
    /// </summary>
    Map = 3,
}

public static class ColumnRules
{
    /// <summary>The names, in the order of the rules.</summary>
    public static IReadOnlyList<string> Names { get; } = ["newest", "sum", "set", "map"];

    public static string Name(this ColumnRule rule) => Names[(int)rule];

    /// <summary>The rule that applies to a value. One of another type is merged as a single value.</summary>
    internal static ColumnRule For(this ColumnRule rule, JsonElement value) =>
        (rule, value.ValueKind) switch
        {

            (ColumnRule.Sum, JsonValueKind.Number)
            or
            (ColumnRule.Set, JsonValueKind.Array)
            or (ColumnRule.Map, JsonValueKind.Object) => rule,
            _ => ColumnRule.Newest,
        };

    /// <summary>Whether a JSON value has the type that the rule needs.</summary>
    internal static bool Accepts(this ColumnRule rule, ReadOnlySpan<byte> json) =>
        rule switch
        {
            ColumnRule.Sum => json is [(byte)'-' or (>= (byte)'0' and <= (byte)'9'), ..],
            ColumnRule.Set => json is [(byte)'[', ..],
            ColumnRule.Map => json is [(byte)'{', ..],
            _ => true,
        };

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
