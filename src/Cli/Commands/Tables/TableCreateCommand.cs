using System.CommandLine;
using System.CommandLine.Parsing;
using System.Globalization;
using System.Text;
using System.Text.Json.Nodes;
using RaftCluster.Client;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>
/// <c>raftctl table create</c>. It has three cases: <c>--definition</c> replaces the whole definition, a new table is
/// built from the options, and <c>--or-change</c> applies the options to the current definition.
/// </summary>
internal sealed partial class TableCreateCommand
{
    private readonly Argument<string> _name = TableCommand.Name();

    private readonly Option<Column[]> _columns = new("--column", "-c")
    {
        Description =
            "A column, as name:type, 'name:type?' if it may be null, or name:type=default; "
            + "may be repeated. Without columns, rows are any JSON objects.",
        HelpName = "column",
        CustomParser = result => [.. result.Tokens.Select(token => ColumnText.Parse(result, token.Value))],
        Arity = ArgumentArity.OneOrMore,
    };

    private readonly Option<KeySource?> _key = new("--key")
    {
        Description =
            "How rows get their keys: given, or revision (the insert's revision, so that rows sort in that order).",
        HelpName = "source",
    };

    private readonly Option<Limit?> _maxRows = LimitOption(
        "--max-rows",
        "The maximum number of rows that the table may hold; further ones are rejected. 'none' removes the limit.",
        "count"
    );

    private readonly Option<Limit?> _maxBytes = LimitOption(
        "--max-bytes",
        "The maximum number of bytes of all keys and values together, such as 64MiB. 'none' removes the limit.",
        "size",
        isSize: true
    );

    private readonly Option<LeaderlessChange?> _leaderless = new("--leaderless")
    {
        Description =
            "Creates a leaderless table, which any node can read and write, even while the cluster has no "
            + "leader. Without a value, it uses majority quorums; or specify settings such as "
            + "'w=1,r=1,sloppy,ttl=30m'. 'n=3' stores each row on three of the members. With --or-change, "
            + "'reset' sets the quorums that you do not specify back to majority.",
        HelpName = "terms",
        CustomParser = LeaderlessChange.Parse,
        Arity = ArgumentArity.ZeroOrOne,
    };

    private readonly Option<ConflictRule?> _conflicts = new("--conflicts")
    {
        Description =
            "The conflict rule for concurrent writes, in a leaderless table: newest, merge, record or prompt.",
        HelpName = "rule",
    };

    private readonly Option<string?> _definition = new("--definition")
    {
        Description = "The whole definition as JSON instead: text, a file, or '-' for standard input.",
        HelpName = "json",
    };

    private readonly Option<bool> _change = new("--or-change")
    {
        Description =
            "Changes an existing table. With --column, it drops the columns that are not named, "
            + "which needs a confirmation or --yes. Nothing changes if existing rows do not fit.",
    };

    private readonly Option<bool> _yes = new("--yes")
    {
        Description = "Drops, narrows or brings back columns without asking. A script needs it for that.",
    };

    internal static Command Create(Terminal terminal, GlobalOptions globals) =>
        new TableCreateCommand().Build(terminal, globals);

    private Command Build(Terminal terminal, GlobalOptions globals)
    {
        var command = new Command(
            "create",
            "Creates a table.\n\n"
                + "Types: string, number, boolean, time, object, array, any. A default is JSON or plain text. The "
                + "leader replaces 'now' by the time of\n"
                + "the write, and 'uuid' by a new UUID.\n\n"
                + "  raftctl table create users -c name:string -c 'email:string?' -c logins:number=0 -c "
                + "since:time=now\n\n"
                + "With --or-change, each option replaces its part: '--max-rows none --or-change' removes the quota "
                + "and keeps the\n"
                + "columns. --column and --definition drop the columns that they omit; 'table ensure' keeps them. "
                + "You can safely\n"
                + "repeat the command. kv always exists, and can only have a quota."
        )
        {
            _name,
            _columns,
            _key,
            _maxRows,
            _maxBytes,
            _leaderless,
            _conflicts,
            _definition,
            _change,
            _yes,
        };

        // This adds the options that all writes have, such as --if-match and --if-none-match.
        var write = new WriteOptionsOf(command);
        command.Validators.Add(Validate);
        command.SetAction(
            CommandContext.ClientAction(terminal, globals, (context, client) => RunAsync(context, client, write))
        );
        return command;
    }

    private void Validate(CommandResult result)
    {
        Option[] parts = [_columns, _key, _maxRows, _maxBytes, _leaderless, _conflicts];
        if (result.GetResult(_definition) is not null && parts.Any(part => result.GetResult(part) is not null))
        {
            result.AddError(
                "--definition is the complete definition: --column, --key, --max-rows, --max-bytes, "
                    + "--leaderless and --conflicts can't be combined with it."
            );
        }
    }

