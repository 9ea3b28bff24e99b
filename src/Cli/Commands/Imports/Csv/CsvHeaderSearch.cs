using System.Text.RegularExpressions;

namespace RaftCluster.Cli;

/// <summary>
/// Finds the separator and the header in the start of a CSV file. Only lines that are narrower than the header are
/// skipped as its title, so no row is lost. Any other doubt is left to <c>--header-line</c>.
/// </summary>
internal sealed partial class CsvHeaderSearch
{
    private const int MaxLines = 120;
    private const int MaxTitleLines = 20;

    // The key's heading; null if the keys are generated, or their column is given by its number.
    private readonly string? _key;

    // The records that are not empty, and the usual number of cells of those that have several.
    private readonly List<CsvLine> _lines = [];
    private readonly int _cells;

    // The most filled cells that such a record has.
    private readonly int _full;

    private CsvHeaderSearch(byte[] start, int[] offsets, char separator, string? key, CsvOptions options)
    {
        _key = key is null || Place().IsMatch(key) ? null : key;
        var (number, followsBlank) = (Math.Max(options.HeaderLine ?? 1, 1), false);
        for (var read = 0; read < MaxLines && number <= offsets.Length; read++)
        {
            var line = CsvLine.Read(start, number, offsets[number - 1], separator, options);
            if (!line.IsReadable && _lines.Exists(static each => each is { IsReadable: true, Filled: > 1 }))
            {
                // The start of the file may end within a quoted cell, whose lines are no records.
                break;
            }

            if (line.Filled > 0)
            {
                _lines.Add(line with { FollowsBlank = followsBlank });
            }

            (number, followsBlank) = (line.NextNumber, line.Filled == 0);
        }

        _cells = (Separates ? _lines.FindAll(IsSplit) : [])
            .CountBy(static each => each.Cells.Length)
            .OrderBy(static each => (each.Value, each.Key))
            .LastOrDefault()
            .Key;
        _full = Usual.Select(static each => each.Filled).DefaultIfEmpty(1).Max();
    }

    private IEnumerable<CsvLine> Usual => _lines.Where(each => each.IsReadable && each.Cells.Length == _cells);

    private bool SplitsKey => _lines.Exists(each => IsSplit(each) && HasKey(each));

    /// <summary>Whether the separator is more than a sign in a few cells of a single column.</summary>
    private bool Separates =>
        _lines.FindIndex(IsSplit) is >= 0 and var first
        && (first == 0 || SplitsKey || 2 * _lines.Count(IsSplit) > Math.Max(2, _lines.Count - first));

    /// <summary>Finds the header. The table's columns are null if it is yet to be made.</summary>
    /// <exception cref="InvalidDataException">No line is the header, or several may be.</exception>
    internal static CsvHeader Find(byte[] start, string[]? columns, CsvOptions options)
    {
        var key = options.Generated is null ? options.Key ?? CsvCell.KeyHeading(columns ?? []) : null;
        int[] offsets = [.. LineStarts(start)];
        List<CsvHeaderSearch> searches =
        [
            .. from separator in options.Separator?.ToString() ?? ",;\t|"
            where separator == (options.Separator ?? ',') || start.Contains((byte)separator)
            select new CsvHeaderSearch(start, offsets, separator, key, options),
        ];

        // A comma loses a tie, because it is the likeliest separator to be part of a cell.
        var search =
            searches
                .Where(static each => each.Separates)
                .MaxBy(each => (each.SplitsKey, each.Usual.Count(), each._cells, each != searches[0]))
            ?? searches[0];
        if (search._lines is not [var first, ..] || (options.HeaderLine > 0 && first.Number != options.HeaderLine))
        {
            throw new InvalidDataException(
                $"the file has no header{(options.HeaderLine is > 0 and var stated ? $" on line {stated}" : "")}"
            );
        }

        var (line, doubt) = options.HeaderLine is null ? search.Choose(columns, options) : (first, null);
        line = options.HeaderLine is 0 ? line.AsLineZero(Math.Max(search._cells, line.Width)) : line;

        // If the exported table has a column named "key", its keys have another heading.
        var header = new CsvHeader(
            line,
            columns is null && !options.MakesKeys ? line.KeyOfExport ?? key : key,
            options
        );
        return doubt is null ? header : throw new InvalidDataException(doubt);
    }

    /// <summary>Says that the likeliest header may be a row, and what to do.</summary>
    internal static string AsRow(CsvLine line, string why = "") =>
        $"line {line.Number}, {CsvFile.Show(line.Text)}, looks like a row{why}: specify --header-line 0 if the file "
        + $"has no header, or --header-line {line.Number} if this is it";

