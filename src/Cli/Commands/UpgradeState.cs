using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>How far an upgrade is, by the state version, which determines the formats that a cluster uses.</summary>
/// <param name="Used">The cluster's state version.</param>
/// <param name="Nodes">The status of each node that has responded.</param>
/// <param name="Down">The members that have not, and that <c>upgrade finish</c> would wait for.</param>
internal sealed record UpgradeState(int Used, ClusterStatus[] Nodes, string?[] Down)
{
    /// <summary>The lowest state version at which this release's nodes take writes.</summary>
    internal const int Floor = 10;

    internal bool IsBelowFloor => Used < Floor;

    /// <summary>Whether nothing but <c>upgrade finish</c> is left to do, once all members run.</summary>
    internal bool IsUnfinished => Used < Newest && Below(Newest) is [];

    internal string Summary =>
        this switch
        {
            { IsBelowFloor: true } => $"the cluster has state version {Used}, but this release needs at least {Floor}",
            _ when Used >= Newest => $"state version {Used}: the newest formats",
            { IsUnfinished: true, Down: [] } =>
                $"state version {Used} of {Newest}: a rollback is possible until 'raftctl upgrade finish'",
            _ => $"state version {Used} of {Newest}: held back by "
                + string.Join(", ", Below(Newest).Concat(Down.Select(id => $"{id} (down)"))),
        };

    /// <summary>What to do about a state version that is below the floor, or not the newest.</summary>
    internal string Advice =>
        (IsBelowFloor, Below(Floor)) switch
        {
            (false, _) => "Run 'raftctl upgrade finish' when you no longer need to roll back to the previous release.",
            (true, _) when Below(Floor + 1) is [] =>
                "Start a majority of the voters on this release. Their leader raises the state version by itself.",
            (true, []) => "Run 'raftctl upgrade finish' first.",
            (true, var older) => $"The version is held back by {string.Join(", ", older)}. On 0.8.0, restart without "
                + "--state-version, and run 'raftctl upgrade finish'. An earlier release can't be rolled to this one: "
                + "stop all nodes and start them with this release, or first upgrade to 0.8.0 with its raftctl.",
        };

    private int Newest => Nodes.Max(status => status.OwnStateVersion) ?? Used;

    /// <summary>Returns null if no node reports the state version, or the cluster has yet to get its first.</summary>
    internal static UpgradeState? Of(IEnumerable<NodeView> views)
    {
        var nodes = views.Select(view => view.Status).OfType<ClusterStatus>().ToArray();
        if (
            nodes.Max(status => status.StateVersion) is not { } used
            || nodes.All(static one => one.CommitIndex == 0 && one.Revision == 0)
        )
        {
            return null;
        }

        // A learner need not respond if it has reported the newest version to the leader.
        var newest = nodes.Max(status => status.OwnStateVersion);
        var excused =
            StatusReport.LeaderOf(nodes)?.Members.Where(one => one.Role == "learner" && one.StateVersion >= newest)
            ?? [];
        var down = views.Where(view =>
            view is { Status: null, IsReplica: false } && excused.All(one => one.Id != view.Id)
        );
        return new(used, nodes, [.. down.Select(view => view.Id)]);
    }

    /// <summary>The nodes that can't apply a state version.</summary>
    private string[] Below(int version) =>
        [.. Nodes.Where(status => (status.OwnStateVersion ?? 0) < version).Select(status => status.Node)];
}
