using System.Buffers;
using System.Text;

namespace RaftCluster.Client;

/// <summary>A key as the tail of a path: the percent-encoded bytes of its UTF-8, with <c>/</c> kept.</summary>
internal static class KeyPath
{
    /// <summary>The longest key of a table, and the longest name, in bytes of UTF-8.</summary>
    private const int MaxNameLength = 1024;

    /// <summary>The longest key of <c>kv</c>, in bytes: 1.5 MiB.</summary>
    private const int MaxKeyLength = 3 << 19;

    private static readonly SearchValues<char> _plain = SearchValues.Create(
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._~/"
    );

    /// <summary>Encodes a key.</summary>
    /// <exception cref="ArgumentException">
    /// The key is empty, too long, or has a NUL or half a surrogate pair.
    /// </exception>
    /// <param name="key">The key.</param>
    /// <param name="isOpaque">
    /// Whether it is one of <c>kv</c>, which may be long, and any bytes (see <see cref="KeyText"/>).
    /// </param>
    internal static string Encode(string key, bool isOpaque = false)
    {
        ArgumentNullException.ThrowIfNull(key);
        var maxBytes = isOpaque ? MaxKeyLength : MaxNameLength;
        if (key.Length == 0)
        {
            throw new ArgumentException($"The key is empty: it must have 1 to {maxBytes} bytes.", nameof(key));
        }

        if (key.Contains('\0', StringComparison.Ordinal))
        {
            throw new ArgumentException("The key has a NUL, which a URL can't carry.", nameof(key));
        }

        // Proxies may normalize "/./", "/../" and "//", but they leave a percent-encoded slash or dot alone.
        var escapesSeparators = HasEmptyOrDotSegment(key);
        if (!escapesSeparators && key.Length <= maxBytes && !key.AsSpan().ContainsAnyExcept(_plain))
        {
            return key;
        }

        var bytes = Bytes(key, isOpaque, maxBytes);
        var path = new StringBuilder(bytes.Length + 16);
        foreach (var octet in bytes)
        {
            var isLiteral = _plain.Contains((char)octet) && !(escapesSeparators && (char)octet is '/' or '.');
            _ = isLiteral ? path.Append((char)octet) : path.Append('%').Append(Hex(octet >> 4)).Append(Hex(octet & 15));
        }

        return path.ToString();
    }

    private static byte[] Bytes(string key, bool isOpaque, int maxLength)
    {
        // Half a surrogate pair stands for a byte that is not valid UTF-8, which only keys of kv may have.
        if (!isOpaque && KeyText.HasBytes(key))
        {
            throw new ArgumentException(
                "A key must be valid Unicode: this one has half a surrogate pair.",
                nameof(key)
            );
        }

        var bytes = KeyText.ToBytes(key);
        return bytes.Length <= maxLength
            ? bytes
            : throw new ArgumentException(
                $"A key must have at most {maxLength} bytes of UTF-8: this one has {bytes.Length}.",
                nameof(key)
            );
    }

    private static bool HasEmptyOrDotSegment(string key)
    {
        foreach (var segment in key.AsSpan().Split('/'))
        {
            if (key.AsSpan(segment) is "" or "." or "..")
            {
                return true;
            }
        }

        return false;
    }

    private static char Hex(int digit) => (char)(digit < 10 ? '0' + digit : 'A' + digit - 10);
}
