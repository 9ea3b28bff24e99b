using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// Warns before a table's definition is replaced by one that omits some of its columns, because that drops their
/// values. On a terminal it also asks for confirmation.
/// </summary>
internal static class DroppedColumns
{
    /// <returns>Whether the person was asked, and has agreed.</returns>
    /// <exception cref="DeclinedException">The person did not agree.</exception>
    internal static async Task<bool> ReviewAsync(
        CommandContext context,
        TableDefinition? found,
        IEnumerable<string?> kept,
        bool asks
    )
    {
        var dropped = string.Join(", ", (found?.Columns ?? []).Select(static column => column.Name).Except(kept));
        if (dropped.Length == 0)
        {
            return false;
        }

        await context.Terminal.Error.WriteLineAsync(
            $"raftctl: this drops the columns that it does not name: {RowText.Printable(dropped)}. "
                + "'raftctl table ensure' and 'table add-column' keep them."
        );
        if (asks)
        {
            await Confirmation.AskAsync(context, "Drop them?");
        }

        return asks;
    }
}
