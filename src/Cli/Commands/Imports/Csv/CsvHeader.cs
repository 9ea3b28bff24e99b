using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;
using System.Text.Unicode;
using nietras.SeparatedValues;

namespace RaftCluster.Cli;

/// <summary>
/// A line of a CSV file, read as its header. Titles may stand above the header, and the separator is unknown. So
/// <see cref="Find"/> tries each of the first lines with each separator.
/// </summary>
/// <param name="Line">Its number, from 1.</param>
/// <param name="Offset">Its first byte.</param>
/// <param name="Separator">The sign between its cells.</param>
/// <param name="Headings">Its cells as names of columns. Spreadsheets also save columns without one.</param>
internal sealed partial record CsvHeader(int Line, int Offset, char Separator, string[] Headings)
{
    private const int MaxLines = 100;
    private const int MaxTitleLines = 10;
    private const int MaxNameBytes = 128;

    internal int[] Keys { get; private init; } = [];

    internal int[] Skipped { get; private init; } = [];

    /// <summary>Whether it has a space after a separator, so that spaces around cells are layout.</summary>
    internal bool IsPadded { get; private init; }

    /// <summary>The headings that may be columns of the table, with their places.</summary>
    internal IEnumerable<(int Index, string Item)> Named =>
        Headings.Index().Where(each => each.Item.Length > 0 && !Skipped.Contains(each.Index));

    private int NextLine { get; init; }

    private bool IsUtf8 { get; init; } = true;

    private int Filled => Headings.Count(static heading => heading.Length > 0);

    private int Width => Array.FindLastIndex(Headings, static heading => heading.Length > 0) + 1;

    private IEnumerable<int> NumericPlaces =>
        Enumerable.Range(0, Headings.Length).Where(at => CsvNumbers.LooksNumeric(Headings[at]));

    private string Text => string.Join(", ", Headings);

