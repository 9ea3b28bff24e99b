#if CHAOS
namespace RaftCluster.StateMachine;

/// <summary>
/// The mutants of shared tables: deliberate bugs that the chaos harness enables by name, to show that its checks detect
/// them (see <see cref="Mutant"/>). Each summary describes the wrong behaviour. A site is one of the clusters that
/// share a table, and an origin is an id under which it numbers its writes.
/// </summary>
public static class SiteMutants
{
    /// <summary>A site forwards another site's write as a new write of its own.</summary>
    public const string ForwardAsOwn = "forward-as-own";

    /// <summary>A write claims to have seen all that other sites wrote before it.</summary>
    public const string ClaimSeenAll = "claim-to-have-seen-all";

    /// <summary>
    /// A write is stamped with its log entry's time, even if the version that it replaces has a later time.
    /// </summary>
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

    /// <summary>A sum column takes the latest value, instead of adding up concurrent changes.</summary>
    public const string SumAsValue = "sum-as-a-value";

    /// <summary>A restored site stamps its writes with the id that it had.</summary>
    public const string KeepOldId = "keep-the-old-site-id";

    /// <summary>A site never sends a record back to the site from which it came.</summary>
    public const string NoEcho = "send-no-echo";

    /// <summary>The version vectors of rows keep the origins that are no longer used.</summary>
    public const string KeepEndedOrigins = "keep-ended-origins";

    /// <summary>A restarted site writes under its usual origin before it has caught up with the others.</summary>
    public const string NoSpareOrigin = "take-no-spare-origin";

    /// <summary>A site merges although another run of it has claimed its unsent writes.</summary>
    public const string OverlookStrandedWrites = "overlook-stranded-writes";

    /// <summary>A position counts by its revision alone, whatever its timeline.</summary>
    public const string TrustLostPositions = "trust-lost-positions";

    /// <summary>The ids of events do not depend on timelines.</summary>
    public const string RepeatEventIds = "repeat-event-ids";

    /// <summary>A read does not wait for what its session has seen at other sites.</summary>
    public const string ReadWithoutSites = "read-without-other-sites";

    /// <summary>A write does not wait for what its session has seen at other sites.</summary>
    public const string WriteWithoutSites = "write-without-other-sites";

    /// <summary>A read returns the session token that it was sent.</summary>
    public const string TokenOmitsReads = "token-omits-reads";

    public static readonly IReadOnlyList<string> All =
    [
        ReadWithoutSites,
        WriteWithoutSites,
        TokenOmitsReads,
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
        NoEcho,
        KeepEndedOrigins,
        NoSpareOrigin,
        OverlookStrandedWrites,
        TrustLostPositions,
        RepeatEventIds,
    ];
}
#endif
