using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>What is answered when the state machine refused a write, whatever write it was.</summary>
internal static class Refusals
{
    /// <summary>Refuses a request that may read many rows, while those before it hold too many.</summary>
    public static Problem? OfWaitingRows(NodeServices node) => node.LongReads.Waiting.IsFull ? WaitingRows() : null;

    /// <summary>The refusal of a request for whose rows there is no memory.</summary>
    public static Problem WaitingRows() =>
        new(ProblemCode.Overloaded, "requests that wait hold all the memory for their rows; nothing was done")
        {
            Retryable = true,
        };

    /// <summary>The problem that an outcome is; null when it is the write's own to show.</summary>
    /// <param name="outcome">The outcome.</param>
    /// <param name="change">What was to be changed.</param>
    /// <param name="options">What the request asked.</param>
    /// <param name="caller">Who asks; null when nobody needs a token.</param>
    public static Problem? Of(Outcome outcome, Change change, CallerOptions options, Caller? caller) => outcome switch
    {
        Outcome.KeyReused reused => KeyReused(reused.Revision),
        Outcome.Fenced fenced =>
            new Problem(
                ProblemCode.Fenced, Detail(fenced, options, caller), HeaderNames.Fence)
            { Revision = fenced.Revision },
        Outcome.Failed failed => new Problem(Code(failed.Kind), failed.Detail, change.FieldOf(failed))
        {
            Revision = failed.Revision,
            // The home is moving, or the request is for another site.
            Retryable = failed.Kind == FailureKind.NotHome,
        },
        _ => null,
    };

    /// <summary>What a write is refused with whose idempotency key is another request's.</summary>
    public static Problem KeyReused(long revision) => new(
        ProblemCode.IdempotencyKeyReused, "another request was sent under this key before; nothing changed",
        HeaderNames.IdempotencyKey)
    {
        Revision = revision,
    };

    /// <summary>What a write of one row is refused with when its precondition does not hold.</summary>
    /// <param name="options">What the request asks.</param>
    /// <param name="revision">The store's revision.</param>
    /// <param name="rowRevision">The revision of the row's last change; 0 for no row.</param>
    public static Problem Precondition(CallerOptions options, long revision, long rowRevision) => new(
        ProblemCode.PreconditionFailed,
        rowRevision > 0
            ? $"the row is at revision {rowRevision}; nothing changed"
            : "there is no such row; nothing changed",
        options.IfMatch is null ? HeaderNames.IfNoneMatch : HeaderNames.IfMatch)
    {
        RowRevision = rowRevision,
        Revision = revision,
    };

    /// <summary>What a write of one row is refused with when there is none.</summary>
    public static Problem Absent(long revision) =>
        new(ProblemCode.Absent, "there is no row of this key; nothing changed") { Revision = revision };

    /// <summary>Whoever knows a fence can write behind it, so a token for other rows learns neither that nor whether the lock is held.</summary>
    private static string Detail(Outcome.Fenced fenced, CallerOptions options, Caller? caller) =>
        caller?.IsFor(SystemTables.Locks, Encoding.UTF8.GetBytes(fenced.Lock)) is false
            ? $"the request does not have the fence with which the lock '{fenced.Lock}' is held, if it is; nothing changed"
        : !options.Fences.Any(fence => fence.Lock == fenced.Lock) ? DetailOfGuard(fenced)
        : fenced.Fence == 0 ? $"nobody holds the lock '{fenced.Lock}'; nothing changed"
        : $"the lock '{fenced.Lock}' is held with fence {fenced.Fence}, which the request does not have; nothing changed";

    /// <summary>The request did not name the lock, and its writer may never have heard of it: says why it matters, and what to do.</summary>
    private static string DetailOfGuard(Outcome.Fenced fenced) =>
        $"what it writes is guarded by the lock '{fenced.Lock}', " + (fenced.Fence == 0
            ? "which is not held; nothing changed. Acquire the lock and send its fence, or drop the guard: "
                + $"DELETE /v1/locks/{Uri.EscapeDataString(fenced.Lock)}?force=true&guard=drop"
            : $"which is held with fence {fenced.Fence}; nothing changed. Its holder sends that fence along; other clients wait for the lock");

