using System.CommandLine;
using System.CommandLine.Parsing;
using System.Text.Json;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// <c>raftctl row add</c>, <c>add-element</c>, <c>remove-element</c> and <c>touch</c>: changes of one row.
/// </summary>
internal static class RowChangeCommands
{
    internal static Command Add(Terminal terminal, GlobalOptions globals)
    {
        var column = new Argument<string>("column")
        {
            Description = "A number column. In a leaderless table, it must have the merge rule sum.",
        };
        var by = new Argument<decimal>("by")
        {
            Description = "The amount, such as 1 or -0.5.",
            CustomParser = AddCommand.Number,
        };
        var command = new Command(
            "add",
            "Adds to a number column of a row, and prints the sum. A retry never adds twice."
        );
        return Complete(
            terminal,
            globals,
            command,
            [column, by],
            parsed => RowChange.Add(parsed.GetRequiredValue(column), parsed.GetValue(by)),
            withLeader: (context, client, row, options) =>
                AddCommand.AddAsync(
                    context,
                    client,
                    row,
                    context.Parsed.GetValue(by),
                    context.Parsed.GetRequiredValue(column),
                    options with
                    {
                        Fences = WriteOptionsOf.AmbientFences(context),
                    }
                )
        );
    }

    internal static Command AddElement(Terminal terminal, GlobalOptions globals) =>
        OfElement(
            terminal,
            globals,
            new("add-element", "Adds an element to a set column of a row in a leaderless table."),
            RowChange.AddElement
        );

    internal static Command RemoveElement(Terminal terminal, GlobalOptions globals) =>
        OfElement(
            terminal,
            globals,
            new("remove-element", "Removes an element from a set column of a row in a leaderless table."),
            RowChange.RemoveElement
        );

    internal static Command Touch(Terminal terminal, GlobalOptions globals) =>
        Complete(
            terminal,
            globals,
            new("touch", "Resets the expiry of a row in any table, including kv, without changing its value."),
            [],
            change: null
        );

    /// <summary>The option for a row's time to live, which may be <c>never</c>.</summary>
    internal static Option<TimeSpan?> Ttl() =>
        new("--ttl")
        {
            Description =
                "The row expires after this time, such as 30s. 'never' removes the expiry in 'row touch', and "
                + "overrides the default of a leaderless table.",
            HelpName = "time",
            CustomParser = ParseTtl,
        };

    private static TimeSpan? ParseTtl(ArgumentResult result) =>
        result.Tokens is [var only] && only.Value.Equals("never", StringComparison.OrdinalIgnoreCase)
            ? Timeout.InfiniteTimeSpan
            : Durations.ParseAge(result);

    private static Command OfElement(
        Terminal terminal,
        GlobalOptions globals,
        Command command,
        Func<string, JsonElement, RowChange> change
    )
    {
        var column = new Argument<string>("column") { Description = "A column that is merged as a set." };
        var element = new Argument<string>("element") { Description = "The element: JSON, or else a string." };
        return Complete(
            terminal,
            globals,
            command,
            [column, element],
            parsed => change(parsed.GetRequiredValue(column), Read(parsed.GetRequiredValue(element)))
        );
    }

    private static async Task<bool> IsLeaderlessAsync(RaftClusterClient client, string table, CancellationToken token)
    {
        try
        {
            var local = new ReadOptions { Consistency = Consistency.Local };
            return await client.Tables.GetAsync(table, local, token) is { Leaderless: not null };
        }
        catch (RaftClusterException rejected) when (rejected.Code == "forbidden")
        {
            return false;
        }
    }

    private static JsonElement Read(string element)
    {
        try
        {
            return JsonElement.Parse(element);
        }
        catch (JsonException)
        {
            return JsonElement.Parse($"\"{JsonEncodedText.Encode(element)}\"");
        }
    }

    /// <summary>
    /// Adds the arguments, options and action that all these commands share. A null <paramref name="change"/> only
    /// resets the row's expiry. A <see cref="RowChange"/> works only in a table without a leader, so
    /// <paramref name="withLeader"/> has the same effect in any table, and can be retried where there is a leader.
    /// </summary>
    private static Command Complete(
        Terminal terminal,
        GlobalOptions globals,
        Command command,
        Argument[] arguments,
        Func<ParseResult, RowChange>? change,
        Func<CommandContext, RaftClusterClient, RowAddress, WriteOptions, Task<int>>? withLeader = null
    )
    {
        var table = RowCommand.TableName();
        var key = RowCommand.Key();
        var ttl = Ttl();
        foreach (var argument in (Argument[])[table, key, .. arguments])
        {
            command.Add(argument);
        }

        var idempotency = new IdempotencyKeyOption();
        command.Add(ttl);
        command.Add(idempotency);
        var quorum = new QuorumOptionsOf(command, writes: true);
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var rows = client.Table(context.Parsed.GetRequiredValue(table));
                    var name = context.Parsed.GetRequiredValue(key);
                    var options = quorum.ApplyTo(
                        idempotency.ApplyTo(new WriteOptions { TimeToLive = context.Parsed.GetValue(ttl) }, context),
                        context.Parsed
                    );

                    // Only the request for a table with a leader can be retried after a broken connection.
                    if (
                        withLeader is not null
                        && options is { TimeToLive: null, W: null, Sloppy: null }
                        && !await IsLeaderlessAsync(client, rows.Name, context.Cancellation)
                    )
                    {
                        return await withLeader(context, client, rows[name], options);
                    }

                    // A RowChange is sent without a key. That is harmless for a set, but a sum would count twice.
                    if (withLeader is not null && context.Parsed.GetValue(idempotency) is not null)
                    {
                        throw new ArgumentException(
                            "--idempotency-key can't protect an addition in a leaderless table, which stores no "
                                + "keys. Nothing was sent. Omit the option, and read the row before you retry."
                        );
                    }

                    context.IdempotencyKey = change is null ? context.IdempotencyKey : null;

                    var result = await (
                        change is null
                            ? rows.TouchAsync(name, options: options, cancellation: context.Cancellation)
                            : rows.ChangeAsync(name, [change(context.Parsed)], options, context.Cancellation)
                    );

                    // Only an applied "add" has a sum, which is printed. Any other result is reported like that of a
                    // put.
                    if (result is not PutResult.Written { Sums: [var sum] } written)
                    {
                        return await WriteReport.PutAsync(
                            context,
                            name,
                            options,
                            result,
                            change is null ? "touched" : "changed"
                        );
                    }

                    context.Outcome = Outcome.Applied;
                    await context.PrintAsync(
                        new AddLine(name, sum, written.Revision, written.Version),
                        CliJson.Readable.AddLine,
                        sum.GetRawText()
                    );
                    return ExitCodes.Ok;
                }
            )
        );
        return command;
    }
}
