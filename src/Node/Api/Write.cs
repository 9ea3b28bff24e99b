using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>Something that a request wants changed.</summary>
internal abstract class Change
{
    /// <summary>
    /// Decides what to propose, from the rows as they stand on this node, which leads. Asked again when that has turned
    /// out to be behind.
    /// </summary>
    public abstract Plan Prepare(RequestContext request);

    /// <summary>
    /// What to propose, when that follows from the request alone, and the answer from the request and the outcome: then the leader
    /// need not see the request. Empty when it must.
    /// </summary>
    public virtual ReadOnlyMemory<byte> Ahead(RequestContext request) => default;

    /// <summary>
    /// Not every member can apply what was prepared: whether something can be prepared that all of them can. It is asked for anew then.
    /// </summary>
    public virtual bool TryOlder() => false;

    /// <summary>Whether it may remove any number of rows, each of which takes room as history.</summary>
    public virtual bool RemovesMany => false;

    /// <summary>Whether it may put rows on a lease that exists, whose end then removes them all at once.</summary>
    public virtual bool PutsOnLease => false;

    /// <summary>Whether it lets history go, so that a low disk takes it although it writes a short row.</summary>
    public virtual bool FreesHistory => false;

    /// <summary>What an operation that failed is called in the request; null when it has no name.</summary>
    public virtual string? FieldOf(Outcome.Failed failed) => null;
}

/// <summary>The one thing that a request wants changed.</summary>
internal abstract class Write : Change, IAuthorizable
{
    /// <inheritdoc/>
    /// <remarks>A kind of request that does not name its keys is for administrators alone.</remarks>
    public virtual Problem? Authorize(RequestContext request, Caller caller) => caller.Require(Right.Admin);

    /// <summary>Proposes it, on the node that leads.</summary>
    public virtual ValueTask<Decision> DecideAsync(
        RequestContext request, IdempotencyOptions? key, Deadline deadline) =>
        Proposals.DecideAsync(request, this, key, deadline);

    /// <summary>
    /// Whether a write that came before under the same key is done again, without the key, and not answered as it was the first
    /// time: where doing it twice comes to the same, and what came of it then says nothing of now.
    /// </summary>
    /// <param name="first">What came of it then.</param>
    protected virtual bool IsTriedAnew(Outcome first) => false;

    /// <summary>Whether a decision is a replay that does not count, so that the write must be proposed without its key.</summary>
    public bool IsTriedAnew(Decision decision) =>
        decision.Proposal is Proposal.Done { Outcome: Outcome.Replayed { First: var first } } && IsTriedAnew(first);

    /// <summary>Whether a follower can tell what the outcome of <see cref="Change.Ahead"/> means. If not, the leader gets the whole request.</summary>
    public virtual ValueTask<bool> CanConcludeAsync(RequestContext request, Outcome outcome, Deadline deadline) => new(true);

    /// <summary>
    /// Whether this node repeats a write under its key, because a leader did not respond. Only what the log says of the
    /// key settles that. Any other rejection is of the repeat alone, and leaves the outcome unknown.
    /// </summary>
    public static bool IsInDoubt(RequestContext request) =>
        request.MayBeDone && request.Options.IsRepeatable && !request.IsRepeatable;

    /// <summary>The result of what the leader decided. It notes in the request whether that is fresh, and whether it is a replay.</summary>
    public Result ResultOf(RequestContext request, Decision decision)
    {
        if (IsInDoubt(request) && decision.Proposal is not (Proposal.Done or Proposal.Accepted))
        {
            return new Result.Refused(Forwarding.TooLate(request));
        }

        if (decision.Refusal is { } refusal)
        {
            // Decided by rows that are certainly as new as the request.
            request.IsFresh = refusal.Code != ProblemCode.NoLeader;
            return new Result.Refused(refusal);
        }

        request.IsFresh = decision.Proposal is Proposal.Done;
        if (Refusals.OfProposal(decision.Proposal!, request.Options.IsRepeatable) is { } problem)
        {
            return new Result.Refused(problem);
        }

        if (decision.Proposal is Proposal.Accepted accepted)
        {
            return new Result.Accepted(accepted.Index, accepted.Term);
        }

        var outcome = ((Proposal.Done)decision.Proposal!).Outcome;
        if (outcome is Outcome.Replayed replayed)
        {
            request.IsReplayed = !request.HasOwnOutcome;
            outcome = replayed.First;
        }

        return Refusals.Of(outcome, this, request.Options, request.Caller) is { } failed
            ? new Result.Refused(failed)
            : Conclude(request, outcome);
    }

    /// <summary>
    /// Says what came of it. The result follows from the request, the outcome and the rows as of the outcome's
    /// revision alone, so that a replay says what the first answer said; but for locks, of which it says what is true now.
    /// </summary>
    /// <param name="request">The request.</param>
    /// <param name="outcome">An outcome of what was prepared, and none that <see cref="Refusals"/> answers for all writes.</param>
    public abstract Result Conclude(RequestContext request, Outcome outcome);
}

/// <summary>What a write comes to before it is proposed.</summary>
/// <param name="Transaction">What to propose; nothing when there is a refusal.</param>
/// <param name="Refusal">Why nothing is to be proposed, as far as the rows show here; null when something is.</param>
internal readonly record struct Plan(ReadOnlyMemory<byte> Transaction, Problem? Refusal)
{
    /// <summary>Something to propose.</summary>
    public static Plan Propose(ReadOnlyMemory<byte> transaction) => new(transaction, null);

    /// <summary>Nothing to propose.</summary>
    public static Plan Refuse(Problem problem) => new(default, problem);
}

/// <summary>A write that is the same whatever the rows are.</summary>
/// <param name="transaction">The transaction, encoded.</param>
internal abstract class PlainWrite(ReadOnlyMemory<byte> transaction) : Write
{
    /// <inheritdoc/>
    public sealed override Plan Prepare(RequestContext request) => Plan.Propose(transaction);
}
