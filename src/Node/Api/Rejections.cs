using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// Translates failed outcomes, failed proposals and invalid input into error responses, for any kind of write.
/// </summary>
internal static class Rejections
{
    /// <summary>
    /// Rejects a request that may read many rows, while waiting requests have used up the memory for rows.
    /// </summary>
    public static Problem? OfWaitingRows(NodeServices node) => node.LongReads.Waiting.IsFull ? WaitingRows() : null;

    /// <summary>The error for a request whose rows do not fit into memory.</summary>
    public static Problem WaitingRows() =>
        new(ProblemCode.Overloaded, "the memory for the rows of waiting requests is used up; nothing was done")
        {
            Retryable = true,
        };

    /// <summary>The error for a retry whose first attempt may be among a site's writes that are not here.</summary>
    public static Problem InDoubt(string? site) =>
        new(
            ProblemCode.CommitTimeout,
            $"the site {site} may have applied an earlier attempt, so this retry was not applied: check the rows. "
                + "The outcome is missing here until that site's last writes have arrived, and after a copy of the "
                + "table",
            HeaderNames.IdempotencyRepeat
        )
        {
            Outcome = ProblemOutcome.Unknown,
        };

    /// <summary>The error for a failed outcome; null for an outcome that the write interprets itself.</summary>
    /// <param name="caller">The caller; null when no tokens are required.</param>
    public static Problem? Of(Outcome outcome, Change change, CallerOptions options, Caller? caller) =>
        outcome switch
        {
            Outcome.KeyReused reused => KeyReused(reused.Revision),
            Outcome.Fenced fenced => new Problem(ProblemCode.Fenced, Detail(fenced, options, caller), HeaderNames.Fence)
            {
                Revision = fenced.Revision,
            },
            Outcome.Failed { Kind: FailureKind.UniqueViolation } failed => IndexChecks.Violated(
                failed,
                change.FieldOf(failed)
            ),
            Outcome.Failed { Kind: FailureKind.AppliedElsewhere } => new Problem(
                ProblemCode.DurabilityTimeout,
                "an earlier attempt was applied at another site, and its results are not available here; "
                    + "do not send it again",
                HeaderNames.IdempotencyKey
            )
            {
                Outcome = ProblemOutcome.Applied,
            },
            Outcome.Failed { Kind: FailureKind.InDoubt, Detail: "" } => new Problem(
                ProblemCode.CommitTimeout,
                "an earlier attempt may have been applied, and the cluster no longer has the outcomes from that time, "
                    + "so this retry was not applied: check the rows. --idempotency-keys and --idempotency-keep limit "
                    + "the stored outcomes",
                HeaderNames.IdempotencyRepeat
            )
            {
                Outcome = ProblemOutcome.Unknown,
            },
            Outcome.Failed { Kind: FailureKind.InDoubt } failed => InDoubt(failed.Detail),
            Outcome.Failed { Mismatch: { } mismatch } failed => PatchRejections.Of(
                mismatch,
                change.FieldOf(failed)
            ) with
            {
                Revision = failed.Revision,
            },
            Outcome.Failed failed => new Problem(Code(failed.Kind), Reword(failed.Detail), change.FieldOf(failed))
            {
                Revision = failed.Revision,
                // A retry can succeed: the row's home may be moving, the retry may be routed to it, or this site may
                // have caught up by then.
                Retryable = failed.Kind == FailureKind.NotHome || failed.Kind.IsOfSiteState(),
            },
            _ => null,
        };

    /// <summary>The state machine's own texts can't change: they are stored, and must be equal on all nodes.</summary>
    private static string Reword(string detail) =>
        detail
            .Replace(" is no number", " is not a number", StringComparison.Ordinal)
            .Replace(" is no JSON object", " is not a JSON object", StringComparison.Ordinal)
            .Replace("of which a part could be kept", "whose value or lease could be kept", StringComparison.Ordinal)
            .Replace("as many as may go at once", "the maximum for one lease", StringComparison.Ordinal)
            .Replace(
                "once it has heard all other sites",
                "only after it has caught up with all other sites, or after 'raftctl site resume'",
                StringComparison.Ordinal
            );

