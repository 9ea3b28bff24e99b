using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;
using System.Text.Unicode;
using nietras.SeparatedValues;

namespace RaftCluster.Cli;

/// <summary>
/// A line of a CSV file, read as its header. Titles may stand above the header, and the separator is unknown. So
/// <see cref="CsvHeaderSearch"/> tries each of the first lines with each separator.
/// </summary>
/// <param name="Line">Its number, from 1.</param>
/// <param name="Offset">Its first byte.</param>
/// <param name="Separator">The sign between its cells.</param>
/// <param name="Headings">Its cells as names of columns. Spreadsheets also save columns without one.</param>
internal sealed partial record CsvHeader(int Line, int Offset, char Separator, string[] Headings)
{
    private const int MaxNameBytes = 128;

    internal int[] Keys { get; private init; } = [];

    internal int[] Skipped { get; private init; } = [];

    /// <summary>Whether it has a space after a separator, so that spaces around cells are layout.</summary>
    internal bool IsPadded { get; private init; }

    /// <summary>The headings that may be columns of the table, with their places.</summary>
    internal IEnumerable<(int Index, string Item)> Named =>
        Headings.Index().Where(each => each.Item.Length > 0 && !Skipped.Contains(each.Index));

    internal int NextLine { get; private init; }

    internal bool IsUtf8 { get; private init; } = true;

    internal int Filled => Headings.Count(static heading => heading.Length > 0);

    internal int Width => Array.FindLastIndex(Headings, static heading => heading.Length > 0) + 1;

    internal IEnumerable<int> NumericPlaces =>
        Enumerable.Range(0, Headings.Length).Where(at => CsvNumbers.LooksNumeric(Headings[at]));

    internal string Text => string.Join(", ", Headings);

    /// <summary>The first heading, if it is the one that an export of the other columns gives its keys.</summary>
    internal string? KeyOfExport =>
        Headings is [var first, _, ..] && first == CsvCell.KeyHeading(Headings[1..]) ? first : null;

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

    internal CsvHeader Checked(CsvOptions options)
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

    /// <summary>Gives a line its headings; it gets none if its quotes don't fit its separator.</summary>
    internal static CsvHeader Read(byte[] start, CsvHeader line, string? key, CsvOptions options)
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

    [GeneratedRegex(@"[\p{Cc} ]+")]
    private static partial Regex Controls();
}
