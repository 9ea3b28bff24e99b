using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http;

/// <summary>Maps error codes to HTTP statuses, and enums to their names in the API.</summary>
internal static class HttpCodes
{
    public static int StatusOf(ProblemCode code) =>
        code switch
        {
            ProblemCode.Malformed => StatusCodes.Status400BadRequest,
            ProblemCode.Unauthenticated => StatusCodes.Status401Unauthorized,
            ProblemCode.Forbidden or ProblemCode.ForeignOrigin => StatusCodes.Status403Forbidden,
            ProblemCode.Absent => StatusCodes.Status404NotFound,
            ProblemCode.TableAbsent => StatusCodes.Status404NotFound,
            ProblemCode.NoSuchResource => StatusCodes.Status404NotFound,
            ProblemCode.MethodNotAllowed => StatusCodes.Status405MethodNotAllowed,
            ProblemCode.RequestTimeout => StatusCodes.Status408RequestTimeout,
            ProblemCode.LeaseAbsent => StatusCodes.Status404NotFound,
            ProblemCode.Conflict => StatusCodes.Status409Conflict,
            ProblemCode.LeaseFull => StatusCodes.Status409Conflict,
            ProblemCode.Held => StatusCodes.Status409Conflict,
            ProblemCode.TableConflict => StatusCodes.Status409Conflict,
            ProblemCode.LeaderNotChanged => StatusCodes.Status409Conflict,
            ProblemCode.Compacted => StatusCodes.Status410Gone,
            ProblemCode.Fenced => StatusCodes.Status412PreconditionFailed,
            ProblemCode.PreconditionFailed => StatusCodes.Status412PreconditionFailed,
            ProblemCode.TooLarge => StatusCodes.Status413PayloadTooLarge,
            ProblemCode.UnsupportedMediaType => StatusCodes.Status415UnsupportedMediaType,
            ProblemCode.IdempotencyKeyReused => StatusCodes.Status422UnprocessableEntity,
            ProblemCode.NoSuchMember => StatusCodes.Status404NotFound,
            ProblemCode.MemberExists => StatusCodes.Status409Conflict,
            ProblemCode.AddressTaken => StatusCodes.Status409Conflict,
            ProblemCode.ChangeInProgress => StatusCodes.Status409Conflict,
            ProblemCode.WouldLoseQuorum => StatusCodes.Status409Conflict,
            ProblemCode.LearnerBehind => StatusCodes.Status409Conflict,
            ProblemCode.TooManyMembers => StatusCodes.Status409Conflict,
            ProblemCode.NoSuchIndex => StatusCodes.Status404NotFound,
            ProblemCode.IndexNotReady => StatusCodes.Status503ServiceUnavailable,
            ProblemCode.UniqueViolation => StatusCodes.Status409Conflict,
            ProblemCode.Internal => StatusCodes.Status500InternalServerError,
            ProblemCode.NotSupported => StatusCodes.Status501NotImplemented,
            ProblemCode.RateLimited => StatusCodes.Status429TooManyRequests,
            ProblemCode.Overloaded => StatusCodes.Status503ServiceUnavailable,
            ProblemCode.TooFewCopies => StatusCodes.Status503ServiceUnavailable,
            ProblemCode.CopiesTimeout => StatusCodes.Status504GatewayTimeout,
            ProblemCode.ConflictOpen => StatusCodes.Status409Conflict,
            ProblemCode.NotHome => StatusCodes.Status503ServiceUnavailable,
            ProblemCode.TooManyVersions => StatusCodes.Status409Conflict,
            ProblemCode.OutOfStep => StatusCodes.Status409Conflict,
            ProblemCode.BackupFailed => StatusCodes.Status503ServiceUnavailable,
            ProblemCode.IssuerUnavailable => StatusCodes.Status503ServiceUnavailable,
            ProblemCode.AuditFailed => StatusCodes.Status503ServiceUnavailable,
            ProblemCode.NoLeader => StatusCodes.Status503ServiceUnavailable,
            ProblemCode.QuotaExceeded => StatusCodes.Status507InsufficientStorage,
            ProblemCode.DiskFull => StatusCodes.Status507InsufficientStorage,
            ProblemCode.NotCaughtUp => StatusCodes.Status503ServiceUnavailable,
            ProblemCode.CommitTimeout => StatusCodes.Status504GatewayTimeout,
            ProblemCode.DurabilityTimeout => StatusCodes.Status504GatewayTimeout,
            _ => throw Expect.Unhandled(code),
        };

