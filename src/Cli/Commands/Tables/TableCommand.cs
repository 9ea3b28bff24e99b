using System.CommandLine;
using System.Globalization;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using RaftCluster.Client;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary><c>raftctl table</c>: creates, shows and drops tables.</summary>
internal static class TableCommand
{
    private const string AlreadyExists = "it is there already: add --or-change to change it";

    internal static Command Create(Terminal terminal, GlobalOptions globals) =>
        new("table", "Makes, shows and drops tables.")
        {
            CreateTable(terminal, globals),
            Get(terminal, globals),
            TableListCommand.Create(terminal, globals),
            Drop(terminal, globals),
            ReplicasCommand.Show(terminal, globals),
            ReplicasCommand.Compare(terminal, globals),
            PlacementCommand.Show(terminal, globals),
            PlacementCommand.Holders(terminal, globals),
            ShareCommand.Share(terminal, globals),
            ShareCommand.Unshare(terminal, globals),
            ShareCommand.Join(terminal, globals),
            ShareCommand.Home(terminal, globals),
        };

    private static Command CreateTable(Terminal terminal, GlobalOptions globals)
    {
        var name = Name();
        var columns = new Option<Column[]>("--column", "-c")
        {
            Description =
                "A column, as name:type, 'name:type?' if it may be null, or name:type=default; "
                + "may be repeated. Without columns, rows are any JSON objects.",
            HelpName = "column",
            CustomParser = result => [.. result.Tokens.Select(token => ColumnText.Parse(result, token.Value))],
            Arity = ArgumentArity.OneOrMore,
        };
        var key = new Option<KeySource?>("--key")
        {
            Description =
                "How rows get their keys: given, or revision (the insert's revision, so that rows sort in that order).",
            HelpName = "source",
        };
        var maxRows = LimitOption(
            "--max-rows",
            "The maximum number of rows that the table may hold; further ones are rejected. 'none' removes the limit.",
            "count"
        );
        var maxBytes = LimitOption(
            "--max-bytes",
            "The maximum number of bytes of all keys and values together, as 64MiB. 'none' removes the limit.",
            "size",
            isSize: true
        );
        var leaderless = new Option<LeaderlessChange?>("--leaderless")
        {
            Description =
                "Makes a table without a leader, which any node reads and writes, "
                + "also while there is no leader: alone for "
                + "majorities, or 'w=1,r=1,sloppy,ttl=30m'. 'n=3' keeps each row on three of the members.",
            HelpName = "terms",
            CustomParser = LeaderlessChange.Parse,
            Arity = ArgumentArity.ZeroOrOne,
        };
        var conflicts = new Option<ConflictRule?>("--conflicts")
        {
            Description =
                "The rule for writes that did not know of each other, in a table without a leader: newest, merge, "
                + "record or prompt.",
            HelpName = "rule",
        };
        var definition = new Option<string?>("--definition")
        {
            Description = "The whole definition as JSON instead: text, a file, or '-' for standard input.",
            HelpName = "json",
        };
        var change = new Option<bool>("--or-change")
        {
            Description =
                "Changes an existing table: only the specified parts change. "
                + "Nothing changes if existing rows do not fit.",
        };
        var command = new Command(
            "create",
            "Makes a table.\n\n"
                + "Types: string, number, boolean, object, array, any. A default is JSON or plain text. "
                + "The leader replaces 'now' by the time of\n"
                + "the write, and 'uuid' by a new UUID.\n\n"
                + "  raftctl table create users -c name:string -c 'email:string?' -c logins:number=0 -c "
                + "since:string=now\n\n"
                + "With --or-change only the specified parts change: "
                + "'--max-rows none --or-change' removes the quota and keeps the\n"
                + "columns. --column must list all columns, and --definition the whole definition. "
                + "You can safely repeat\n"
                + "the command. kv always exists, and can only have a quota."
        )
        {
            name,
            columns,
            key,
            maxRows,
            maxBytes,
            leaderless,
            conflicts,
            definition,
            change,
        };
        // This adds the options that all writes have, such as --if-match and --if-none-match.
        var write = new WriteOptionsOf(command);
        command.Validators.Add(result =>
        {
            Option[] parts = [columns, key, maxRows, maxBytes, leaderless, conflicts];
            if (result.GetResult(definition) is not null && parts.Any(part => result.GetResult(part) is not null))
            {
                result.AddError(
                    "--definition is the complete definition: --column, --key, --max-rows, --max-bytes, "
                        + "--leaderless and --conflicts can't be combined with it."
                );
            }
        });
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    // There are three cases: --definition replaces the whole definition, a new table is built from the
                    // options, and --or-change applies the options to the current definition.
                    var table = context.Parsed.GetRequiredValue(name);
                    var options = write.From(context);
                    if (options.When == Precondition.None && !context.Parsed.GetValue(change))
                    {
                        // Without --or-change or a precondition, an existing table must not be overwritten.
                        options = options with
                        {
                            When = Precondition.Absent,
                        };
                    }

                    if (context.Parsed.GetValue(definition) is { } json)
                    {
                        // The value is read from standard input for "-", from a file for "@path", and otherwise taken
                        // as JSON text. The bare path of an existing file is accepted too.
                        var source = File.Exists(json) && json is not ("-" or ['@' or '{', ..]) ? $"@{json}" : json;
                        var completeDefinition = WithoutReport(
                            await InputValue.ReadObjectAsync(terminal, source, "the definition", context.Cancellation)
                        );
                        return await ReportAsync(
                            context,
                            table,
                            await client.Tables.ReplaceAsync(table, completeDefinition, options, context.Cancellation)
                        );
                    }

                    // --leaderless without a value is an empty change. Null means that the option is omitted.
                    var leaderlessChange = context.Parsed.GetResult(leaderless) is { Implicit: false }
                        ? context.Parsed.GetValue(leaderless) ?? new LeaderlessChange()
                        : null;
                    TableDefinition ApplyOptions(TableDefinition found) =>
                        found with
                        {
                            Columns = context.Parsed.GetValue(columns) is { Length: > 0 } specified
                                ? [.. specified.Select(column => WithExistingSettings(column, found))]
                                : found.Columns,
                            Key = context.Parsed.GetValue(key) ?? found.Key,
                            MaxRows = context.Parsed.GetValue(maxRows) is { } rows ? rows.Max : found.MaxRows,
                            MaxBytes = context.Parsed.GetValue(maxBytes) is { } bytes ? bytes.Max : found.MaxBytes,
                            Leaderless = leaderlessChange?.ApplyTo(found.Leaderless ?? new()) ?? found.Leaderless,
                            Conflicts = context.Parsed.GetValue(conflicts) ?? found.Conflicts,
                        };

                    // IsForNew means --if-none-match. A new table starts from an empty definition.
                    if (write.IsForNew(context.Parsed) || options.When == Precondition.Absent)
                    {
                        return await ReportAsync(
                            context,
                            table,
                            await client.Tables.DefineAsync(
                                table,
                                ApplyOptions(new TableDefinition()),
                                options,
                                context.Cancellation
                            )
                        );
                    }

                    // The request depends on the current definition, so no single idempotency key identifies it.
                    context.IdempotencyKey = null;
                    // Change, below, collects the quorum settings that the table keeps although --leaderless sets
                    // another one, such as r when only w is given. The user is told about them.
                    string[] unchangedQuorums = [];
                    var changed = await TableChange.ApplyAsync(client, table, Change, options, context.Cancellation);
                    if (changed is DefineResult.Defined && unchangedQuorums.Length > 0)
                    {
                        await terminal.Error.WriteLineAsync(
                            $"raftctl: the table keeps {string.Join(", ", unchangedQuorums)}. "
                                + $"Specify both w and r to replace all quorums."
                        );
                    }

                    return await ReportAsync(context, table, changed, rejectionReason: "its definition has changed");

                    TableDefinition Change(TableDefinition found)
                    {
                        unchangedQuorums = [.. leaderlessChange?.UnchangedQuorumsOf(found.Leaderless ?? new()) ?? []];
                        return ApplyOptions(found);
                    }
                }
            )
        );
        return command;
    }

    /// <summary>
    /// Preserves what --column can't express: the column's merge rule, and properties that only newer nodes know.
    /// </summary>
    private static Column WithExistingSettings(Column specified, TableDefinition found) =>
        found.Columns?.FirstOrDefault(column => column.Name == specified.Name) is { } existing
            ? specified with
            {
                Merge = existing.Merge,
                OtherMembers = existing.OtherMembers,
            }
            : specified;

    /// <summary>
    /// Removes the status properties that 'table get' prints, so that its output can be edited and passed back.
    /// </summary>
    private static byte[] WithoutReport(byte[] json)
    {
        var definition = JsonNode.Parse(json)!.AsObject();
        var isReport = false;
        foreach (
            var name in (ReadOnlySpan<string>)["name", "builtIn", "revision", "created", "version", "rows", "bytes"]
        )
        {
            isReport |= definition.Remove(name);
        }

        return isReport ? Encoding.UTF8.GetBytes(definition.ToJsonString()) : json;
    }

    private static Option<Limit?> LimitOption(string name, string what, string unit, bool isSize = false) =>
        new(name)
        {
            Description = what,
            HelpName = unit,
            CustomParser = result =>
            {
                var text = result.Tokens[0].Value;
                if (
                    isSize
                        ? Measures.TryReadSize(text, out var max)
                        : long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out max)
                )
                {
                    return new Limit(max);
                }

                if (text != "none")
                {
                    result.AddError($"{name} is {(isSize ? Measures.SizeForm : "an integer from 0")}, or none.");
                }

                return new Limit(null);
            },
        };

    private static Command Get(Terminal terminal, GlobalOptions globals)
    {
        var name = Name();
        var command = new Command("get", "Shows a table's definition, as JSON.") { name };
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var table = context.Parsed.GetRequiredValue(name);
                    if (await client.Tables.GetAsync(table, cancellation: context.Cancellation) is not { } definition)
                    {
                        return context.Fail(ExitCodes.NotFound, "not-found", $"there is no table '{table}'");
                    }

                    await terminal.Out.WriteLineAsync(
                        JsonSerializer.Serialize(definition, CliJson.Readable.TableDefinition)
                    );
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
                    return await ReportAsync(
                        context,
                        table,
                        await client.Tables.DropAsync(table, write.From(context), context.Cancellation)
                    );
                }
            )
        );
        return command;
    }

    private static Argument<string> Name() => new("name") { Description = "The table's name." };

    private static Task<int> ReportAsync(
        CommandContext context,
        string table,
        DefineResult result,
        string rejectionReason = AlreadyExists
    ) =>
        result switch
        {
            DefineResult.Defined done => DefinedAsync(context, table, done),
            DefineResult.Refused rejected => RejectedAsync(
                context,
                table,
                rejected.CurrentRevision,
                rejectionReason,
                result.Replayed
            ),
            _ => throw new InvalidOperationException($"no such result: {result}"),
        };

    private static Task<int> ReportAsync(CommandContext context, string table, DeleteResult result) =>
        result switch
        {
            DeleteResult.Deleted done => DoneAsync(
                context,
                new TableLine(table, "dropped", done.Revision),
                ExitCodes.Ok,
                result.Replayed
            ),
            DeleteResult.Accepted => DoneAsync(
                context,
                new TableLine(table, "accepted"),
                ExitCodes.Ok,
                result.Replayed
            ),
            DeleteResult.Refused rejected => RejectedAsync(
                context,
                table,
                rejected.CurrentRevision,
                "its definition has changed",
                result.Replayed
            ),
            // The remaining result is that there was no such table.
            _ when context.Json => DoneAsync(
                context,
                new TableLine(table, "not-found"),
                ExitCodes.NotFound,
                result.Replayed
            ),
            _ => Task.FromResult(context.Fail(ExitCodes.NotFound, "not-found", $"there is no table '{table}'")),
        };

    private static async Task<int> DefinedAsync(CommandContext context, string table, DefineResult.Defined done)
    {
        foreach (var warning in done.Warnings)
        {
            await context.Terminal.Error.WriteLineAsync($"raftctl: {RowText.Printable(warning)}");
        }

        var line = new TableLine(table, done.Created ? "created" : "changed", done.Revision);
        return await DoneAsync(context, line, ExitCodes.Ok, done.Replayed);
    }

    /// <summary>
    /// Prints the result of a write, and returns the exit code. <paramref name="replayed"/> means that the result is
    /// the stored one of an earlier attempt with the same idempotency key.
    /// </summary>
    private static async Task<int> DoneAsync(CommandContext context, TableLine line, int exitCode, bool replayed)
    {
        context.Outcome = exitCode == ExitCodes.Ok ? Outcome.Applied : Outcome.NotApplied;
        if (context.Json)
        {
            // Null leaves the property out of the JSON.
            line = line with
            {
                Replayed = replayed ? true : null,
            };
            await context.Terminal.Out.WriteLineAsync(JsonSerializer.Serialize(line, CliJson.Readable.TableLine));
        }
        else
        {
            var revision = line.Revision is { } at
                ? string.Create(CultureInfo.InvariantCulture, $", revision {at}")
                : " by the leader, not replicated yet";
            await WriteReport.PrintAsync(context, line.Result + revision, replayed);
        }

        return exitCode;
    }

    private static Task<int> RejectedAsync(
        CommandContext context,
        string table,
        long? current,
        string why,
        bool replayed
    ) =>
        context.Json
            ? DoneAsync(
                context,
                new TableLine(table, "refused", CurrentRevision: current),
                ExitCodes.PreconditionFailed,
                replayed
            )
            : Task.FromResult(
                context.Fail(
                    ExitCodes.PreconditionFailed,
                    "precondition-failed",
                    current is { } revision
                        ? string.Create(
                            CultureInfo.InvariantCulture,
                            $"the table '{table}' was last defined at revision {revision}: {why}"
                        )
                        : $"the table '{table}' is not defined: nothing changed"
                )
            );

    /// <summary>
    /// A limit from the command line. <c>Max</c> is null for "none", which removes a limit. An omitted option is a null
    /// <c>Limit</c> instead, which keeps it.
    /// </summary>
    private readonly record struct Limit(long? Max);
}
