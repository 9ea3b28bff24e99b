using System.CommandLine;
using System.Globalization;
using RaftCluster.Client;

namespace RaftCluster.Cli;

internal static class TableListCommand
{
    internal static Command Create(Terminal terminal, GlobalOptions globals)
    {
        var command = new Command(
            "list",
            "Lists the tables with kind, rows, size and columns. A pipe gets name, revision and columns, tab "
                + "separated; --json prints all of it as NDJSON."
        );
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    // The headings follow the name of what is listed. A '>' marks a column of numbers.
                    var list = new ListOutput(context, things: "tables", "table", "kind", ">rows", ">size", "columns");
                    var tables = await client.Tables.ListAsync(cancellation: context.Cancellation);
                    foreach (var table in tables)
                    {
                        if (context.Json)
                        {
                            await context.PrintJsonAsync(table, CliJson.Readable.TableDefinition);
                            continue;
                        }

                        var rows = table.Rows?.ToString("N0", CultureInfo.InvariantCulture) ?? "-";
                        var size = table.Bytes is { } bytes ? Bytes.Format(bytes) : "-";
                        // A terminal gets the cells, and a pipe gets the line.
                        list.Add(
                            cells: [table.Name ?? "", KindOf(table), rows, size, ColumnText.Of(table)],
                            line: string.Join('\t', table.Name, Numbers.Format(table.Revision), ColumnText.Of(table))
                        );
                    }

                    list.End();
                    if (
                        terminal.IsInteractive
                        && !context.Json
                        && tables.Any(static table => table.Leaderless is not null)
                    )
                    {
                        await terminal.Error.WriteLineAsync(
                            "'raftctl table copies NAME' counts the rows of a leaderless table."
                        );
                    }

                    return ExitCodes.Ok;
                }
            )
        );
        return command;
    }

    private static string KindOf(TableDefinition table) =>
        table switch
        {
            { Name: ['$', ..] } => "system",
            { Leaderless.Partitions: > 0 } => "no leader, placed",
            { Leaderless: not null } => "no leader",
            { Sites.Count: > 0 } => "shared",
            _ => "one leader",
        };
}
