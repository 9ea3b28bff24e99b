using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Api;

/// <summary>
/// One attempt to forward the items of a batch. If a failed leader has committed only the first items, the
/// <paramref name="remainder"/> is forwarded as a batch of its own.
/// </summary>
internal sealed class ForwardedItems(BatchItem[] items, BatchRemainder? remainder) : ForwardedProposal
{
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
        request.Remainder = remainder;
        body = remainder?.ToBody() ?? body;
        var result = await Forwarding.TryWriteAsync(request, body, deadline, tries, isRejectedHere, this);
        if (remainder is not null && result is Result.Rejected { Problem: { Outcome: ProblemOutcome.Unknown } lost })
        {
            _responses = [.. items.Select(_ => new Proposal.Unknown(lost.Detail))];
        }

        Decisions = _responses is null ? null : Decide(request, _responses);
        return result;
    }

    protected override IReadOnlyList<ReadOnlyMemory<byte>>? Transactions(RequestContext request)
    {
        if (StoredBytes.AppliesTo(request))
        {
            return null;
        }

        var transactions = new List<ReadOnlyMemory<byte>>(items.Length);
        for (var at = 0; at < items.Length; at++)
        {
            // An item that depends on the leader's rows has no transaction here. Null then forwards the request.
            var transaction = items[at].PrepareOnFollower(request);
            if (transaction.IsEmpty)
            {
                return null;
            }

            transactions.Add(Proposals.Envelop(BatchWrite.KeyOf(request, items[at]), request.Options, transaction));
        }

        return transactions;
    }

    protected override void Conclude(RequestContext request, Proposal[] responses) => _responses = responses;

    private Decision[] Decide(RequestContext request, Proposal[] responses)
    {
        var decisions = new Decision[items.Length];
        for (var at = 0; at < items.Length; at++)
        {
            // An invalid item is missing from the log too, and its error was in the lost response.
            var mayBeInvalid = responses[at] is Proposal.NotLeader && items[at].Key is null;
            var rejection = mayBeInvalid ? items[at].Prepare(request).Rejection : null;
            var response = responses[at].IsTableChanged() ? new Proposal.NotLeader() : responses[at];
            decisions[at] = new Decision(rejection is null ? response : null, rejection);
        }

        return decisions;
    }
}
