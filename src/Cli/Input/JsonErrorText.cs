using System.Globalization;
using System.Text.Json;

namespace RaftCluster.Cli;

/// <summary>
/// Formats a JSON syntax error for users, with one-based positions and without the parser's advice for programmers.
/// </summary>
internal static class JsonErrorText
{
    /// <summary>Returns a message such as <c>line 3, byte 12, …</c>.</summary>
    internal static string Of(JsonException malformed)
    {
        // Cut off the parser's own position and advice, which follow the description of the error.
        var what = malformed.Message;
        foreach (
            var end in (ReadOnlySpan<string>)
                [" LineNumber:", " Path:", " Change the reader options", " which is not supported in this mode"]
        )
        {
            what = what.IndexOf(end, StringComparison.Ordinal) is var at and >= 0 ? what[..at] : what;
        }

        what = what.TrimEnd('.');
        // The parser names the first byte of an unexpected character. In UTF-8, typographic quotes start with 0xE2, and
        // a byte-order mark starts with 0xEF.
        if (what.StartsWith("'0xE2'", StringComparison.Ordinal))
        {
            what = "found a typographic character, such as the quotes “ and ”; JSON allows only the straight quote \"";
        }
        else if (what.StartsWith("'0xEF'", StringComparison.Ordinal))
        {
            what = "most likely a byte-order mark, as in a file that was concatenated from several";
        }
        else if (what.Contains("' is an invalid JSON literal", StringComparison.Ordinal))
        {
            // The parser would quote all that follows, with its line breaks.
            what = "found a word without quotes; JSON allows only true, false and null";
        }

        return malformed is { LineNumber: { } line, BytePositionInLine: { } position }
            ? string.Create(CultureInfo.InvariantCulture, $"line {line + 1}, byte {position + 1}, is not JSON: {what}")
            : $"invalid JSON: {what}";
    }
}
