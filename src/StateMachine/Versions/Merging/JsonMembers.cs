using System.Buffers;
using System.Text.Json;
using RaftCluster.StateMachine.Json;

namespace RaftCluster.StateMachine.Versions.Merging;

/// <summary>A mutable JSON object that keeps the order of its members, and the original bytes of each value.</summary>
internal sealed class JsonMembers
{
    private readonly OrderedDictionary<string, ReadOnlyMemory<byte>> _members = new(StringComparer.Ordinal);

    public IEnumerable<string> Names => _members.Keys;

    /// <summary>A member's value; empty for a missing member. Setting an empty value removes the member.</summary>
    public ReadOnlyMemory<byte> this[string name]
    {
        get => _members.GetValueOrDefault(name);
        set
        {
            // A removed member keeps its slot, which ToJson skips, because a real removal would move all later ones.
            if (!value.IsEmpty || _members.ContainsKey(name))
            {
                _members[name] = value;
            }
        }
    }

    /// <summary>Reads an object. Empty input is an empty object.</summary>
    /// <returns>Null for anything else.</returns>
    public static JsonMembers? Read(ReadOnlyMemory<byte> json)
    {
        var members = new JsonMembers();
        if (json.IsEmpty)
        {
            return members;
        }

        using var document = UserJson.TryParse(json);
        if (document?.RootElement.ValueKind != JsonValueKind.Object)
        {
            return null;
        }

        foreach (var member in document.RootElement.EnumerateObject())
        {
            members[member.Name] = JsonIdentity.BytesOf(member.Value).ToArray();
        }

        return members;
    }

    /// <summary>Whether two values are equal, or both are missing.</summary>
    public static bool AreSame(ReadOnlyMemory<byte> one, ReadOnlyMemory<byte> other) =>
        one.IsEmpty || other.IsEmpty ? one.IsEmpty == other.IsEmpty : JsonIdentity.AreSame(one, other);

    public byte[] ToJson()
    {
        var json = new ArrayBufferWriter<byte>();
        foreach (var (name, value) in _members.Where(static member => !member.Value.IsEmpty))
        {
            json.Write(json.WrittenCount == 0 ? "{"u8 : ","u8);
            UserJson.WriteString(json, name);
            json.Write(":"u8);
            json.Write(value.Span);
        }

        json.Write(json.WrittenCount == 0 ? "{}"u8 : "}"u8);
        return json.WrittenSpan.ToArray();
    }
}
