#if CHAOS
namespace RaftCluster.StateMachine;

/// <summary>
/// A mutant is a deliberate bug that the chaos harness enables, to show that its checks would detect it. Mutants exist
/// only in the Chaos build configuration. Each constant names one, and its summary describes the bug.
/// </summary>
public static class Mutant
{
    /// <summary>Writes are acknowledged before they are synced, and synced when there is time.</summary>
    public const string AcknowledgeBeforeFlush = "acknowledge-before-flush";

    /// <summary>Linearizable reads are served from the local replica without waiting.</summary>
    public const string ReadWithoutBarrier = "read-without-barrier";

    /// <summary>The clocks of read replicas and learners count toward cluster time.</summary>
    public const string CountReplicaClocks = "count-replica-clocks";

    /// <summary>The leader accepts a forwarded write whose token was checked against outdated rows.</summary>
    public const string TrustStaleTokens = "trust-stale-tokens";

    /// <summary>A follower overlooks its forwarded writes in the log, and sends them to the next leader too.</summary>
    public const string ResendCommitted = "resend-committed-write";

    public const string IgnoreFence = "ignore-fence";

    /// <summary>A unique index lets a second row take a value.</summary>
    public const string IgnoreUnique = "ignore-unique";

    /// <summary>The outcome of a request is forgotten after two seconds, as if a snapshot had left it out.</summary>
    public const string ForgetKeys = "forget-idempotency-keys";

    /// <summary>
    /// A follower that needs a snapshot counts as fully caught up, both in the library and in the majority rules that
    /// would otherwise correct it.
    /// </summary>
    public const string CountSnapshot = "count-snapshot-as-acknowledgement";

    /// <summary>A caller gets the outcome of the entry that replaced its own.</summary>
    public const string StaleContext = "take-stale-context";

    /// <summary>Of the change feed, every 97th revision is left out.</summary>
    public const string SkipChange = "skip-change-in-feed";

    /// <summary>Two entries in a row share a request id.</summary>
    public const string ShareRequestId = "share-request-id";

    /// <summary>A node that starts has forgotten its newest term and vote.</summary>
    public const string ForgetVote = "restore-without-newest-vote";

    /// <summary>
    /// A duplicate append request overwrites its entries and truncates all later ones, even if committed. Superseded
    /// connections are still read, so that such stale requests can arrive.
    /// </summary>
    public const string TruncateOnRepeat = "truncate-on-stale-request";

    /// <summary>A disk error is ignored.</summary>
    public const string ServeAfterDiskError = "serve-after-disk-error";

    /// <summary>An entry is applied at the time of the node's own clock.</summary>
    public const string ApplyWithLocalClock = "apply-with-local-clock";

    /// <summary>
    /// A write to a table without a leader is stamped with the local clock, ignoring the replicas' stamps.
    /// </summary>
    public const string StampWithoutAsking = "stamp-without-asking";

    /// <summary>A read of a table without a leader does not repair replicas that differ.</summary>
    public const string ReadWithoutWriteBack = "read-without-write-back";

    /// <summary>A replica of a table without a leader that lost its disk serves reads at once.</summary>
    public const string IncompleteCopyResponses = "incomplete-copy-answers";

    /// <summary>
    /// A replica of a table without a leader that did not respond counts as having the write on disk.
    /// </summary>
    public const string HintsCountAsDisks = "hints-count-as-disks";

    /// <summary>A replica that lost its disk continues to stamp with the id of that disk.</summary>
    public const string OriginOutlivesStore = "origin-outlives-store";

    /// <summary>A replica accepts a record that was read before tombstones were forgotten.</summary>
    public const string AcceptFrameFromThePast = "accept-frame-from-the-past";

    /// <summary>Tombstones are forgotten although a member does not respond.</summary>
    public const string ForgetWhileAway = "forget-deletes-while-away";

    /// <summary>The saved progress of a subscription has an event as delivered once its push has begun.</summary>
    public const string ProgressBeforeResponse = "progress-before-answer";

    /// <summary>A new leader forgets the claims of workers.</summary>
    public const string ForgetClaims = "forget-claims";

    /// <summary>A subscription moves past an event whose attempt failed.</summary>
    public const string PassFailedEvent = "pass-failed-event";

    /// <summary>A restore to a revision takes the progress of subscriptions from the end of the increment.</summary>
    public const string RestoreLaterProgress = "restore-later-progress";

    /// <summary>A change counts for the site of the row's newest version, even if another one has arrived.</summary>
    public const string NameNewestSite = "name-the-newest-site";

    /// <summary>A change that only removes a version may count for this site.</summary>
    public const string NameOwnSiteForRemoval = "name-own-site-for-removal";

    /// <summary>Applying an entry that contains this very name throws, after its transactions have run.</summary>
    public const string ThrowWhileApplying = "throw-while-applying";

    /// <summary>The same, by a broken invariant.</summary>
    public const string AssertWhileApplying = "assert-while-applying";

    public static readonly IReadOnlyList<string> All =
    [
        .. SiteMutants.All,
        .. DocumentMutants.All,
        .. LeaseMutants.All,
        .. MemberMutants.All,
        .. UploadMutants.All,
        ProgressBeforeResponse,
        ForgetClaims,
        PassFailedEvent,
        RestoreLaterProgress,
        NameNewestSite,
        NameOwnSiteForRemoval,
        .. PlacementMutants.All,
        AcknowledgeBeforeFlush,
        ReadWithoutBarrier,
        CountReplicaClocks,
        TrustStaleTokens,
        ResendCommitted,
        IgnoreFence,
        IgnoreUnique,
        ForgetKeys,
        CountSnapshot,
        .. ReplicationMutants.OfAppends,
        .. ReplicationMutants.OfReads,
        .. ReplicationMutants.OfPriorities,
        .. ReplicationMutants.OfDisks,
        ReplicationMutants.LeadAloneWhileNew,
        .. ReplacementMutants.All,
        StaleContext,
        SkipChange,
        ShareRequestId,
        ForgetVote,
        TruncateOnRepeat,
        ServeAfterDiskError,
        ApplyWithLocalClock,
        ThrowWhileApplying,
        AssertWhileApplying,
        StampWithoutAsking,
        ReadWithoutWriteBack,
        IncompleteCopyResponses,
        HintsCountAsDisks,
        OriginOutlivesStore,
        AcceptFrameFromThePast,
        ForgetWhileAway,
    ];

    private static string? _active;

    /// <summary>
    /// The node's own clock, in microseconds since 1970 (UTC), for <see cref="ApplyWithLocalClock"/>. The state machine
    /// has no clock otherwise.
    /// </summary>
    public static Func<long> LocalClock { get; private set; } = () => 0;

    /// <summary>Selects the mutant. Called once, at startup.</summary>
    /// <param name="name">The mutant; null for none.</param>
    public static void Begin(string? name, Func<long> localClock)
    {
        _active = name;
        LocalClock = localClock;
    }

    public static bool Is(string name) => _active == name;

    /// <summary>Whether the named mutant is enabled, and an entry contains its name.</summary>
    public static bool IsIn(ReadOnlySpan<byte> entry, string name) =>
        Is(name) && entry.IndexOf(System.Text.Encoding.UTF8.GetBytes(name)) >= 0;
}
#endif
