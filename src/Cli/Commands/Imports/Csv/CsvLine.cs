using System.Text;
using nietras.SeparatedValues;

namespace RaftCluster.Cli;

/// <summary>One of the first records of a CSV file, read with one of the possible separators.</summary>
/// <param name="Number">The line on which it begins, from 1.</param>
/// <param name="Offset">Its first byte.</param>
/// <param name="Separator">The sign between its cells.</param>
/// <param name="Cells">Its cells as names of columns. Spreadsheets also save columns without one.</param>
internal sealed record CsvLine(int Number, int Offset, char Separator, string[] Cells)
{
    internal int NextNumber { get; private init; } = Number + 1;

    /// <summary>Whether its quotes fit its separator.</summary>
    internal bool IsReadable { get; private init; }

    /// <summary>Whether it has a space after a separator, so that spaces around cells are layout.</summary>
    internal bool IsPadded { get; private init; }

    internal bool StartsQuoted { get; private init; }

    internal bool FollowsBlank { get; init; }

    internal int Filled { get; } = Cells.Count(static cell => cell.Length > 0);

    internal int Width { get; } = Array.FindLastIndex(Cells, static cell => cell.Length > 0) + 1;

    internal string Text => string.Join(", ", Cells);

    /// <summary>The first cell, if it is the heading that an export of the other columns gives its keys.</summary>
    internal string? KeyOfExport =>
        Cells is [var first, _, ..] && first == CsvCell.KeyHeading(Cells[1..]) ? first : null;

    internal static CsvLine Read(byte[] start, int number, int offset, char separator, CsvOptions options)
    {
        using var text = new CsvText(
            new MemoryStream(start, offset, start.Length - offset),
            separator,
            options.Escapes
        );
        using var parser = text.Parser.From(text);
        if (!parser.MoveNext())
        {
            return new(number, offset, separator, []);
        }

        var row = parser.Current;
        var (cells, isPadded) = (new string[row.ColCount], false);
        for (var at = 0; at < cells.Length; at++)
        {
            var raw = CsvText.Decode(row[at].Span);
            isPadded |= at > 0 && raw.StartsWith(' ');

            // A heading is trimmed, unless its spaces are in quotes.
            raw = raw.Trim();
            if (CsvCell.Read(raw, separator, options.Escapes) is not { } cell)
            {
                // A title may have a quote that is never closed.
                var rest = start.AsSpan(offset);
                var line = rest.IndexOfAny("\r\n"u8) is >= 0 and var end ? rest[..end] : rest;
                return new(number, offset, separator, Encoding.UTF8.GetString(line).Split(separator));
            }

            cells[at] = CsvHeader.NameOf(CsvCell.Unguard(cell, options.Guard ?? CsvGuard.Formulas));
        }

        return new(number, offset, separator, cells)
        {
            NextNumber = number + Math.Max(1, row.LineNumberToExcl - 1),
            IsReadable = true,
            IsPadded = isPadded,
            StartsQuoted = row.Span.StartsWith('"'),
        };
    }

    /// <summary>The header of a file that has none, and begins with this line.</summary>
    internal CsvLine AsLineZero(int cells) =>
        new(0, 0, Separator, [.. Enumerable.Range(1, cells).Select(static at => $"column_{at}")])
        {
            IsReadable = true,
            IsPadded = IsPadded,
        };

    /// <summary>Returns a cell; empty beyond the last.</summary>
    internal string CellAt(int at) => at < Cells.Length ? Cells[at] : "";
}
