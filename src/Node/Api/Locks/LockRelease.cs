using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>Gives a lock back.</summary>
internal sealed class LockRelease(Operation.ReleaseLock release)
    : PlainWrite(EntryCodec.EncodeTransaction(Transaction.Of(release)))
{
    /// <inheritdoc/>
    public override Problem? Authorize(RequestContext request, Caller caller) =>
        caller.Require(Right.Write) ?? RequestAccess.OfRelease(request, caller, release.Name, release.DropGuard);

    /// <inheritdoc/>
    public override Result Conclude(RequestContext request, Outcome outcome)
    {
        switch (outcome)
        {
            case Outcome.Transacted { Results: [OperationResult.LockReleased { Released: true }] }:
                return new Result.LockReleased(outcome.Revision);
            case Outcome.Transacted { Results: [OperationResult.LockReleased] }:
                return new Result.Refused(new Problem(ProblemCode.Absent, "nobody holds this lock; nothing changed")
                {
                    Revision = outcome.Revision,
                });
            case Outcome.Transacted { Results: [OperationResult.LockTaken taken] }:
                return new Result.Refused(LeaseChecks.Held(
                    taken.Holder, taken.Fence, taken.SinceMicros, outcome.Revision, "the lock is held by another, or with another fence") with
                { Retryable = false });
            default:
                throw new InvariantException($"no answer for {outcome}");
        }
    }
}
