using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// Warns before a table's definition is replaced by one that omits some of its columns, because that drops their
/// values. On a terminal it also asks for confirmation.
/// </summary>
internal static class DroppedColumns
{
    /// <summary>Whether a person at a terminal runs the command, and so can answer a question.</summary>
    internal static bool CanAsk(CommandContext context) =>
        context.Terminal is { IsTyped: true, IsInteractive: true, IsInScript: false } && !context.Json;

    /// <exception cref="DeclinedException">The person did not agree.</exception>
    internal static async Task ReviewAsync(
        CommandContext context,
        TableDefinition? found,
        IEnumerable<string?> kept,
        bool asks
    )
    {
        var dropped = string.Join(", ", (found?.Columns ?? []).Select(static column => column.Name).Except(kept));
        if (dropped.Length == 0)
        {
            return;
        }

        var error = context.Terminal.Error;
        await error.WriteLineAsync(
            $"raftctl: this drops the columns that it does not name: {RowText.Printable(dropped)}. "
                + "'raftctl table add-column' adds one and keeps the others."
        );
        if (asks)
        {
            await error.WriteAsync("Drop them? [y/N] ");
            using var input = new StreamReader(context.Terminal.In, leaveOpen: true);
            if ((await input.ReadLineAsync(context.Cancellation))?.Trim().ToUpperInvariant() is not ("Y" or "YES"))
            {
                throw new DeclinedException();
            }
        }
    }
}

/// <summary>A person has answered a question with no.</summary>
internal sealed class DeclinedException() : Exception("nothing changed");
