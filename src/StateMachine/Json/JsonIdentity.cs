using System.IO.Hashing;
using System.Runtime.InteropServices;
using System.Text;
using System.Text.Json;

namespace RaftCluster.StateMachine.Json;

/// <summary>
/// A canonical text for a JSON value, which is the same for all its spellings. Libraries differ in how they write
/// numbers and escapes, and order members. A value that a client only read and wrote back must not count as a change.
/// </summary>
/// <remarks>
/// For example, <c>{"a":1.50,"b":2}</c> and <c>{"b":2,"a":1.5}</c> have the same identity. An identity is only compared
/// or hashed, and need not be valid JSON.
/// </remarks>
internal static class JsonIdentity
{
    // Twice the depth that input may have, so that parsing a checked value never fails for its depth.
    private static readonly JsonDocumentOptions _options = new() { MaxDepth = 2 * UserJson.MaximumDepth };

    /// <summary>Reads JSON that was checked when it came in.</summary>
    public static JsonDocument Parse(ReadOnlyMemory<byte> json) => JsonDocument.Parse(json, _options);

    /// <summary>A value's bytes as they were written.</summary>
    public static ReadOnlySpan<byte> BytesOf(JsonElement value) => JsonMarshal.GetRawUtf8Value(value);

    /// <summary>Whether two texts are the same value.</summary>
    public static bool AreSame(ReadOnlyMemory<byte> one, ReadOnlyMemory<byte> other) =>
        one.Span.SequenceEqual(other.Span) || Of(one) == Of(other);

    /// <summary>The identity of a value.</summary>
    public static string Of(JsonElement value) => Append(new StringBuilder(), value).ToString();

    /// <summary>
    /// The identity of a value. A string without escapes is its own identity, and need not be parsed.
    /// </summary>
    public static string Of(string json) =>
        json is ['"', .., '"'] && !json.Contains('\\', StringComparison.Ordinal)
            ? json
            : Of(Encoding.UTF8.GetBytes(json));

    /// <summary>The identity of a value. For invalid JSON, it is the text itself.</summary>
    public static string Of(ReadOnlyMemory<byte> json)
    {
        // Values from other sites get here too, and applying an entry must never fail.
        using var value = UserJson.TryParse(json);
        return value is null ? Encoding.UTF8.GetString(json.Span) : Of(value.RootElement);
    }

    /// <summary>A hash that is equal for values with the same identity. It is much quicker to compute.</summary>
    public static ulong HashOf(ReadOnlySpan<byte> json)
    {
        // A shortcut for the usual string, without escapes. It gives the same hash as parsing it would.
        if (json is [(byte)'"', .. var text, (byte)'"'] && !text.Contains((byte)'\\'))
        {
            return XxHash3.HashToUInt64(text);
        }

        try
        {
            var reader = new Utf8JsonReader(json);
            reader.Read();
            return HashOf(ref reader, seed: 0);
        }
        catch (Exception invalid) when (invalid is JsonException or InvalidOperationException)
        {
            // Invalid JSON is its own identity.
            return XxHash3.HashToUInt64(json);
        }
    }

    /// <summary>A string as JSON, which is its identity too.</summary>
    public static string Quote(string text)
    {
        var json = new System.Buffers.ArrayBufferWriter<byte>();
        UserJson.WriteString(json, text);
        return Encoding.UTF8.GetString(json.WrittenSpan);
    }

    // Hashes the value that starts at the reader's token, and leaves the reader at the value's last token. The seed
    // makes the hash depend on the value's place: on its member's name, or on the elements before it.
    private static ulong HashOf(ref Utf8JsonReader reader, ulong seed)
    {
        var hash = seed + (ulong)reader.TokenType;
        switch (reader.TokenType)
        {
            case JsonTokenType.StartObject:
                // The members' hashes are added up, so that their order does not matter.
                while (reader.Read() && reader.TokenType != JsonTokenType.EndObject)
                {
                    var name = HashOf(ref reader, seed);
                    reader.Read();
                    hash += HashOf(ref reader, name);
                }

                return hash;
            case JsonTokenType.StartArray:
                while (reader.Read() && reader.TokenType != JsonTokenType.EndArray)
                {
                    hash = HashOf(ref reader, hash);
                }

                return hash;
            case JsonTokenType.String or JsonTokenType.PropertyName when reader.ValueIsEscaped:
                var text = new byte[reader.ValueSpan.Length];
                return XxHash3.HashToUInt64(text.AsSpan(0, reader.CopyString(text)), (long)seed);
            case JsonTokenType.Number when DecimalText.TryParse(reader.ValueSpan, out var number):
                return number.CanonicalHash(hash);
            default:
                return XxHash3.HashToUInt64(reader.ValueSpan, (long)seed);
        }
    }

    private static StringBuilder Append(StringBuilder text, JsonElement value)
    {
        switch (value.ValueKind)
        {
            case JsonValueKind.Object:
                text.Append('{');
                foreach (
                    var member in value.EnumerateObject().OrderBy(static member => member.Name, StringComparer.Ordinal)
                )
                {
                    Append(text.Append(Quote(member.Name)).Append(':'), member.Value).Append(',');
                }

                return text.Append('}');
            case JsonValueKind.Array:
                text.Append('[');
                foreach (var element in value.EnumerateArray())
                {
                    Append(text, element).Append(',');
                }

                return text.Append(']');
            // Only a string with escapes has several spellings, so it is written again in one fixed way.
            case JsonValueKind.String when BytesOf(value).Contains((byte)'\\'):
                return text.Append(Quote(value.GetString()!));
            case JsonValueKind.Number when DecimalText.TryParse(BytesOf(value), out var number):
                return text.Append(number.CanonicalText());
            default:
                return text.Append(value.GetRawText());
        }
    }
}
