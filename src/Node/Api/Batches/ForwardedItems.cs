using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Api;

/// <summary>
/// One attempt to forward the items of a batch. If a failed leader has committed only the first items, the request
/// itself can't be sent again. This node then prepares the remainder from its own rows, whatever its kind.
/// </summary>
internal sealed class ForwardedItems(BatchItem[] items) : ForwardedProposal
{
    private Plan[]? _remainder;
    private Proposal[]? _responses;

    public override (int First, int Count) Parts => (0, items.Length);

    /// <summary>The decision on each item; null if <see cref="SendAsync"/> has a result for all, or none.</summary>
    public Decision[]? Decisions { get; private set; }

    /// <inheritdoc cref="Forwarding.TryWriteAsync"/>
    public async ValueTask<Result?> SendAsync(
        RequestContext request,
        byte[] body,
        Deadline deadline,
        int tries,
        bool isRejectedHere
    )
    {
        _remainder = IsRemainder ? await PrepareRemainderAsync(request, deadline) : null;
        var result = await Forwarding.TryWriteAsync(request, body, deadline, tries, isRejectedHere, this);
        if (IsRemainder && result is Result.Rejected { Problem: { Outcome: ProblemOutcome.Unknown } lost })
        {
            _responses = [.. items.Select(_ => new Proposal.Unknown(lost.Detail))];
        }
        else if (IsRemainder && _responses is not null)
        {
            // The session token needs the new leader's timeline, which this node learns by applying the write.
            _ = await request.Node.Gate.ConfirmAsync(deadline.Token);
        }

        if (_responses is not null || _remainder?.All(static plan => plan.Rejection is not null) == true)
        {
            Decisions = Decide(request);
        }

        return result;
    }

    protected override IReadOnlyList<ReadOnlyMemory<byte>>? Transactions(RequestContext request)
    {
        if (StoredBytes.AppliesTo(request) || (IsRemainder && _remainder is null))
        {
            return null;
        }

        var transactions = new List<ReadOnlyMemory<byte>>(items.Length);
        for (var at = 0; at < items.Length; at++)
        {
            if (_remainder?[at].Rejection is not null)
            {
                continue;
            }

            // An item that depends on the leader's rows has no transaction here. Null then forwards the request.
            var transaction = _remainder is null ? items[at].PrepareOnFollower(request) : _remainder[at].Transaction;
            if (transaction.IsEmpty)
            {
                return null;
            }

            transactions.Add(Proposals.Envelop(BatchWrite.KeyOf(request, items[at]), request.Options, transaction));
        }

        return transactions.Count > 0 ? transactions : null;
    }

    protected override void Conclude(RequestContext request, Proposal[] responses) => _responses = responses;

    /// <summary>Null if only a leader may admit these items. They are then reported as not applied.</summary>
    private async ValueTask<Plan[]?> PrepareRemainderAsync(RequestContext request, Deadline deadline)
    {
        if (
            request.Options.Durability == Durability.All
            || await Proposals.CatchUpAsync(request, key: null, deadline) is not null
            || !request.Node.Sites.HasIdentity
        )
        {
            return null;
        }

        var plans = new Plan[items.Length];
        for (var at = 0; at < items.Length; at++)
        {
            var (plan, tooLarge, isLarge) = await Proposals.ExamineAsync(request, items[at], deadline);

            // An item with an idempotency key may have a stored outcome, which overrides a rejection.
            if (isLarge || tooLarge is not null || (plan.Rejection is not null && items[at].Key is not null))
            {
                return null;
            }

            plans[at] = plan;
        }

        return plans;
    }

    private Decision[] Decide(RequestContext request)
    {
        var decisions = new Decision[items.Length];
        for (int at = 0, sent = 0; at < items.Length; at++)
        {
            var rejection = _remainder?[at].Rejection;
            var response = rejection is null ? _responses![sent++] : null;
            if (response is Proposal.NotLeader && !IsRemainder && items[at].Key is null)
            {
                // An invalid item is missing from the log too, and its error was in the lost response.
                rejection = items[at].Prepare(request).Rejection;
            }

            response = response?.IsTableChanged() == true ? new Proposal.NotLeader() : response;
            decisions[at] = new Decision(rejection is null ? response : null, rejection);
        }

        return decisions;
    }
}
