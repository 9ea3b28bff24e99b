using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// A change that a request makes through the log: a whole <see cref="Write"/>, or one item of a batch. It builds the
/// transaction to propose, and describes it for the checks of memory and disk space.
/// </summary>
internal abstract class Change
{
    /// <summary>
    /// Builds the transaction to propose from the leader's rows, or rejects the change. It is called again if those
    /// rows turn out to be stale.
    /// </summary>
    public abstract Plan Prepare(RequestContext request);

    /// <summary>
    /// Builds the transaction on a follower, which then forwards only that instead of the request. This is possible if
    /// the transaction depends only on the request, and the response only on the request and the outcome.
    /// </summary>
    /// <returns>The encoded transaction; empty when the leader needs the request itself.</returns>
    public virtual ReadOnlyMemory<byte> PrepareOnFollower(RequestContext request) => default;

    /// <summary>
    /// The number by which a node that has forwarded the request finds this change in the log, to respond without the
    /// leader. Null unless the change is one transaction, whose outcome any node can turn into the response.
    /// </summary>
    public virtual int? Part => null;

    /// <summary>Whether it may remove any number of rows, each of which uses disk space as history.</summary>
    public virtual bool RemovesMany => false;

    /// <summary>Whether it may attach rows to an existing lease, whose end then removes them all at once.</summary>
    public virtual bool PutsOnLease => false;

    /// <summary>
    /// Whether it allows history to be dropped. It is then accepted on a low disk, although it writes a short row.
    /// </summary>
    public virtual bool FreesHistory => false;

    /// <summary>
    /// The JSON path of the request's part that caused a failure, for the error response; null when there is none.
    /// </summary>
    public virtual string? FieldOf(Outcome.Failed failed) => null;
}

/// <summary>
/// A request that makes one change. On the leader it runs in four steps: <see cref="Authorize"/> checks access,
/// <see cref="Change.Prepare"/> builds the transaction, <see cref="DecideAsync"/> proposes it, and
/// <see cref="Conclude"/> turns the outcome into the result.
/// </summary>
internal abstract class Write : Change, IAuthorizable
{
    /// <inheritdoc/>
    /// <remarks>A kind of request that does not name its keys is for administrators alone.</remarks>
    public virtual Problem? Authorize(RequestContext request, Caller caller) => caller.Require(Right.Admin);

    /// <summary>Proposes it, on the node that leads.</summary>
    public virtual ValueTask<Decision> DecideAsync(
        RequestContext request,
        IdempotencyOptions? key,
        Deadline deadline
    ) => Proposals.DecideAsync(request, this, key, deadline);

    /// <summary>
    /// Whether a retry is run again without its idempotency key, instead of getting the stored outcome. That suits
    /// writes that are idempotent anyway, and whose earlier outcome says nothing about the present.
    /// </summary>
    /// <param name="first">The stored outcome.</param>
    protected virtual bool IgnoresReplay(Outcome first) => false;

    /// <summary>
    /// Whether a stored outcome can be one of this kind of write. The resolution of a conflict, which merges, has the
    /// same hash as the plain write of its row.
    /// </summary>
    protected virtual bool MayHaveCaused(Outcome first) => true;

    /// <summary>
    /// Whether a decision is a replay to be ignored, so that the write must be proposed without its key.
    /// </summary>
    public bool IgnoresReplay(Decision decision) =>
        decision.Proposal is Proposal.Done { Outcome: Outcome.Replayed { First: var first } } && IgnoresReplay(first);

    /// <summary>
    /// Whether a follower can interpret the outcome of <see cref="Change.PrepareOnFollower"/>. If not, the whole
    /// request is forwarded to the leader.
    /// </summary>
    public virtual ValueTask<bool> CanConcludeAsync(RequestContext request, Outcome outcome, Deadline deadline) =>
        new(true);

