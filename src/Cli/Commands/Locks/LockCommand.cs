using System.CommandLine;
using System.CommandLine.Parsing;
using System.Globalization;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary><c>raftctl lock</c>: runs a command while it holds a lock; shows and releases locks.</summary>
internal static class LockCommand
{
    internal static Command Create(Terminal terminal, GlobalOptions globals)
    {
        var name = new Argument<string>("name") { Description = "The lock's name." };
        var guard = new Option<string[]>("--guard")
        {
            Description =
                "From now on, rows with this prefix can be written only with this lock's fencing token; may be "
                + "repeated.",
            HelpName = "prefix",
            Arity = ArgumentArity.OneOrMore,
        };
        var table = new Option<string>("--guard-table")
        {
            Description = "The table of the guarded rows.",
            HelpName = "name",
            DefaultValueFactory = _ => "kv",
        };
        var command = new RunningCommand(
            "lock",
            "Runs a command while it holds a lock, releases the lock, and exits with the command's exit code.\n"
                + "\n"
                + "  raftctl lock jobs/nightly --wait 1m -- ./nightly.sh\n\n"
                + "The command gets RAFT_LOCK (the name), RAFT_FENCE (name;N) and RAFT_ENDPOINTS in its environment, "
                + "and its raftctl writes\n"
                + "carry that fencing token automatically. raftctl passes signals on to it. If the lock is lost (the "
                + "cluster could\n"
                + "not be reached for --ttl, or another client released it) the command is stopped: SIGTERM, then "
                + "SIGKILL after --grace.\n"
                + "Everything that the command started is stopped with it, also by SIGINT, SIGTERM and SIGQUIT, and "
                + "when\n"
                + "raftctl is killed. Only a process that has left its parent and dropped RAFT_HOLD is not found.\n\n"
                + "Additional exit codes: 75 another owner holds the lock and the wait timed out, 76 the lock was "
                + "lost, 127 the command can't be started.",
            "raftctl lock NAME -- COMMAND"
        )
        {
            name,
            guard,
            table,
            Status(terminal, globals),
            Release(terminal, globals),
        };
        // This adds the options that all commands which hold a lock share, such as --ttl and --wait.
        var holdOptions = new HoldOptionsOf(command);
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var options = holdOptions.From(context.Parsed) with
                    {
                        Guard =
                        [
                            .. (context.Parsed.GetValue(guard) ?? []).Select(prefix => new LockGuard(
                                context.Parsed.GetRequiredValue(table),
                                prefix
                            )),
                        ],
                    };
                    // Warn about the guards if needed, wait for the lock, and run the command while it is held.
                    await ScopeAdvice.OfGuardsAsync(context, client, options.Guard);
                    var held = await LockWait.RunAsync(
                        context,
                        client,
                        waitCancellation =>
                            client.Locks.AcquireAsync(context.Parsed.GetRequiredValue(name), options, waitCancellation)
                    );
                    return await HeldRun.RunAsync(
                        context,
                        new Hold(What: "lock", held.Fence, held.ReleaseAsync, () => held.TimeLeft, held.Lost)
                        {
                            Owner = held.Owner,
                            Lease = held.Lease,
                        },
                        holdOptions
                    );
                }
            )
        );
        return command;
    }

    /// <summary>
    /// Whether the command line is <c>lock list</c>. A lock may also be named "list", but a command to run then follows
    /// it.
    /// </summary>
    internal static bool MeansList(ParseResult parsed) =>
        parsed.CommandResult is { Command: RunningCommand { Name: "lock" }, Tokens: [{ Value: "list" }] }
        && parsed.Tokens.All(word => word.Type != TokenType.DoubleDash);

    /// <summary>Rewrites <c>lock list</c> to <c>lock status</c>, which lists all locks when it gets no name.</summary>
    internal static string[] ForList(string[] words)
    {
        var at = Array.IndexOf(words, "list", Array.IndexOf(words, "lock"));
        return [.. words[..at], "status", .. words[(at + 1)..]];
    }

    private static Command Status(Terminal terminal, GlobalOptions globals)
    {
        var name = new Argument<string?>("name")
        {
            Description = "The lock's name. Default: all locks that are held or that guard rows.",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var command = new Command(
            "status",
            "Shows the holder of a lock and its queue; exit code 1 if it is not held.\n\n"
                + "Without a name, as 'raftctl lock list', it lists the locks: one per line, with name, fence, "
                + "owner, since when, and how many\n"
                + "wait; NDJSON with --json."
        )
        {
            name,
        };
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    if (context.Parsed.GetValue(name) is not { } lockName)
                    {
                        return await ListAsync(context, client);
                    }

                    var status = await client.Locks.GetAsync(lockName, cancellation: context.Cancellation);
                    var isHeld = status?.Owner is not null;
                    if (context.Json)
                    {
                        await context.PrintJsonAsync(new LockLine(lockName, isHeld, status), CliJson.Readable.LockLine);
                        return isHeld ? ExitCodes.Ok : ExitCodes.NotFound;
                    }

                    await terminal.Out.WriteLineAsync(
                        isHeld
                            ? $"held by '{RowText.Escaped(status!.Owner!)}', "
                                + $"fence {new Fence(lockName, status.Fence)}{Since(status.Since)}"
                            : "free"
                    );
                    foreach (var guard in status?.Guard ?? [])
                    {
                        await terminal.Out.WriteLineAsync($"guards {guard.Table} '{RowText.Escaped(guard.Prefix)}'");
                    }

                    foreach (var waiter in status?.Waiters ?? [])
                    {
                        await terminal.Out.WriteLineAsync(
                            $"'{RowText.Escaped(waiter.Owner)}' waits{Since(waiter.Since)}"
                        );
                    }

                    return isHeld ? ExitCodes.Ok : ExitCodes.NotFound;
                }
            )
        );
        return command;
    }

    private static async Task<int> ListAsync(CommandContext context, RaftClusterClient client)
    {
        // "locks" names what is listed, and the rest are the headings. ">" marks a column of numbers.
        var list = new ListOutput(context, "locks", "lock", ">fence", "owner", "since", "queue");
        await foreach (var found in client.Locks.ListAsync(cancellation: context.Cancellation))
        {
            if (context.Json)
            {
                await context.PrintJsonAsync(found, CliJson.Readable.ListedLock);
                continue;
            }

            list.Add([
                RowText.Escaped(found.Name),
                found.Fence.ToString(CultureInfo.InvariantCulture),
                found.Owner is { } owner ? RowText.Escaped(owner) : "-",
                found.Since?.ToString("yyyy-MM-dd'T'HH:mm:ss'Z'", CultureInfo.InvariantCulture) ?? "-",
                string.Create(CultureInfo.InvariantCulture, $"{found.Waiting} waiting"),
            ]);
        }

        list.End();
        return ExitCodes.Ok;
    }

    private static Command Release(Terminal terminal, GlobalOptions globals)
    {
        var name = new Argument<string>("name") { Description = "The lock's name." };
        var owner = new Option<string?>("--owner")
        {
            Description = "Releases the lock if this owner holds it, or removes this owner from the queue.",
            HelpName = "name",
        };
        var fence = new Option<long?>("--fence")
        {
            Description = "Releases the lock only if this is the fencing token of its holder.",
            HelpName = "number",
        };
        var force = new Option<bool>("--force") { Description = "Releases the lock, regardless of its holder." };
        var drop = new Option<bool>("--drop-guard")
        {
            Description =
                "Also removes the lock's guards, so that the guarded rows can be written without its fencing token.",
        };
        var command = new Command(
            "release",
            "Releases a lock. The next in the queue gets it. Exit code 1 if it was not held as specified."
        )
        {
            name,
            owner,
            fence,
            force,
            drop,
        };
        command.Validators.Add(result =>
        {
            var selectorCount =
                (result.Given(owner) is null ? 0 : 1)
                + (result.Given(fence) is null ? 0 : 1)
                + (result.Given(force) ? 1 : 0);
            if (selectorCount != 1)
            {
                result.AddError("Specify which holder to release: --owner, --fence or --force.");
            }
        });
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var lockName = context.Parsed.GetRequiredValue(name);
                    var release = new LockRelease
                    {
                        Owner = context.Parsed.GetValue(owner),
                        Fence = context.Parsed.GetValue(fence),
                        Force = context.Parsed.GetValue(force),
                        DropGuard = context.Parsed.GetValue(drop),
                    };
                    var released = await client.Locks.ReleaseAsync(lockName, release, context.Cancellation);
                    if (context.Json)
                    {
                        await context.PrintJsonAsync(new ReleaseLine(lockName, released), CliJson.Readable.ReleaseLine);
                        return released ? ExitCodes.Ok : ExitCodes.NotFound;
                    }

                    if (!released)
                    {
                        return context.Fail(
                            ExitCodes.NotFound,
                            "not-held",
                            $"the lock '{lockName}' is not held, or not with the specified owner or fence"
                        );
                    }

                    await terminal.Out.WriteLineAsync("released");
                    return ExitCodes.Ok;
                }
            )
        );
        return command;
    }

    private static string Since(DateTimeOffset? since) =>
        since is { } at ? string.Create(CultureInfo.InvariantCulture, $", since {at:yyyy-MM-dd'T'HH:mm:ss'Z'}") : "";
}
