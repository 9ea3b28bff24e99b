namespace RaftCluster.Node.Consensus;

/// <summary>Says why a node may take no part in its cluster, in the same words at its start and while it runs.</summary>
internal static class ExclusionMessages
{
    /// <summary>The words for a node that can't apply what the cluster's log may hold.</summary>
    public static string TooNew(string node, int cluster, int own) =>
        $"the state version of the cluster is {cluster}, and this version of {node} applies entries up to {own}: "
        + "start the version that it ran before, or a newer one (docs/operate/upgrade.md)";

    /// <summary>The words for two nodes that are not of one history.</summary>
    public static string TwoHistories(string one, string other) =>
        $"{one} and {other} have different histories, because a majority restarted with empty folders or old "
        + "copies: to keep the older data, stop all nodes and run raftctl recover on a folder that has it; to keep the "
        + "newer, empty the older folders (docs/operate/backup.md)";

    /// <summary>The words for a leader that has no writes, or another first one, than one of its members.</summary>
    public static string LeaderLacksWrites(string leader, string member) =>
        $"{member} has committed writes that {leader} lacks. If {leader} stays the leader, "
        + TwoHistories(leader, member);

    /// <summary>The words for a node that is no member by a committed configuration.</summary>
    public static string RemovalOf(string node, ConfigurationAt committed) =>
        $"{node} was removed from the cluster: by entry {committed.Index} the members are {committed.Configuration}";
}
