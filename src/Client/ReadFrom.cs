namespace RaftCluster.Client;

/// <summary>
/// Which nodes serve a client's gets, lists, counts and feeds. Each <see cref="Consistency"/> holds at any node, so
/// this changes only latency and load. While no such node is ready, the client reads as it does without the option.
/// </summary>
public enum ReadFrom
{
    /// <summary>The leader, whatever the consistency.</summary>
    Leader,

    /// <summary>
    /// The ready nodes whose round trip is within 15 ms of the quickest. The client finds members that are not among
    /// its endpoints, unless <see cref="RaftClusterOptions.FollowLeader"/> is off or its token may not list them.
    /// </summary>
    Nearest,

    /// <summary>All ready nodes of <see cref="RaftClusterOptions.Endpoints"/>, near or far.</summary>
    Listed,
}
