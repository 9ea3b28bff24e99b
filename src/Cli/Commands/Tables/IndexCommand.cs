using System.CommandLine;
using System.Globalization;
using System.Text.Json;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary><c>raftctl index</c>: the secondary indexes of a table.</summary>
internal sealed class IndexCommand(Terminal terminal, GlobalOptions globals)
{
    private readonly Argument<string> _table = RowCommand.TableName();
    private readonly Argument<string> _name = new("index") { Description = "The index's name." };

    private readonly Argument<string[]> _columns = new("columns")
    {
        Description = "Its columns, in the order in which they sort, separated by spaces or commas.",
        Arity = ArgumentArity.OneOrMore,
    };

    private readonly Option<bool> _unique = new("--unique")
    {
        Description = "Rejects a write that gives two rows the same values, unless one of those is null.",
    };

    private readonly Option<bool> _noWait = new("--no-wait") { Description = "Does not wait for the build." };

    internal static Command Create(Terminal terminal, GlobalOptions globals) =>
        new IndexCommand(terminal, globals).Build();

    private Command Build() =>
        new("index", "Creates, lists, verifies and drops the indexes of a table. 'row list --index' reads by one.")
        {
            Complete(
                new(
                    "create",
                    "Creates an index, and waits until it is built. Writes continue meanwhile. You can safely "
                        + "repeat the command."
                )
                {
                    _table,
                    _name,
                    _columns,
                    _unique,
                    _noWait,
                },
                CreateAsync
            ),
            Complete(new("list", "Lists a table's indexes with state, rows, size and columns.") { _table }, ListAsync),
            Complete(
                new("verify", "Compares an index with all rows, on one node. The exit code is 8 if they differ.")
                {
                    _table,
                    _name,
                },
                VerifyAsync
            ),
            Complete(
                new("duplicates", "Lists the keys of rows that violate a unique index, one line for each value.")
                {
                    _table,
                    _name,
                },
                ListDuplicatesAsync
            ),
            Complete(new("drop", "Drops an index. The rows stay.") { _table, _name }, DropAsync),
        };

    private Command Complete(Command command, Func<CommandContext, IndexCatalog, Task<int>> action) =>
        Complete(command, (context, client, table) => action(context, client.Table(table).Indexes));

