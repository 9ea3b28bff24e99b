using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Api;

/// <summary>
/// The items of a batch on their way to the log. If a failed leader has committed only the first items, the remainder
/// is forwarded as a batch of its own.
/// </summary>
/// <remarks>An attempt that returns null has left items undecided, and <see cref="RoutedWrite"/> tries again.</remarks>
/// <param name="allItems">The whole batch.</param>
/// <param name="allDecisions">The decision for each of those items, which the attempts fill in.</param>
internal sealed class ForwardedItems(BatchItem[] allItems, Decision[] allDecisions, byte[] body) : RoutedWrite
{
    // Forwarding returns only a result for the whole request. If it learns the outcome of each undecided item, it
    // passes those to Conclude before it returns. Null if the current attempt has not done so.
    private Proposal[]? _itemOutcomes;

    public override (int First, int Count) Parts => (0, Undecided.Length);

    public BatchItem[] Undecided { get; private set; } = [.. allItems];

    protected override async ValueTask<Result?> ProposeAsync(RequestContext request, Deadline deadline)
    {
        var inputs = Array.ConvertAll(Undecided, static item => item.Input);
        if (await WriteWorkLimits.CheckInputsAsync(request, inputs, deadline, Undecided) is { } problem)
        {
            return new Result.Rejected(problem);
        }

        var decided = WriteThrottle.IsNeeded(request, body.Length)
            ? await BatchWrite.DecideThrottledAsync(request, Undecided, body.Length, deadline)
            : await BatchWrite.DecideAsync(request, Undecided, deadline);
        return Record(request, decided);
    }

    protected override async ValueTask<Result?> ForwardAsync(
        RequestContext request,
        Deadline deadline,
        int tries,
        bool triedAsLeader
    )
    {
        var remainder =
            Undecided.Length < allItems.Length ? new BatchRemainder(allItems, allDecisions, Undecided) : null;
        if (remainder is not null && request.Options.IsForwarded)
        {
            return await BatchWrite.ResumesLeadingAsync(request, deadline) ? null : remainder.ToResult(request);
        }

        (request.Remainder, _itemOutcomes) = (remainder, null);
        var toSend = remainder?.ToBody() ?? body;
        var result = await Forwarding.TryWriteAsync(request, toSend, deadline, tries, triedAsLeader, this);
        if (remainder is not null && result is Result.Rejected { Problem: { Outcome: ProblemOutcome.Unknown } lost })
        {
            _itemOutcomes = [.. Undecided.Select(_ => new Proposal.Unknown(lost.Detail))];
        }

        return _itemOutcomes is null ? result : Record(request, Decide(request, _itemOutcomes));
    }

    /// <summary>Records an attempt's decisions. Returns the batch's result, or null to try again.</summary>
    private Result.Batched? Record(RequestContext request, Decision[] decided)
    {
        Undecided = BatchWrite.Record(request, allDecisions, Undecided, decided);
        return Undecided.Length > 0 ? null : new BatchRemainder(allItems, allDecisions, Undecided).ToResult(request);
    }

    protected override IReadOnlyList<ReadOnlyMemory<byte>>? Transactions(RequestContext request)
    {
        if (StoredBytes.AppliesTo(request))
        {
            return null;
        }

        var transactions = new List<ReadOnlyMemory<byte>>(Undecided.Length);
        for (var at = 0; at < Undecided.Length; at++)
        {
            // An item that depends on the leader's rows has no transaction here. Null then forwards the request.
            var transaction = Undecided[at].PrepareOnFollower(request);
            if (transaction.IsEmpty || QuotedKeys.IsQuoted(Undecided[at].Key))
            {
                return null;
            }

            transactions.Add(Proposals.Envelop(BatchWrite.KeyOf(request, Undecided[at]), request.Options, transaction));
        }

        return transactions;
    }

    protected override void Conclude(RequestContext request, Proposal[] responses) => _itemOutcomes = responses;

    private Decision[] Decide(RequestContext request, Proposal[] responses)
    {
        var decisions = new Decision[Undecided.Length];
        for (var at = 0; at < Undecided.Length; at++)
        {
            // An invalid item is missing from the log too, and its error was in the lost response.
            var mayBeInvalid = responses[at] is Proposal.NotLeader && Undecided[at].Key is null;
            var rejection = mayBeInvalid ? Undecided[at].Prepare(request).Rejection : null;

            // An item that was encoded for an outdated table definition did nothing. NotLeader keeps it undecided, so
            // that the next attempt encodes it again.
            var response = responses[at].IsTableChanged() ? new Proposal.NotLeader() : responses[at];
            decisions[at] = new Decision(rejection is null ? response : null, rejection);
        }

        return decisions;
    }
}
