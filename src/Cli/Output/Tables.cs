using Spectre.Console;
using Spectre.Console.Rendering;

namespace RaftCluster.Cli;

/// <summary>Fits tables to the terminal's width, so that addresses are not wrapped and can be copied.</summary>
internal static class Tables
{
    /// <summary>
    /// Returns the first table that fits the terminal, without borders if necessary, or else the last one.
    /// </summary>
    /// <param name="canvas">The terminal.</param>
    /// <param name="tables">The same rows, with ever fewer columns.</param>
    internal static Table Fitting(this IAnsiConsole canvas, params ReadOnlySpan<Table> tables)
    {
        foreach (var table in tables)
        {
            if (Fits(canvas, table) || Fits(canvas, RemoveBorders(table)))
            {
                return table;
            }
        }

        return tables[^1];
    }

    /// <summary>Changes the table in place: two spaces after each column replace its borders.</summary>
    private static Table RemoveBorders(Table table)
    {
        foreach (var column in table.Columns)
        {
            column.Padding = new Padding(0, 0, 2, 0);
        }

        return table.Border(TableBorder.None);
    }

    // Measures the width that the table takes when nothing wraps. Half of int.MaxValue stands for unlimited space.
    private static bool Fits(IAnsiConsole canvas, Table table) =>
        ((IRenderable)table).Measure(RenderOptions.Create(canvas), int.MaxValue / 2).Max <= canvas.Profile.Width;
}
