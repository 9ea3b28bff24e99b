using System.Buffers;
using System.Text;
using System.Text.Json;
using System.Text.Unicode;

namespace RaftCluster.StateMachine.Json;

/// <summary>Parses JSON from users, which may be invalid, and writes JSON strings with stable bytes.</summary>
internal static class UserJson
{
    public const int MaximumDepth = 64;

    /// <summary>
    /// Parses a value. Returns null for invalid JSON or invalid Unicode, so that no later step can fail on it.
    /// </summary>
    public static JsonDocument? TryParse(ReadOnlyMemory<byte> json)
    {
        try
        {
            return IsUnicode(json.Span) ? JsonDocument.Parse(json, new JsonDocumentOptions { MaxDepth = MaximumDepth }) : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    /// <summary>
    /// Finds what a document from <see cref="TryParse"/> would have under some names, without building one. So invalid
    /// JSON has no properties, and the last of two with the same name counts.
    /// </summary>
    /// <param name="names">At most 32, in UTF-8.</param>
    /// <param name="values">Gets the position of each name's value; empty if there is none.</param>
    public static void FindProperties(ReadOnlySpan<byte> json, ReadOnlySpan<byte[]> names, Span<Range> values)
    {
        values.Clear();
        try
        {
            var reader = new Utf8JsonReader(json, new JsonReaderOptions { MaxDepth = MaximumDepth });
            var isObject = IsUnicode(json) && reader.Read() && reader.TokenType == JsonTokenType.StartObject;

            // Reading on after the object's end detects what follows it.
            while (isObject && reader.Read())
            {
                if (reader.TokenType == JsonTokenType.PropertyName)
                {
                    ReadProperty(ref reader, names, values);
                }
            }
        }
        catch (JsonException)
        {
            values.Clear();
        }
    }

    /// <summary>Whether the bytes are one JSON value, with only valid Unicode in it.</summary>
    public static bool IsValid(ReadOnlySpan<byte> json)
    {
        if (!Utf8.IsValid(json))
        {
            return false;
        }

        try
        {
            // JsonDocument accepts an unpaired surrogate and throws only when that string is read, so check all first.
            var reader = new Utf8JsonReader(json, new JsonReaderOptions { MaxDepth = MaximumDepth });
            while (reader.Read())
            {
                if (reader.ValueIsEscaped && !HasPairedSurrogates(reader.ValueSpan))
                {
                    return false;
                }
            }

            return true;
        }
        catch (JsonException)
        {
            return false;
        }
    }

    /// <summary>Writes a quoted string with minimal escaping. Its bytes are the same in every version.</summary>
    public static void WriteString(IBufferWriter<byte> target, string text)
    {
        var quoted = new StringBuilder("\"", text.Length + 2);
        foreach (var letter in text)
        {
            if (letter is '"' or '\\')
            {
                quoted.Append('\\').Append(letter);
            }
            else if (letter < ' ')
            {
                quoted
                    .Append("\\u")
                    .Append(((int)letter).ToString("x4", System.Globalization.NumberFormatInfo.InvariantInfo));
            }
            else
            {
                quoted.Append(letter);
            }
        }

        target.Write(Encoding.UTF8.GetBytes(quoted.Append('"').ToString()));
    }

    // Only an escaped surrogate needs a pass of its own.
    private static bool IsUnicode(ReadOnlySpan<byte> json) =>
        json.IndexOf("\\u"u8) < 0 ? Utf8.IsValid(json) : IsValid(json);

    private static void ReadProperty(ref Utf8JsonReader reader, ReadOnlySpan<byte[]> names, Span<Range> values)
    {
        var matches = 0;
        for (var at = 0; at < names.Length; at++)
        {
            matches |= reader.ValueTextEquals(names[at]) ? 1 << at : 0;
        }

        reader.Read();
        var start = (int)reader.TokenStartIndex;
        reader.Skip();
        for (; matches != 0; matches &= matches - 1)
        {
            values[int.TrailingZeroCount(matches)] = start..(int)reader.BytesConsumed;
        }
    }

    // Checks that escaped surrogates come in pairs: \uD800 to \uDBFF, followed by \uDC00 to \uDFFF.
    private static bool HasPairedSurrogates(ReadOnlySpan<byte> escaped)
    {
        var awaitsSecond = false;
        while (!escaped.IsEmpty)
        {
            var isUnit = escaped.StartsWith("\\u"u8);
            var half = isUnit ? HalfOf(escaped.Slice(2, 4)) : Half.None;
            // A second half must come exactly when a first half precedes it.
            if (awaitsSecond != (half == Half.Second))
            {
                return false;
            }

            awaitsSecond = half == Half.First;
            // Skip a \uXXXX escape, a two-byte escape, or one plain byte.
            var length = 1;
            if (isUnit)
            {
                length = 6;
            }
            else if (escaped[0] == '\\')
            {
                length = 2;
            }

            escaped = escaped[length..];
        }

        return !awaitsSecond;
    }

    // Which half of a surrogate pair four hexadecimal digits are. Setting the bit 0x20 makes a letter lower case.
    private static Half HalfOf(ReadOnlySpan<byte> unit) =>
        (char)(unit[0] | 0x20) != 'd'
            ? Half.None
            : (char)(unit[1] | 0x20) switch
            {
                '8' or '9' or 'a' or 'b' => Half.First,
                'c' or 'd' or 'e' or 'f' => Half.Second,
                _ => Half.None,
            };

    private enum Half
    {
        None,
        First,
        Second,
    }
}