    /// <summary>What a put that failed for its lease's sake names; null when it failed for another.</summary>
    public static string? LeaseField(Outcome.Failed failed) =>
        failed.Kind is FailureKind.LeaseAbsent or FailureKind.LeaseFull ? "lease" : null;

    private static ProblemCode Code(FailureKind kind) => kind switch
    {
        FailureKind.LeaseAbsent => ProblemCode.LeaseAbsent,
        FailureKind.LeaseFull => ProblemCode.LeaseFull,
        FailureKind.RowAbsent => ProblemCode.Absent,
        FailureKind.Leaderless => ProblemCode.Malformed,
        FailureKind.NotHome => ProblemCode.NotHome,
        FailureKind.ConflictOpen => ProblemCode.ConflictOpen,
        FailureKind.QuotaExceeded => ProblemCode.QuotaExceeded,
        FailureKind.ResultTooLarge => ProblemCode.TooLarge,
        FailureKind.LeaseExists or FailureKind.NotANumber or FailureKind.NotAnObject or FailureKind.OutOfRange => ProblemCode.Conflict,
        _ => throw new InvariantException($"no answer for {kind}"),
    };

    /// <summary>The problem that a fault in a body is: the field is its place.</summary>
    public static Problem OfInput(Fault fault)
    {
        var field = fault.Place.Length == 0 ? "body" : fault.Place;
        return new Problem(
            fault.Kind switch
            {
                FaultKind.TooLong => ProblemCode.TooLarge,
                FaultKind.NotSupported => ProblemCode.NotSupported,
                _ => ProblemCode.Malformed,
            },
            $"{field} {fault.Detail}",
            field);
    }

    /// <summary>Checks If-Match.</summary>
    /// <param name="options">What the request asks.</param>
    /// <param name="held">The revision of the thing's last change; 0 when it is not there.</param>
    /// <param name="revision">The revision that the answer shows.</param>
    /// <returns>The refusal; null when there is none.</returns>
    public static Problem? OfIfMatch(CallerOptions options, long held, long revision) =>
        options.IfMatch is { } match && !match.IfMatch().Accepts(held)
            ? new Problem(ProblemCode.PreconditionFailed, "If-Match does not hold", HeaderNames.IfMatch)
            {
                RowRevision = held,
                Revision = revision,
            }
            : null;

    /// <summary>What a proposal that ended is refused with; null when its outcome is to be shown, or that it was accepted.</summary>
    /// <param name="proposal">How it ended.</param>
    /// <param name="isRepeatable">Whether it may be sent again although nobody knows what became of it.</param>
    public static Problem? OfProposal(Proposal proposal, bool isRepeatable) => proposal switch
    {
        Proposal.Done { OnEveryVoter: false } late when Changed(late.Outcome) => new Problem(
            ProblemCode.DurabilityTimeout, "committed and applied, but not every voter had it on disk in time")
        {
            Outcome = ProblemOutcome.Applied,
            Revision = late.Outcome.Revision,
        },
        Proposal.Done or Proposal.Accepted => null,
        Proposal.NotLeader => new Problem(ProblemCode.NoLeader, "the node leads no longer; nothing was done") { Retryable = true },
        Proposal.TooNew tooNew => new Problem(
            ProblemCode.NotSupported,
            $"this needs state version {tooNew.Needed}, and the cluster's is {tooNew.Current} until every member runs a version that has it "
            + "('raftctl status' shows them); nothing was done")
        { Retryable = true },
        Proposal.Overloaded => new Problem(ProblemCode.Overloaded, "too many writes wait already; nothing was done") { Retryable = true },
        Proposal.NoRoom full => RoomForWrites.RefusalOf(full),
        Proposal.Unknown unknown => new Problem(ProblemCode.CommitTimeout, $"the write may or may not be applied: {unknown.Why}")
        {
            Outcome = ProblemOutcome.Unknown,
            Retryable = isRepeatable,
        },
        _ => throw new InvariantException($"no answer for {proposal}"),
    };

    /// <summary>Whether a write changed something, now or when it was done first.</summary>
    private static bool Changed(Outcome outcome) => outcome switch
    {
        Outcome.Written or Outcome.Deleted => true,
        Outcome.Transacted transacted => transacted.Results.Any(
            result => result is not (OperationResult.Got or OperationResult.Ranged)),
        Outcome.Replayed replayed => Changed(replayed.First),
        _ => false,
    };
}