    private async Task<int> RunAsync(CommandContext context, RaftClusterClient client, WriteOptionsOf write)
    {
        var table = context.Parsed.GetRequiredValue(_name);
        var options = write.From(context);
        if (options.When == Precondition.None && !context.Parsed.GetValue(_change))
        {
            // Without --or-change or a precondition, an existing table must not be overwritten.
            options = options with
            {
                When = Precondition.Absent,
            };
        }

        if (context.Parsed.GetValue(_definition) is { } argument)
        {
            return await ReplaceAsync(context, client, table, await ReadDefinitionAsync(context, argument), options);
        }

        // IsForNew means --if-none-match.
        if (write.IsForNew(context.Parsed) || options.When == Precondition.Absent)
        {
            var definition = ApplyOptions(context.Parsed, new TableDefinition());
            var created = await client.Tables.DefineAsync(table, definition, options, context.Cancellation);
            return await TableReport.PrintAsync(context, table, created);
        }

        return await ChangeAsync(context, client, table, options);
    }

    /// <summary>Sends the JSON of <c>--definition</c>.</summary>
    private async Task<int> ReplaceAsync(
        CommandContext context,
        RaftClusterClient client,
        string table,
        byte[] json,
        WriteOptions options
    )
    {
        var stated = options.When;
        if (
            (Asks(context) || context.Parsed.GetValue(_yes))
            && stated != Precondition.Absent
            && JsonNode.Parse(json)!["columns"] is JsonArray columns
        )
        {
            var current = new ReadOptions { Consistency = Consistency.Linearizable };
            var found = await client.Tables.GetAsync(table, current, context.Cancellation);
            var kept = columns.OfType<JsonObject>().Select(static column => column["name"]?.ToString());
            if (
                await MayNarrowAsync(context, found, kept)
                && (stated == Precondition.None || stated == Precondition.Exists)
                && found?.Revision is { } revision
            )
            {
                RefuseIdempotencyKey(context);
                options = options with
                {
                    When = Precondition.AtRevision(revision),
                    Idempotency = Idempotency.Automatic,
                };
            }
        }

        // A node keeps a table shared if a definition omits its sites and changes anything else. But a user who has
        // edited the output of 'table get' and passes its revision has removed them on purpose. So send an empty list,
        // which stops the sharing.
        if (await RemovesSitesAsync(client, table, json, stated, context.Cancellation))
        {
            var unshared = JsonNode.Parse(json)!.AsObject();
            unshared["sites"] = new JsonArray();
            json = Encoding.UTF8.GetBytes(unshared.ToJsonString());
        }

        var replaced = await client.Tables.ReplaceAsync(table, WithoutReport(json), options, context.Cancellation);
        return stated == Precondition.Absent
            ? await TableReport.PrintAsync(context, table, replaced)
            : await TableReport.PrintAsync(context, table, replaced, rejectionReason: "its definition has changed");
    }

    /// <summary>
    /// Reads the value of <c>--definition</c>: standard input for "-", a file for "@path" or the bare path of an
    /// existing file, and otherwise the JSON text itself.
    /// </summary>
    private static async Task<byte[]> ReadDefinitionAsync(CommandContext context, string argument)
    {
        var isBarePath = File.Exists(argument) && argument is not ("-" or ['@' or '{', ..]);
        var source = isBarePath ? $"@{argument}" : argument;
        return await InputValue.ReadObjectAsync(context.Terminal, source, "the definition", context.Cancellation);
    }

    /// <summary>
    /// Whether the user has removed the sites of a shared table: the definition has none, and is output of
    /// <c>table get</c> with the revision that <c>--if-match</c> names.
    /// </summary>
    private static async Task<bool> RemovesSitesAsync(
        RaftClusterClient client,
        string table,
        byte[] json,
        Precondition condition,
        CancellationToken cancellation
    )
    {
        var definition = JsonNode.Parse(json)!.AsObject();
        var current = new ReadOptions { Consistency = Consistency.Linearizable };
        return !definition.ContainsKey("sites")
            && definition["revision"] is JsonValue member
            && member.TryGetValue<long>(out var revision)
            && revision > 0
            && condition == Precondition.AtRevision(revision)
            && await client.Tables.GetAsync(table, current, cancellation) is { Sites: not null };
    }

