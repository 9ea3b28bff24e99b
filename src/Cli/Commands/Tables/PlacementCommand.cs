using System.CommandLine;
using System.Globalization;
using RaftCluster.Client;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>
/// The commands for placed tables, whose partitions are each stored on only some members.
/// <c>raftctl table placement</c> and <c>table holders</c> show where the rows are, and <c>raftctl placement</c> pauses
/// and resumes the moves of partitions between members.
/// </summary>
internal static class PlacementCommand
{
    private static readonly TimeSpan _pollInterval = TimeSpan.FromMilliseconds(300);
    private static readonly TimeSpan _reportInterval = TimeSpan.FromSeconds(5);

    internal static Command Create(Terminal terminal, GlobalOptions globals) =>
        new("placement", "Pauses and resumes the moves of partitions, in all sharded tables.")
        {
            Switch(terminal, globals, "pause", "Starts no new moves. Running moves still finish.", isPaused: true),
            Switch(terminal, globals, "resume", "Lets partitions move again, also after a recovery.", isPaused: false),
        };

    internal static Command Show(Terminal terminal, GlobalOptions globals)
    {
        var name = Name();
        var wait = new Option<bool>("--wait")
        {
            Description =
                "Waits until nothing is left to move. It fails when moves are paused, or after a specified --timeout.",
        };
        var command = new Command("placement", "Shows which members store the partitions of a sharded table.")
        {
            name,
            wait,
        };
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var table = context.Parsed.GetRequiredValue(name);
                    var waits = context.Parsed.GetValue(wait);
                    var placement = await client.Tables.GetPlacementAsync(table, context.Cancellation);
                    placement = waits ? await WaitUntilSettledAsync(context, client, placement) : placement;
                    await ShowAsync(context, placement);
                    return waits && !placement.Settled ? ExitCodes.Unavailable : ExitCodes.Ok;
                }
            )
        );
        return command;
    }

    internal static Command Holders(Terminal terminal, GlobalOptions globals)
    {
        var name = Name();
        var key = new Argument<string>("key") { Description = "The row's key." };
        var command = new Command("holders", "Shows which members hold a key of a sharded table.") { name, key };
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var found = await client.Tables.GetHoldersAsync(
                        context.Parsed.GetRequiredValue(name),
                        context.Parsed.GetRequiredValue(key),
                        context.Cancellation
                    );
                    await context.PrintAsync(
                        found,
                        CliJson.Readable.RowHolders,
                        string.Create(
                            CultureInfo.InvariantCulture,
                            $"partition {found.Partition}: {string.Join(", ", found.Holders)}"
                        )
                            + (found.Next.Count > 0 ? $"; moves to {string.Join(", ", found.Next)}" : "")
                            + (found.StandIns.Count > 0 ? $"; stand-ins {string.Join(", ", found.StandIns)}" : "")
                    );
                    return ExitCodes.Ok;
                }
            )
        );
        return command;
    }

    private static Command Switch(
        Terminal terminal,
        GlobalOptions globals,
        string name,
        string description,
        bool isPaused
    )
    {
        var command = new Command(name, description);
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    await (
                        isPaused
                            ? client.Tables.PauseMovesAsync(context.Cancellation)
                            : client.Tables.ResumeMovesAsync(context.Cancellation)
                    );
                    var (json, text) = isPaused
                        ? ("""{"paused":true}""", "moves are paused")
                        : ("""{"paused":false}""", "moves go on");
                    await terminal.Out.WriteLineAsync(context.Json ? json : text);
                    return ExitCodes.Ok;
                }
            )
        );
        return command;
    }

    private static async Task<TablePlacement> WaitUntilSettledAsync(
        CommandContext context,
        RaftClusterClient client,
        TablePlacement placement
    )
    {
        var terminal = context.Terminal;
        var time = context.Terminal.Time;
        var poller = new Poller(context, _pollInterval, context.TimeoutOr(TimeSpan.MaxValue));
        var reportedAt = time.GetTimestamp();
        var progress = new ProgressLine(terminal);
        var warned = new HashSet<string>();
        // Progress is measured against the most partitions that were left to move. Starting at 1 avoids a division by
        // 0.
        var peakUnsettled = 1;
        try
        {
            // Wait until all moves are done, or the rest are paused. The default timeout does not apply.
            while (placement is not ({ Settled: true } or { Paused: true, Moving: 0 }) && !poller.HasExpired)
            {
                var moving = placement.Moving;
                var waiting = placement.Waiting;
                peakUnsettled = Math.Max(peakUnsettled, moving + waiting);
                var percent = 100 * (peakUnsettled - moving - waiting) / peakUnsettled;
                progress.Show(seconds =>
                    $"{percent, 3} %, {moving, 4} partitions move, {waiting, 4} wait, {(long)seconds} s"
                );
                if (time.GetElapsedTime(reportedAt) > _reportInterval && !context.Json)
                {
                    reportedAt = time.GetTimestamp();
                    await ReportProgressAsync(terminal, progress, placement, warned);
                }

                _ = await poller.NextAsync();
                placement = await client.Tables.GetPlacementAsync(placement.Table, context.Cancellation);
            }

            return placement;
        }
        finally
        {
            progress.End();
        }
    }

    /// <summary>
    /// Reports progress while waiting. A log gets a status line. A terminal already shows that, and gets each warning
    /// once.
    /// </summary>
    private static async Task ReportProgressAsync(
        Terminal terminal,
        ProgressLine progress,
        TablePlacement placement,
        HashSet<string> warned
    )
    {
        if (!terminal.IsInteractive)
        {
            await terminal.Error.WriteLineAsync(string.Join("; ", [Summary(placement), .. placement.Warnings]));
        }
        else if (placement.Warnings.FirstOrDefault(warned.Add) is { } warning)
        {
            // Add is true only for a warning that was not shown yet.
            progress.End();
            await terminal.Error.WriteLineAsync($"raftctl: {warning}");
        }
    }

    private static async Task ShowAsync(CommandContext context, TablePlacement placement)
    {
        if (context.Json)
        {
            await context.PrintJsonAsync(placement, CliJson.Readable.TablePlacement);
            return;
        }

        // A heading that starts with > is that of a right-aligned column of numbers.
        var list = new ListOutput(context, "members", "member", "zone", ">weight", ">partitions", ">incoming");
        foreach (var member in placement.Members)
        {
            list.Add([
                member.Node,
                member.Zone,
                Numbers.Format(member.Weight),
                Numbers.Format(member.Partitions),
                Numbers.Format(member.Incoming),
            ]);
        }

        list.End();
        await context.Terminal.Out.WriteLineAsync(Summary(placement));
        foreach (var warning in placement.Warnings)
        {
            await context.Terminal.Error.WriteLineAsync($"raftctl: {warning}");
        }
    }

    private static string Summary(TablePlacement placement) =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"{placement.Table}: n = {placement.N}, {Plural.Of(placement.Partitions, "partition")}, "
        )
        + (
            placement.Settled
                ? "settled"
                : string.Create(CultureInfo.InvariantCulture, $"{placement.Moving} move, {placement.Waiting} wait")
        )
        + (placement.Paused ? "; moves are paused" : "");

    private static Argument<string> Name() => new("name") { Description = "The table's name." };
}