    /// <summary>Returns the likeliest header, and what speaks against it.</summary>
    private (CsvLine Line, string? Doubt) Choose(string[]? columns, CsvOptions options)
    {
        var titles = _lines.Zip(_lines.Skip(1)).TakeWhile(pair => IsTitle(pair.First, pair.Second)).Count();
        var lines = _lines[titles..];
        var first = lines[0];
        var isConfirmed = columns is null
            ? !options.MakesKeys && first.KeyOfExport is not null
            : first.Filled >= Math.Min(2, _full)
                && (_key is null || HasKey(first))
                && first.Cells.All(cell => CsvHeader.IndexOf([.. columns, _key ?? "", ""], cell) >= 0);
        if (isConfirmed)
        {
            return (first, null);
        }

        for (var at = 1; at < Math.Min(lines.Count, MaxTitleLines); at++)
        {
            var (above, line, below) = (lines[..at], lines[at], lines[(at + 1)..]);
            if (HasAmount(line) || line.Text == first.Text)
            {
                continue;
            }

            var isWider =
                first.Filled < _full
                && line.Filled <= _full
                && above.TrueForAll(each => each.Width < line.Width || Math.Max(3, 2 * each.Filled) <= line.Filled);
            var beginsTable =
                line.FollowsBlank && (HasKey(line) || (_key is null && below is [var next, ..] && HasAmount(next)));
            if (isWider && (line.FollowsBlank || HasKey(line) || Headings(lines[at..]) > 0))
            {
                return (line, null);
            }

            if (beginsTable || (!above.Exists(HasAmount) && Headings(lines[at..]) > 0))
            {
                return (first, Either(first, line));
            }
        }

        if (first.Filled == 1 && first.Width < _full && lines is [_, var second, ..])
        {
            return (first, Either(first, second));
        }

        // A title with a separator for each column may as well be a header that lacks headings.
        var title = titles > 0 && !first.FollowsBlank && !HasKey(first) ? _lines[titles - 1] : null;
        if (title is { Filled: 1, Cells: [not "sep=", ..] } && title.Cells.Length >= _cells && Headings(lines) == 0)
        {
            return (first, Either(title, first));
        }

        return (first, (titles > 0 || !HasKey(first)) && LooksLikeRow(lines) ? AsRow(first) : null);
    }

    // In a table of two columns, a line with one cell may also be a header that lacks a heading.
    private bool IsTitle(CsvLine line, CsvLine next) =>
        line.Cells[0] is "sep="
        || (line.Cells[0].StartsWith("# ", StringComparison.Ordinal) && _cells > 0 && line.Cells.Length != _cells)
        || (line.Filled == 1 && _full > 2)
        || (line.Width < _full && next.FollowsBlank);

    private bool HasKey(CsvLine line)
    {
        bool Has(string name) => CsvHeader.IndexOf(line.Cells, CsvHeader.NameOf(name)) >= 0;
        return _key is not null && (Has(_key) || _key.Split(',').All(Has));
    }

    private static bool IsSplit(CsvLine line) => line is { IsReadable: true, Cells.Length: > 1 };

    // Years are common headings.
    private static bool HasAmount(CsvLine line) =>
        line.Cells.Any(static cell => CsvNumbers.LooksNumeric(cell) && !Year().IsMatch(cell));

    private static bool LooksLikeRow(List<CsvLine> lines)
    {
        var (line, below) = (lines[0], lines[1..]);
        static bool IsDate(string cell) => Date().IsMatch(cell) || Year().IsMatch(cell);
        bool IsValue(int at, string cell) =>
            (cell.Length > 0 && below.Exists(row => ShapeOf(row.CellAt(at)) == ShapeOf(cell) && row.Text != line.Text))
            || (cell.Length > 0 && ColumnProposal.IsMarker(cell) && HasNumbers(below, at))
            || (IsDate(cell) && below is [var next, ..] && IsDate(next.CellAt(at)))
            || Address().IsMatch(cell);

        // A row may have one word for a missing number, so it takes two to outweigh the line's own values.
        return (HasAmount(line) || line.Cells.Index().Any(each => IsValue(each.Index, each.Item)))
            && Headings(lines) < (line.Cells.Any(cell => IsDate(cell) || CsvNumbers.LooksNumeric(cell)) ? 2 : 1);
    }

    /// <summary>What values such as A-17 and A-203, or true and false, have in common.</summary>
    private static string ShapeOf(string cell) =>
        CsvNumbers.LooksNumeric(cell) ? cell
        : bool.TryParse(cell, out _) ? bool.TrueString
        : Guid.TryParse(cell, out _) ? Guid.Empty.ToString()
        : Digits().Replace(cell, "0");

    /// <summary>Counts the first line's words that stand above a column of numbers, as headings and units do.</summary>
    private static int Headings(List<CsvLine> lines)
    {
        var (cells, below) = (lines[0].Cells, lines[1..]);
        var hasOnlyDashes = cells.All(static cell => cell is "" or "-") && cells.Contains("");
        return cells.Where((cell, at) => (hasOnlyDashes || IsWord(cell)) && HasNumbers(below, at)).ToHashSet().Count;
    }

    private static bool IsWord(string cell) => !ColumnProposal.IsMarker(cell) && !CsvNumbers.LooksNumeric(cell);

    private static bool HasNumbers(List<CsvLine> rows, int at) =>
        !rows.Exists(row => IsWord(row.CellAt(at)))
        && 2 * rows.Count(row => CsvNumbers.LooksNumeric(row.CellAt(at))) > rows.Count;

    private static string Either(CsvLine upper, CsvLine lower) =>
        $"the header may be line {upper.Number}, {CsvFile.Show(upper.Text)}, or line {lower.Number}, "
        + $"{CsvFile.Show(lower.Text)}: choose one with --header-line, or none with --header-line 0";

    private static IEnumerable<int> LineStarts(byte[] text)
    {
        for (var at = 0; at < text.Length; )
        {
            yield return at;
            var end = text.AsSpan(at).IndexOfAny("\r\n"u8) is >= 0 and var found ? at + found : text.Length;
            at = end + (text.AsSpan(end).StartsWith("\r\n"u8) ? 2 : 1);
        }
    }

    [GeneratedRegex(@"^(1[6-9]|20|21)[0-9]{2}\z")]
    private static partial Regex Year();

    [GeneratedRegex(@"^[0-9]{1,4}[-/.][0-9]{1,2}[-/.][0-9]{1,4}")]
    private static partial Regex Date();

    [GeneratedRegex("[0-9]+")]
    private static partial Regex Digits();

    [GeneratedRegex(@"^[\w.+-]+@[\w-]+\.[\w.-]+\z|^https?_//")]
    private static partial Regex Address();

    [GeneratedRegex(@"(^|,)#[0-9]+(,|\z)")]
    private static partial Regex Place();
}
