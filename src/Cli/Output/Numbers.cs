using System.Globalization;
using Spectre.Console;

namespace RaftCluster.Cli;

internal static class Numbers
{
    internal static Table AddNumbers(this Table table, params ReadOnlySpan<string> names)
    {
        foreach (var name in names)
        {
            _ = table.AddColumn(new TableColumn(name).RightAligned());
        }

        return table;
    }

    /// <summary>Formats a number for a table, or a dash if it is unknown.</summary>
    internal static string Format(long? number) => number?.ToString(CultureInfo.InvariantCulture) ?? "-";
}
