using System.Collections.Immutable;
using System.CommandLine;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary><c>raftctl status</c>: every member's own view, side by side.</summary>
internal static class StatusCommand
{
    /// <summary>
    /// The column count of the narrowest table, which omits the addresses. They are then printed below it.
    /// </summary>
    private const int NarrowestColumnCount = 6;

    internal static Command Create(Terminal terminal, GlobalOptions globals)
    {
        var disk = new Option<bool>("--disk") { Description = "Also shows what each node's disk holds, by kind." };
        var wide = new Option<bool>("--wide") { Description = "Also shows each node's Raft indexes and state hash." };
        var command = new Command(
            "status",
            "Shows how many voters work, and each member's role, revision, lag and free disk space."
        )
        {
            wide,
            disk,
        };
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var status = StatusReport.Of(
                        await ViewsAsync(client, context.Nodes, context.QueryTimeout, context.Cancellation)
                    );
                    var redundancy = await RedundancyQuery.AskAsync(context, client, status.Views);
                    return await ShowAsync(context, status with { Redundancy = redundancy }, wide, disk);
                }
            )
        );
        return command;
    }

    /// <summary>Queries the given endpoints, and then the other members that they report.</summary>
    internal static async Task<ImmutableArray<NodeView>> ViewsAsync(
        RaftClusterClient client,
        ImmutableArray<Uri> endpoints,
        TimeSpan timeLimit,
        CancellationToken cancellation
    )
    {
        var views = await Task.WhenAll(
            endpoints.Select(endpoint => NodeView.QueryAsync(client, endpoint, timeLimit, cancellation))
        );
        var responded = views.Where(view => view.Status is not null).Select(view => view.Status!.Node).ToHashSet();
        var members = views.SelectMany(view => view.Status?.Members ?? []).DistinctBy(member => member.Id).ToArray();
        var unasked = members.Where(member =>
            member.Url is not null && !responded.Contains(member.Id) && !endpoints.Contains(member.Url)
        );
        var memberViews = await Task.WhenAll(
            unasked.Select(member => NodeView.QueryAsync(client, member.Url!, timeLimit, cancellation))
        );
        NodeView[] all = [.. views, .. memberViews];
        var rejection = views.Select(view => view.Denied).FirstOrDefault(denied => denied is not null);
        if (rejection is not null && all.All(view => view.Status is null))
        {
            // The nodes are reachable, and the problem is the token.
            throw rejection;
        }

        // A node that did not respond gets its name from the others' lists of members.
        var named = all.Select(view =>
            view with
            {
                Id = view.Status?.Node ?? members.FirstOrDefault(member => member.Url == view.Url)?.Id,
                IsReplica = members.Any(member =>
                    member.Replica && (view.Id is null ? member.Url == view.Url : member.Id == view.Id)
                ),
            }
        );

        // A foreign node is one of another cluster. Two endpoints may lead to the same node; it is shown once.
        return
        [
            .. NodeView
                .MarkForeignNodes([.. named])
                .DistinctBy(view => view.Id ?? view.Url.AbsoluteUri)
                .OrderBy(view => view.Id, StringComparer.Ordinal),
        ];
    }

    private static IEnumerable<string> BackupLines(NodeView view)
    {
        if (view.Status?.Backup is not { } backup)
        {
            yield break;
        }

        if (ArchiveText.Lag(backup) is { } lag)
        {
            yield return $"The archive of {view.Id} {lag}.";
        }

        if (ArchiveText.LeaderlessAge(backup) is { } age)
        {
            yield return $"The archive of {view.Id} {age}.";
        }

        if (backup.Upload is { } upload)
        {
            yield return $"{view.Id} is writing a backup to {backup.Folder}: {ArchiveText.Progress(upload)}.";
        }
    }

    /// <summary>Prints the report and its warnings, and returns the exit code.</summary>
    private static async Task<int> ShowAsync(
        CommandContext context,
        StatusReport report,
        Option<bool> wide,
        Option<bool> disk
    )
    {
        if (context.Json)
        {
            await context.PrintJsonAsync(report.ToLine(), CliJson.Readable.StatusLine);
        }
        else
        {
            // The hashes show which node differs.
            var isWide = context.Parsed.GetValue(wide) || report.ReplicasDiffer;
            await PrintTablesAsync(context.Terminal, report, isWide, showsDisks: context.Parsed.GetValue(disk));
            await WarnOfMissingNodesAsync(context.Terminal, report);
        }

        await WarnAsync(context, report);
        if (!context.Json && report.NeedsAttention)
        {
            await context.Terminal.Error.WriteLineAsync(
                $"Run 'raftctl doctor', which says what to do. {context.ContextReminder}".TrimEnd()
            );
        }

        return ExitCodeOf(context, report);
    }

    private static async Task PrintTablesAsync(Terminal terminal, StatusReport report, bool isWide, bool showsDisks)
    {
        if (report.Summary is { } summary)
        {
            await terminal.Out.WriteLineAsync(summary);
        }

        var canvas = terminal.Canvas;
        var table = isWide
            ? canvas.Fitting(StatusTables.Full(report))
            : canvas.Fitting(
                StatusTables.Narrow(report, withAddress: true),
                StatusTables.Narrow(report, withAddress: false)
            );
        canvas.Write(table);
        if (table.Columns.Count == NarrowestColumnCount)
        {
            foreach (var view in report.Views)
            {
                terminal.Out.WriteLine($"{view.Id ?? "?"}: {view.Url.GetLeftPart(UriPartial.Authority)}");
            }
        }

        if (UpgradeState.Of(report.Views) is { } upgrade)
        {
            await terminal.Out.WriteLineAsync(upgrade.Summary);
        }

        foreach (var line in report.Views.SelectMany(BackupLines))
        {
            await terminal.Out.WriteLineAsync(line);
        }

        if (showsDisks)
        {
            canvas.Write(canvas.Fitting(StatusTables.Disks(report), StatusTables.TransposedDisks(report)));
        }
    }

    /// <summary>Says why a node has given no status, for each such node.</summary>
    private static async Task WarnOfMissingNodesAsync(Terminal terminal, StatusReport report)
    {
        foreach (var view in report.Views.Where(view => view.Status is null))
        {
            var problem = view switch
            {
                { IsForeign: true } => "is not a member of this cluster",
                { Denied: not null } => "denied the status request",
                { IsReplica: true } => "is a read replica, and unreachable",
                _ => "is unreachable",
            };
            await terminal.Error.WriteLineAsync($"raftctl: {view.Id ?? view.Url.Authority} {problem}: {view.Failure}");
        }
    }

    /// <summary>Warns of sick disks, failing backups, incomplete replicas, and nodes of different versions.</summary>
    private static async Task WarnAsync(CommandContext context, StatusReport report)
    {
        foreach (var view in report.Views.Where(view => !context.Json && view.Status?.DiskProblem is not null))
        {
            await context.Terminal.Error.WriteLineAsync($"raftctl: {view.Id}: {view.Status!.DiskProblem}");
        }

        foreach (var view in report.Views.Where(view => !context.Json && view.Status?.AddressProblem is not null))
        {
            await context.Terminal.Error.WriteLineAsync($"raftctl: {view.Id}: {view.Status!.AddressProblem}");
        }

        foreach (var (id, backup) in report.Views.Select(view => (view.Id, view.Status?.Backup)))
        {
            if (backup?.Error is { } error)
            {
                await context.Terminal.Error.WriteLineAsync($"raftctl: the backups of {id} fail: {error}");
            }

            if (backup?.RemovalError is { } removal)
            {
                await context.Terminal.Error.WriteLineAsync($"raftctl: {id} can't remove old backups: {removal}");
            }
        }

        if (!context.Json)
        {
            await RedundancyQuery.WarnAsync(context, report.Redundancy);
        }

        // Of all problems of the redundancy, --json warns only of this one.
        var statuses = report.Views.Select(view => view.Status);
        foreach (var status in statuses.Where(status => context.Json && status?.IncompleteCopies > 0))
        {
            await context.Terminal.Error.WriteLineAsync(
                $"raftctl: {status!.Node}'s replica of {status.IncompleteCopies} of the leaderless tables is "
                    + "still being copied from the other nodes; do not replace another disk until that is complete"
            );
        }

        if (!context.Json && report.VersionSkew is { } skew)
        {
            await context.Terminal.Error.WriteLineAsync($"raftctl: {skew}");
        }
    }

    /// <summary>Reports the worst problem as the command's failure, and returns the exit code.</summary>
    private static int ExitCodeOf(CommandContext context, StatusReport report)
    {
        if (report.ReplicasDiffer)
        {
            return context.Fail(
                ExitCodes.ReplicasDiffer,
                "replicas-differ",
                "nodes at the same revision have different state hashes",
                "Stop writing, keep all data directories, and rebuild the node that differs from the others."
            );
        }

        if (report.Views.All(view => view.Status is null))
        {
            return context.Fail(
                ExitCodes.Unavailable,
                "unreachable",
                "no node could be reached",
                NodeView.UnreachableHint(report.Views)
            );
        }

        if (report.Views.Any(view => view.Id == report.Leader && view.DiskFailure is not null))
        {
            return context.Fail(
                ExitCodes.Unavailable,
                "no-leader",
                $"{report.Leader} leads, but its disk is stalled, so nothing can be written",
                "See docs/runbooks/RaftClusterDiskStalled.md."
            );
        }

        return report.Leader is not null
            ? ExitCodes.Ok
            : context.Fail(
                ExitCodes.Unavailable,
                "no-leader",
                "no reachable node is the leader",
                "A majority of the members must run and reach each other. A new cluster needs all of them."
            );
    }
}