    /// <summary>The error for a write whose idempotency key was used by a different request.</summary>
    public static Problem KeyReused(long revision) =>
        new(
            ProblemCode.IdempotencyKeyReused,
            "this idempotency key was already used for a different request; nothing changed",
            HeaderNames.IdempotencyKey
        )
        {
            Revision = revision,
        };

    /// <summary>The error for a write of one row whose precondition does not hold.</summary>
    /// <param name="rowRevision">The revision of the row's last change; 0 for no row.</param>
    public static Problem Precondition(CallerOptions options, long revision, long rowRevision) =>
        new(
            ProblemCode.PreconditionFailed,
            rowRevision > 0
                ? $"the row is at revision {rowRevision}; nothing changed{options.IfMatch?.WeakTagHint(rowRevision)}"
                : "there is no such row; nothing changed",
            options.IfMatch is null
            || (options.IfNoneMatch is not null && options.IfMatch.IfMatch().Accepts(rowRevision))
                ? HeaderNames.IfNoneMatch
                : HeaderNames.IfMatch
        )
        {
            RowRevision = rowRevision,
            Revision = revision,
        };

    /// <summary>The error for a write of one row that does not exist.</summary>
    public static Problem Absent(long revision) =>
        new(ProblemCode.Absent, "there is no row with this key; nothing changed") { Revision = revision };

    /// <summary>
    /// The message for a write that lacks a lock's fence. Anyone who knows a fence can write to the guarded rows. So a
    /// token without access to the lock is told neither the fence nor whether the lock is held.
    /// </summary>
    private static string Detail(Outcome.Fenced fenced, CallerOptions options, Caller? caller)
    {
        if (caller?.Covers(SystemTables.Locks, Encoding.UTF8.GetBytes(fenced.Lock)) is false)
        {
            return $"the lock '{fenced.Lock}' is either not held, or held with a fence that the request does not have; "
                + "nothing changed";
        }

        if (!options.Fences.Any(fence => fence.Lock == fenced.Lock))
        {
            return DetailOfGuard(fenced);
        }

        // Fence is that of the current holder, and 0 if there is none.
        if (fenced.Fence == 0)
        {
            return $"nobody holds the lock '{fenced.Lock}'; nothing changed";
        }

        return $"the lock '{fenced.Lock}' is held with fence {fenced.Fence}, which the request does not have; "
            + $"nothing changed";
    }

    /// <summary>
    /// The message for a writer that did not name the lock and may not know of it: it explains the guard, and what to
    /// do.
    /// </summary>
    private static string DetailOfGuard(Outcome.Fenced fenced) =>
        $"a key of this write is guarded by the lock '{fenced.Lock}', "
        + (
            fenced.Fence == 0
                ? "which is not held; nothing changed. Acquire the lock and send its fence, or drop the guard: "
                    + $"DELETE /v1/locks/{Uri.EscapeDataString(fenced.Lock)}?force=true&guard=drop"
                : $"which is held with fence {fenced.Fence}; nothing changed. Its holder must send that fence with "
                    + "the write; other clients must wait for the lock"
        );

    /// <summary>The field to name when a put failed because of its lease; null for other failures.</summary>
    public static string? LeaseField(Outcome.Failed failed) =>
        failed.Kind is FailureKind.LeaseAbsent or FailureKind.LeaseFull ? "lease" : null;

    private static ProblemCode Code(FailureKind kind) =>
        kind switch
        {
            FailureKind.LeaseAbsent => ProblemCode.LeaseAbsent,
            FailureKind.LeaseFull => ProblemCode.LeaseFull,
            FailureKind.RowAbsent => ProblemCode.Absent,
            FailureKind.Leaderless => ProblemCode.Malformed,
            FailureKind.NotHome or FailureKind.TooManyOrigins or FailureKind.Standby => ProblemCode.NotHome,
            FailureKind.ConflictOpen => ProblemCode.ConflictOpen,
            FailureKind.QuotaExceeded => ProblemCode.QuotaExceeded,
            FailureKind.IndexConflict => ProblemCode.TableConflict,
            FailureKind.ResultTooLarge => ProblemCode.TooLarge,
            FailureKind.LeaseExists or FailureKind.NotANumber or FailureKind.NotAnObject or FailureKind.OutOfRange =>
                ProblemCode.Conflict,
            _ => throw Expect.Unhandled(kind),
        };

