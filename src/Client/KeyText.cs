using System.Buffers;
using System.Text;
using System.Text.Json;
using System.Text.Unicode;

namespace RaftCluster.Client;

/// <summary>
/// Converts between binary keys and strings. A key of <c>kv</c> may be any bytes, as etcd's clients write them. A byte
/// that is not valid UTF-8 is represented by the character U+DC00 plus the byte, which valid text never contains, so
/// the conversion is lossless.
/// </summary>
public static class KeyText
{
    private const char EscapeBase = '\uDC00';

    private static readonly UTF8Encoding _strict = new(
        encoderShouldEmitUTF8Identifier: false,
        throwOnInvalidBytes: true
    );

    /// <summary>Converts a key's bytes to a string.</summary>
    /// <param name="key">The key's bytes.</param>
    public static string Of(ReadOnlySpan<byte> key)
    {
        if (Utf8.IsValid(key))
        {
            return Encoding.UTF8.GetString(key);
        }

        var text = new StringBuilder(key.Length);
        while (!key.IsEmpty)
        {
            if (Rune.DecodeFromUtf8(key, out var rune, out var length) == OperationStatus.Done)
            {
                _ = text.Append(rune);
            }
            else
            {
                length = 1;
                _ = text.Append((char)(EscapeBase + key[0]));
            }

            key = key[length..];
        }

        return text.ToString();
    }

    /// <summary>Converts a string to a key's bytes.</summary>
    /// <param name="key">Its text.</param>
    /// <exception cref="ArgumentException">
    /// The string has an unpaired surrogate that does not represent a byte.
    /// </exception>
    public static byte[] ToBytes(string key)
    {
        ArgumentNullException.ThrowIfNull(key);
        var bytes = new ArrayBufferWriter<byte>(key.Length + 1);
        var rest = key.AsSpan();
        while (!rest.IsEmpty)
        {
            // Find the length of the plain text up to the next escaped byte. A surrogate pair is skipped as a whole,
            // because its second half could look like an escaped byte.
            var plain = 0;
            while (plain < rest.Length && !IsEscapedByte(rest[plain]))
            {
                plain += char.IsHighSurrogate(rest[plain]) && plain + 1 < rest.Length ? 2 : 1;
            }

            plain = Math.Min(plain, rest.Length);
            try
            {
                _ = _strict.GetBytes(rest[..plain], bytes);
            }
            catch (EncoderFallbackException half)
            {
                throw new ArgumentException(
                    "A key must be valid Unicode: this one has half a surrogate pair.",
                    nameof(key),
                    half
                );
            }

            if (plain < rest.Length)
            {
                bytes.Write([(byte)(rest[plain++] - EscapeBase)]);
            }

            rest = rest[plain..];
        }

        return bytes.WrittenSpan.ToArray();
    }

    /// <summary>Whether a key contains bytes that are not valid UTF-8.</summary>
    /// <param name="key">Its text.</param>
    public static bool HasBytes(string key)
    {
        ArgumentNullException.ThrowIfNull(key);
        for (var at = 0; at < key.Length; at++)
        {
            if (char.IsHighSurrogate(key[at]) && at + 1 < key.Length && char.IsLowSurrogate(key[at + 1]))
            {
                at++;
            }
            else if (IsEscapedByte(key[at]))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Percent-encodes text for a query parameter.</summary>
    internal static string Escape(string text) =>
        HasBytes(text)
            ? string.Concat(ToBytes(text).Select(static octet => $"%{octet:X2}"))
            : Uri.EscapeDataString(text);

    /// <summary>Writes a key as <c>key</c>, or as <c>key64</c> if it is not valid UTF-8.</summary>
    internal static void Write(Utf8JsonWriter json, string key)
    {
        if (HasBytes(key))
        {
            json.WriteBase64String("key64", ToBytes(key));
        }
        else
        {
            json.WriteString("key", key);
        }
    }

    /// <summary>Reads a key from <c>key64</c> or <c>key</c>.</summary>
    internal static string Read(JsonElement of) =>
        of.TryGetProperty("key64", out var bytes) ? Of(bytes.GetBytesFromBase64()) : of.GetProperty("key").GetString()!;

    // Bytes below 0x80 are always valid UTF-8, so only those from 0x80 on are ever escaped.
    private static bool IsEscapedByte(char letter) => letter is >= '\uDC80' and <= '\uDCFF';
}