    /// <summary>
    /// Whether this node is retrying a write whose first attempt may have been applied.
    /// </summary>
    /// <remarks>
    /// For example, this node forwards a put, and the leader dies without responding (<c>HasOpenAttempt</c>). The put
    /// has an idempotency key (<c>IsRetryable</c>), so it is sent to the next leader. If that one rejects it for a full
    /// disk, the first attempt may still have been applied, and the client must be told that the outcome is unknown.
    /// Only a retry that gets into the log, where its key is looked up, ends the doubt. An idempotent request is never
    /// in doubt, because it can simply run again.
    /// </remarks>
    public static bool IsInDoubt(RequestContext request) =>
        request.HasOpenAttempt && request.Options.IsRetryable && !request.IsIdempotent;

    /// <summary>
    /// Turns the leader's decision into a result. It also records in the request whether the result is fresh (based on
    /// the newest rows), and whether it is a replay (the outcome stored under its idempotency key).
    /// </summary>
    public Result ResultOf(RequestContext request, Decision decision)
    {
        if (IsInDoubt(request))
        {
            if (decision.Proposal is not (Proposal.Done or Proposal.Accepted))
            {
                // This failure says nothing about the first attempt, so report an unknown outcome.
                return new Result.Rejected(Forwarding.TimedOut(request));
            }

            request.CloseAttempt();
        }

        if (decision.Rejection is { } rejection)
        {
            // It was not proposed. The rejection is based on the newest rows, unless no leader could confirm them.
            request.IsFresh = rejection.Code != ProblemCode.NoLeader;
            return new Result.Rejected(rejection);
        }

        // The write was proposed. It has failed, is only on the leader's disk (Accepted), or is applied (Done).
        request.IsFresh = decision.Proposal is Proposal.Done;
        if (Rejections.OfProposal(decision.Proposal!, request.Options.IsRetryable) is { } problem)
        {
            return new Result.Rejected(problem);
        }

        if (decision.Proposal is Proposal.Accepted accepted)
        {
            // The client waits only for the leader's disk. The entry is not applied yet, so there is no outcome.
            return new Result.Accepted(accepted.Index, accepted.Term);
        }

        return ResultOfApplied(request, ((Proposal.Done)decision.Proposal!).Outcome);
    }

    private Result ResultOfApplied(RequestContext request, Outcome outcome)
    {
        if (outcome is Outcome.Replayed replayed)
        {
            if (!MayHaveCaused(replayed.First) || RequestVariants.IsOfAnother(request))
            {
                return new Result.Rejected(Rejections.KeyReused(replayed.Revision));
            }

            request.RecordStoredOutcome();
            outcome = replayed.First;
        }

        return Rejections.Of(outcome, this, request.Options, request.Caller) is { } failed
            ? new Result.Rejected(failed)
            : Conclude(request, outcome);
    }

    /// <summary>
    /// Turns an outcome into the result. It must depend only on the request, the outcome and the rows as of the
    /// outcome's revision, so that a replay returns the same as the first response. Locks are the exception: they
    /// report the current state.
    /// </summary>
    /// <param name="outcome">
    /// An outcome of the prepared transaction, other than the failures that <see cref="Rejections"/> handles for all
    /// writes.
    /// </param>
    public abstract Result Conclude(RequestContext request, Outcome outcome);
}

/// <summary>The result of preparing a write: a transaction to propose, or a rejection.</summary>
/// <param name="Transaction">The encoded transaction; empty when there is a rejection.</param>
/// <param name="Rejection">The rejection, based on this node's rows; null when there is a transaction.</param>
internal readonly record struct Plan(ReadOnlyMemory<byte> Transaction, Problem? Rejection)
{
    public static Plan Propose(ReadOnlyMemory<byte> transaction) => new(transaction, Rejection: null);

    public static Plan Reject(Problem problem) => new(Transaction: default, problem);
}

/// <summary>A write whose transaction does not depend on the current rows.</summary>
internal abstract class PlainWrite(ReadOnlyMemory<byte> transaction) : Write
{
    public sealed override Plan Prepare(RequestContext request) => Plan.Propose(transaction);
}