    /// <summary>The error for invalid input. Its field is the path in the body.</summary>
    public static Problem OfInput(ValidationError fault)
    {
        var field = fault.Path.Length == 0 ? "body" : fault.Path;
        return new Problem(
            fault.Kind switch
            {
                ValidationErrorKind.TooLong => ProblemCode.TooLarge,
                ValidationErrorKind.NotSupported => ProblemCode.NotSupported,
                _ => ProblemCode.Malformed,
            },
            $"{field} {fault.Detail}",
            field
        );
    }

    /// <summary>Checks If-Match.</summary>
    /// <param name="currentRevision">The revision of the resource's last change; 0 when it does not exist.</param>
    /// <param name="revision">The revision that the response reports.</param>
    /// <returns>The rejection; null when there is none.</returns>
    public static Problem? OfIfMatch(CallerOptions options, long currentRevision, long revision) =>
        options.IfMatch is { } match && !match.IfMatch().Accepts(currentRevision)
            ? new Problem(ProblemCode.PreconditionFailed, "the If-Match condition is not met", HeaderNames.IfMatch)
            {
                RowRevision = currentRevision,
                Revision = revision,
            }
            : null;

    /// <summary>
    /// The error for a finished proposal; null if it has an outcome to respond with, or was accepted.
    /// </summary>
    /// <param name="isRetryable">Whether the write may be retried although its outcome is unknown.</param>
    public static Problem? OfProposal(Proposal proposal, bool isRetryable) =>
        proposal switch
        {
            // The client asked for the durability "all", which timed out. That matters only if something was written.
            Proposal.Done { OnEveryVoter: false } late when Changed(late.Outcome) => new Problem(
                ProblemCode.DurabilityTimeout,
                "the write was committed and applied, but not every voter had it on disk in time"
            )
            {
                Outcome = ProblemOutcome.Applied,
                Revision = late.Outcome.Revision,
            },
            Proposal.Done or Proposal.Accepted => null,
            Proposal.NotLeader => new Problem(
                ProblemCode.NoLeader,
                "the node is no longer the leader; nothing was done"
            )
            {
                Retryable = true,
            },
            Proposal.TooNew tooNew => new Problem(
                ProblemCode.NotSupported,
                $"this needs state version {tooNew.Needed}, "
                    + $"and the cluster's is {tooNew.Current}: run 'raftctl upgrade finish' once all members run "
                    + "this release ('raftctl status' shows them); nothing was done"
            )
            {
                Retryable = true,
            },
            Proposal.Overloaded => new Problem(
                ProblemCode.Overloaded,
                "too many writes are already waiting; nothing was done"
            )
            {
                Retryable = true,
            },
            Proposal.NoSpace full => DiskSpaceChecks.RejectionOf(full),
            Proposal.Unknown unknown => new Problem(
                ProblemCode.CommitTimeout,
                $"the write may or may not be applied: {unknown.Why}"
            )
            {
                Outcome = ProblemOutcome.Unknown,
                Retryable = isRetryable,
            },
            _ => throw Expect.Unhandled(proposal),
        };

    /// <summary>Whether a write changed something, now or when it was first applied.</summary>
    private static bool Changed(Outcome outcome) =>
        outcome switch
        {
            Outcome.Written or Outcome.Deleted => true,
            Outcome.Transacted transacted => transacted.Results.Any(result =>
                result is not (OperationResult.Got or OperationResult.Ranged)
            ),
            Outcome.Replayed replayed => Changed(replayed.First),
            _ => false,
        };
}
