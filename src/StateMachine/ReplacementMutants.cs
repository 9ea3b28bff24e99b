#if CHAOS
namespace RaftCluster.StateMachine;

/// <summary>Deliberate bugs in the replacement of dead voters, which the simulation of consensus must detect.</summary>
public static class ReplacementMutants
{
    /// <summary>A voter is replaced as soon as it misses a heartbeat.</summary>
    public const string ReplaceEarly = "replace-early";

    /// <summary>A dead voter is removed although nobody takes its place.</summary>
    public const string RemoveWithoutSuccessor = "remove-without-successor";

    /// <summary>A spare gets a vote although no voter leaves.</summary>
    public const string PromoteSpare = "promote-spare";

    /// <summary>A spare succeeds a voter before it has caught up.</summary>
    public const string PromoteBehind = "promote-behind";

    /// <summary>A learner succeeds a voter whatever its promotion is.</summary>
    public const string IgnorePromotion = "ignore-promotion";

    /// <summary>A second replacement starts before the first has ended.</summary>
    public const string ReplaceTogether = "replace-together";

    /// <summary>The log does not record which voter is being replaced.</summary>
    public const string ForgetOutgoing = "forget-outgoing";

    /// <summary>A dead voter is removed with the last copy of a leaderless row.</summary>
    public const string GiveUpLastCopy = "give-up-last-copy";

    public static readonly IReadOnlyList<string> All =
    [
        ReplaceEarly,
        RemoveWithoutSuccessor,
        PromoteSpare,
        PromoteBehind,
        IgnorePromotion,
        ReplaceTogether,
        ForgetOutgoing,
        GiveUpLastCopy,
    ];
}
#endif
