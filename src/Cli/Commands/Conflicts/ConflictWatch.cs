using System.CommandLine;
using System.Text.Json;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// <c>raftctl conflict watch</c>: prints open conflicts as they appear, or runs a program to resolve them.
/// </summary>
internal static class ConflictWatch
{
    internal static Command Create(Terminal terminal, GlobalOptions globals)
    {
        var table = new Argument<string>("table") { Description = "The table." };
        var exec = new Option<string?>("--exec")
        {
            Description = "Runs this command in the shell for each open conflict, under the lock 'conflicts/TABLE'.",
            HelpName = "command",
        };
        var every = new Option<TimeSpan>("--every")
        {
            Description = "The polling interval.",
            HelpName = "time",
            CustomParser = Durations.Parse,
            DefaultValueFactory = _ => TimeSpan.FromSeconds(1),
        };
        var prefix = new Option<string?>("--prefix")
        {
            Description = "Only rows with this key prefix. The lock is then 'conflicts/TABLE/PREFIX'.",
        };
        var once = new Option<bool>("--once") { Description = "Checks once and exits." };
        var command = new Command(
            "watch",
            "Prints each open conflict of a table once, as 'conflict list' does, until interrupted.\n\n"
                + "  raftctl conflict watch orders --exec ./decide\n\n"
                + "The command gets the row on standard input, as 'conflict list --json' prints it, "
                + "and its address in RAFT_TABLE and RAFT_KEY.\n"
                + "It prints what the row becomes: a JSON object, or null to remove it. "
                + "If it prints nothing, or fails, the conflict stays open\n"
                + "until the row changes. If several processes watch a table, one decides at a time, "
                + "and the next takes over when it exits."
        )
        {
            table,
            prefix,
            exec,
            every,
            once,
        };
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var watched = new Rows(
                        context.Parsed.GetRequiredValue(table),
                        context.Parsed.GetValue(prefix) ?? ""
                    );
                    var pause = context.Parsed.GetValue(once) ? (TimeSpan?)null : context.Parsed.GetValue(every);
                    try
                    {
                        if (context.Parsed.GetValue(exec) is not { } program)
                        {
                            await FollowAsync(
                                context,
                                client,
                                watched,
                                pause,
                                (row, _) => ShowAsync(context, row),
                                context.Cancellation
                            );
                            return ExitCodes.Ok;
                        }

                        return await DecideAsync(context, client, watched, program, pause);
                    }
                    catch (OperationCanceledException) when (context.Cancellation.IsCancellationRequested)
                    {
                        // An interrupt is the normal way to end this command.
                        return ExitCodes.Ok;
                    }
                }
            )
        );
        return command;
    }

    /// <summary>
    /// Runs the program for each open conflict. It holds a lock meanwhile, so that only one watcher decides.
    /// </summary>
    private static async Task<int> DecideAsync(
        CommandContext context,
        RaftClusterClient client,
        Rows rows,
        string program,
        TimeSpan? pause
    )
    {
        var name = rows.Prefix.Length == 0 ? $"conflicts/{rows.Table}" : $"conflicts/{rows.Table}/{rows.Prefix}";
        await using var held = await LockWait.RunAsync(
            context,
            client,
            waitCancellation => client.Locks.AcquireAsync(name, cancellation: waitCancellation)
        );
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(context.Cancellation, held.Lost);
        var decider = new Decider(context, client, rows.Table, program);
        try
        {
            await FollowAsync(context, client, rows, pause, decider.DecideAsync, stop.Token);
            return decider.HasFailed ? ExitCodes.Rejected : ExitCodes.Ok;
        }
        catch (OperationCanceledException)
            when (held.Lost.IsCancellationRequested && !context.Cancellation.IsCancellationRequested)
        {
            return context.Fail(
                ExitCodes.LockLost,
                "lock-lost",
                $"the lock '{held.Name}' was lost: another process may be resolving the conflicts now"
            );
        }
    }

    /// <summary>
    /// Polls for open conflicts, and calls <paramref name="handle"/> once for each, and again when its row changes.
    /// With a null <paramref name="pause"/> it polls only once.
    /// </summary>
    private static async Task FollowAsync(
        CommandContext context,
        RaftClusterClient client,
        Rows rows,
        TimeSpan? pause,
        Func<RowConflict, CancellationToken, Task> handle,
        CancellationToken stop
    )
    {
        // Maps each handled row's key to its context, which changes whenever the row's versions change.
        var known = new Dictionary<string, string>(StringComparer.Ordinal);
        while (true)
        {
            var open = new HashSet<string>(StringComparer.Ordinal);
            await foreach (var row in client.Conflicts.ListWithPrefixAsync(rows.Table, rows.Prefix, cancellation: stop))
            {
                // A listed row is not open if it has only lost versions, and so nothing to resolve.
                if (row.IsOpen && open.Add(row.Key) && known.GetValueOrDefault(row.Key) != row.Context)
                {
                    known[row.Key] = row.Context;
                    await handle(row, stop);
                }
            }

            foreach (var gone in known.Keys.Where(key => !open.Contains(key)).ToList())
            {
                known.Remove(gone);
            }

            // The reader is gone when the output's pipe was closed, as by head.
            if (pause is not { } time || context.Terminal.IsReaderGone())
            {
                return;
            }

            await Task.Delay(time, context.Terminal.Time, stop);
        }
    }

    private static async Task ShowAsync(CommandContext context, RowConflict row)
    {
        foreach (
            var line in context.Json
                ? [JsonSerializer.Serialize(row, CliJson.Readable.RowConflict)]
                : row.Versions.Select(version =>
                    $"{RowText.Escaped(row.Key)}\t{ConflictCommand.FormatVersion(version)}"
                )
        )
        {
            await context.Terminal.Out.WriteLineAsync(line);
        }

        await context.Terminal.Out.FlushAsync(context.Cancellation);
    }

    private sealed record Rows(string Table, string Prefix);
}
