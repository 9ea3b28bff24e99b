using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Unicode;
using nietras.SeparatedValues;

namespace RaftCluster.Cli;

/// <summary>The cells of a row, one for each heading, or why they can't be read.</summary>
internal readonly record struct CsvRecord(long Line, string?[] Cells, string? Error = null);

/// <summary>
/// Splits a CSV file into headings and records. The file may have title lines above its header, and any of four
/// separators. So this tries each of the first lines with each separator, and takes as the header the first one that
/// has the heading of the key column.
/// </summary>
/// <remarks>
/// The parser (the library Sep) reads the file as Latin-1, so that each byte is one character, and each cell is then
/// decoded as UTF-8. That way an error names the line with the invalid bytes. A UTF-8 decoder in front of the parser
/// would replace them silently, or fail while it reads ahead.
/// </remarks>
internal sealed class CsvFile
{
    private const int MaxBytesToHeader = 256 << 10;
    private const int MaxLinesToHeader = 100;
    private const string Separators = ",;\t|";

    private readonly Stream _fromHeader;

    private CsvFile(Stream fromHeader, int headerLine, char separator, string[] headings, int keyAt) =>
        (_fromHeader, HeaderLine, Separator, Headings, KeyAt) = (fromHeader, headerLine, separator, headings, keyAt);

    internal int HeaderLine { get; }

    internal char Separator { get; }

    /// <summary>The names of the columns. Spreadsheets also save columns without one.</summary>
    internal string[] Headings { get; }

    /// <summary>The index of the key column in <see cref="Headings"/>.</summary>
    internal int KeyAt { get; }

    /// <summary>Whether the header has a space after a separator, so that spaces around cells are layout.</summary>
    private bool IsPadded { get; init; }

    /// <summary>Reads UTF-8 up to its header.</summary>
    /// <exception cref="InvalidDataException">No line is a header with that key.</exception>
    internal static async Task<CsvFile> OpenAsync(Stream text, string key, CancellationToken cancellation)
    {
        var first = new byte[MaxBytesToHeader];
        var count = await text.ReadAtLeastAsync(first, first.Length, throwOnEndOfStream: false, cancellation);
        var start = Encoding.Latin1.GetString(first, 0, count);
        var candidates = (
            from line in LinesOf(start).Take(MaxLinesToHeader).Index()
            from separator in Separators
            let headings = HeadingsOf(line.Item.Text, separator)
            let named = headings.Count(static heading => heading.Length > 0)
            select (Line: line.Index + 1, line.Item, separator, headings, named, KeyAt: IndexOf(headings, key))
        ).ToList();
        // A title line may consist of the key's heading alone, so prefer a line with several headings.
        var found = candidates.Where(static each => each.KeyAt >= 0).OrderBy(static each => each.named < 2).ToList();
        if (found is not [var header, ..])
        {
            var widest = candidates.OrderByDescending(static each => each.named).FirstOrDefault();
            throw new InvalidDataException(
                $"no header has the column '{key}': --key names the column with the keys"
                    + (widest.named > 0 ? $". Line {widest.Line} has {Show(string.Join(", ", widest.headings))}" : "")
            );
        }

        var twice = header.headings.CountBy(static name => name).Where(static each => each is ({ Length: > 0 }, > 1));
        if (twice.FirstOrDefault().Key is { } name)
        {
            throw new InvalidDataException($"the header on line {header.Line} has {Show(name)} twice");
        }

        // The stream may be a pipe, so put the bytes that were read, from the header on, back in front of it.
        var rest = new PrefixedStream(first.AsMemory(header.Item.At..count), text);
        return new CsvFile(rest, header.Line, header.separator, header.headings, header.KeyAt)
        {
            IsPadded = header.Item.Text.Contains($"{header.separator} ", StringComparison.Ordinal),
        };
    }

    /// <summary>Finds a name, in another case if it is not there exactly; -1 if it is missing.</summary>
    internal static int IndexOf(string[] names, string name) =>
        Array.IndexOf(names, name) is >= 0 and var exact
            ? exact
            : Array.FindIndex(names, each => each.Trim().Equals(name.Trim(), StringComparison.OrdinalIgnoreCase));

    /// <summary>Quotes a file's text for a message.</summary>
    internal static string Show(string text) => $"'{RowText.Shortened(RowText.Escaped(text), 100)}'";

