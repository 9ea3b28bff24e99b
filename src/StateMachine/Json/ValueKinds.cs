using System.Runtime.InteropServices;
using System.Text.Json;
using RaftCluster.Shared;

namespace RaftCluster.StateMachine.Json;

/// <summary>
/// A set of JSON types. Strings are split into timestamps and others, because a <c>time</c> column accepts only those.
/// </summary>
/// <remarks>
/// It says which stored values a column shows. If a <c>string</c> column is dropped and added again as a
/// <c>number</c>, the rows still have the strings, and reads hide them.
/// </remarks>
[Flags]
public enum ValueKinds : byte
{
    None = 0,
    Nulls = 1,
    Booleans = 2,
    Numbers = 4,
    Times = 8,
    OtherStrings = 16,
    Objects = 32,
    Arrays = 64,
    All = 127,
}

internal static class ValueKindSets
{
    public static bool Includes(this ValueKinds kinds, JsonElement value) => kinds.HasFlag(KindOf(value));

    private static ValueKinds KindOf(JsonElement value) =>
        value.ValueKind switch
        {
            JsonValueKind.True or JsonValueKind.False => ValueKinds.Booleans,
            JsonValueKind.Number => ValueKinds.Numbers,
            JsonValueKind.String when StoredTime.Matches(JsonMarshal.GetRawUtf8Value(value)) => ValueKinds.Times,
            JsonValueKind.String => ValueKinds.OtherStrings,
            JsonValueKind.Object => ValueKinds.Objects,
            JsonValueKind.Array => ValueKinds.Arrays,
            _ => ValueKinds.Nulls,
        };
}
