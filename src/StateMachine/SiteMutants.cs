#if CHAOS
namespace RaftCluster.StateMachine;

/// <summary>The mutants of shared tables: see <see cref="Mutant"/>.</summary>
public static class SiteMutants
{
    /// <summary>A site forwards another site's write as a new write of its own.</summary>
    public const string ForwardAsOwn = "forward-as-own";

    /// <summary>A write claims to have seen all that other sites wrote before it.</summary>
    public const string ClaimSeenAll = "claim-to-have-seen-all";

    /// <summary>A write has the time of its entry, also when it replaces a later one.</summary>
    public const string TimeWithoutStep = "time-without-step";

    /// <summary>Tombstones are forgotten before the other sites have them.</summary>
    public const string ForgetDeletesEarly = "forget-deletes-early";

    /// <summary>Versions that lose are not kept.</summary>
    public const string DropLoser = "drop-the-loser";

    /// <summary>A link that failed resumes at the other site's newest revision.</summary>
    public const string IgnorePosition = "ignore-the-position";

    /// <summary>Each row of a transaction arrives in a revision of its own.</summary>
    public const string SplitTransaction = "split-a-transaction";

    /// <summary>Of two versions with the same time, the one that was here first stays.</summary>
    public const string TiesByArrival = "break-ties-by-arrival";

    /// <summary>The latest value of a sum wins.</summary>
    public const string SumAsValue = "sum-as-a-value";

    /// <summary>A restored site stamps its writes with the id that it had.</summary>
    public const string KeepOldId = "keep-the-old-site-id";

    /// <summary>All of them.</summary>
    public static readonly IReadOnlyList<string> All =
    [
        ForwardAsOwn,
        ClaimSeenAll,
        TimeWithoutStep,
        ForgetDeletesEarly,
        DropLoser,
        IgnorePosition,
        SplitTransaction,
        TiesByArrival,
        SumAsValue,
        KeepOldId,
    ];
}
#endif