    private Command Complete(Command command, Func<CommandContext, RaftClusterClient, string, Task<int>> action)
    {
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                (context, client) => action(context, client, context.Parsed.GetRequiredValue(_table))
            )
        );
        return command;
    }

    /// <summary>Splits the words at commas, as 'table ensure' does, unless a column has such a name.</summary>
    private async Task<string[]> ColumnsAsync(CommandContext context, RaftClusterClient client, string table)
    {
        var words = context.Parsed.GetRequiredValue(_columns);
        if (!Array.Exists(words, static word => word.Contains(',', StringComparison.Ordinal)))
        {
            return words;
        }

        var found = await client.Tables.GetAsync(table, new ReadOptions(), context.Cancellation);
        var names = (found?.Columns ?? []).Select(static column => column.Name).ToHashSet();
        const StringSplitOptions Tidy = StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries;
        return [.. words.SelectMany(word => names.Contains(word) ? new[] { word } : word.Split(',', Tidy))];
    }

    private async Task<int> CreateAsync(CommandContext context, RaftClusterClient client, string table)
    {
        var (indexes, name) = (client.Table(table).Indexes, context.Parsed.GetRequiredValue(_name));
        var definition = new IndexDefinition(await ColumnsAsync(context, client, table))
        {
            Unique = context.Parsed.GetValue(_unique),
        };
        var index = await indexes.CreateAsync(name, definition, context.Cancellation);
        context.Outcome = Outcome.Applied;
        try
        {
            if (!context.Parsed.GetValue(_noWait))
            {
                _ = await new ProgressLine(terminal).WhileAsync(
                    indexes.WaitUntilReadyAsync(name, state => index = state, context.Cancellation),
                    () => $"building: {Count(index.Rows)} rows"
                );
            }
        }
        catch (RaftClusterException failed) when (index.State is IndexState.Failed)
        {
            const string Hint =
                "'raftctl index duplicates' lists the rows. Fix them and repeat the command, or drop the index.";
            return context.Fail(ExitCodes.Rejected, "index-failed", failed.Message, Hint);
        }
        catch (OperationCanceledException)
        {
            return context.Fail(
                ExitCodes.Interrupted,
                "interrupted",
                "interrupted",
                "The build continues in the background."
            );
        }

        await terminal.Out.WriteLineAsync(
            context.Json ? Json(index) : $"{WireWords.Of(index.State)}, {Count(index.Rows)} rows"
        );
        await new SharingNotices(context, client, table).OfLocalObjectsAsync();
        return ExitCodes.Ok;
    }

    private async Task<int> ListAsync(CommandContext context, IndexCatalog indexes)
    {
        var list = new ListOutput(context, "indexes", "index", "state", ">rows", ">size", "unique", "columns");
        foreach (var index in await indexes.ListAsync(cancellation: context.Cancellation))
        {
            if (context.Json)
            {
                await terminal.Out.WriteLineAsync(Json(index));
                continue;
            }

            var (state, unique) = (WireWords.Of(index.State), index.Unique ? "unique" : "-");
            var columns = RowText.Printable(string.Join(' ', index.Columns));
            list.Add(
                [index.Name, state, Count(index.Rows), Bytes.Format(index.Bytes), unique, columns],
                string.Join(
                    '\t',
                    index.Name,
                    state,
                    Numbers.Format(index.Rows),
                    Numbers.Format(index.Bytes),
                    unique,
                    columns
                )
            );
            if (index.Error is { } error)
            {
                await terminal.Error.WriteLineAsync($"raftctl: {index.Name} has failed: {RowText.Printable(error)}");
            }
        }

        list.End();
        return ExitCodes.Ok;
    }

    private async Task<int> VerifyAsync(CommandContext context, IndexCatalog indexes)
    {
        var patient = new ReadOptions { Patience = context.TimeoutOr(TimeSpan.FromMinutes(10)) };
        var found = await new ProgressLine(terminal).WhileAsync(
            indexes.VerifyAsync(context.Parsed.GetRequiredValue(_name), patient, context.Cancellation),
            static () => "comparing"
        );
        var isRight = found is { Missing: 0, Extra: 0 };
        var verdict = isRight ? "right" : $"wrong: {Count(found.Missing)} entries missing, {Count(found.Extra)} extra";
        await context.PrintAsync(
            found,
            CliJson.Readable.IndexVerification,
            $"{verdict}; {Count(found.Rows)} rows at revision {Numbers.Format(found.Revision)}"
        );
        return isRight ? ExitCodes.Ok : ExitCodes.ReplicasDiffer;
    }

    private async Task<int> ListDuplicatesAsync(CommandContext context, IndexCatalog indexes)
    {
        var patient = new ReadOptions { Patience = context.TimeoutOr(TimeSpan.FromMinutes(10)) };
        var name = context.Parsed.GetRequiredValue(_name);
        foreach (var keys in await indexes.FindDuplicatesAsync(name, patient, context.Cancellation))
        {
            await context.PrintAsync(
                keys,
                CliJson.Readable.IReadOnlyListString,
                string.Join('\t', keys.Select(static key => RowText.Printable(key)))
            );
        }

        return ExitCodes.Ok;
    }

    private async Task<int> DropAsync(CommandContext context, IndexCatalog indexes)
    {
        var name = context.Parsed.GetRequiredValue(_name);
        if (!await indexes.DropAsync(name, context.Cancellation))
        {
            return context.Fail(ExitCodes.NotFound, "not-found", $"there is no index '{name}'");
        }

        context.Outcome = Outcome.Applied;
        await context.PrintAsync(new IndexLine(name, "dropped"), CliJson.Readable.IndexLine, "dropped");
        return ExitCodes.Ok;
    }

    private static string Json(IndexInfo index) => JsonSerializer.Serialize(index, CliJson.Readable.IndexInfo);

    private static string Count(long number) => number.ToString("N0", CultureInfo.InvariantCulture);
}