    public static (string Code, string Title) Text(ProblemCode code) =>
        code switch
        {
            ProblemCode.Malformed => ("malformed", "The request can't be understood"),
            ProblemCode.Unauthenticated => ("unauthenticated", "A token is needed"),
            ProblemCode.Forbidden => ("forbidden", "The token does not permit this request"),
            ProblemCode.ForeignOrigin => ("foreign-origin", "The request comes from a web page of another origin"),
            ProblemCode.Absent => ("absent", "There is no such row"),
            ProblemCode.TableAbsent => ("table-absent", "There is no such table"),
            ProblemCode.NoSuchResource => ("no-such-resource", "There is no such resource"),
            ProblemCode.MethodNotAllowed => ("method-not-allowed", "The resource does not support this method"),
            ProblemCode.RequestTimeout => ("request-timeout", "The request came too slowly"),
            ProblemCode.LeaderNotChanged => ("leader-not-changed", "The leader can't be changed now"),
            ProblemCode.Compacted => ("compacted", "The requested revision has been compacted"),
            ProblemCode.PreconditionFailed => ("precondition-failed", "The precondition does not hold"),
            ProblemCode.TooLarge => ("too-large", "The value, the request or the response is too long"),
            ProblemCode.Conflict => ("conflict", "The existing value does not allow this change"),
            ProblemCode.TableConflict => ("table-conflict", "The existing table does not allow this definition"),
            ProblemCode.Fenced => ("fenced", "The lock is not held with that fencing token"),
            ProblemCode.Held => ("held", "Another owner holds the lock"),
            ProblemCode.LeaseAbsent => ("lease-absent", "There is no such lease"),
            ProblemCode.LeaseFull => ("lease-full", "The lease has reached its maximum number of rows"),
            ProblemCode.UnsupportedMediaType => (
                "unsupported-media-type",
                "The resource does not accept this media type"
            ),
            ProblemCode.IdempotencyKeyReused => (
                "idempotency-key-reused",
                "The idempotency key was used for a different request"
            ),
            ProblemCode.NoSuchMember => ("no-such-member", "There is no such member"),
            ProblemCode.MemberExists => ("member-exists", "A member with this name already exists"),
            ProblemCode.AddressTaken => ("address-taken", "Another member has this address"),
            ProblemCode.ChangeInProgress => ("change-in-progress", "Another change of the membership is under way"),
            ProblemCode.WouldLoseQuorum => ("would-lose-quorum", "The cluster would lose its quorum"),
            ProblemCode.LearnerBehind => ("learner-behind", "The learner has not caught up"),
            ProblemCode.TooManyMembers => ("too-many-members", "The cluster has reached its maximum number of members"),
            ProblemCode.NoSuchIndex => ("no-such-index", "There is no such index"),
            ProblemCode.IndexNotReady => ("index-not-ready", "The index can't be read yet"),
            ProblemCode.UniqueViolation => ("unique-violation", "Another row has the same values in a unique index"),
            ProblemCode.Internal => ("internal", "The node had an internal error"),
            ProblemCode.NotSupported => ("not-supported", "This version does not support that"),
            ProblemCode.RateLimited => ("rate-limited", "The caller has reached a limit"),
            ProblemCode.Overloaded => ("overloaded", "Too many requests are waiting"),
            ProblemCode.TooFewCopies => ("too-few-copies", "Too few replicas can be reached"),
            ProblemCode.CopiesTimeout => ("copies-timeout", "Too few replicas confirmed the write in time"),
            ProblemCode.ConflictOpen => ("conflict-open", "The row has conflicting versions"),
            ProblemCode.NotHome => ("not-home", "The row can be written only at another site"),
            ProblemCode.TooManyVersions => (
                "too-many-versions",
                "The row has reached its maximum number of conflicting versions"
            ),
            ProblemCode.OutOfStep => ("out-of-step", "The device's upload is out of sequence"),
            ProblemCode.BackupFailed => ("backup-failed", "The backup could not be made"),
            ProblemCode.AuditFailed => ("audit-failed", "The audit log can't be written"),
            ProblemCode.IssuerUnavailable => ("issuer-unavailable", "The issuer's keys can't be fetched"),
            ProblemCode.QuotaExceeded => ("quota-exceeded", "The table would exceed its quota"),
            ProblemCode.DiskFull => ("disk-full", "There is too little free space on a disk"),
            ProblemCode.NoLeader => ("no-leader", "There is no leader, or none can be confirmed"),
            ProblemCode.NotCaughtUp => ("not-caught-up", "This replica is not fresh enough"),
            ProblemCode.CommitTimeout => ("commit-timeout", "The commit was not confirmed in time"),
            ProblemCode.DurabilityTimeout => ("durability-timeout", "Committed, but not on every voter's disk in time"),
            _ => throw Expect.Unhandled(code),
        };

    public static string Text(ProblemOutcome outcome) =>
        outcome switch
        {
            ProblemOutcome.NotApplied => "not-applied",
            ProblemOutcome.Applied => "applied",
            ProblemOutcome.Unknown => "unknown",
            _ => throw Expect.Unhandled(outcome),
        };

    public static string Text(Durability durability) =>
        durability switch
        {
            Durability.Quorum => "quorum",
            Durability.All => "all",
            Durability.Leader => "leader",
            _ => throw Expect.Unhandled(durability),
        };

    public static string Text(FailoverMode mode) =>
        mode switch
        {
            FailoverMode.Automatic => "automatic",
            FailoverMode.Manual => "manual",
            _ => throw Expect.Unhandled(mode),
        };

    public static string Text(DiskHealth health) =>
        health switch
        {
            DiskHealth.Ok => "ok",
            DiskHealth.Slow => "slow",
            DiskHealth.Stalled => "stalled",
            _ => throw Expect.Unhandled(health),
        };

    public static string Text(Role role) =>
        role switch
        {
            Role.Follower => "follower",
            Role.Candidate => "candidate",
            Role.Leader => "leader",
            Role.Learner => "learner",
            _ => throw Expect.Unhandled(role),
        };
}
