using System.CommandLine;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary><c>raftctl table add-column</c> and <c>drop-column</c>.</summary>
internal static class ColumnCommands
{
    internal static Command Add(Terminal terminal, GlobalOptions globals)
    {
        var erase = new Option<bool>("--erase")
        {
            Description =
                "Starts the new column empty: erases the values left from a column of that name that an "
                + "earlier definition omitted.",
        };
        return Complete(
            terminal,
            globals,
            new(
                "add-column",
                "Adds a column, or replaces the one with its name. The other columns stay.\n\n"
                    + "If the table has rows, a new column needs a default, or must allow null."
            )
            {
                erase,
            },
            new Argument<Column>("definition")
            {
                Description = "The column, as name:type, 'name:type?' if it may be null, or name:type=default.",
                CustomParser = result => ColumnText.Parse(result, result.Tokens[0].Value),
            },
            (tables, parsed) => parsed.GetValue(erase) ? tables.AddEmptyColumnAsync : tables.AddColumnAsync
        );
    }

    internal static Command Drop(Terminal terminal, GlobalOptions globals) =>
        Complete(
            terminal,
            globals,
            new("drop-column", "Drops a column with its values. The other columns stay."),
            new Argument<string>("column") { Description = "The column's name." },
            static (tables, _) => tables.DropColumnAsync
        );

    /// <summary>
    /// Gives a command its arguments and its action. <paramref name="change"/> selects the client's method that the
    /// action calls.
    /// </summary>
    private static Command Complete<T>(
        Terminal terminal,
        GlobalOptions globals,
        Command command,
        Argument<T> column,
        Func<TableCatalog, ParseResult, Func<string, T, WriteOptions?, CancellationToken, Task<DefineResult>>> change
    )
    {
        var table = RowCommand.TableName();
        command.Add(table);
        command.Add(column);
        var write = new WriteOptionsOf(command);
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var name = context.Parsed.GetRequiredValue(table);
                    var result = await change(client.Tables, context.Parsed)(
                        name,
                        context.Parsed.GetRequiredValue(column),
                        write.From(context),
                        context.Cancellation
                    );
                    return await TableReport.PrintAsync(context, name, result, "its definition has changed");
                }
            )
        );
        return command;
    }
}