    /// <summary>
    /// Finds the header in the start of a file. The table's columns are null if it is yet to be made.
    /// </summary>
    /// <exception cref="InvalidDataException">No line is the header, or several may be.</exception>
    internal static CsvHeader Find(byte[] start, string[]? columns, CsvOptions options, CsvWarnings warnings)
    {
        var key = options.Generated is null
            ? options.Key ?? CsvCell.KeyHeading(columns ?? ColumnsOfExport(start, options))
            : null;
        var lines = (
            from line in LineStarts(start)
                .Index()
                .Skip(options.HeaderLine - 1 ?? 0)
                .Take(options.HeaderLine is null ? MaxLines : 1)
            from separator in SeparatorsOf(options)
            select Read(start, new(line.Index + 1, line.Item, separator, []), key, options)
        ).ToList();
        var quoted = LinesInQuotes(lines, minCells: 1).ToHashSet();
        if (lines.TrueForAll(each => each.Filled == 0 || each.Keys.Contains(-1) || quoted.Contains(each.Line)))
        {
            // A title's unclosed quote may reach past the header.
            quoted = [.. LinesInQuotes(lines, minCells: 2)];
        }

        _ = lines.RemoveAll(each => quoted.Contains(each.Line));
        var blank = lines
            .Where(static each => each is { Headings.Length: > 0, Filled: 0 })
            .Select(static each => each.Line)
            .ToHashSet();
        var found = lines.FindAll(each => each.Filled > 0 && !blank.Contains(each.Line) && !each.Keys.Contains(-1));

        // A title may consist of the key's heading alone, so prefer a line with several headings. Without a name to
        // look for, take each line's widest reading. A comma loses a tie, because it is the likeliest in a heading.
        var isNamed =
            key is not null && (!key.StartsWith('#') || found.Exists(each => IndexOf(each.Headings, key) >= 0));
        found = isNamed
            ? [.. found.OrderBy(static each => each.Filled < 2)]
            :
            [
                .. found.GroupBy(
                    static each => each.Line,
                    static (_, all) =>
                        all.MaxBy(static each => (each.Headings.Length, each.Width > 1 != (each.Separator == ',')))!
                ),
            ];
        if (found is not [var header, ..])
        {
            var widest = lines.MaxBy(static each => each.Filled);
            throw new InvalidDataException(
                key is null || widest is not { Filled: > 0 }
                    ? $"the file has no header{(options.HeaderLine is { } stated ? $" on line {stated}" : "")}"
                    : $"no header has the column '{key}': specify the key columns with --key, or use "
                        + $"--generate-keys. Line {widest.Line} has {CsvFile.Show(widest.Text)}"
                        + (widest.IsUtf8 ? "" : $", and {CsvFile.NotUtf8}")
            );
        }

        // A title has fewer cells than the header, so lines above it with as many may be rows.
        List<CsvHeader> RowsAbove(CsvHeader line) =>
            lines.FindAll(each =>
                each.Line < line.Line
                && each.Separator == line.Separator
                && each.Filled >= Math.Max(isNamed ? 2 : 1, line.Filled)
            );

        if (columns is not null)
        {
            bool Fits(CsvHeader line) =>
                line.Named.All(each => line.Keys.Contains(each.Index) || IndexOf(columns, each.Item) >= 0)
                && (
                    line == header
                    || (line.Named.Any(each => IndexOf(columns, each.Item) >= 0) && RowsAbove(line).Count < 2)
                );
            header = found.Find(each => each.Filled >= Math.Min(2, header.Filled) && Fits(each)) ?? header;
        }

        if (RowsAbove(header) is [var omitted, ..])
        {
            warnings.Add(
                omitted.Line,
                omitted.Text,
                $"All lines above line {header.Line} are skipped: if that line is not the header, specify "
                    + "--header-line."
            );
        }

        if (columns is not null)
        {
            return header.Checked(options);
        }

        // Empty lines follow titles, but also divide rows. A row has numbers where the rows above it have them.
        bool RepeatsNumbers(CsvHeader line) =>
            blank.Contains(header.NextLine)
                ? line.Headings.Any(CsvNumbers.LooksNumeric)
                : lines.Exists(each =>
                    each.Line > header.Line
                    && each.Line < line.Line
                    && each.Separator == line.Separator
                    && each.NumericPlaces.Intersect(line.NumericPlaces).Any()
                );

        // A title has the key's heading after a label, as in "Sorted by,id". A header spells it as the user does. If
        // that does not decide, a line with rows directly below it is more likely the header than a title.
        bool SpellsKey(CsvHeader line) =>
            line.Keys.All(at => key!.Contains(line.Headings[at], StringComparison.Ordinal));
        bool LooksLikeRow(CsvHeader line) =>
            RepeatsNumbers(line)
            || (
                header.Keys[0] == 0
                && (SpellsKey(header) == SpellsKey(line) ? !blank.Contains(header.NextLine) : SpellsKey(header))
            );

        // A row rarely begins with the key's heading, or has it as its key.
        bool MayBeHeader(CsvHeader line) =>
            isNamed
                ? line.Keys[0] == header.Keys[0]
                    || (line.Keys[0] == 0 && SpellsKey(line))
                    || FollowsLoneLine(line)
                    || !LooksLikeRow(line)
                : !ContinuesRows(line);

        // Without a name to look for, a line is a row if it has a number below a number. But a heading may be a year,
        // as in "region,2024" below the title "Year,2024".
        bool ContinuesRows(CsvHeader line) =>
            lines.Exists(each =>
                each.Line > header.Line
                && each.Line < line.Line
                && each.Separator == line.Separator
                && each.NumericPlaces.Intersect(line.NumericPlaces).Any(at => !Year().IsMatch(line.Headings[at]))
            );

        bool FollowsLoneLine(CsvHeader line) =>
            blank.Contains(header.NextLine) && lines.Exists(each => each.Line == line.NextLine && each.Filled > 0);

        var rivals = found.Where(each =>
            each.Line >= header.NextLine
            && each.Line <= header.Line + MaxTitleLines
            && each.Filled > 1
            && each.Text != header.Text
        );
        foreach (var rival in rivals)
        {
            var startsBlock = blank.Contains(rival.Line - 1) && !blank.Contains(rival.NextLine);
            if (
                (startsBlock && MayBeHeader(rival))
                || (rival.Width > header.Width && (rival.Separator == header.Separator || header.Width == 1))
            )
            {
                throw new InvalidDataException(
                    $"the header may be line {header.Line}, {CsvFile.Show(header.Text)}, or line {rival.Line}, "
                        + $"{CsvFile.Show(rival.Text)}: choose one with --header-line"
                );
            }

            if (isNamed)
            {
                warnings.Add(
                    rival.Line,
                    rival.Text,
                    "This line is read as a row: if it is the header, specify --header-line."
                );
            }
        }

        if (!isNamed && options.HeaderLine is null && header.Headings.Any(CsvNumbers.LooksNumeric))
        {
            warnings.Add(
                header.Line,
                header.Text,
                "This line is read as the header: if it is a row, put a header above it."
            );
        }

        return header.Checked(options);
    }

    /// <summary>Finds a name, in another case if it is not there exactly; -1 if it is missing.</summary>
    internal static int IndexOf(string[] names, string name) =>
        Array.IndexOf(names, name) is >= 0 and var exact
            ? exact
            : Array.FindIndex(names, each => each.Trim().Equals(name.Trim(), StringComparison.OrdinalIgnoreCase));

    /// <summary>Finds a column that the user names, by its heading or as <c>#1</c>; -1 if it is missing.</summary>
    internal int PlaceOf(string name) =>
        IndexOf(Headings, NameOf(name)) is >= 0 and var place ? place
        : name is ['#', .. var digits]
        && int.TryParse(digits, NumberStyles.None, CultureInfo.InvariantCulture, out var number)
        && number <= Headings.Length
            ? number - 1
        : -1;

