using RaftCluster.Client;
using Spectre.Console;

namespace RaftCluster.Cli;

/// <summary>
/// The tables of <c>raftctl status</c>, with one row for each node, in several widths for the command to choose from.
/// A node whose <c>Status</c> is null has not reported one, and shows dashes.
/// </summary>
internal static class StatusTables
{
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

    internal static Table Full(StatusReport report)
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
    /// The most important columns, for a terminal 80 characters wide. --wide and --json show the rest.
    /// </summary>
    internal static Table Narrow(StatusReport report, bool withAddress)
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
                { Low: true } low => $"[red]low: {Bytes.Format(low.Free)}[/]",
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
                _ when view.DiskFailure is not null => "[red]stalled[/]",
                var status when status.Node == report.Leader => "[green]leader[/]",
                { Role: "leader" } => "[yellow]deposed[/]",
                { Rebuilding: not null } => "[yellow]rebuilding[/]",
                { IncompleteCopies: > 0 } => "[yellow]filling[/]",
                { Drained: true } => "[yellow]drained[/]",
                _ when view.IsReplica => "replica",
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

    internal static Table Disks(StatusReport report)
    {
        var table = new Table().Border(TableBorder.Rounded).AddColumn("disk").AddNumbers(_diskCategories);
        foreach (var (node, sizes) in SizesOf(report))
        {
            _ = table.AddRow([node, .. sizes.Select(Bytes.Format)]);
        }

        return table;
    }

    /// <summary>The disk table transposed, with a column for each node, which fits a narrow terminal.</summary>
    internal static Table TransposedDisks(StatusReport report)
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
