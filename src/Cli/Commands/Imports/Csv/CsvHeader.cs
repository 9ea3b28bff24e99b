using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;
using System.Text.Unicode;

namespace RaftCluster.Cli;

/// <summary>The header of a CSV file: the names of its columns, and the places of the keys among them.</summary>
internal sealed partial class CsvHeader
{
    private const int MaxNameBytes = 128;

    /// <exception cref="InvalidDataException">It can't be read, or lacks a column that an option names.</exception>
    internal CsvHeader(CsvLine line, string? key, CsvOptions options)
    {
        Line = line;
        Names = NamesOf(line.Cells, []);
        Keys = key is null ? [] : PlacesOf(key);
        Skipped = [.. options.Skipped.SelectMany(PlacesOf)];
        Names = NamesOf(line.Cells, Skipped);
        var error =
            !line.IsReadable ? "has a quote in the wrong place. If it is a title, specify --header-line"
            : Keys.Contains(-1)
                ? $"has no column {CsvFile.Show(key!)}: specify the key columns with --key, or use --generate-keys. "
                    + $"It has {CsvFile.Show(line.Text)}; if that is a title or a row, specify --header-line N or 0"
            : Skipped.Contains(-1) ? $"lacks a column listed in --skip-column {string.Join(", ", options.Skipped)}"
            : null;
        if (error is not null)
        {
            throw Error(error);
        }
    }

    internal CsvLine Line { get; }

    /// <summary>A name for each cell. A repeated heading is numbered, and a missing one has its place.</summary>
    internal string[] Names { get; }

    internal int[] Keys { get; }

    internal int[] Skipped { get; }

    /// <summary>The names that may be columns of the table, with their places.</summary>
    internal IEnumerable<(int Index, string Item)> Named => Names.Index().Where(each => !Skipped.Contains(each.Index));

    /// <summary>Finds a name, in another case if it is not there exactly; -1 if it is missing.</summary>
    internal static int IndexOf(string[] names, string name) =>
        Array.IndexOf(names, name) is >= 0 and var exact
            ? exact
            : Array.FindIndex(names, each => each.Trim().Equals(name.Trim(), StringComparison.OrdinalIgnoreCase));

    /// <summary>Makes a heading a valid name of a column: short, and without a colon or control character.</summary>
    internal static string NameOf(string heading, int maxBytes = MaxNameBytes)
    {
        var name = (heading.Any(char.IsControl) ? Controls().Replace(heading, " ").Trim() : heading).Replace(':', '_');
        Span<byte> bytes = stackalloc byte[MaxNameBytes];
        _ = Utf8.FromUtf16(name, bytes[..maxBytes], out _, out var length);
        return Encoding.UTF8.GetString(bytes[..length]);
    }

    /// <summary>Finds a column that the user names, by its name or as <c>#1</c>; -1 if it is missing.</summary>
    internal int PlaceOf(string name) =>
        IndexOf(Names, NameOf(name)) is >= 0 and var place ? place
        : name is ['#', .. var digits]
        && int.TryParse(digits, NumberStyles.None, CultureInfo.InvariantCulture, out var number)
        && number <= Names.Length
            ? number - 1
        : -1;

    internal InvalidDataException Error(string predicate) => new($"the header on line {Line.Number} {predicate}");

    private int[] PlacesOf(string names) =>
        PlaceOf(names) is >= 0 and var whole ? [whole] : [.. names.Split(',').Select(PlaceOf)];

    private static string[] NamesOf(string[] headings, int[] skipped)
    {
        string[] names = [.. headings];
        var (taken, counts) = (headings.ToHashSet(), new Dictionary<string, int>());
        foreach (var (at, heading) in headings.Index().Where(each => !skipped.Contains(each.Index)))
        {
            var count = counts[heading] = counts.GetValueOrDefault(heading) + 1;
            if (heading.Length == 0 || count > 1)
            {
                var (stem, number) =
                    heading.Length == 0 ? ("column", at + 1) : (NameOf(heading, MaxNameBytes - 8), count);
                while (!taken.Add(names[at] = $"{stem}_{number}"))
                {
                    number++;
                }
            }
        }

        return names;
    }

    [GeneratedRegex(@"[\p{Cc} ]+")]
    private static partial Regex Controls();
}