    internal InvalidDataException Error(string predicate) => new($"the header on line {Line} {predicate}");

    private CsvHeader Checked(CsvOptions options)
    {
        var twice = Named.GroupBy(static each => each.Item).SelectMany(static same => same.Skip(1)).FirstOrDefault();
        return !IsUtf8 ? throw Error(CsvFile.NotUtf8)
            : Skipped.Contains(-1)
                ? throw Error($"lacks a column listed in --skip-column {string.Join(", ", options.Skipped)}")
            : twice.Item is { } name
                ? throw Error(
                    $"has {CsvFile.Show(name)} twice: --skip-column '#{twice.Index + 1}' leaves the second out"
                )
            : this;
    }

    private int[] PlacesOf(string names) =>
        PlaceOf(names) is >= 0 and var whole ? [whole] : [.. names.Split(',').Select(PlaceOf)];

    /// <summary>The columns in the first line, if that begins with the heading which an export gives its keys.</summary>
    private static string[] ColumnsOfExport(byte[] start, CsvOptions options) =>
        SeparatorsOf(options)
            .Select(separator => Read(start, new(1, LineStarts(start).FirstOrDefault(), separator, []), null, options))
            .FirstOrDefault(static line =>
                line.Headings is [var first, _, ..] && first == CsvCell.KeyHeading(line.Headings[1..])
            )
            ?.Headings[1..]
        ?? [];

    private static string SeparatorsOf(CsvOptions options) => options.Separator?.ToString() ?? ",;\t|";

    /// <summary>Gives a line its headings; it gets none if its quotes don't fit its separator.</summary>
    private static CsvHeader Read(byte[] start, CsvHeader line, string? key, CsvOptions options)
    {
        using var text = new CsvText(
            new MemoryStream(start, line.Offset, start.Length - line.Offset),
            line.Separator,
            options.Escapes
        );
        using var parser = text.Parser.From(text);
        if (!parser.MoveNext())
        {
            return line;
        }

        var row = parser.Current;
        var (headings, isUtf8, isPadded) = (new string[row.ColCount], true, false);
        for (var at = 0; at < headings.Length; at++)
        {
            isUtf8 &= CsvText.TryDecode(row[at].Span, out var raw);
            isPadded |= at > 0 && raw.StartsWith(' ');

            // A heading is trimmed, unless its spaces are in quotes.
            raw = raw.Trim();
            if (
                (options.Escapes is CsvEscapes.Backslash ? CsvCell.Unescape(raw) : CsvCell.Unquote(raw, line.Separator))
                is not { } heading
            )
            {
                return line;
            }

            headings[at] = NameOf(CsvCell.Unguard(heading, options.Guard ?? CsvGuard.Formulas));
        }

        line = line with
        {
            Headings = headings,
            IsUtf8 = isUtf8,
            IsPadded = isPadded,
            NextLine = line.Line - 1 + row.LineNumberToExcl,
        };
        return line with
        {
            Keys = key is null ? [] : line.PlacesOf(key),
            Skipped = [.. options.Skipped.SelectMany(line.PlacesOf)],
        };
    }

    /// <summary>
    /// Makes a heading a valid name of a column, which is short and has no colon or control character.
    /// </summary>
    internal static string NameOf(string heading)
    {
        var name = (heading.Any(char.IsControl) ? Controls().Replace(heading, " ").Trim() : heading).Replace(':', '_');
        Span<byte> bytes = stackalloc byte[MaxNameBytes];
        _ = Utf8.FromUtf16(name, bytes, out _, out var length);
        return Encoding.UTF8.GetString(bytes[..length]);
    }

    /// <summary>The lines that continue a quoted cell, with any separator that the quotes fit.</summary>
    private static IEnumerable<int> LinesInQuotes(List<CsvHeader> lines, int minCells)
    {
        var nextRecord = 0;
        foreach (var readings in lines.GroupBy(static each => each.Line))
        {
            if (readings.Key < nextRecord)
            {
                yield return readings.Key;
            }
            else
            {
                nextRecord = readings.Max(each => each.Headings.Length >= minCells ? each.NextLine : 0);
            }
        }
    }

    private static IEnumerable<int> LineStarts(byte[] text)
    {
        for (var at = 0; at < text.Length; )
        {
            yield return at;
            var end = text.AsSpan(at).IndexOfAny("\r\n"u8) is >= 0 and var found ? at + found : text.Length;
            at = end + (text.AsSpan(end).StartsWith("\r\n"u8) ? 2 : 1);
        }
    }

    [GeneratedRegex(@"^(19|20)[0-9]{2}\z")]
    private static partial Regex Year();

    [GeneratedRegex(@"[\p{Cc} ]+")]
    private static partial Regex Controls();
}
