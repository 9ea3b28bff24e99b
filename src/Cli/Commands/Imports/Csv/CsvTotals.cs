using System.Globalization;
using System.Text.RegularExpressions;

namespace RaftCluster.Cli;

/// <summary>
/// Warns of a row of totals, which would count every amount twice. It knows one by its label, or in any language as
/// the last row with numbers, if one of those is the sum of its column.
/// </summary>
internal sealed partial class CsvTotals(CsvHeader header, CsvOptions options, CsvWarnings warnings)
{
    private const string Doubt =
        "This line looks like a row of totals, and is read as a row: remove it if it is not data.";
    private const double Rounding = 0.005;
    private const double MinWholeSum = 100;

    private readonly CsvNumbers _numbers = new(header.Separator, options.Mark);
    private readonly (double Sum, long Count)[] _columns = new (double, long)[header.Headings.Length];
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
                // Small whole numbers often add up by chance, as 1, 1, 1 and 3 do. A sum of two values counts only if
                // the row is also incomplete.
                var (sum, count) = _columns[at];
                var isSum = Math.Abs(value - sum) <= Rounding * Math.Min(1, Math.Abs(value));
                var isByChance = double.IsInteger(value) && Math.Abs(value) < MinWholeSum;
                total ??=
                    isSum && (cells.Any(string.IsNullOrEmpty) ? count >= 2 : count >= 3 && !isByChance) ? cell : null;
                _columns[at] = (sum + value, count + 1);
            }
        }

        if (hasAmount)
        {
            _lastSum = total is null ? null : (line, total);
            if (Array.Find(cells, static cell => cell is not null && Label().IsMatch(cell)) is { } label)
            {
                warnings.Add(line, label, Doubt);
            }
        }
    }

    internal void End()
    {
        if (_lastSum is var (line, text))
        {
            warnings.Add(line, text, Doubt);
        }
    }

    [GeneratedRegex(
        @"^\s*((grand |sub-?)?total[set]?|totaal|sum|summ[ae]|gesamt(summe|ergebnis)?|итого|合計|合计)[\s:]*\z",
        RegexOptions.IgnoreCase | RegexOptions.CultureInvariant
    )]
    private static partial Regex Label();
}
