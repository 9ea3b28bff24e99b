namespace RaftCluster.Node.Api;

/// <summary>Every kind of problem this API reports. Its text is the name in kebab case.</summary>
internal enum ProblemCode
{
    /// <summary>The request can't be understood; the field is named.</summary>
    Malformed,

    /// <summary>The request has no valid token.</summary>
    Unauthenticated,

    /// <summary>The request's token may not do that, or not with those rows.</summary>
    Forbidden,

    /// <summary>A web page from another origin sent a request to a node that requires no tokens.</summary>
    ForeignOrigin,

    Absent,

    TableAbsent,

    NoSuchResource,

    MethodNotAllowed,

    /// <summary>The body came too slowly.</summary>
    RequestTimeout,

    /// <summary>That revision's history was dropped.</summary>
    Compacted,

    /// <summary>If-Match or If-None-Match does not hold.</summary>
    PreconditionFailed,

    LeaderNotChanged,

    Conflict,

    TableConflict,

    /// <summary>A lock that the write names, or that guards its rows, is not held with the write's fence.</summary>
    Fenced,

    /// <summary>The lease does not exist, or no longer.</summary>
    LeaseAbsent,

    /// <summary>The lease has as many rows as it may.</summary>
    LeaseFull,

    /// <summary>Another owner holds the lock.</summary>
    Held,

    TooLarge,

    /// <summary>The body is of a media type that the resource does not accept.</summary>
    UnsupportedMediaType,

    IdempotencyKeyReused,

    /// <summary>A feature of the API that this version does not support.</summary>
    NotSupported,

    /// <summary>Too much work is already waiting.</summary>
    Overloaded,

    /// <summary>The caller has reached one of its limits.</summary>
    RateLimited,

    /// <summary>
    /// The disk of the leader, or of too many voters, has less free space than its reserve. Writes that free space are
    /// still accepted.
    /// </summary>
    DiskFull,

    /// <summary>The table would hold more than its definition allows.</summary>
    QuotaExceeded,

    NoLeader,

    /// <summary>This node's replica did not become fresh enough in time.</summary>
    NotCaughtUp,

    /// <summary>The write was not confirmed in time: it may be applied, now or later, or never.</summary>
    CommitTimeout,

    /// <summary>The write is committed and applied, but not yet on every voter's disk.</summary>
    DurabilityTimeout,

    /// <summary>Fewer replicas of a table without a leader are reachable than the request needs.</summary>
    TooFewCopies,

    /// <summary>The write is on fewer disks than requested: it may appear now, later or never.</summary>
    CopiesTimeout,

    /// <summary>The row has several versions, and the write does not say which it replaces.</summary>
    ConflictOpen,

    /// <summary>Only another cluster may write the row, and the request can't be forwarded there.</summary>
    NotHome,

    TooManyVersions,

    /// <summary>An upload is neither its device's next one nor its last.</summary>
    OutOfStep,

    BackupFailed,

    /// <summary>An administrator's action can't be written to the audit log.</summary>
    AuditFailed,

    /// <summary>The keys of an issuer can't be fetched.</summary>
    IssuerUnavailable,

    NoSuchMember,

    /// <summary>There is a member of this name with other addresses.</summary>
    MemberExists,

    AddressTaken,

    /// <summary>An earlier change of the membership is not committed yet.</summary>
    ChangeInProgress,

    /// <summary>After the change, too few voters would be healthy to commit anything.</summary>
    WouldLoseQuorum,

    /// <summary>The learner is too far behind to be given a vote.</summary>
    LearnerBehind,

    TooManyMembers,

    NoSuchIndex,

    IndexNotReady,

    /// <summary>Two rows would have the same values in a unique index.</summary>
    UniqueViolation,

    /// <summary>A bug in the node.</summary>
    Internal,
}

internal enum ProblemOutcome
{
    NotApplied,
    Applied,
    Unknown,
}

/// <summary>An error response, in any protocol.</summary>
/// <param name="Detail">What is wrong this time, in a sentence.</param>
/// <param name="Field">The header, parameter or part that is wrong; null when it is none.</param>
internal sealed record Problem(ProblemCode Code, string Detail, string? Field = null)
{
    public ProblemOutcome Outcome { get; init; } = ProblemOutcome.NotApplied;

    /// <summary>The HTTP status; null for the default of its code.</summary>
    public int? Status { get; init; }

    /// <summary>Whether the same request may be sent again and may then succeed.</summary>
    public bool Retryable { get; init; }

    /// <summary>The revision of a missing row's tombstone, in a table without a leader; 0 for none.</summary>
    public long TombstoneRevision { get; init; }

    /// <summary>The revision of the row's last change, for the ETag of a 412; 0 for none.</summary>
    public long RowRevision { get; init; }

    /// <summary>The oldest revision that can be read, for a 410; null otherwise.</summary>
    public long? OldestRevision { get; init; }

    /// <summary>
    /// Who holds the lock that the request is about: with which fence, since when (µs since 1970); null otherwise.
    /// </summary>
    public (string Owner, long Fence, long Since)? Holder { get; init; }

    /// <summary>
    /// For <see cref="ProblemCode.OutOfStep"/>: the device's last upload that the cluster has applied. Its hash is null
    /// if the cluster has applied none.
    /// </summary>
    public (long Number, string? Hash)? LastUpload { get; init; }

    /// <summary>The index that does not allow the change; null otherwise.</summary>
    public string? Index { get; init; }

    /// <summary>The disks that a 507 names; empty otherwise.</summary>
    public IReadOnlyList<FullDisk> FullDisks { get; init; } = [];

    /// <summary>The context of a merged row that was not found; null otherwise.</summary>
    public string? Context { get; init; }

    /// <summary>The name of the caller's limit that a 429 is about; null otherwise.</summary>
    public string? Limit { get; init; }

    /// <summary>After how many seconds a request that got a 429 may pass; null otherwise.</summary>
    public long? RetryAfterSeconds { get; init; }

    /// <summary>Whether the client must replace its session token with the response's, even by an older one.</summary>
    public bool RestartsSession { get; init; }

    /// <summary>The verbs that a 405 names; null otherwise.</summary>
    public string? Allow { get; init; }

    /// <summary>The revision that the response reports; null for the node's current one.</summary>
    public long? Revision { get; init; }

    public static Problem Malformed(string field, string detail) => new(ProblemCode.Malformed, detail, field);

    public static Problem NotSupported(string field) =>
        new(ProblemCode.NotSupported, $"{field} is not supported by this version; nothing was done", field);
}
