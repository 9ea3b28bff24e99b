using System.Runtime.InteropServices;
using System.Text.Json;
using RaftCluster.Shared;

namespace RaftCluster.StateMachine.Json;

/// <summary>
/// A set of kinds of stored values, as far as the types of columns tell them apart. A former column of the same name
/// may have left any kind in a row, and reads hide those that the present column can't hold.
/// </summary>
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
    public static bool Includes(this ValueKinds kinds, JsonElement value) =>
        kinds.HasFlag(
            value.ValueKind switch
            {
                JsonValueKind.True or JsonValueKind.False => ValueKinds.Booleans,
                JsonValueKind.Number => ValueKinds.Numbers,
                JsonValueKind.String when StoredTime.Matches(JsonMarshal.GetRawUtf8Value(value)) => ValueKinds.Times,
                JsonValueKind.String => ValueKinds.OtherStrings,
                JsonValueKind.Object => ValueKinds.Objects,
                JsonValueKind.Array => ValueKinds.Arrays,
                _ => ValueKinds.Nulls,
            }
        );
}
