using RaftCluster.Chaos.History;

namespace RaftCluster.Chaos.Checks;

/// <summary>The guarantees that the harness checks.</summary>
internal enum Promise
{
    /// <summary>An acknowledged write is there.</summary>
    NothingAcknowledgedIsLost,

    /// <summary>A rejected write, or one that was never sent, has no effect.</summary>
    NothingComesFromNowhere,

    /// <summary>A revision is given once, and later writes have higher ones.</summary>
    RevisionsAreOneHistory,

    /// <summary>An acknowledged write is on a majority of disks.</summary>
    CommittedMeansOnAMajorityOfDisks,

    /// <summary>Nodes hold the same log and the same state.</summary>
    NodesAreEqual,

    /// <summary>A node that lost its power comes back.</summary>
    NodesRecover,

    /// <summary>Every response to a write reports its outcome.</summary>
    AnswersAreHonest,

    /// <summary>
    /// Every key behaves as if each operation took effect at one instant between its request and its response.
    /// </summary>
    Linearizable,

    /// <summary>A session reads its own writes and never sees an older state, on any node.</summary>
    SessionsGoForward,

    /// <summary>A snapshot at a revision shows exactly what was written up to it.</summary>
    SnapshotsAreConsistent,

    /// <summary>A term has one leader at most.</summary>
    OneLeaderATerm,

    /// <summary>A write is applied once, even if a node resends it, or its client retries it with a key.</summary>
    ExactlyOnce,

    /// <summary>A transaction is applied completely or not at all.</summary>
    TransactionsAreAtomic,

    /// <summary>Lists hold what was appended, once, in one order.</summary>
    AppendsAreKept,

    /// <summary>No client writes under a lock that another has acquired since.</summary>
    LocksExclude,

    /// <summary>A lease lasts at least its requested TTL, and expires in time.</summary>
    LeasesLast,

    /// <summary>The change feed is the complete history, in order and without gaps.</summary>
    TheFeedIsTheLog,

    /// <summary>A subscription delivers every change, in the order of its key, to one worker at a time.</summary>
    SubscriptionsDeliver,

    /// <summary>A node whose disk fails exits, and one whose disk hangs sends its clients away.</summary>
    NodesFailStop,

    /// <summary>A backup that a node sent to its end can be restored.</summary>
    BackupsRestore,

    /// <summary>A node with recipients stores no backup in clear.</summary>
    BackupsAreEncrypted,

    /// <summary>Writes and reads resume in time once a majority is available.</summary>
    RecoveryIsBounded,

    /// <summary>Sites whose links work have the same rows and conflicts.</summary>
    SitesAreEqual,

    /// <summary>Links recover, and revisions stop when the writes do.</summary>
    SitesComeToRest,

    /// <summary>
    /// An uploaded write is applied completely and once, or its device was notified of its rejection.
    /// </summary>
    UploadsCountOnce,

    /// <summary>An uploaded write replaces only a value that its device has seen.</summary>
    UploadsOverwriteNothingUnseen,

    /// <summary>A client that sees a write also sees the writes that it causally depends on.</summary>
    CausesComeFirst,

    /// <summary>A version that a writer read and then replaced or removed never reappears.</summary>
    NothingComesBack,

    /// <summary>Sums and maps include each transaction's contribution exactly once.</summary>
    MergesAreExact,

    /// <summary>The replicas of a table without a leader become complete and equal.</summary>
    CopiesConverge,

    /// <summary>With w=1, both sides of a partition accept writes.</summary>
    BothSidesGoOn,

    /// <summary>The pages of a list have each key once, in order.</summary>
    ListsAreInOrder,

    /// <summary>An index has exactly the rows of its table, in its order, at every revision.</summary>
    IndexesMatchRows,

    /// <summary>No revision has two rows with the same value in a unique index.</summary>
    UniqueValuesAreUnique,

    /// <summary>With the same live data, memory, files and the time of a start level off.</summary>
    AgeCostsNothing,

    /// <summary>A user reads her own acknowledged writes, at any site.</summary>
    ReadYourWrites,

    /// <summary>A user reads all that she has read before, at any site.</summary>
    MonotonicReads,

    /// <summary>Whoever reads a write also reads all that its writer had written or read, at any site.</summary>
    ConsistentPrefix,

    /// <summary>A bounded read has every write that is older than the staleness which it allows.</summary>
    StalenessIsBounded,

    /// <summary>A lasting fault fires its alerts, and a healthy cluster fires none.</summary>
    AlertsAreAccurate,
}

/// <summary>A violation of a guarantee, found by a check.</summary>
/// <param name="Promise">The guarantee.</param>
/// <param name="Subject">What it concerns, such as a key, a revision or a node.</param>
/// <param name="Expected">The expected result.</param>
/// <param name="Found">The actual result.</param>
internal sealed record Violation(Promise Promise, string Subject, string Expected, string Found)
{
    /// <summary>A minimal set of operations that show it; empty when the evidence is not in the operations.</summary>
    public IReadOnlyList<Operation> Evidence { get; init; } = [];

    /// <inheritdoc/>
    public override string ToString() => $"{Promise}: {Subject}: expected {Expected}, found {Found}";
}
