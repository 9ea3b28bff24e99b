using System.Globalization;
using Spectre.Console;

namespace RaftCluster.Cli.Up;

internal static class NodeTable
{
    internal static Table Of(ClusterLayout layout, IReadOnlyList<NodeState> nodes)
    {
        var table = new Table()
            .Border(TableBorder.Rounded)
            .AddColumn("node")
            .AddNumbers("pid")
            .AddColumn("role")
            .AddNumbers("term", "revision", "lag")
            .AddColumn("http")
            .AddNumbers("uptime");

        // The highest commit index and term of any node. A node's lag is how many entries it has yet to apply to reach
        // that index.
        var commit = nodes.Select(node => node.Status?.CommitIndex ?? 0).DefaultIfEmpty().Max();
        var term = nodes.Select(node => node.Status?.Term ?? 0).DefaultIfEmpty().Max();
        foreach (var nodeLayout in layout.Nodes)
        {
            var node = nodes.FirstOrDefault(seen => seen.Layout.Id == nodeLayout.Id);
            _ = table.AddRow(Cells(nodeLayout, node, commit, term));
        }

        return table;
    }

    private static string[] Cells(NodeLayout nodeLayout, NodeState? node, long commit, long term)
    {
        var status = node?.Status;
        return
        [
            Markup.Escape(nodeLayout.Id),
            node is { Phase: Phase.Running } ? Numbers.Format(node.Pid) : "-",
            Role(node, term),
            Numbers.Format(status?.Term),
            Numbers.Format(status?.Revision),
            Numbers.Format(status is null ? null : Math.Max(0, commit - status.AppliedIndex)),
            Markup.Escape(nodeLayout.Http.GetLeftPart(UriPartial.Authority)),
            Uptime(node),
        ];
    }

    private static string Role(NodeState? node, long term) =>
        node switch
        {
            null => "[yellow]starting[/]",
            { Phase: Phase.Restarting } => "[red]restarting[/]",
            { Phase: Phase.Down } => "[red]down[/]",
            { Status: null, HasResponded: false } => "[yellow]starting[/]",
            { Status: null } => "[red]silent[/]",
            // Only the leader of the newest term is green: a deposed one may still report that it leads.
            { Status: { Role: "leader" } status } when status.Term == term => "[green]leader[/]",
            { Layout.IsReplica: true } => node.Ready ? "replica" : "[yellow]replica[/]",
            { Status: var status, Ready: true } => Markup.Escape(status.Role),
            { Status: var status } => $"[yellow]{Markup.Escape(status.Role)}[/]",
        };

    private static string Uptime(NodeState? node)
    {
        if (node is not { Phase: Phase.Running })
        {
            return "-";
        }

        var uptime = Durations.Short(node.Uptime);
        return node.Restarts == 0
            ? uptime
            : string.Create(CultureInfo.InvariantCulture, $"{uptime} (restart {node.Restarts})");
    }
}
