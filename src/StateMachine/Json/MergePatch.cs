using System.Buffers;
using System.Runtime.InteropServices;
using System.Text.Json;

namespace RaftCluster.StateMachine.Json;

/// <summary>
/// Merges one JSON object into another (RFC 7396). Members that the patch does not name keep their exact bytes, and
/// numbers keep their digits. Of duplicate members, the last one wins.
/// </summary>
public static class MergePatch
{
    /// <summary>Applies a patch and returns the merged JSON.</summary>
    /// <param name="target">What is patched; anything but an object counts as an empty one.</param>
    /// <param name="patch">The patch, an object.</param>
    /// <param name="keepNulls">
    /// Whether a top-level null in the patch is stored instead of removing the member. Nested nulls always remove.
    /// </param>
    /// <param name="missing">
    /// A JSON object with the values to assume for members that the target lacks, before it is patched; empty for none.
    /// </param>
    /// <param name="hides">
    /// For each of those members, the target's <see cref="ValueKinds"/> that count as missing.
    /// </param>
    public static byte[] Apply(
        JsonElement target,
        JsonElement patch,
        bool keepNulls,
        ReadOnlyMemory<byte> missing = default,
        ReadOnlySpan<byte> hides = default
    )
    {
        using var assumed = missing.IsEmpty ? null : UserJson.TryParse(missing);
        var json = new ArrayBufferWriter<byte>();
        Write(json, Members(target, patch, assumed?.RootElement ?? default, hides), keepNulls);
        return json.WrittenSpan.ToArray();
    }

    private static void Write(ArrayBufferWriter<byte> json, List<Member> members, bool keepNulls)
    {
        var isFirst = true;
        json.Write("{"u8);
        foreach (var member in members)
        {
            if (member.Patch.ValueKind == JsonValueKind.Null && !keepNulls)
            {
                continue;
            }

            json.Write(isFirst ? "\""u8 : ",\""u8);
            isFirst = false;
            json.Write(JsonMarshal.GetRawUtf8PropertyName(member.Property));
            json.Write("\":"u8);
            switch (member.Patch.ValueKind)
            {
                case JsonValueKind.Undefined:
                    // The patch does not name this member, so it keeps its value.
                    json.Write(JsonMarshal.GetRawUtf8Value(member.Property.Value));
                    break;
                case JsonValueKind.Object:
                    Write(json, Members(member.Target, member.Patch, missing: default, hides: []), keepNulls: false);
                    break;
                default:
                    json.Write(JsonMarshal.GetRawUtf8Value(member.Patch));
                    break;
            }
        }

        json.Write("}"u8);
    }

    /// <summary>
    /// Lists each member once, with its values in the target and in the patch. The target's members come first, then
    /// the assumed ones, and then those that the patch adds.
    /// </summary>
    private static List<Member> Members(
        JsonElement target,
        JsonElement patch,
        JsonElement missing,
        ReadOnlySpan<byte> hides
    )
    {
        var members = new List<Member>();
        var indexByName = new Dictionary<string, int>(StringComparer.Ordinal);
        if (target.ValueKind == JsonValueKind.Object)
        {
            foreach (var property in target.EnumerateObject())
            {
                SlotFor(property) = new Member(property, property.Value, Patch: default);
            }
        }

        if (missing.ValueKind == JsonValueKind.Object)
        {
            foreach (var (at, property) in missing.EnumerateObject().Index())
            {
                ref var member = ref SlotFor(property);
                var hidden = at < hides.Length ? (ValueKinds)hides[at] : ValueKinds.None;
                if (member.Target.ValueKind == JsonValueKind.Undefined || hidden.Includes(member.Target))
                {
                    member = new Member(property, property.Value, Patch: default);
                }
            }
        }

        foreach (var property in patch.EnumerateObject())
        {
            // A member that the target has keeps the spelling of its name from there.
            ref var member = ref SlotFor(property);
            member = new Member(
                member.Target.ValueKind == JsonValueKind.Undefined ? property : member.Property,
                member.Target,
                property.Value
            );
        }

        return members;

        // The list's item for a name. It is appended if the name is new.
        ref Member SlotFor(in JsonProperty property)
        {
            if (!indexByName.TryGetValue(property.Name, out var index))
            {
                index = members.Count;
                indexByName.Add(property.Name, index);
                members.Add(default);
            }

            return ref CollectionsMarshal.AsSpan(members)[index];
        }
    }

    /// <param name="Property">The property whose raw name is written to the result.</param>
    /// <param name="Target">Its value in the target; undefined when it has none.</param>
    /// <param name="Patch">Its value in the patch; undefined when it has none.</param>
    private readonly record struct Member(JsonProperty Property, JsonElement Target, JsonElement Patch);
}
