using System.Text;
using System.Text.Json;

namespace RaftCluster.StateMachine.Json;

/// <summary>
/// A set of JSON values, in which all spellings of a value are equal. The cost of a look-up does not depend on the
/// number of values. Every text must be one valid value, without space around it.
/// </summary>
public sealed class JsonSet
{
    // The hashes rule out most values without the cost of their identities.
    private readonly HashSet<ulong> _hashes = [];
    private readonly HashSet<string> _identities = new(StringComparer.Ordinal);

    /// <summary>The set of a value, and of a second one unless that is empty.</summary>
    public static JsonSet Of(ReadOnlySpan<byte> json, ReadOnlySpan<byte> other = default)
    {
        var set = new JsonSet();
        set.Add(json);
        if (!other.IsEmpty)
        {
            set.Add(other);
        }

        return set;
    }

    /// <summary>The set of an array's elements; empty for any other value.</summary>
    public static JsonSet OfElements(ReadOnlySpan<byte> json)
    {
        var set = new JsonSet();
        var reader = new Utf8JsonReader(json);
        var isArray = reader.Read() && reader.TokenType == JsonTokenType.StartArray;
        while (isArray && NextElement(ref reader) is { } element)
        {
            set.Add(json[element]);
        }

        return set;
    }

    public bool Contains(ReadOnlySpan<byte> json) =>
        _hashes.Contains(JsonIdentity.HashOf(json)) && _identities.Contains(IdentityOf(json));

    /// <summary>Whether a value is an array, and one of its elements is in the set.</summary>
    public bool ContainsElementOf(ReadOnlySpan<byte> json)
    {
        var reader = new Utf8JsonReader(json);
        var isArray = reader.Read() && reader.TokenType == JsonTokenType.StartArray;
        while (isArray && NextElement(ref reader) is { } element)
        {
            if (Contains(json[element]))
            {
                return true;
            }
        }

        return false;
    }

    private static string IdentityOf(ReadOnlySpan<byte> json) => JsonIdentity.Of(Encoding.UTF8.GetString(json));

    private static Range? NextElement(ref Utf8JsonReader reader)
    {
        if (!reader.Read() || reader.TokenType == JsonTokenType.EndArray)
        {
            return null;
        }

        var start = (int)reader.TokenStartIndex;
        reader.Skip();
        return start..(int)reader.BytesConsumed;
    }

    private void Add(ReadOnlySpan<byte> json)
    {
        _hashes.Add(JsonIdentity.HashOf(json));
        _identities.Add(IdentityOf(json));
    }
}