    /// <summary>Applies the options to the table's current definition.</summary>
    private async Task<int> ChangeAsync(
        CommandContext context,
        RaftClusterClient client,
        string table,
        WriteOptions options
    )
    {
        RefuseIdempotencyKey(context);

        // The quorum settings that the table keeps although --leaderless sets another one, such as r when only w is
        // given. The user may not expect that, and is told.
        string[] unchangedQuorums = [];
        TableDefinition Change(TableDefinition found)
        {
            var leaderless = LeaderlessChangeOf(context.Parsed);
            unchangedQuorums = [.. leaderless?.UnchangedQuorumsOf(found.Leaderless ?? new()) ?? []];
            return ApplyOptions(context.Parsed, found);
        }

        Func<TableDefinition?, Task<bool>>? mayNarrow = context.Parsed.GetValue(_columns) is { Length: > 0 } kept
            ? async found =>
            {
                await RejectRevivalAsync(context, client, table, found, kept);
                return await MayNarrowAsync(context, found, kept.Select(static column => column.Name));
            }
            : null;
        var changed = await TableChange.ApplyAsync(client, table, Change, options, mayNarrow, context.Cancellation);
        if (changed is DefineResult.Defined && unchangedQuorums.Length > 0)
        {
            await context.Terminal.Error.WriteLineAsync(
                $"raftctl: the table keeps {string.Join(", ", unchangedQuorums)}. "
                    + "To restore the defaults, add the word reset to --leaderless."
            );
        }

        return await TableReport.PrintAsync(context, table, changed, rejectionReason: "its definition has changed");
    }

    /// <summary>A request that depends on the current definition has no single key that identifies it.</summary>
    private static void RefuseIdempotencyKey(CommandContext context)
    {
        context.IdempotencyKey = null;
        if (context.Parsed.GetResult("--idempotency-key") is OptionResult { Implicit: false })
        {
            throw new ArgumentException("--idempotency-key can't protect this change: use --if-match REVISION.");
        }
    }

    /// <summary>Keeps an old script from undoing a drop. Only the node knows of drops; ensure rejects them.</summary>
    private async Task RejectRevivalAsync(
        CommandContext context,
        RaftClusterClient client,
        string table,
        TableDefinition? found,
        Column[] named
    )
    {
        if (
            found?.Columns is { } existing
            && !context.Parsed.GetValue(_yes)
            && named.ExceptBy(existing.Select(static one => one.Name), static one => one.Name).ToArray()
                is [_, ..] added
        )
        {
            var columns = new TableDefinition
            {
                Columns = [.. added.Select(static one => new Column(one.Name, ColumnType.Any) { Nullable = true })],
            };
            _ = await client.Tables.EnsureSchemaAsync(table, columns, new() { DryRun = true }, context.Cancellation);
        }
    }

    /// <summary>Names the columns that go, unless nobody can agree. Returns whether the user has agreed.</summary>
    private async Task<bool> MayNarrowAsync(CommandContext context, TableDefinition? found, IEnumerable<string?> kept)
    {
        var (asks, isAgreed) = (Asks(context), context.Parsed.GetValue(_yes));
        return (asks || isAgreed) && (await DroppedColumns.ReviewAsync(context, found, kept, asks) || isAgreed);
    }

    private bool Asks(CommandContext context) => Confirmation.CanAsk(context) && !context.Parsed.GetValue(_yes);

    /// <summary>Returns a definition with the parts replaced that the command line specifies.</summary>
    private TableDefinition ApplyOptions(ParseResult parsed, TableDefinition found) =>
        found with
        {
            Columns = parsed.GetValue(_columns) is { Length: > 0 } specified
                ? [.. specified.Select(column => WithExistingSettings(column, found))]
                : found.Columns,
            Key = parsed.GetValue(_key) ?? found.Key,
            MaxRows = parsed.GetValue(_maxRows) is { } rows ? rows.Max : found.MaxRows,
            MaxBytes = parsed.GetValue(_maxBytes) is { } bytes ? bytes.Max : found.MaxBytes,
            Leaderless = LeaderlessChangeOf(parsed)?.ApplyTo(found.Leaderless ?? new()) ?? found.Leaderless,
            Conflicts = parsed.GetValue(_conflicts) ?? found.Conflicts,
        };

    /// <summary>The value of <c>--leaderless</c>: an empty change if it has none, and null if it is omitted.</summary>
    private LeaderlessChange? LeaderlessChangeOf(ParseResult parsed) =>
        parsed.GetResult(_leaderless) is { Implicit: false }
            ? parsed.GetValue(_leaderless) ?? new LeaderlessChange()
            : null;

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
            var name in (ReadOnlySpan<string>)
                ["name", "builtIn", "revision", "created", "version", "rows", "bytes", "ensured"]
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
                    result.AddError($"{name} must be {(isSize ? Measures.SizeForm : "an integer from 0")}, or none.");
                }

                return new Limit(null);
            },
        };

    /// <summary>
    /// A limit from the command line. <c>Max</c> is null for "none", which removes a limit. An omitted option is a null
    /// <c>Limit</c> instead, which keeps it.
    /// </summary>
    private readonly record struct Limit(long? Max);
}
