using System.Collections.Immutable;
using System.CommandLine;
using System.Text.Json;
using RaftCluster.Client;
using Spectre.Console;

namespace RaftCluster.Cli;

/// <summary><c>raftctl status</c>: every member's own view, side by side.</summary>
internal static class StatusCommand
{
    /// <summary>A node that does not report its status within this time counts as unreachable.</summary>
    private static readonly TimeSpan _timeLimit = TimeSpan.FromSeconds(2);

    /// <summary>
    /// The column count of the narrowest table, which omits the addresses. They are then printed below it.
    /// </summary>
    private const int NarrowestColumnCount = 6;

    /// <summary>The headings of <c>--disk</c>, in the order of the sizes in <see cref="SizesOf"/>.</summary>
    private static readonly string[] _diskCategories =
    [
        "rows",
        "copies",
        "log",
        "spare",
        "snapshots",
        "backups",
        "aside",
        "other",
        "free",
        "total",
        "reserve",
    ];

    internal static Command Create(Terminal terminal, GlobalOptions globals)
    {
        var disk = new Option<bool>("--disk") { Description = "Also shows what each node's disk holds, by kind." };
        var command = new Command(
            "status",
            "Shows every member: role, term, positions, state hash, lag, space on its disk."
        )
        {
            disk,
        };
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var timeLimit = context.Timeout < _timeLimit ? context.Timeout : _timeLimit;
                    var status = StatusReport.Of(
                        await ViewsAsync(client, context.Nodes, timeLimit, context.Cancellation)
                    );
                    return await ShowAsync(context, status, disk);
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
            endpoints.Select(at => NodeView.QueryAsync(client, at, timeLimit, cancellation))
        );
        var known = views.Where(view => view.Status is not null).Select(view => view.Status!.Node).ToHashSet();
        var members = views.SelectMany(view => view.Status?.Members ?? []).DistinctBy(member => member.Id).ToArray();
        var others = members.Where(member =>
            member.Url is not null && !known.Contains(member.Id) && !endpoints.Contains(member.Url)
        );
        var more = await Task.WhenAll(
            others.Select(member => NodeView.QueryAsync(client, member.Url!, timeLimit, cancellation))
        );
        if (
            views.Concat(more).All(view => view.Status is null)
            && views.Select(view => view.Denied).FirstOrDefault(denied => denied is not null) is { } rejection
        )
        {
            // The nodes are reachable, and the problem is the token.
            throw rejection;
        }

