using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Api;

/// <summary>
/// The items of a batch on their way to the log. If a failed leader has committed only the first items, the remainder
/// is forwarded as a batch of its own.
/// </summary>
internal sealed class ForwardedItems(BatchItem[] items, Decision[] all, byte[] body) : RoutedWrite
{
    private Proposal[]? _responses;

    public override (int First, int Count) Parts => (0, Open.Length);

    /// <summary>The items that are yet to be decided.</summary>
    public BatchItem[] Open { get; private set; } = [.. items];

    protected override async ValueTask<Result?> ProposeAsync(RequestContext request, Deadline deadline)
    {
        var inputs = Array.ConvertAll(Open, static item => item.Input);
        if (await WriteWorkLimits.CheckInputsAsync(request, inputs, deadline) is { } problem)
        {
            return new Result.Rejected(problem);
        }

        var decided = WriteThrottle.IsNeeded(request, body.Length)
            ? await BatchWrite.DecideThrottledAsync(request, Open, body.Length, deadline)
            : await BatchWrite.DecideAsync(request, Open, deadline);
        return Record(request, decided);
    }

    protected override async ValueTask<Result?> ForwardAsync(
        RequestContext request,
        Deadline deadline,
        int tries,
        bool led
    )
    {
        var remainder = Open.Length < items.Length ? new BatchRemainder(items, all, Open) : null;
        if (remainder is not null && request.Options.IsForwarded)
        {
            return await BatchWrite.ResumesLeadingAsync(request, deadline) ? null : remainder.ToResult(request);
        }

        (request.Remainder, _responses) = (remainder, null);
        var result = await Forwarding.TryWriteAsync(request, remainder?.ToBody() ?? body, deadline, tries, led, this);
        if (remainder is not null && result is Result.Rejected { Problem: { Outcome: ProblemOutcome.Unknown } lost })
        {
            _responses = [.. Open.Select(_ => new Proposal.Unknown(lost.Detail))];
        }

        return _responses is null ? result : Record(request, Decide(request, _responses));
    }

    private Result.Batched? Record(RequestContext request, Decision[] decided)
    {
        Open = BatchWrite.Record(request, all, Open, decided);
        return Open.Length > 0 ? null : new BatchRemainder(items, all, Open).ToResult(request);
    }

    protected override IReadOnlyList<ReadOnlyMemory<byte>>? Transactions(RequestContext request)
    {
        if (StoredBytes.AppliesTo(request))
        {
            return null;
        }

        var transactions = new List<ReadOnlyMemory<byte>>(Open.Length);
        for (var at = 0; at < Open.Length; at++)
        {
            // An item that depends on the leader's rows has no transaction here. Null then forwards the request.
            var transaction = Open[at].PrepareOnFollower(request);
            if (transaction.IsEmpty)
            {
                return null;
            }

            transactions.Add(Proposals.Envelop(BatchWrite.KeyOf(request, Open[at]), request.Options, transaction));
        }

        return transactions;
    }

    protected override void Conclude(RequestContext request, Proposal[] responses) => _responses = responses;

    private Decision[] Decide(RequestContext request, Proposal[] responses)
    {
        var decisions = new Decision[Open.Length];
        for (var at = 0; at < Open.Length; at++)
        {
            // An invalid item is missing from the log too, and its error was in the lost response.
            var mayBeInvalid = responses[at] is Proposal.NotLeader && Open[at].Key is null;
            var rejection = mayBeInvalid ? Open[at].Prepare(request).Rejection : null;
            var response = responses[at].IsTableChanged() ? new Proposal.NotLeader() : responses[at];
            decisions[at] = new Decision(rejection is null ? response : null, rejection);
        }

        return decisions;
    }
}
