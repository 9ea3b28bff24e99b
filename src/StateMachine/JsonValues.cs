using System.Runtime.InteropServices;
using System.Text;
using System.Text.Json;
using RaftCluster.StateMachine.Json;

namespace RaftCluster.StateMachine;

/// <summary>
/// Compares JSON values as <see cref="ConditionSubject.Column"/> does: numbers exactly, whatever their length, strings
/// by their UTF-8 bytes, false is less than true; everything else is equal or not.
/// </summary>
public static class JsonValues
{
    /// <summary>Whether a comparison holds between two JSON texts; invalid JSON counts as null.</summary>
    public static bool Holds(ReadOnlyMemory<byte> left, Comparison comparison, ReadOnlyMemory<byte> right)
    {
        using var found = UserJson.TryParse(left);
        using var named = UserJson.TryParse(right);
        return Holds(found?.RootElement ?? default, comparison, named?.RootElement ?? default);
    }

    /// <summary>Whether a comparison holds between two JSON values; undefined counts as null.</summary>
    /// <param name="left">The actual value. Its strings must be valid Unicode.</param>
    /// <param name="right">The operand. Its strings must be valid Unicode.</param>
    public static bool Holds(JsonElement left, Comparison comparison, JsonElement right) =>
        comparison switch
        {
            Comparison.Equal => AreEqual(left, right),
            Comparison.NotEqual => !AreEqual(left, right),
            Comparison.In => JsonSet.Of(TextOf(left)).ContainsElementOf(TextOf(right)),
            Comparison.Contains => JsonSet.Of(TextOf(right)).ContainsElementOf(TextOf(left)),
            Comparison.Prefix => left.ValueKind == JsonValueKind.String
                && right.ValueKind == JsonValueKind.String
                && Utf8(left).AsSpan().StartsWith(Utf8(right)),
            _ => Order(left, right) is { } order && Comparisons.Holds(order, comparison),
        };

    private static ReadOnlySpan<byte> TextOf(JsonElement json) =>
        json.ValueKind == JsonValueKind.Undefined ? "null"u8 : JsonMarshal.GetRawUtf8Value(json);

    /// <summary>
    /// Compares like <c>CompareTo</c>; null if the values have no order, as arrays or values of different types.
    /// </summary>
    private static int? Order(JsonElement left, JsonElement right) =>
        (KindOf(left), KindOf(right)) switch
        {
            (JsonValueKind.Number, JsonValueKind.Number) => Number(left).CompareTo(Number(right)),
            (JsonValueKind.String, JsonValueKind.String) => Utf8(left).AsSpan().SequenceCompareTo(Utf8(right)),
            (JsonValueKind.True or JsonValueKind.False, JsonValueKind.True or JsonValueKind.False) => (
                left.ValueKind == JsonValueKind.True
            ).CompareTo(right.ValueKind == JsonValueKind.True),
            _ => null,
        };

    private static bool AreEqual(JsonElement left, JsonElement right) =>
        (KindOf(left), KindOf(right)) switch
        {
            (JsonValueKind.Null, JsonValueKind.Null) => true,
            (JsonValueKind.Array, JsonValueKind.Array) => AreEqualArrays(left, right),
            (JsonValueKind.Object, JsonValueKind.Object) => AreEqualObjects(left, right),
            _ => Order(left, right) == 0,
        };

    private static bool AreEqualArrays(JsonElement left, JsonElement right)
    {
        if (left.GetArrayLength() != right.GetArrayLength())
        {
            return false;
        }

        using var others = right.EnumerateArray();
        foreach (var item in left.EnumerateArray())
        {
            if (!others.MoveNext() || !AreEqual(item, others.Current))
            {
                return false;
            }
        }

        return true;
    }

    private static bool AreEqualObjects(JsonElement left, JsonElement right)
    {
        var members = Members(left);
        var others = Members(right);
        return members.Count == others.Count
            && members.All(member => others.TryGetValue(member.Key, out var other) && AreEqual(member.Value, other));
    }

    // Of members with the same name the last one counts.
    private static Dictionary<string, JsonElement> Members(JsonElement json)
    {
        var members = new Dictionary<string, JsonElement>(StringComparer.Ordinal);
        foreach (var property in json.EnumerateObject())
        {
            members[property.Name] = property.Value;
        }

        return members;
    }

    private static JsonValueKind KindOf(JsonElement json) =>
        json.ValueKind == JsonValueKind.Undefined ? JsonValueKind.Null : json.ValueKind;

    private static DecimalText Number(JsonElement json)
    {
        Expect.That(DecimalText.TryParse(TextOf(json), out var number), "a JSON number must be a valid decimal");
        return number;
    }

    private static byte[] Utf8(JsonElement json) => Encoding.UTF8.GetBytes(json.GetString()!);
}
