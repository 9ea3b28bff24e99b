using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Telemetry;
using RaftCluster.Node.Core.Routing;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// Forwards a write to the leader as encoded transactions, instead of forwarding the request. This node parses the
/// request and builds the response, which saves the leader both. It works only for changes that do not depend on the
/// current rows.
/// </summary>
internal abstract class ForwardedProposal
{
    /// <summary>
    /// Whether a trace should follow the request through the leader. For that the request itself must be forwarded.
    /// </summary>
    protected virtual bool IsTraced => true;

    /// <summary>Whether the response has a session token for the revision of the transactions.</summary>
    protected virtual bool MakesSessionToken => true;

    /// <summary>
    /// Whether the request is one <see cref="Write"/>, which its idempotency key covers completely. Only such a request
    /// may be forwarded again when its outcome is unknown.
    /// </summary>
    public virtual bool IsSingleWrite => false;

    /// <summary>
    /// The transactions that the leader proposes if it gets the request itself (see <see cref="Change.Part"/>). There
    /// are none if this node could not build the response from their outcomes.
    /// </summary>
    public abstract (int First, int Count) Parts { get; }

    /// <summary>Forwards the transactions, if that is possible.</summary>
    /// <returns>
    /// How forwarding ended; null if this path can't be used. Then nothing was changed, and the request itself may be
    /// forwarded.
    /// </returns>
    public async ValueTask<Forwarded?> TryAsync(RequestContext request, Member leader, Deadline deadline)
    {
        if (NeedsWholeRequest(request) || Transactions(request) is not { } transactions)
        {
            return null;
        }

        using var attempt = new ForwardAttempt(request, leader, deadline, firstPart: 0, transactions.Count);
        var responses = await request.Node.WriteThrottle.ProposeToAsync(request, leader, transactions, attempt.Limit);
        if (responses is null)
        {
            // The transactions can't be forwarded like this, and nothing was proposed.
            return null;
        }

        if (Array.TrueForAll(responses, response => response is Proposal.NotLeader))
        {
            return Forwarded.NothingDone;
        }

        if (
            Array.Exists(responses, response => response is Proposal.Unknown)
            && await RecoverAsync(request, leader, attempt) is { } recovered
        )
        {
            return recovered;
        }

        if (Array.TrueForAll(responses, response => response is Proposal.Unknown))
        {
            return Forwarded.Unknown;
        }

        if (!await CanConcludeAsync(request, responses, deadline))
        {
            // The request itself is forwarded next. If it has an idempotency key, the leader then finds the outcome
            // that this attempt has stored. The client sees that for the first time, so it must not count as a replay.
            if (responses is [Proposal.Done { Outcome: not Outcome.Replayed }])
            {
                request.RecordOwnOutcome();
            }

            return null;
        }

        request.RecordRelay(leader, responses);
        Conclude(request, responses);
        return Forwarded.Answered;
    }

    /// <summary>Takes the outcomes from this node's log, after the leader's response was lost.</summary>
    /// <returns>How forwarding ended; null if the log does not tell.</returns>
    public async ValueTask<Forwarded?> RecoverAsync(RequestContext request, Member leader, ForwardAttempt attempt)
    {
        if (await attempt.RecoverAsync(mayWait: !IsProtectedByKey(request)) is not { } outcomes)
        {
            return null;
        }

        if (Array.TrueForAll(outcomes, outcome => outcome is Proposal.NotLeader))
        {
            return Forwarded.Discarded;
        }

        request.RecordRelay(leader);
        Conclude(request, outcomes);
        return Forwarded.Recovered;
    }

    /// <summary>
    /// Whether its idempotency key allows sending it again at once. That is done only once: the retry sets
    /// <see cref="RequestContext.MayBeApplied"/>.
    /// </summary>
    public bool IsProtectedByKey(RequestContext request) =>
        IsSingleWrite && request.Options.IsRetryable && !request.MayBeApplied;

    /// <summary>The transactions to propose; null if building them requires reading the rows.</summary>
    protected abstract IReadOnlyList<ReadOnlyMemory<byte>>? Transactions(RequestContext request);

    /// <summary>
    /// Whether this node can interpret the leader's responses. It may return false only if nothing was changed.
    /// </summary>
    protected virtual ValueTask<bool> CanConcludeAsync(
        RequestContext request,
        Proposal[] responses,
        Deadline deadline
    ) => new(true);

    /// <summary>Keeps the outcomes for the caller, which responds.</summary>
    protected abstract void Conclude(RequestContext request, Proposal[] responses);

    private bool NeedsWholeRequest(RequestContext request)
    {
        // A session token names a revision, with ids of the cluster (SessionNonce) and of the leader's term (its
        // timeline). A follower learns the first with its first write, and the second with a write of that leader.
        // Until then it can neither check the request's token, nor make one for the leader's revision. Nor can it check
        // a token that is ahead of its own rows (undecided).
        var leavesSessionToLeader =
            request.Node.Consensus.SessionNonce is null
            || request.Options.IsSessionUndecided
            || (MakesSessionToken && !request.Node.SessionHistory.KnowsTimelineOfLeader);

        // The leader also needs the request itself to trace it, or to wait for another durability than quorum.
        return leavesSessionToLeader || (NodeTrace.IsOn && IsTraced) || request.Options.Durability != Durability.Quorum;
    }
}
