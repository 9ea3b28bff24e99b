using System.Text;
using System.Text.Json;
using System.Text.Unicode;
using RaftCluster.Client;

namespace RaftCluster.Cli;

internal static class RowText
{
    /// <summary>A row as a JSON line: its value as text when it is UTF-8, else as base64.</summary>
    internal static RowLine Line(Row row, bool withValue, Source? source = null)
    {
        withValue &= !row.IsFolder;
        var hasTextValue = withValue && Utf8.IsValid(row.Value.Span);
        // HasBytes means that the key has bytes that are not UTF-8. Such a key is also given as base64.
        var hasTextKey = !KeyText.HasBytes(row.Key);
        return new RowLine(
            ForDisplay(row.Key),
            Found: true,
            Value: hasTextValue ? row.Text : null,
            Value64: withValue && !hasTextValue ? Convert.ToBase64String(row.Value.Span) : null,
            row.ContentType,
            row.Revision,
            row.Created,
            row.Version,
            source is null
                ? null
                : new SourceLine(source.Node, source.Leader, source.Revision, source.Staleness?.TotalMilliseconds),
            row.Lease,
            Key64: hasTextKey ? null : KeyText.ToBytes(row.Key),
            (long?)row.TimeLeft?.TotalMilliseconds,
            Folder: row.IsFolder ? true : null
        );
    }

    /// <summary>Converts a key to valid text. This is lossy for bytes that are not UTF-8.</summary>
    internal static string ForDisplay(string key) =>
        KeyText.HasBytes(key) ? Encoding.UTF8.GetString(KeyText.ToBytes(key)) : key;

    /// <summary>
    /// Formats a table's row as a JSON line, with the value embedded as JSON rather than as a string.
    /// </summary>
    internal static JsonRowLine JsonLine(Row row, bool withValue, Source? source = null) =>
        new(
            row.Key,
            Found: true,
            withValue && !row.IsFolder ? Parsed(row.Value) : null,
            row.Revision,
            row.Created,
            row.Version,
            row.Lease,
            source is null
                ? null
                : new SourceLine(source.Node, source.Leader, source.Revision, source.Staleness?.TotalMilliseconds),
            row.Context,
            row.Conflicts > 0 ? row.Conflicts : null,
            (long?)row.TimeLeft?.TotalMilliseconds,
            Folder: row.IsFolder ? true : null
        );

    /// <summary>Formats a row's expiry, such as <c>in 42s, with lease 17</c>; empty if it has none.</summary>
    internal static string Expiry(Row row) =>
        string.Join(
            ", ",
            (
                (string?[])
                    [
                        row.TimeLeft is { } left ? $"in {Durations.Short(left)}" : null,
                        row.Lease is { } lease
                            ? string.Create(System.Globalization.CultureInfo.InvariantCulture, $"with lease {lease}")
                            : null,
                    ]
            ).OfType<string>()
        );

    /// <summary>Prints a row's expiry on a terminal. A pipe gets only the value.</summary>
    internal static Task PrintExpiryAsync(Terminal terminal, Row row) =>
        terminal.IsInteractive && Expiry(row) is { Length: > 0 } expiry
            ? terminal.Error.WriteLineAsync($"expires {expiry}")
            : Task.CompletedTask;

    /// <summary>Parses JSON, preserving all digits of its numbers.</summary>
    internal static JsonElement Parsed(ReadOnlyMemory<byte> json)
    {
        using var document = JsonDocument.Parse(json);
        return document.RootElement.Clone();
    }

    /// <summary>
    /// Formats a value as one line of limited length. Control characters are escaped, and binary data is shown as its
    /// size.
    /// </summary>
    internal static string Preview(ReadOnlyMemory<byte> value, int max, bool isJson)
    {
        if (!Utf8.IsValid(value.Span))
        {
            return $"({value.Length} bytes)";
        }

        // JSON is already escaped, and escaping it again would change its meaning.
        var text = Encoding.UTF8.GetString(value.Span);
        return Shortened(isJson ? text : Escaped(text), max);
    }

    /// <summary>Truncates a line without splitting a surrogate pair.</summary>
    internal static string Shortened(string line, int max)
    {
        if (line.Length <= max)
        {
            return line;
        }

        // The ellipsis takes the last position. A cut between the halves of a pair moves before the pair.
        return string.Concat(line.AsSpan(0, char.IsLowSurrogate(line[max - 1]) ? max - 2 : max - 1), "…");
    }

    /// <summary>
    /// Formats a value as a field of a tab-separated line. Binary data becomes <c>base64:…</c>.
    /// </summary>
    internal static string Field(ReadOnlyMemory<byte> value) =>
        Utf8.IsValid(value.Span)
            ? Escaped(Encoding.UTF8.GetString(value.Span))
            : "base64:" + Convert.ToBase64String(value.Span);

    /// <summary>
    /// Escapes the characters that could control a terminal: control characters and bidirectional overrides.
    /// </summary>
    /// <param name="text">The untrusted text.</param>
    /// <param name="keepsLines">Whether line ends and tabs stay.</param>
    internal static string Printable(string text, bool keepsLines = false) =>
        string.Concat(
            text.Select(letter =>
                letter switch
                {
                    '\n' or '\t' when keepsLines => letter.ToString(),
                    < ' '
                    or (>= '\u007F' and <= '\u009F')
                    or (>= '\u202A' and <= '\u202E')
                    or (>= '\u2066' and <= '\u2069') => string.Create(
                        System.Globalization.CultureInfo.InvariantCulture,
                        $"\\u{(int)letter:x4}"
                    ),
                    _ => letter.ToString(),
                }
            )
        );

    /// <summary>Escapes text with <see cref="Printable"/> on a terminal, and leaves it unchanged for a pipe.</summary>
    internal static string ForDisplay(Terminal terminal, string text) =>
        terminal.IsInteractive ? Printable(text, keepsLines: true) : text;

    /// <summary>Escapes text to fit on one line. A key's non-UTF-8 bytes become <c>\xff</c>.</summary>
    internal static string Escaped(string text)
    {
        var line = new StringBuilder(text.Length);
        for (var at = 0; at < text.Length; at++)
        {
            var letter = text[at];
            _ = letter switch
            {
                // In a key, a lone surrogate from DC80 to DCFF represents the byte 80 to FF that is not UTF-8.
                >= '\uDC80' and <= '\uDCFF' when at == 0 || !char.IsHighSurrogate(text[at - 1]) => line.Append(
                    System.Globalization.CultureInfo.InvariantCulture,
                    $"\\x{letter - '\uDC00':x2}"
                ),
                '\\' => line.Append("\\\\"),
                '\t' => line.Append("\\t"),
                '\n' => line.Append("\\n"),
                '\r' => line.Append("\\r"),
                _ when char.IsControl(letter) => line.Append(
                    System.Globalization.CultureInfo.InvariantCulture,
                    $"\\u{(int)letter:x4}"
                ),
                _ => line.Append(letter),
            };
        }

        return line.ToString();
    }
}
