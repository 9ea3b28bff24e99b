using System.CommandLine;

namespace RaftCluster.Cli;

/// <summary><c>raftctl table</c>: creates, shows and drops tables.</summary>
internal static class TableCommand
{
    internal static Command Create(Terminal terminal, GlobalOptions globals) =>
        new("table", "Creates, changes, shows and drops tables.")
        {
            TableCreateCommand.Create(terminal, globals),
            TableCreateCommand.Ensure(terminal, globals),
            Get(terminal, globals),
            TableListCommand.Create(terminal, globals),
            Drop(terminal, globals),
            ColumnCommands.Add(terminal, globals),
            ColumnCommands.Drop(terminal, globals),
            ReplicasCommand.Show(terminal, globals),
            ReplicasCommand.Compare(terminal, globals),
            PlacementCommand.Show(terminal, globals),
            PlacementCommand.Holders(terminal, globals),
            ShareCommand.Share(terminal, globals),
            ShareCommand.Unshare(terminal, globals),
            ShareCommand.Join(terminal, globals),
            ShareCommand.Home(terminal, globals),
        };

    private static Command Get(Terminal terminal, GlobalOptions globals)
    {
        var name = Name();
        var command = new Command("get", "Shows a table's definition, as JSON.") { name };
        var moment = new MomentOptionsOf(command, terminal);
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var table = context.Parsed.GetRequiredValue(name);
                    var definition = await moment.RevisionAsync(context, client) is { } revision
                        ? await client.Tables.GetAtAsync(table, revision, context.Cancellation)
                        : await client.Tables.GetAsync(table, cancellation: context.Cancellation);
                    if (definition is null)
                    {
                        return context.Fail(ExitCodes.NotFound, "not-found", $"there is no table '{table}'");
                    }

                    await context.PrintJsonAsync(definition, CliJson.Readable.TableDefinition);
                    return ExitCodes.Ok;
                }
            )
        );
        return command;
    }

    private static Command Drop(Terminal terminal, GlobalOptions globals)
    {
        var name = Name();
        var command = new Command("drop", "Drops a table with all its rows, in one transaction.") { name };
        var write = new WriteOptionsOf(command);
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var table = context.Parsed.GetRequiredValue(name);
                    return await TableReport.PrintAsync(
                        context,
                        table,
                        await client.Tables.DropAsync(table, write.From(context), context.Cancellation)
                    );
                }
            )
        );
        return command;
    }

    internal static Argument<string> Name() => new("name") { Description = "The table's name." };
}
