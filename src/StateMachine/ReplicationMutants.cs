#if CHAOS
namespace RaftCluster.StateMachine;

/// <summary>
/// The mutants of Raft's replication and leadership transfer: deliberate bugs that the simulations of consensus enable
/// by name, and must detect. Each summary describes the wrong behaviour. A reply is a follower's response to an append
/// request of the leader.
/// </summary>
public static class ReplicationMutants
{
    /// <summary>A reply confirms the reads that began after its request was sent.</summary>
    public const string ConfirmByStaleReply = "confirm-by-stale-reply";

    /// <summary>A follower's term confirms its read, although it and the leader are not a majority.</summary>
    public const string ConfirmByAnyPair = "confirm-by-any-pair";

    /// <summary>A node that has lost its disk confirms the leader by its term, before it has caught up.</summary>
    public const string ConfirmWhileRebuilt = "confirm-while-rebuilt";

    /// <summary>A reply acknowledges all entries that were sent, not only those of its request.</summary>
    public const string CommitByStaleReply = "commit-by-stale-reply";

    /// <summary>The reply to a heartbeat acknowledges the entries that the heartbeat has passed.</summary>
    public const string CommitByHeartbeat = "commit-by-heartbeat";

    /// <summary>The leader counts the replies of a member that has lost its stored term.</summary>
    public const string CountUnknownTerm = "count-unknown-term";

    /// <summary>A request that got no response keeps its place in the window.</summary>
    public const string ForgetLostAppend = "forget-lost-append";

    /// <summary>A node that lost its disk leads as the only voter of an old list, before it has caught up.</summary>
    public const string LeadAloneWhileNew = "lead-alone-while-new";

    /// <summary>A leader hands over to a voter of the same priority.</summary>
    public const string HandOverToEqual = "hand-over-to-equal";

    /// <summary>A leader hands over to a voter whose disk is low.</summary>
    public const string HandOverToLowDisk = "hand-over-to-low-disk";

    /// <summary>A leader hands over to a voter that can't reach another one.</summary>
    public const string HandOverToCutOff = "hand-over-to-cut-off";

    /// <summary>A leader whose disk is low keeps the lead.</summary>
    public const string LeadWithLowDisk = "lead-with-low-disk";

    /// <summary>A node whose disk is stalled keeps its role and its clients.</summary>
    public const string ServeWhileStalled = "serve-while-stalled";

    /// <summary>A node withdraws although the others' disks are stalled too.</summary>
    public const string StallUncompared = "stall-uncompared";

    /// <summary>A leader steps down when all disks hang.</summary>
    public const string ResignWithAllHung = "resign-with-all-hung";

    /// <summary>A leader whose disk is slow keeps the lead.</summary>
    public const string LeadWithSlowDisk = "lead-with-slow-disk";

    /// <summary>A disk counts as slow although the others are as slow.</summary>
    public const string SlowUncompared = "slow-uncompared";

    /// <summary>A priority brings the leadership back to a slow disk.</summary>
    public const string SkipProbation = "skip-probation";

    /// <summary>The mutants in a node's judgement of its disk.</summary>
    public static readonly IReadOnlyList<string> OfDisks =
    [
        ServeWhileStalled,
        StallUncompared,
        ResignWithAllHung,
        LeadWithSlowDisk,
        SlowUncompared,
        SkipProbation,
    ];

    /// <summary>The mutants in the choice of the next leader.</summary>
    public static readonly IReadOnlyList<string> OfPriorities =
    [
        HandOverToEqual,
        HandOverToLowDisk,
        HandOverToCutOff,
        LeadWithLowDisk,
    ];

    /// <summary>The mutants in a follower's request for a read index.</summary>
    public static readonly IReadOnlyList<string> OfReads = [ConfirmByAnyPair, ConfirmWhileRebuilt];

    /// <summary>The mutants in the handling of append requests and their replies.</summary>
    public static readonly IReadOnlyList<string> OfAppends =
    [
        ConfirmByStaleReply,
        CommitByStaleReply,
        CommitByHeartbeat,
        CountUnknownTerm,
        ForgetLostAppend,
    ];
}
#endif
