using System.Text;

namespace RaftCluster.Cli;

/// <summary>
/// Finds a key that differs only in Unicode normalization. An accented letter can be one character (NFC), or a letter
/// followed by an accent (NFD), as in macOS file names. Both look the same, but are different keys.
/// </summary>
internal static class UnicodeKeyHint
{
    /// <summary>
    /// Each combining accent, with its base letters and their composed forms, for Latin and Cyrillic. The runtime's
    /// normalization needs system libraries that this program does not use.
    /// </summary>
    private static readonly (char Accent, string Letters, string Accented)[] _accents =
    [
        ('\u0300', "AEIOUaeiouЕИеи", "ÀÈÌÒÙàèìòùЀЍѐѝ"),
        ('\u0301', "AEIOUYaeiouyCcLlNnRrSsZzГКгк", "ÁÉÍÓÚÝáéíóúýĆćĹĺŃńŔŕŚśŹźЃЌѓќ"),
        ('\u0302', "AEIOUaeiouCcGgHhJjSsWwYy", "ÂÊÎÔÛâêîôûĈĉĜĝĤĥĴĵŜŝŴŵŶŷ"),
        ('\u0303', "ANOanoIiUu", "ÃÑÕãñõĨĩŨũ"),
        ('\u0308', "AEIOUaeiouyYЕІеі", "ÄËÏÖÜäëïöüÿŸЁЇёї"),
        ('\u030A', "AaUu", "ÅåŮů"),
        ('\u0327', "CcGgKkLlNnRrSsTt", "ÇçĢģĶķĻļŅņŖŗŞşŢţ"),
        ('\u0304', "AaEeIiOoUu", "ĀāĒēĪīŌōŪū"),
        ('\u0306', "AaEeGgIiOoUuУИиу", "ĂăĔĕĞğĬĭŎŏŬŭЎЙйў"),
        ('\u0328', "AaEeIiUu", "ĄąĘęĮįŲų"),
        ('\u0307', "CcEeGgIZz", "ĊċĖėĠġİŻż"),
        ('\u030C', "CcDdEeLlNnRrSsTtZz", "ČčĎďĚěĽľŇňŘřŠšŤťŽž"),
        ('\u030B', "OoUu", "ŐőŰű"),
    ];

    /// <summary>Returns a hint if a row exists under the key's other normalization.</summary>
    /// <param name="key">The key that was not found.</param>
    /// <param name="exists">Checks whether a key exists.</param>
    /// <returns>The advice; null for none.</returns>
    internal static async Task<string?> FindAsync(string key, Func<string, Task<bool>> exists)
    {
        string[] spellings = Ascii.IsValid(key) ? [] : [Normalize(key, compose: true), Normalize(key, compose: false)];
        foreach (var other in spellings)
        {
            if (other != key && await exists(other))
            {
                return "A row exists whose key looks the same but has a different Unicode normalization (NFC or "
                    + $"NFD): specify it as \"$(printf '{Octal(other)}')\".";
            }
        }

        return null;
    }

    internal static string Normalize(string text, bool compose)
    {
        foreach (var (accent, letters, accented) in _accents)
        {
            for (var at = 0; at < letters.Length; at++)
            {
                var composed = accented[at].ToString();
                var decomposed = $"{letters[at]}{accent}";
                text = compose
                    ? text.Replace(decomposed, composed, StringComparison.Ordinal)
                    : text.Replace(composed, decomposed, StringComparison.Ordinal);
            }
        }

        return text;
    }

    /// <summary>
    /// Escapes a key for the shell's <c>printf</c>. Printable ASCII stays, except what <c>printf</c> or the quotes
    /// would interpret. All other bytes become octal escapes.
    /// </summary>
    private static string Octal(string key)
    {
        var text = new StringBuilder();
        foreach (var octet in Encoding.UTF8.GetBytes(key))
        {
            _ = octet is > 32 and < 127 and not ((byte)'\\' or (byte)'%' or (byte)'\'' or (byte)'"')
                ? text.Append((char)octet)
                : text.Append('\\').Append(Convert.ToString(octet, 8).PadLeft(3, '0'));
        }

        return text.ToString();
    }
}
