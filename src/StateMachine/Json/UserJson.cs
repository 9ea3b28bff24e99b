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
            // Only an escaped surrogate needs a pass of its own.
            var isUnicode = json.Span.IndexOf("\\u"u8) < 0 ? Utf8.IsValid(json.Span) : IsValid(json.Span);
            return isUnicode ? JsonDocument.Parse(json, new JsonDocumentOptions { MaxDepth = MaximumDepth }) : null;
        }
        catch (JsonException)
        {
            return null;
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
