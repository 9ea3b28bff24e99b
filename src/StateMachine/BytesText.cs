using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;

namespace RaftCluster.StateMachine;

/// <summary>Formats keys and names, which are arbitrary bytes but usually text.</summary>
public static class BytesText
{
    private static readonly UTF8Encoding _strict = new(
        encoderShouldEmitUTF8Identifier: false,
        throwOnInvalidBytes: true
    );

    /// <summary>
    /// Writes the bytes as a JSON string if they are UTF-8. Otherwise writes them in base64, and appends <c>64</c> to
    /// the property name.
    /// </summary>
    public static void Write(Utf8JsonWriter json, string name, ReadOnlySpan<byte> bytes)
    {
        if (Text(bytes) is { } text)
        {
            json.WriteString(name, text);
        }
        else
        {
            json.WriteBase64String(name + "64", bytes);
        }
    }

    /// <summary>Formats bytes for a terminal, escaping anything that could move the cursor.</summary>
    public static string Format(ReadOnlySpan<byte> bytes) =>
        Text(bytes) is { } text ? Format(text) : $"0x{Convert.ToHexStringLower(bytes)}";

    /// <inheritdoc cref="Format(ReadOnlySpan{byte})"/>
    public static string Format(string text) =>
        text.Length == 0
        || text.Any(letter => char.IsWhiteSpace(letter) || char.IsControl(letter) || letter is '"' or '\\')
            ? $"\"{JavaScriptEncoder.UnsafeRelaxedJsonEscaping.Encode(text)}\""
            : text;

    private static string? Text(ReadOnlySpan<byte> bytes)
    {
        try
        {
            return _strict.GetString(bytes);
        }
        catch (DecoderFallbackException)
        {
            return null;
        }
    }
}
