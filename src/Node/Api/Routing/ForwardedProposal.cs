using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Telemetry;
using RaftCluster.Node.Routing;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// Has the leader propose what a request wants without sending it the request: this node reads it and answers it, and the
/// leader is spared both. For changes that are the same whatever the rows are.
/// </summary>
internal abstract class ForwardedProposal
{
    /// <summary>
    /// Whether a trace is to follow the request through the leader, which must see the request for that.
    /// </summary>
    protected virtual bool IsTraced => true;

    /// <summary>Whether the request is one <see cref="Write"/>, which its idempotency key covers whole.</summary>
    public virtual bool IsSingleWrite => false;

    /// <summary>Tries it.</summary>
    /// <returns>What became of it; null when it is not to be had: then nothing was done, and the request itself may be sent.</returns>
    public async ValueTask<Forwarded?> TryAsync(RequestContext request, Member leader, Deadline deadline)
    {
        // An empty node can neither check the request's session token, nor make one for the leader's revision.
        if (request.Node.Consensus.SessionOrigin is null)
        {
            return null;
        }

        // A trace follows the request through the leader, and other durabilities are the leader's to wait for.
        if ((NodeTrace.IsOn && IsTraced) || request.Options.Durability != Durability.Quorum
            || Transactions(request) is not { } transactions)
        {
            return null;
        }

        var answers = await request.Node.WriteTurns.ProposeToAsync(request, leader, transactions, deadline);
        switch (answers)
        {
            case null:
                return null;
            case var none when Array.TrueForAll(none, answer => answer is Proposal.NotLeader):
                return Forwarded.NothingDone;
            case var lost when Array.TrueForAll(lost, answer => answer is Proposal.Unknown):
                return Forwarded.Unknown;
            default:
                if (!await CanConcludeAsync(request, answers, deadline))
                {
                    request.HasOwnOutcome |= answers is [Proposal.Done { Outcome: not Outcome.Replayed }];
                    return null;
                }

                request.ForwardedTo = leader.Id;
                await AnswerAsync(request, answers);
                return Forwarded.Answered;
        }
    }

    /// <summary>What to propose; null when that takes a look at the rows.</summary>
    protected abstract IReadOnlyList<ReadOnlyMemory<byte>>? Transactions(RequestContext request);

    /// <summary>Whether this node can tell what the answers mean. It may say no only if nothing was changed.</summary>
    protected virtual ValueTask<bool> CanConcludeAsync(RequestContext request, Proposal[] answers, Deadline deadline) => new(true);

    /// <summary>Answers the request.</summary>
    /// <param name="request">The request.</param>
    /// <param name="answers">What became of each transaction.</param>
    protected abstract ValueTask AnswerAsync(RequestContext request, Proposal[] answers);
}