        // A node that did not respond gets its name from the others' lists of members.
        var named = views
            .Concat(more)
            .Select(view =>
                view with
                {
                    Id = view.Status?.Node ?? members.FirstOrDefault(member => member.Url == view.Url)?.Id,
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

        if (backup.Upload is { } upload)
        {
            yield return $"{view.Id} is writing a backup to {backup.Folder}: {ArchiveText.Progress(upload)}.";
        }
    }

    /// <summary>Prints the report and its warnings, and returns the exit code.</summary>
    private static async Task<int> ShowAsync(CommandContext context, StatusReport report, Option<bool> disk)
    {
        if (context.Json)
        {
            await context.Terminal.Out.WriteLineAsync(
                JsonSerializer.Serialize(report.ToLine(), CliJson.Readable.StatusLine)
            );
        }
        else
        {
            var canvas = context.Terminal.Canvas;
            // Use the first of these tables that fits the terminal's width.
            var table = canvas.Fitting(
                TableOf(report),
                NarrowTableOf(report, withAddress: true),
                NarrowTableOf(report, withAddress: false)
            );
            canvas.Write(table);
            if (table.Columns.Count == NarrowestColumnCount)
            {
                report
                    .Views.ToList()
                    .ForEach(view =>
                        context.Terminal.Out.WriteLine(
                            $"{view.Id ?? "?"}: {view.Url.GetLeftPart(UriPartial.Authority)}"
                        )
                    );
            }

            // A sentence on whether the cluster uses the newest formats.
            if (report.Formats is { } formats)
            {
                await context.Terminal.Out.WriteLineAsync(formats);
            }

            foreach (var line in report.Views.SelectMany(BackupLines))
            {
                await context.Terminal.Out.WriteLineAsync(line);
            }

            if (context.Parsed.GetValue(disk))
            {
                canvas.Write(canvas.Fitting(DisksOf(report), TransposedDisksOf(report)));
            }

            foreach (var view in report.Views.Where(view => view.Status is null))
            {
                var problem = view switch
                {
                    { IsForeign: true } => "is none of these",
                    { Denied: not null } => "refuses to say",
                    _ => "is unreachable",
                };
                await context.Terminal.Error.WriteLineAsync(
                    $"raftctl: {view.Id ?? view.Url.Authority} {problem}: {view.Failure}"
                );
            }
        }

        foreach (var (id, backup) in report.Views.Select(view => (view.Id, view.Status?.Backup)))
        {
            if (backup?.Error is { } error)
            {
                await context.Terminal.Error.WriteLineAsync($"raftctl: the backups of {id} fail: {error}");
            }
        }

        foreach (var status in report.Views.Select(view => view.Status).Where(status => status?.IncompleteCopies > 0))
        {
            await context.Terminal.Error.WriteLineAsync(
                $"raftctl: the others have yet to fill {status!.Node}'s replica of {status.IncompleteCopies} of the "
                    + $"tables "
                    + "without a leader; replace no other disk before that"
            );
        }

        if (!context.Json && report.VersionSkew is { } skew)
        {
            await context.Terminal.Error.WriteLineAsync($"raftctl: {skew}");
        }

        if (report.ReplicasDiffer)
        {
            return context.Fail(
                ExitCodes.ReplicasDiffer,
                "replicas-differ",
                "nodes at the same revision have different state hashes",
                "Stop writing, keep all data folders, and rebuild the node that differs from the others."
            );
        }

        if (report.Views.All(view => view.Status is null))
        {
            return context.Fail(
                ExitCodes.Unavailable,
                "unreachable",
                "no node could be reached",
                "Start a cluster with 'raftctl up', or name its nodes with --endpoints or RAFT_ENDPOINTS."
            );
        }

        return report.Leader is not null
            ? ExitCodes.Ok
            : context.Fail(
                ExitCodes.Unavailable,
                "no-leader",
                "no reachable node leads",
                "A majority of the members must run and reach each other."
            );
    }

    private static Table TableOf(StatusReport report)
    {
        var table = new Table()
            .Border(TableBorder.Rounded)
            .AddColumns("node", "role")
            .AddNumbers("term", "commit", "applied", "revision", "lag")
            .AddColumns("state hash", "disk", "http");
        foreach (var view in report.Views)
        {
            _ = table.AddRow([
                .. Names(report, view),
                .. Figures(
                    view,
                    status => status.Term,
                    status => status.CommitIndex,
                    status => status.AppliedIndex,
                    status => status.Revision
                ),
                LagOf(report, view),
                Markup.Escape(view.Status?.StateHash ?? "-"),
                DiskOf(view.Status?.Disk),
                AddressOf(view),
            ]);
        }

        return table;
    }

    /// <summary>
    /// The most important columns, for a terminal 80 characters wide. --json and 'raftctl doctor' show the rest.
    /// </summary>
    private static Table NarrowTableOf(StatusReport report, bool withAddress)
    {
        var table = new Table()
            .Border(TableBorder.Rounded)
            .AddColumns("node", "role")
            .AddNumbers("term", "revision", "lag", "free")
            .AddColumns(withAddress ? ["http"] : []);
        foreach (var view in report.Views)
        {
            var free = view.Status?.Disk switch
            {
                null => "-",
                { Low: true } low => $"[red]{Bytes.Format(low.Free)}[/]",
                var disk => Bytes.Format(disk.Free),
            };
            string[] address = withAddress ? [AddressOf(view)] : [];
            _ = table.AddRow([
                .. Names(report, view),
                .. Figures(view, status => status.Term, status => status.Revision),
                LagOf(report, view),
                free,
                .. address,
            ]);
        }

        return table;
    }

    /// <summary>The cells "node" and "role". A state that needs attention replaces the role.</summary>
    private static string[] Names(StatusReport report, NodeView view) =>
        [
            Markup.Escape(view.Id ?? "?"),
            view.Status switch
            {
                null => view.Denied is not null ? "[red]refuses[/]" : "[red]unreachable[/]",
                var status when status.Node == report.Leader => "[green]leader[/]",
                { Rebuilding: not null } => "[yellow]rebuilding[/]",
                { IncompleteCopies: > 0 } => "[yellow]filling[/]",
                { Drained: true } => "[yellow]drained[/]",
                var status => Markup.Escape(status.Role),
            },
        ];

    private static IEnumerable<string> Figures(NodeView view, params IEnumerable<Func<ClusterStatus, long>> figures) =>
        figures.Select(figure => Numbers.Format(view.Status is { } status ? figure(status) : null));

    private static string LagOf(StatusReport report, NodeView view) =>
        view.Status is not null && report.SnapshotPercentOf(view) is { } percent
            ? $"snapshot {percent} %"
            : Numbers.Format(report.LagOf(view));

    private static string AddressOf(NodeView view) => Markup.Escape(view.Url.GetLeftPart(UriPartial.Authority));

    private static string DiskOf(DiskInfo? disk) =>
        disk switch
        {
            null => "-",
            { Low: true } => $"[red]low: {Bytes.Format(disk.Free)} free[/]",
            _ => $"{Bytes.Format(disk.Free)} free",
        };

    private static Table DisksOf(StatusReport report)
    {
        var table = new Table().Border(TableBorder.Rounded).AddColumn("disk").AddNumbers(_diskCategories);
        foreach (var (node, sizes) in SizesOf(report))
        {
            _ = table.AddRow([node, .. sizes.Select(Bytes.Format)]);
        }

        return table;
    }

    /// <summary>The disk table transposed, with a column for each node, which fits a narrow terminal.</summary>
    private static Table TransposedDisksOf(StatusReport report)
    {
        var nodes = SizesOf(report).ToList();
        var table = new Table()
            .Border(TableBorder.Rounded)
            .AddColumn("disk")
            .AddNumbers([.. nodes.Select(static each => each.Node)]);
        foreach (var (at, part) in _diskCategories.Index())
        {
            _ = table.AddRow([part, .. nodes.Select(each => Bytes.Format(each.Sizes[at]))]);
        }

        return table;
    }

    private static IEnumerable<(string Node, long[] Sizes)> SizesOf(StatusReport report)
    {
        foreach (var view in report.Views)
        {
            if (view.Status is { Disk: { } disk } status)
            {
                yield return (
                    Markup.Escape(status.Node),
                    [
                        disk.Rows,
                        disk.Copies,
                        disk.Log,
                        disk.Spare,
                        disk.Snapshots,
                        disk.Backups,
                        disk.Aside,
                        disk.Other,
                        disk.Free,
                        disk.Total,
                        disk.Reserve,
                    ]
                );
            }
        }
    }
}
