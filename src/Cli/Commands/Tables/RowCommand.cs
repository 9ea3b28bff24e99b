using System.CommandLine;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// <c>raftctl row</c>: the JSON rows of a table. Each <c>…OptionsOf</c> object adds a shared group of options to a
/// command, and later reads their values. Its argument <c>replaces</c> adds <c>--resolve</c>, for conflicts.
/// </summary>
internal static class RowCommand
{
    internal static Command Create(Terminal terminal, GlobalOptions globals) =>
        new("row", "Reads and writes the JSON rows of a table.")
        {
            Get(terminal, globals),
            Put(terminal, globals),
            Patch(terminal, globals),
            RowChangeCommands.Add(terminal, globals),
            RowChangeCommands.AddElement(terminal, globals),
            RowChangeCommands.RemoveElement(terminal, globals),
            RowChangeCommands.Touch(terminal, globals),
            Insert(terminal, globals),
            DeleteCommand.Create(terminal, globals, TableName()),
            List(terminal, globals),
            HistoryCommand.Create(terminal, globals, TableName()),
        };

    private static Command Get(Terminal terminal, GlobalOptions globals)
    {
        var table = TableName();
        var key = Key();
        var command = new Command(
            "get",
            "Prints a row's JSON; with --json also its revision, version, lease and time left."
        )
        {
            table,
            key,
        };
        var read = new ReadOptionsOf(command, terminal);
        var quorum = new QuorumOptionsOf(command, writes: false);
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var name = context.Parsed.GetRequiredValue(key);
                    var options = quorum.ApplyTo(await read.FromAsync(context, client), context.Parsed);
                    var found = await Rows(context, client, table).GetAsync(name, options, context.Cancellation);
                    var (row, source) = found;
                    if (context.Json)
                    {
                        var line = row is null
                            ? new JsonRowLine(name, Found: false, Context: found.Context)
                            : RowText.JsonLine(row, withValue: true, source);
                        await context.PrintJsonAsync(line, CliJson.Readable.JsonRowLine);
                        return row is null ? ExitCodes.NotFound : ExitCodes.Ok;
                    }

                    if (row is null)
                    {
                        // The row may exist under a key that looks the same, but has another Unicode normalization.
                        var hint = await UnicodeKeyHint.FindAsync(
                            name,
                            async otherKey =>
                                (
                                    await Rows(context, client, table).GetAsync(otherKey, options, context.Cancellation)
                                ).Row
                                    is not null
                        );
                        return context.Fail(ExitCodes.NotFound, "not-found", $"there is no row '{name}'", hint);
                    }

                    await terminal.Out.WriteLineAsync(RowText.ForDisplay(terminal, row.Text));
                    await RowText.PrintExpiryAsync(terminal, row);
                    // Conflicts counts the row's concurrent versions other than the one that is shown.
                    if (row.Conflicts > 0)
                    {
                        await terminal.Error.WriteLineAsync(
                            $"note: the row has {row.Conflicts + 1} versions, and this is the newest; "
                                + $"'raftctl conflict list' "
                                + $"shows all"
                        );
                    }

                    return ExitCodes.Ok;
                }
            )
        );
        return command;
    }

    private static Command Put(Terminal terminal, GlobalOptions globals)
    {
        var table = TableName();
        var key = Key();
        var command = new Command("put", "Writes a complete row.") { table, key };
        var value = new ValueArgument(command, "json", "The row, a JSON object");
        var expiry = new ExpiryOptionsOf(command, RowChangeCommands.Ttl());
        var write = new WriteOptionsOf(command);
        var quorum = new QuorumOptionsOf(command, writes: true, replaces: true);
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var name = context.Parsed.GetRequiredValue(key);
                    var json = await value.ReadObjectAsync(context, "the row");
                    var options = expiry.ApplyTo(quorum.ApplyTo(write.From(context), context.Parsed), context.Parsed);
                    var result = await Rows(context, client, table).PutAsync(name, json, options, context.Cancellation);
                    return await WriteReport.PutAsync(context, name, options, result);
                }
            )
        );
        return command;
    }

    private static Command Patch(Terminal terminal, GlobalOptions globals)
    {
        var table = TableName();
        var key = Key();
        var command = new Command("patch", "Changes some columns of a row (RFC 7396): null removes a field.")
        {
            table,
            key,
        };
        var value = new ValueArgument(command, "json", "The changes, a JSON object");
        var write = new WriteOptionsOf(command);
        var quorum = new QuorumOptionsOf(command, writes: true);
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var name = context.Parsed.GetRequiredValue(key);
                    var json = await value.ReadObjectAsync(context, "the patch");
                    var options = quorum.ApplyTo(write.From(context), context.Parsed);
                    var result = await Rows(context, client, table)
                        .PatchAsync(name, json, options, context.Cancellation);
                    return await WriteReport.PutAsync(context, name, options, result, isPatch: true);
                }
            )
        );
        return command;
    }

    private static Command Insert(Terminal terminal, GlobalOptions globals)
    {
        var table = TableName();
        var command = new Command("insert", "Writes a new row and prints its generated key.") { table };
        var value = new ValueArgument(command, "json", "The row, a JSON object");
        var write = new WriteOptionsOf(command, conditions: false);
        var quorum = new QuorumOptionsOf(command, writes: true);
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var json = await value.ReadObjectAsync(context, "the row");
                    var result = await Rows(context, client, table)
                        .InsertAsync(json, quorum.ApplyTo(write.From(context), context.Parsed), context.Cancellation);
                    context.Outcome = Outcome.Applied;
                    await context.PrintAsync(
                        new PutLine(
                            result.Key,
                            "created",
                            result.Revision,
                            result.Version,
                            Replayed: result.Replayed ? true : null
                        ),
                        CliJson.Readable.PutLine,
                        result.Key
                    );
                    return ExitCodes.Ok;
                }
            )
        );
        return command;
    }

    private static Command List(Terminal terminal, GlobalOptions globals)
    {
        var table = TableName();
        var command = new Command(
            "list",
            "Lists rows: their columns on a terminal (or JSON, if the table has none), tab separated lines in a pipe, "
                + "NDJSON with --json."
        )
        {
            table,
        };
        var csv = new Option<bool>("--csv") { Description = "Prints CSV, which spreadsheets and 'import' read." };
        command.Add(csv);
        var shared = new ExportOptionsOf(command, terminal, needsValues: false);
        command.Validators.Add(result =>
        {
            if (!result.Given(csv) && shared.HasCsvOptions(result))
            {
                result.AddError("--guard and --bom require --csv.");
            }
        });
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var options = await shared.ReadOptionsAsync(context, client);
                    var rows = Rows(context, client, table);
                    if (context.Parsed.GetValue(csv))
                    {
                        if (context.Json || shared.Range.Counts(context.Parsed))
                        {
                            throw new ArgumentException("--csv can't be used with --json or --count.");
                        }

                        if (shared.QueryOf(context.Parsed).Separator is not null)
                        {
                            throw new ArgumentException(
                                "--csv can't be used with --separator: a folder has no columns."
                            );
                        }

                        var plan = shared.PlanOf(context.Parsed, rows.Name, ExportFormat.Csv) with { IsListing = true };
                        _ = await new TableExport(context, client, plan).WriteAsync(options, file: null);
                        return ExitCodes.Ok;
                    }

                    var query = shared.QueryOf(context.Parsed);
                    return shared.Range.Counts(context.Parsed)
                        ? await Listing.CountAsync(context, rows.CountAsync(query, options, context.Cancellation))
                        : await Listing.ShowAsync(
                            context,
                            query,
                            pageQuery => rows.ListAsync(pageQuery, options, context.Cancellation),
                            asJson: true,
                            hasColumns: () =>
                                ColumnCells.HasColumnsAsync(client, rows.Name, options, context.Cancellation)
                        );
                }
            )
        );
        return command;
    }

    internal static Argument<string> TableName() => new("table") { Description = "The table." };

    internal static Argument<string> Key() => new("key") { Description = "The row's key." };

    private static TableClient Rows(CommandContext context, RaftClusterClient client, Argument<string> table) =>
        client.Table(context.Parsed.GetRequiredValue(table));
}
