using System.Globalization;
using System.Text.RegularExpressions;

namespace RaftCluster.Cli;

/// <summary>
/// Warns if a spreadsheet's row of totals is being imported as data, which would count every amount twice. Such a row
/// has a label like "Total". Or it is the last row with numbers, and one of them is the sum of the cells above it.
/// </summary>
internal sealed partial class CsvTotals(CsvHeader header, CsvOptions options, CsvWarnings warnings)
{
    private const string Warning =
        "This line looks like a row of totals, and is read as a row: remove it if it is not data.";
    private const double Rounding = 0.005;
    private const double MinWholeSum = 100;

    private readonly CsvNumbers _numbers = new(header.Separator, options.Mark);
    private readonly (double Sum, long Count)[] _columns = new (double, long)[header.Headings.Length];

    // The cell that is its column's sum, in the last row with numbers so far; null if that row has none.
    private (long Line, string Text)? _lastSum;

    internal void Add(long line, string?[] cells)
    {
        var hasAmount = false;
        string? total = null;
        for (var at = 0; at < cells.Length; at++)
        {
            if (header.Keys.Contains(at) || cells[at]?.Trim() is not { } cell || !CsvNumbers.LooksNumeric(cell))
            {
                continue;
            }

            hasAmount = true;
            if (double.TryParse(_numbers.Read(cell), CultureInfo.InvariantCulture, out var value) && value != 0)
            {
                var (sum, count) = _columns[at];
                total ??= IsTotal(value, sum, count, cells) ? cell : null;
                _columns[at] = (sum + value, count + 1);
            }
        }

        if (hasAmount)
        {
            _lastSum = total is null ? null : (line, total);
            if (Array.Find(cells, static cell => cell is not null && Label().IsMatch(cell)) is { } label)
            {
                warnings.Add(line, label, Warning);
            }
        }
    }

    internal void End()
    {
        if (_lastSum is var (line, text))
        {
            warnings.Add(line, text, Warning);
        }
    }

    /// <summary>Whether a value is the sum of the <paramref name="count"/> above it, and not just by chance.</summary>
    private static bool IsTotal(double value, double sum, long count, string?[] row)
    {
        // Small whole numbers often add up by chance, as 1, 1, 1 and 3 do. Empty cells make a total more likely.
        var isSum = Math.Abs(value - sum) <= Rounding * Math.Min(1, Math.Abs(value));
        var isSmallInteger = double.IsInteger(value) && Math.Abs(value) < MinWholeSum;
        return isSum && (row.Any(string.IsNullOrEmpty) ? count >= 2 : count >= 3 && !isSmallInteger);
    }

    [GeneratedRegex(
        @"^\s*((grand |sub-?)?total[set]?|totaal|sum|summ[ae]|gesamt(summe|ergebnis)?|итого|合計|合计)[\s:]*\z",
        RegexOptions.IgnoreCase | RegexOptions.CultureInvariant
    )]
    private static partial Regex Label();
}
