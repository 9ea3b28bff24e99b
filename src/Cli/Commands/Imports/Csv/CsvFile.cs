using System.Runtime.CompilerServices;
using System.Text.RegularExpressions;
using nietras.SeparatedValues;

namespace RaftCluster.Cli;

/// <summary>What a cell had around its text. Only an export has guards.</summary>
internal enum CsvMark
{
    None,
    Quotes,
    Guard,
}

/// <summary>The cells of a row, one for each heading, or why they can't be read.</summary>
internal readonly record struct CsvRecord(long Line, string?[] Cells, CsvMark[] Marks, string? Error = null);

/// <summary>Reads the records of a CSV file as text, and rejects those that may not be rows.</summary>
internal sealed partial class CsvFile(Stream fromHeader, CsvHeader header, CsvOptions options)
{
    private const int MaxBytesToHeader = 256 << 10;
    private const string LeaveOut = "--skip-refused leaves it out";
    private const string StrayQuote =
        "it has a quote in the wrong place: put the cell in quotes, and write each quote in it twice";

    private readonly CsvLine _head = header.Line;

    // Only an export puts an apostrophe before formulas.
    private readonly CsvGuard _guard =
        options.Guard
        ?? (header.Names.Any(static name => name.TrimStart('_') == "key") ? CsvGuard.Formulas : CsvGuard.None);

    internal CsvHeader Header => header;

    /// <summary>Whether quotes mean text, which they do not where even the heading <c>key</c> has them.</summary>
    internal bool IsExport { get; } = header.Line is { KeyOfExport: not null, StartsQuoted: false };

    private string RowOrNot => $"{LeaveOut}, and --header-line {_head.Number} makes every line below the header a row";

    /// <summary>Reads UTF-8 up to its header.</summary>
    /// <inheritdoc cref="CsvHeaderSearch.Find"/>
    internal static async Task<CsvFile> OpenAsync(
        Stream text,
        string[]? columns,
        CsvOptions options,
        CancellationToken cancellation
    )
    {
        var (start, whole) = await Utf8Text.PeekAsync(text, MaxBytesToHeader, cancellation);
        var header = CsvHeaderSearch.Find(start, columns, options);
        await whole.ReadExactlyAsync(start.AsMemory(0, header.Line.Offset), cancellation);
        return new CsvFile(whole, header, options);
    }

    /// <summary>Quotes a file's text for a message.</summary>
    internal static string Show(string text) => $"'{RowText.Shortened(RowText.Escaped(text), 100)}'";

    /// <summary>Reads the records below the header, without the empty ones.</summary>
    /// <exception cref="InvalidDataException">Quotes or escapes are in doubt, and so are later rows.</exception>
    internal async IAsyncEnumerable<CsvRecord> ReadAsync([EnumeratorCancellation] CancellationToken cancellation)
    {
        using var text = new CsvText(fromHeader, _head.Separator, options.Escapes);
        using var parser = await text.Parser.FromAsync(text, cancellation);
        long line = Math.Max(_head.Number, 1);

        // The first row that is labelled as a total waits, because it is data if other rows follow it.
        CsvRecord? total = null;
        var looksForTotal = options.HeaderLine is null;
        while (true)
        {
            CsvRecord record;
            try
            {
                if (!await parser.MoveNextAsync(cancellation))
                {
                    break;
                }

                record = RecordOf(parser.Current, line);
                line = Math.Max(_head.Number, 1) - 1L + parser.Current.LineNumberToExcl;
            }
            catch (Exception wrong) when (wrong is FormatException or NotSupportedException)
            {
                var why =
                    wrong is FormatException
                        ? wrong.Message
                        : "it does not end within 16 MiB: check for an unclosed quote";
                throw new InvalidDataException($"The row on line {line} can't be read: {why}", wrong);
            }

            var label = Array.Find(record.Cells, static cell => !string.IsNullOrEmpty(cell));
            if (label is null && record.Error is null)
            {
                continue;
            }

            if (total is { } held)
            {
                total = null;
                yield return held;
            }

            if (looksForTotal && IsTotal(label ?? "") && !IsExported(record.Marks) && record.Cells.Any(IsNumeric))
            {
                (total, looksForTotal) = (record, false);
                continue;
            }

            yield return record;
        }

        if (total is { } last)
        {
            yield return last with
            {
                Error = $"it looks like a row of totals: {RowOrNot}",
            };
        }
    }

    internal static bool IsTotal(string label) => Total().IsMatch(label);

    private bool IsExported(CsvMark[] marks) => IsExport && marks is [not CsvMark.None, ..];

    private static bool IsNumeric(string? cell) => cell is not null && CsvNumbers.LooksNumeric(cell.Trim());

