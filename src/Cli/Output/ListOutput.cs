using Spectre.Console;

namespace RaftCluster.Cli;

/// <summary>A list: a table with headings that fits the terminal, or tab separated lines in a pipe.</summary>
/// <param name="context">The command.</param>
/// <param name="things">What is listed, as in "no leases".</param>
/// <param name="headings">The headings. One that begins with '&gt;' is that of a column of numbers.</param>
internal sealed class ListOutput(CommandContext context, string things, params string[] headings)
{
    /// <summary>A long list is drawn in tables of this many rows, so that it need not fit in memory.</summary>
    private const int Page = 500;

    private readonly List<string[]> _rows = [];
    private bool _isEmpty = true;

    /// <summary>Adds a row.</summary>
    /// <param name="cells">The cells for a terminal.</param>
    /// <param name="line">What a pipe gets, if that is not the cells with tabs between them.</param>
    internal void Add(string[] cells, string? line = null)
    {
        _isEmpty = false;
        if (!context.Terminal.IsInteractive)
        {
            context.Terminal.Out.WriteLine(line ?? string.Join('\t', cells));
            return;
        }

        _rows.Add([.. cells.Select(static cell => RowText.Printable(cell))]);
        if (_rows.Count == Page)
        {
            Draw();
        }
    }

    /// <summary>
    /// Draws what is left. With --json the command has printed its rows itself, and this does nothing.
    /// </summary>
    internal void End()
    {
        if (_rows.Count > 0)
        {
            Draw();
        }
        else if (_isEmpty && context.Terminal.IsInteractive && !context.Json)
        {
            context.Terminal.Error.WriteLine($"no {things}");
        }
    }

    /// <summary>Narrows the widest column until all fit, without cutting a heading.</summary>
    private static void Narrow(int[] widths, string[] names, int availableWidth)
    {
        for (var excess = widths.Sum() - availableWidth; excess > 0; excess--)
        {
            var widest = Enumerable.Range(0, widths.Length).MaxBy(at => widths[at] > names[at].Length ? widths[at] : 0);
            widths[widest] = Math.Max(1, widths[widest] - 1);
        }
    }

    private void Draw()
    {
        var canvas = context.Terminal.Canvas;
        string[] names = [.. headings.Select(static heading => heading.TrimStart('>'))];
        int[] widths = [.. names.Select((name, at) => Math.Max(name.Length, _rows.Max(row => row[at].GetCellWidth())))];
        // With borders, each column takes a line and two spaces, and the last line takes one more. Without them, two
        // spaces separate the columns.
        var hasBorders = widths.Sum() + (3 * widths.Length) + 1 <= canvas.Profile.Width;
        if (!hasBorders)
        {
            Narrow(widths, names, canvas.Profile.Width - (2 * (widths.Length - 1)));
        }

        var table = new Table().Border(hasBorders ? TableBorder.Rounded : TableBorder.None);
        for (var at = 0; at < names.Length; at++)
        {
            _ = table.AddColumn(
                new TableColumn($"[bold]{Markup.Escape(names[at])}[/]")
                {
                    Width = widths[at],
                    Alignment = headings[at].StartsWith('>') ? Justify.Right : Justify.Left,
                    Padding = hasBorders ? new Padding(1, 0) : new Padding(0, 0, at == names.Length - 1 ? 0 : 2, 0),
                }
            );
        }

        _rows.ForEach(row => table.AddRow([.. row.Select(Markup.Escape)]));
        canvas.Write(table);
        _rows.Clear();
    }
}
