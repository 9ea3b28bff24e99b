using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>How far an upgrade is, by the state version, which determines the formats that a cluster uses.</summary>
/// <param name="Used">The cluster's state version.</param>
/// <param name="Nodes">The status of each node that has responded.</param>
/// <param name="Down">The voters that have not.</param>
internal sealed record UpgradeState(int Used, ClusterStatus[] Nodes, string?[] Down)
{
    /// <summary>The lowest state version at which this release's nodes take writes.</summary>
    internal const int Floor = 10;

    internal bool IsBelowFloor => Used < Floor;

    /// <summary>Whether nothing but <c>upgrade finish</c> is left to do, once all voters run.</summary>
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
            (true, []) => "Run 'raftctl upgrade finish' first.",
            (true, var older) => $"A rolling upgrade is not possible, because of {string.Join(", ", older)}. Stop all "
                + "nodes, and start them with this release. Or first upgrade to 0.8.0 with the raftctl of 0.8.0, "
                + "and finish that upgrade.",
        };

    private int Newest => Nodes.Max(status => status.OwnStateVersion) ?? Used;

    /// <summary>Returns null if no node reports the state version.</summary>
    internal static UpgradeState? Of(IEnumerable<NodeView> views)
    {
        var nodes = views.Select(view => view.Status).OfType<ClusterStatus>().ToArray();
        var learners = nodes.SelectMany(status => status.Members).Where(member => member.Role == "learner");
        var down = views.Where(view =>
            view is { Status: null, IsReplica: false } && learners.All(one => one.Id != view.Id)
        );
        return nodes.Max(status => status.StateVersion) is { } used
            ? new(used, nodes, [.. down.Select(view => view.Id)])
            : null;
    }

    /// <summary>The nodes that can't apply a state version.</summary>
    private string[] Below(int version) =>
        [.. Nodes.Where(status => (status.OwnStateVersion ?? 0) < version).Select(status => status.Node)];
}