    /// <summary>Reads the records below the header, without the empty ones.</summary>
    /// <exception cref="InvalidDataException">Quotes are out of place, so that no later row can be trusted.</exception>
    internal async IAsyncEnumerable<CsvRecord> ReadAsync([EnumeratorCancellation] CancellationToken cancellation)
    {
        using var text = new StreamReader(_fromHeader, Encoding.Latin1, detectEncodingFromByteOrderMarks: false);
        using var parser = await OptionsOf(Separator).FromAsync(text, cancellation);
        long line = HeaderLine;
        while (true)
        {
            CsvRecord record;
            try
            {
                if (!await parser.MoveNextAsync(cancellation))
                {
                    yield break;
                }

                record = RecordOf(parser.Current, line);
                line = HeaderLine - 1L + parser.Current.LineNumberToExcl;
            }
            catch (Exception wrong) when (wrong is FormatException or NotSupportedException)
            {
                var why = wrong is FormatException ? wrong.Message : "it has no end within 16 MiB: is a quote open?";
                throw new InvalidDataException($"The row on line {line} can't be read: {why}", wrong);
            }

            if (record.Error is not null || (record.Line > HeaderLine && !record.Cells.All(string.IsNullOrEmpty)))
            {
                yield return record;
            }
        }
    }

    private CsvRecord RecordOf(SepReader.Row row, long line)
    {
        if (!row.Span.ContainsAnyExcept(Separator, ' ', '\t'))
        {
            return new CsvRecord(line, []);
        }

        var cells = new string?[Headings.Length];
        string? error = null;
        for (var at = 0; at < row.ColCount; at++)
        {
            var raw = Decode(IsPadded ? row[at].Span.Trim(' ') : row[at].Span);
            var cell = CsvCell.Read(raw ?? row[at].ToString(), Separator);
            if (raw is null)
            {
                error ??= "it is not UTF-8: save the file as 'CSV UTF-8'";
            }
            else if (at < cells.Length && Headings[at].Length > 0)
            {
                cells[at] = cell;
            }
            else if (!string.IsNullOrWhiteSpace(cell))
            {
                error ??= $"its cell {at + 1}, {Show(cell)}, has no heading";
            }
        }

        if (row.ColCount < cells.Length && Headings.Skip(row.ColCount).Any(static heading => heading.Length > 0))
        {
            error ??= $"it has {row.ColCount} of the header's {cells.Length} cells";
        }

        return new CsvRecord(line, cells, error);
    }

    /// <summary>Decodes a cell, whose characters are the file's bytes, as UTF-8; null if it is invalid.</summary>
    private static string? Decode(ReadOnlySpan<char> octets)
    {
        if (Ascii.IsValid(octets))
        {
            return octets.ToString();
        }

        var bytes = new byte[octets.Length];
        _ = Encoding.Latin1.GetBytes(octets, bytes);
        return Utf8.IsValid(bytes) ? Encoding.UTF8.GetString(bytes) : null;
    }

    private static IEnumerable<(int At, string Text)> LinesOf(string text)
    {
        for (var at = 0; at < text.Length; )
        {
            var end = text.IndexOfAny(['\r', '\n'], at) is >= 0 and var found ? found : text.Length;
            yield return (at, text[at..end]);
            at = end + (text.AsSpan(end).StartsWith("\r\n") ? 2 : 1);
        }
    }

    private static string[] HeadingsOf(string line, char separator)
    {
        using var parser = OptionsOf(separator).FromText(line);
        var headings = new string[parser.MoveNext() ? parser.Current.ColCount : 0];
        for (var at = 0; at < headings.Length; at++)
        {
            // A heading is trimmed, unless its spaces are in quotes.
            var raw = Encoding.UTF8.GetString(Encoding.Latin1.GetBytes(parser.Current[at].ToString())).Trim();
            try
            {
                headings[at] = CsvCell.Read(raw, separator) ?? "";
            }
            catch (FormatException)
            {
                return [];
            }
        }

        return headings;
    }

    // Cells keep their quotes, which tell empty text from null.
    private static SepReaderOptions OptionsOf(char separator) =>
        new(new Sep(separator)) { HasHeader = false, DisableColCountCheck = true };
}
