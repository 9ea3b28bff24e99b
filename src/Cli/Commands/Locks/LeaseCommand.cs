using System.CommandLine;
using System.Globalization;

namespace RaftCluster.Cli;

/// <summary><c>raftctl lease</c>: grants, lists, renews and revokes leases.</summary>
internal static class LeaseCommand
{
    internal static Command Create(Terminal terminal, GlobalOptions globals) =>
        new(
            "lease",
            "Grants, lists, shows, keeps alive and revokes leases. When a lease expires, its rows are deleted.\n\n"
                + "  id=$(raftctl lease grant 30s); raftctl put services/web/1 10.0.0.7:80 --lease $id"
        )
        {
            Grant(terminal, globals),
            List(terminal, globals),
            Get(terminal, globals),
            KeepAlive(terminal, globals),
            Revoke(terminal, globals),
        };

    private static Command Grant(Terminal terminal, GlobalOptions globals)
    {
        var ttl = new Argument<TimeSpan>("ttl")
        {
            Description = "How long the lease lasts after its last renewal, such as 30s.",
            CustomParser = Durations.Parse,
        };
        var owner = new Option<string?>("--owner")
        {
            Description = "The owner's name, for display.",
            HelpName = "name",
        };
        var command = new Command("grant", "Grants a lease and prints its id.") { ttl, owner };
        var write = new WriteOptionsOf(command, conditions: false);
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var grant = await client.Leases.GrantAsync(
                        context.Parsed.GetRequiredValue(ttl),
                        context.Parsed.GetValue(owner),
                        write.From(context),
                        context.Cancellation
                    );
                    await context.PrintAsync(
                        new LeaseLine(
                            grant.Id,
                            Found: true,
                            grant.TimeToLive.TotalMilliseconds,
                            Replayed: grant.Replayed ? true : null
                        ),
                        CliJson.Readable.LeaseLine,
                        grant.Id.ToString(CultureInfo.InvariantCulture)
                    );
                    return ExitCodes.Ok;
                }
            )
        );
        return command;
    }

    private static Command List(Terminal terminal, GlobalOptions globals)
    {
        var command = new Command(
            "list",
            "Lists the leases: one per line, with id, time left, time to live and owner; NDJSON with --json."
        );
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var leases = await client
                        .Leases.ListAsync(context.Cancellation)
                        .OrderBy(static lease => lease.Id)
                        .ToListAsync(context.Cancellation);
                    // A heading that starts with > marks a column of numbers.
                    var list = new ListOutput(context, "leases", ">id", ">left", ">ttl", "owner");
                    foreach (var lease in leases)
                    {
                        string[] cells =
                        [
                            lease.Id.ToString(CultureInfo.InvariantCulture),
                            Durations.Short(lease.Remaining),
                            Durations.Typed(lease.TimeToLive),
                            lease.Owner is { } owner ? RowText.Escaped(owner) : "-",
                        ];
                        if (context.Json)
                        {
                            var line = new LeaseLine(
                                lease.Id,
                                Found: true,
                                lease.TimeToLive.TotalMilliseconds,
                                lease.Remaining.TotalMilliseconds,
                                lease.Owner
                            );
                            await context.PrintJsonAsync(line, CliJson.Readable.LeaseLine);
                        }
                        else
                        {
                            list.Add(cells);
                        }
                    }

                    list.End();
                    return ExitCodes.Ok;
                }
            )
        );
        return command;
    }

    private static Command Get(Terminal terminal, GlobalOptions globals)
    {
        var id = Id();
        var command = new Command("get", "Shows a lease: the time that is left, and its rows, one per line.") { id };
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var lease = await client.Leases.GetAsync(context.Parsed.GetRequiredValue(id), context.Cancellation);
                    if (lease is null)
                    {
                        return await AbsentAsync(context, context.Parsed.GetRequiredValue(id));
                    }

                    if (context.Json)
                    {
                        var line = new LeaseLine(
                            lease.Id,
                            Found: true,
                            lease.TimeToLive.TotalMilliseconds,
                            lease.Remaining?.TotalMilliseconds,
                            lease.Owner,
                            [.. lease.Rows.Select(LeaseRowLine.Of)]
                        );
                        await context.PrintJsonAsync(line, CliJson.Readable.LeaseLine);
                        return ExitCodes.Ok;
                    }

                    var left = lease.Remaining is { } remaining
                        ? string.Create(CultureInfo.InvariantCulture, $"{remaining.TotalSeconds:0.0}s")
                        : "?";
                    await terminal.Out.WriteLineAsync(
                        string.Create(
                            CultureInfo.InvariantCulture,
                            $"lease {lease.Id}: {left} left of "
                                + $"{lease.TimeToLive.TotalSeconds:0.###}s"
                                + $"{(lease.Owner is null ? "" : $", of '{RowText.Escaped(lease.Owner)}'")}"
                        )
                    );
                    var list = new ListOutput(context, "rows", "table", "key");
                    foreach (var row in lease.Rows)
                    {
                        list.Add([row.Table, RowText.Escaped(row.Key)]);
                    }

                    list.End();
                    return ExitCodes.Ok;
                }
            )
        );
        return command;
    }

    private static Command KeepAlive(Terminal terminal, GlobalOptions globals)
    {
        var id = Id();
        var once = new Option<bool>("--once") { Description = "Renews the lease once, and exits." };
        var command = new Command(
            "keep-alive",
            "Keeps a lease alive until interrupted; exits with code 1 when the lease is gone."
        )
        {
            id,
            once,
        };
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var lease = context.Parsed.GetRequiredValue(id);
                    if (
                        await client.Leases.GetAsync(lease, context.Cancellation) is not { } status
                        || !await client.Leases.KeepAliveAsync(lease, context.Cancellation)
                    )
                    {
                        return await AbsentAsync(context, lease);
                    }

                    try
                    {
                        while (!context.Parsed.GetValue(once))
                        {
                            // Renew three times in each TTL, so that one slow renewal does not lose the lease.
                            await context.DelayAsync(status.TimeToLive / 3);
                            if (!await client.Leases.KeepAliveAsync(lease, context.Cancellation))
                            {
                                return await AbsentAsync(context, lease);
                            }
                        }
                    }
                    catch (OperationCanceledException)
                    {
                        // An interrupt is the normal way to end this command.
                    }

                    return ExitCodes.Ok;
                }
            )
        );
        return command;
    }

    private static Command Revoke(Terminal terminal, GlobalOptions globals)
    {
        var id = Id();
        var command = new Command("revoke", "Revokes a lease and deletes all its rows, in one transaction.") { id };
        var write = new WriteOptionsOf(command, conditions: false);
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var lease = context.Parsed.GetRequiredValue(id);
                    if (!await client.Leases.RevokeAsync(lease, write.From(context), context.Cancellation))
                    {
                        return await AbsentAsync(context, lease);
                    }

                    await context.PrintAsync(new LeaseLine(lease, Found: true), CliJson.Readable.LeaseLine, "revoked");
                    return ExitCodes.Ok;
                }
            )
        );
        return command;
    }

    private static Argument<long> Id() =>
        new("id")
        {
            Description = "The lease's id.",
            CustomParser = result =>
            {
                var text = result.Tokens[0].Value;
                if (!long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var id) || id < 1)
                {
                    result.AddError($"'{text}' is not a lease id: it must be a positive integer.");
                }

                return id;
            },
        };

    private static async Task<int> AbsentAsync(CommandContext context, long id)
    {
        if (!context.Json)
        {
            return context.Fail(
                ExitCodes.NotFound,
                "not-found",
                string.Create(CultureInfo.InvariantCulture, $"there is no lease {id}")
            );
        }

        await context.PrintJsonAsync(new LeaseLine(id, Found: false), CliJson.Readable.LeaseLine);
        return ExitCodes.NotFound;
    }
}
