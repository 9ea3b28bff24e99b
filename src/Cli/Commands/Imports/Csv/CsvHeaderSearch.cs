using System.Text.RegularExpressions;

namespace RaftCluster.Cli;

/// <summary>
/// Finds the header in the start of a CSV file. It reads each of the first lines with each separator, takes the first
/// that has the key's heading, and lets <see cref="CsvHeaderRival"/> decide whether a later one may be meant.
/// </summary>
internal sealed partial class CsvHeaderSearch
{
    private const int MaxLines = 100;
    private const int MaxTitleLines = 10;

    private readonly string? _key;
    private readonly List<CsvHeader> _lines;
    private readonly HashSet<int> _blank;

    /// <summary>The lines that may be the header, the likeliest first.</summary>
    private readonly List<CsvHeader> _candidates;

    /// <summary>False if the keys are generated, or their column is given by its number.</summary>
    private readonly bool _hasKeyName;

    private CsvHeaderSearch(byte[] start, string? key, CsvOptions options)
    {
        _key = key;
        _lines = ReadLines(start, key, options);
        _blank = [.. from each in _lines where each is { Headings.Length: > 0, Filled: 0 } select each.Line];
        var found = _lines.FindAll(each => HasKeys(each) && !_blank.Contains(each.Line));
        _hasKeyName =
            key is not null
            && (!key.StartsWith('#') || found.Exists(each => CsvHeader.IndexOf(each.Headings, key) >= 0));

        // A title may consist of the key's heading alone, so prefer a line with several headings.
        _candidates = _hasKeyName
            ? [.. found.OrderBy(static each => each.Filled < 2)]
            : [.. found.GroupBy(static each => each.Line).Select(WidestReading)];
    }

    /// <summary>Finds the header. The table's columns are null if it is yet to be made.</summary>
    /// <exception cref="InvalidDataException">No line is the header, or several may be.</exception>
    internal static CsvHeader Find(byte[] start, string[]? columns, CsvOptions options, CsvWarnings warnings)
    {
        var key = options.Generated is null ? options.Key ?? CsvCell.KeyHeading(columns ?? []) : null;
        var search = new CsvHeaderSearch(start, key, options);
        if (
            columns is null
            && !options.MakesKeys
            && search._candidates is [{ KeyOfExport: not (null or "key") and var exported }, ..]
        )
        {
            // The exported table has a column named "key", so its keys have another heading.
            search = new CsvHeaderSearch(start, exported, options);
        }

        var header = search.Choose(columns) ?? throw search.NoHeader(options);
        if (search.RowsAbove(header) is [var omitted, ..])
        {
            warnings.Add(
                omitted.Line,
                omitted.Text,
                $"All lines above line {header.Line} are skipped: if that line is not the header, specify "
                    + "--header-line."
            );
        }

        if (columns is null)
        {
            search.CheckGuess(header, options, warnings);
        }

        return header.Checked(options);
    }

    /// <summary>Takes the first candidate, unless only a later one fits the table's columns.</summary>
    private CsvHeader? Choose(string[]? columns)
    {
        var first = _candidates.FirstOrDefault();
        if (first is null || columns is null)
        {
            return first;
        }

        bool IsColumn((int Index, string Item) heading) => CsvHeader.IndexOf(columns, heading.Item) >= 0;
        return _candidates.Find(line =>
                line.Filled >= Math.Min(2, first.Filled)
                && line.Named.All(each => line.Keys.Contains(each.Index) || IsColumn(each))
                && (line == first || (line.Named.Any(IsColumn) && RowsAbove(line).Count < 2))
            ) ?? first;
    }

    /// <summary>Rejects an ambiguous header that no table's columns confirm, and warns of lesser doubts.</summary>
    private void CheckGuess(CsvHeader header, CsvOptions options, CsvWarnings warnings)
    {
        var rivals = _candidates.Where(each =>
            each.Line >= header.NextLine
            && each.Line <= header.Line + MaxTitleLines
            && each.Filled > 1
            && each.Text != header.Text
        );
        foreach (var rival in rivals)
        {
            if (Compare(header, rival).MayBeHeader)
            {
                throw new InvalidDataException(
                    $"the header may be line {header.Line}, {CsvFile.Show(header.Text)}, or line {rival.Line}, "
                        + $"{CsvFile.Show(rival.Text)}: choose one with --header-line"
                );
            }

            if (_hasKeyName)
            {
                warnings.Add(
                    rival.Line,
                    rival.Text,
                    "This line is read as a row: if it is the header, specify --header-line."
                );
            }
        }

        if (!_hasKeyName && options.HeaderLine is null && header.NumericPlaces.Any())
        {
            warnings.Add(
                header.Line,
                header.Text,
                "This line is read as the header: if it is a row, put a header above it."
            );
        }
    }

