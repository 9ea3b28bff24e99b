#if CHAOS
namespace RaftCluster.StateMachine;

/// <summary>The names of deliberate bugs in replication, which the simulations of consensus catch.</summary>
public static class ReplicationMutants
{
    /// <summary>A reply confirms the reads that began after its request was sent.</summary>
    public const string ConfirmByStaleReply = "confirm-by-stale-reply";

    /// <summary>A reply acknowledges all entries that were sent, not only those of its request.</summary>
    public const string CommitByStaleReply = "commit-by-stale-reply";

    /// <summary>The reply to a heartbeat acknowledges the entries that the heartbeat has passed.</summary>
    public const string CommitByHeartbeat = "commit-by-heartbeat";

    /// <summary>The replies of a member that has lost its term count.</summary>
    public const string CountUnknownTerm = "count-unknown-term";

    /// <summary>A request that got no response keeps its place in the window.</summary>
    public const string ForgetLostAppend = "forget-lost-append";

    /// <summary>All of them.</summary>
    public static readonly IReadOnlyList<string> All =
    [
        ConfirmByStaleReply,
        CommitByStaleReply,
        CommitByHeartbeat,
        CountUnknownTerm,
        ForgetLostAppend,
    ];
}
#endif
