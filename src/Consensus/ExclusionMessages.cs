using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus;

/// <summary>
/// The messages that explain why a node can't take part in its cluster. They are the same at startup and at run time.
/// </summary>
internal static class ExclusionMessages
{
    /// <summary>The message for a node that can't apply what the cluster's log may hold.</summary>
    public static string TooNew(string node, int cluster, int local) =>
        $"the state version of the cluster is {cluster}, but the version that {node} runs supports only state "
        + $"versions up to {local}: start the version that it ran before, or a newer one (docs/operate/upgrade.md)";

    /// <summary>The message for a peer that can't apply the entries of the floor.</summary>
    public static string TooOld(string node, int version) =>
        $"{node} supports only state version {version}, and this release needs {EntryFormats.Floor}: stop all nodes "
        + "and start them on this release, or first upgrade all of them to 0.8.0, without --state-version "
        + "(docs/operate/upgrade.md)";

    /// <summary>The message for a node that would join a cluster below the floor.</summary>
    public static string ClusterTooOld(int version) =>
        $"the cluster has state version {version}, and this release needs {EntryFormats.Floor}: run 'raftctl upgrade "
        + "finish' if all its nodes run 0.8.0, and otherwise upgrade it first (docs/operate/upgrade.md)";

    /// <summary>The message for a node whose data is below the floor.</summary>
    public static string BelowFloor(int version) =>
        $"the cluster has state version {version}, and this release takes no write below {EntryFormats.Floor}. A "
        + "leader of this release raises it by itself: start this release on a majority of the voters. If the leader "
        + "runs 0.8.0, run 'raftctl upgrade finish' (docs/operate/upgrade.md)";

    /// <summary>The message for a second process with a member's name.</summary>
    public static string Duplicate(Member member) =>
        $"another process is already running as {member.Id} at {member.Peer}: to move the member, stop that process "
        + "first; to make a separate cluster from a copy, run 'raftctl recover' on the copy (docs/operate/members.md)";

    public static string NotAnotherMember(string caller) => $"{caller} is not another member of this cluster";

    public static string Forked(string one, string other) =>
        $"{one} and {other} disagree about the members. If this lasts, one of them follows a copy of the cluster: "
        + "stop the copies, and let each original that has followed them join again with an empty data directory "
        + "(docs/operate/members.md)";

    /// <summary>The message for a former only voter, whose cluster has grown since its directory was copied.</summary>
    public static string OldCopy(string node, string member) =>
        $"the data directory of {node} is an old copy: it has {node} as the only voter, but {member} is in a later "
        + "list of members. Move the directory aside, and start this node with an empty one and --join "
        + "(docs/operate/members.md)";

    public static string Unconfirmed(string caller) =>
        $"this node rejects {caller}, which may be a clone: no known member confirms its address. If you have added or "
        + $"moved {caller}, restart this node with the current --members or --join (docs/operate/members.md)";

    public static string AllowMove =>
        "If the running voters that keep their addresses are not a majority, restart all voters with the current "
        + "--members (docs/operate/members.md)";

    public static string TwoHistories(string one, string other) =>
        $"{one} and {other} have different histories, because nodes restarted with empty data directories or old "
        + "copies. If the older cluster still has a leader, stop only the newer one's nodes. Otherwise, to keep the "
        + "older data, stop all nodes and run raftctl recover on a directory that has it; to keep the newer, move the "
        + "older directories aside (docs/operate/backup.md)";

    /// <summary>
    /// The message for a leader that has no writes, or a different first write than one of its members.
    /// </summary>
    public static string LeaderLacksWrites(string leader, string member) =>
        $"{member} has committed writes that {leader} lacks. If {leader} stays the leader, "
        + TwoHistories(leader, member);

    /// <summary>The message for a node that a committed configuration has removed.</summary>
    public static string RemovalOf(string node, ConfigurationAt committed) =>
        $"{node} was removed from the cluster: as of entry {committed.Index} the members are {committed.Configuration}";
}
