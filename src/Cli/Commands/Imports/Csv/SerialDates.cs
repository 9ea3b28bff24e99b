using System.Globalization;
using System.Text.RegularExpressions;

namespace RaftCluster.Cli;

/// <summary>
/// Warns of a column whose dates a spreadsheet has saved as numbers of days. It converts none, because the file does
/// not say whether they count from 1900 or from 1904.
/// </summary>
internal sealed partial class SerialDates(int place, string name)
{
    private readonly bool _isNamedAsDate = IsNamedAsDate(WordBoundary().Replace(name, " ").Trim());
    private (long Line, string Text, int Day)? _first;
    private bool _hasDates;
    private bool _isOther;

    internal void Add(long line, string?[] cells)
    {
        if (_isOther || cells[place]?.Trim() is not { } cell || !cell.AsSpan().ContainsAnyInRange('0', '9'))
        {
            return;
        }

        if (Serial().IsMatch(cell))
        {
            _first ??= (line, cell, int.Parse(cell.AsSpan(0, 5), CultureInfo.InvariantCulture));
        }
        else
        {
            _hasDates = CsvTimes.LooksLikeTime(cell);
            _isOther = !_hasDates;
        }
    }

    internal void End(CsvWarnings warnings)
    {
        // The values alone are no evidence: salaries and postcodes have five digits too.
        if ((_isNamedAsDate || _hasDates) && !_isOther && _first is var (line, text, day))
        {
            warnings.Add(
                line,
                text,
                $"{name} may have a spreadsheet's serial dates, which are not converted. If this means "
                    + $"{DateOnly.FromDateTime(DateTime.FromOADate(day)):O}, save the column formatted as dates."
            );
        }
    }

    private static bool IsNamedAsDate(string words) => DateWord().IsMatch(words) && !NumberWord().IsMatch(words);

    /// <summary>Matches the days from 1927 to 2091, with or without a time of day.</summary>
    [GeneratedRegex(@"^[1-6][0-9]{4}([.,][0-9]+)?\z")]
    private static partial Regex Serial();

    /// <summary>Matches what separates the words of <c>start_date</c>, <c>startDate</c> or <c>date2</c>.</summary>
    [GeneratedRegex(@"\P{L}+|(?<=\p{Ll})(?=\p{Lu})")]
    private static partial Regex WordBoundary();

    /// <summary>Matches a whole word for a date, or a compound such as <c>startdate</c> or <c>Lieferdatum</c>.</summary>
    [GeneratedRegex(
        @"\b((start|end|due|birth|order|ship|hire|invoice)?(date|time|day)|datetime|timestamp|\w*(datum|dato)|fecha"
            + @"|birth|born|dob|created|updated|joined|expir(y|es|ed|ation))\b|\b(due|at|on)$",
        RegexOptions.IgnoreCase | RegexOptions.CultureInvariant
    )]
    private static partial Regex DateWord();

    /// <summary>Matches the name of an id, a duration or an amount, such as <c>time_ms</c>.</summary>
    [GeneratedRegex(
        @"\b(id|no|by|ms|seconds|count)$|\b(amount|balance|total|per)\b",
        RegexOptions.IgnoreCase | RegexOptions.CultureInvariant
    )]
    private static partial Regex NumberWord();
}
