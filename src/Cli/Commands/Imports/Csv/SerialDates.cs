using System.Globalization;
using System.Text.RegularExpressions;

namespace RaftCluster.Cli;

/// <summary>
/// Warns of a column whose dates a spreadsheet has saved as numbers of days. It converts none, because the file does
/// not say whether they count from 1900 or from 1904.
/// </summary>
internal sealed partial class SerialDates(int place, string name)
{
    private const int Year2000 = 36_526;
    private const int Year2040 = 51_136;
    private const int MinCellsWithoutName = 3;

    private readonly bool _isNamedAsDate = DateWord().IsMatch(name) && !NumberWord().IsMatch(name);
    private (long Line, string Text, int Day)? _first;
    private long _serials;
    private bool _hasDates;
    private bool _hasDistantDay;
    private bool _isOther;

    internal void Add(long line, string?[] cells)
    {
        if (_isOther || cells[place]?.Trim() is not { } cell || !cell.AsSpan().ContainsAnyInRange('0', '9'))
        {
            return;
        }

        if (Serial().IsMatch(cell))
        {
            var day = int.Parse(cell.AsSpan(0, 5), CultureInfo.InvariantCulture);
            _first ??= (line, cell, day);
            _hasDistantDay |= day is < Year2000 or >= Year2040;
            _serials++;
        }
        else
        {
            _hasDates = CsvTimes.LooksLikeTime(cell);
            _isOther = !_hasDates;
        }
    }

    internal void End(CsvWarnings warnings)
    {
        var isLikely = _isNamedAsDate || _hasDates || (!_hasDistantDay && _serials >= MinCellsWithoutName);
        if (isLikely && !_isOther && _first is var (line, text, day))
        {
            warnings.Add(
                line,
                text,
                $"{name} may have a spreadsheet's serial dates, which are not converted. If this means "
                    + $"{DateOnly.FromDateTime(DateTime.FromOADate(day)):O}, save the column formatted as dates."
            );
        }
    }

    /// <summary>Matches the days from 1927 to 2091, with or without a time of day.</summary>
    [GeneratedRegex(@"^[1-6][0-9]{4}([.,][0-9]+)?\z")]
    private static partial Regex Serial();

    [GeneratedRegex(
        @"(?i:date|datum|dato|fecha|time|day$|birth|born|created|joined|due$|expir|(^|[ _])(at|on|dob)$)|[a-z](At|On)$",
        RegexOptions.CultureInvariant
    )]
    private static partial Regex DateWord();

    /// <summary>Matches the name of an id or a duration, which may contain a date word by chance.</summary>
    [GeneratedRegex(
        "(?i:timeout|[ _](id|ms|seconds|count)$)|[a-z](Id|ID|Ms|Seconds|Count)$",
        RegexOptions.CultureInvariant
    )]
    private static partial Regex NumberWord();
}