    private CsvRecord RecordOf(SepReader.Row row, long line)
    {
        if (line == _head.Number || !row.Span.ContainsAnyExcept(_head.Separator, ' ', '\t'))
        {
            return new CsvRecord(line, [], []);
        }

        CheckQuotes(row);
        var (cells, marks) = (new string?[_head.Cells.Length], new CsvMark[_head.Cells.Length]);
        var error = row.ColCount < _head.Width ? $"it has {row.ColCount} of {cells.Length} cells: {LeaveOut}" : null;
        for (var at = 0; at < row.ColCount; at++)
        {
            var raw = CsvText.Decode(_head.IsPadded ? row[at].Span.Trim(' ') : row[at].Span);
            var text = TextOf(raw);

            // In a row with too many cells, an unpaired quote was probably meant to enclose a separator.
            if (row.ColCount > cells.Length && row[at].Span.Count(CsvText.HiddenQuote) % 2 == 1)
            {
                error ??= StrayQuote;
            }
            else if (at >= cells.Length)
            {
                error ??= string.IsNullOrWhiteSpace(text)
                    ? null
                    : $"its cell {at + 1}, {Show(text)}, has no heading in line {_head.Number}: quote a cell that has "
                        + $"the separator, or add the heading, which R omits above its row names. {LeaveOut}";
            }
            else if (!header.Skipped.Contains(at) || header.Keys.Contains(at))
            {
                var cell = CsvCell.Unguard(text, _guard);
                cells[at] = options.Nulls.Contains(raw) || options.Nulls.Contains(text) || IsNull(raw) ? null : cell;
                marks[at] =
                    IsExport && cell.Length < text.Length ? CsvMark.Guard
                    : (IsExport || raw.StartsWith('"')) && cell.Length < raw.Length ? CsvMark.Quotes
                    : CsvMark.None;
                var isBare = IsExport && marks[at] is CsvMark.None;
                if (isBare && options.Guard is null && CsvCell.Unguard(raw, CsvGuard.All) != raw)
                {
                    error ??= $"it has {Show(raw)}: --guard all removes the apostrophe, and --guard formulas keeps it";
                }
            }
        }

        if (options.HeaderLine is null && RepeatsHeader(cells) && !IsExported(marks))
        {
            error ??= $"it repeats the header: {RowOrNot}";
        }

        return new CsvRecord(line, cells, marks, error);
    }

    private bool RepeatsHeader(string?[] cells)
    {
        for (var at = 0; at < cells.Length; at++)
        {
            if ((cells[at] ?? "") != _head.Cells[at] && !header.Skipped.Contains(at))
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>Rejects a quoted cell whose lines are complete rows, as in a file that quotes no cells.</summary>
    private void CheckQuotes(SepReader.Row row)
    {
        // Prose has commas and semicolons, so a few of its lines may have the right number by chance.
        var lines = row.LineNumberToExcl - row.LineNumberFrom;
        var isSuspect = _head.Separator is '\t' or '|' ? lines > 1 : lines > 3 && _head.Cells.Length > 2;
        if (!isSuspect || options.Escapes is not null)
        {
            return;
        }

        var text = row.Span;
        foreach (var range in text.SplitAny("\r\n".AsSpan()))
        {
            if (!text[range].IsEmpty && text[range].Count(_head.Separator) != _head.Cells.Length - 1)
            {
                return;
            }
        }

        throw new FormatException(
            $"a quote joins {lines} lines that each look like a row: --escapes literal reads quotes as text, and "
                + "--escapes none reads these lines as one row"
        );
    }

    private string TextOf(string raw) =>
        CsvCell.Read(raw, _head.Separator, options.Escapes)
        ?? throw new FormatException(
            (options.Escapes is CsvEscapes.Backslash ? $"{Show(raw)} has an escape that PostgreSQL lacks" : StrayQuote)
                + ". --escapes literal reads quotes and backslashes as text"
        );

    // C:\new may be a path, but a cell with only \N is hardly text.
    private bool IsNull(string raw) =>
        raw is @"\N" && options.Escapes is null && _head.Separator == '\t'
            ? throw new FormatException(
                @"it has \N: --escapes backslash reads PostgreSQL's text format, and --escapes none keeps backslashes"
            )
            : raw == (options.Escapes is CsvEscapes.Backslash ? @"\N" : "");

    [GeneratedRegex(
        @"^\s*(?=[^a-z])(?i:(grand |sub-?)?total[set]?|totaal|sum|summ[ae]"
            + @"|gesamt(summe|ergebnis)?|итого|合計|合计)[\s:]*\z",
        RegexOptions.CultureInvariant | RegexOptions.ExplicitCapture
    )]
    private static partial Regex Total();
}