    private CsvHeaderRival Compare(CsvHeader header, CsvHeader rival)
    {
        var belowNumbers = _lines
            .Where(each => each.Line > header.Line && each.Line < rival.Line && each.Separator == rival.Separator)
            .SelectMany(static each => each.NumericPlaces)
            .Intersect(rival.NumericPlaces)
            .ToList();
        return new(Describe(header), Describe(rival))
        {
            HasKeyName = _hasKeyName,
            IsWider = rival.Width > header.Width && (rival.Separator == header.Separator || header.Width == 1),
            FollowsBlank = _blank.Contains(rival.Line - 1),
            HasNumber = rival.NumericPlaces.Any(),
            HasNumberBelowNumber = belowNumbers.Count > 0,
            HasAmountBelowNumber = belowNumbers.Exists(at => !Year().IsMatch(rival.Headings[at])),
        };
    }

    private CsvHeaderRival.Line Describe(CsvHeader line) =>
        new(
            KeyPlace: line.Keys.FirstOrDefault(-1),
            SpellsKey: line.Keys.All(at => _key!.Contains(line.Headings[at], StringComparison.Ordinal)),
            PrecedesBlank: _blank.Contains(line.NextLine),
            PrecedesText: _lines.Exists(each => each.Line == line.NextLine && each.Filled > 0)
        );

    /// <summary>A title has fewer cells than the header, so lines above it with as many may be rows.</summary>
    private List<CsvHeader> RowsAbove(CsvHeader line) =>
        _lines.FindAll(each =>
            each.Line < line.Line
            && each.Separator == line.Separator
            && each.Filled >= Math.Max(_hasKeyName ? 2 : 1, line.Filled)
        );

    private InvalidDataException NoHeader(CsvOptions options) =>
        new(
            _key is null || _lines.MaxBy(static each => each.Filled) is not { Filled: > 0 } widest
                ? $"the file has no header{(options.HeaderLine is { } stated ? $" on line {stated}" : "")}"
                : $"no header has the column '{_key}': specify the key columns with --key, or use "
                    + $"--generate-keys. Line {widest.Line} has {CsvFile.Show(widest.Text)}"
                    + (widest.IsUtf8 ? "" : $", and {CsvFile.NotUtf8}")
        );

    private static bool HasKeys(CsvHeader line) => line.Filled > 0 && !line.Keys.Contains(-1);

    /// <summary>A comma loses a tie, because it is the likeliest separator to be part of a heading.</summary>
    private static CsvHeader WidestReading(IEnumerable<CsvHeader> readings) =>
        readings.MaxBy(static each => (each.Headings.Length, each.Width > 1 != (each.Separator == ',')))!;

    /// <summary>Reads each line that begins a record with each separator.</summary>
    private static List<CsvHeader> ReadLines(byte[] start, string? key, CsvOptions options)
    {
        var lines = (
            from line in LineStarts(start)
                .Index()
                .Skip(options.HeaderLine - 1 ?? 0)
                .Take(options.HeaderLine is null ? MaxLines : 1)
            from separator in options.Separator?.ToString() ?? ",;\t|"
            select CsvHeader.Read(start, new(line.Index + 1, line.Item, separator, []), key, options)
        ).ToList();
        var quoted = LinesInQuotes(lines, minCells: 1).ToHashSet();
        if (!lines.Exists(each => HasKeys(each) && !quoted.Contains(each.Line)))
        {
            // A title's unclosed quote may reach past the header.
            quoted = [.. LinesInQuotes(lines, minCells: 2)];
        }

        return lines.FindAll(each => !quoted.Contains(each.Line));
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
}
