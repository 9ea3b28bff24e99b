namespace RaftCluster.StateMachine;

public enum FailureKind : byte
{
    /// <summary>A table's definition is not the one that was required; the detail is the table's name.</summary>
    TableChanged = 1,

    NotANumber = 2,

    /// <summary>The value that is patched, or that should have the column, is not a JSON object.</summary>
    NotAnObject = 3,

    /// <summary>The lease a row should be put on does not exist.</summary>
    LeaseAbsent = 4,

    /// <summary>
    /// The reads would return more than <see cref="Transaction.MaximumResultBytes"/>, or scanned too many rows.
    /// </summary>
    ResultTooLarge = 5,

    /// <summary>A number, a patched value or another result is beyond its limit.</summary>
    OutOfRange = 6,

    /// <summary>The row that should be changed does not exist.</summary>
    RowAbsent = 7,

    /// <summary>The lease a row should be put on has <see cref="Leases.LeaseRecord.MaxRows"/> already.</summary>
    LeaseFull = 8,

    /// <summary>A table would hold more than its definition allows.</summary>
    QuotaExceeded = 9,

    /// <summary>The table has no leader, so transactions can't access its rows.</summary>
    Leaderless = 10,

    /// <summary>The id that was chosen for a new lease is already in use.</summary>
    LeaseExists = 11,

    /// <summary>A row of a shared table has several versions, and the write does not say which it replaces.</summary>
    ConflictOpen = 12,

    /// <summary>Only another site, the row's home, may write the row. The detail is a message for people.</summary>
    NotHome = 13,

    /// <summary>
    /// After a restart, a site writes under a temporary id (its spare origin) until it has caught up with the other
    /// sites. The version vector of a shared row has no space for that id. The same request succeeds after the site has
    /// caught up.
    /// </summary>
    TooManyOrigins = 14,

    /// <summary>Two rows would have the same values in a unique index; the detail is the index's name.</summary>
    UniqueViolation = 15,

    /// <summary>An index can't be created as it is specified.</summary>
    IndexConflict = 16,

    /// <summary>This site has failed over to another, and writes no table that they share until the failback.</summary>
    Standby = 17,

    /// <summary>Another site has applied an earlier attempt, whose results mean nothing here.</summary>
    AppliedElsewhere = 18,

    /// <summary>
    /// An earlier attempt may have been applied. The detail is the site that may have done so; empty if the outcome
    /// may have been evicted here.
    /// </summary>
    InDoubt = 19,

    /// <summary>A path of a patch does not match the row. The outcome has the step and the cause.</summary>
    PathMismatch = 20,
}

public static class FailureKinds
{
    /// <summary>
    /// Whether the site's state causes a failure, and not the request. The same request succeeds later, so devices and
    /// editors keep their writes.
    /// </summary>
    public static bool IsOfSiteState(this FailureKind kind) =>
        kind is FailureKind.TooManyOrigins or FailureKind.Standby;

    /// <summary>Whether a retry may succeed, so that the outcome is not stored under an idempotency key.</summary>
    public static bool IsTemporary(this FailureKind kind) =>
        kind is FailureKind.TableChanged or FailureKind.InDoubt || kind.IsOfSiteState();
}
