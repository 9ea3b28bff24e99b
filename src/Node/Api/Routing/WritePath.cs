using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Api;

/// <summary>
/// Runs every write: checks access, and then proposes it if this node leads, or forwards it to the leader. It retries
/// within the deadline when the leader changes.
/// </summary>
internal static class WritePath
{
    /// <summary>Runs a write and responds.</summary>
    /// <param name="body">The request's body, in case it must be forwarded to the leader.</param>
    public static ValueTask RunAsync(RequestContext request, Write write, ReadOnlyMemory<byte> body) =>
        RequestAccess.Check(request, write) is { } forbidden
            ? request.RejectAsync(forbidden)
            : ServeAsync(request, write, body);

    private static async ValueTask ServeAsync(RequestContext request, Write write, ReadOnlyMemory<byte> body)
    {
        using var deadline = request.StartDeadline();
        for (var tries = 0; ; tries++)
        {
            var leads = request.Node.Consensus.Leadership.Role == Role.Leader;
            if (leads)
            {
                if (await LeaderChecks.RejectAsync(request, deadline) is { } rejected)
                {
                    await request.RespondAsync(rejected);
                    return;
                }

                var decision = request.Variant is null
                    ? await write.DecideAsync(request, RequestVariants.OutcomeKeyOf(request, body.Span), deadline)
                    : await RequestVariants.DecideAsync(request, write, body, deadline);
                // Some stored outcomes say nothing about the present, such as a failed attempt to acquire a lock. A
                // retry that got one runs again without its idempotency key.
                if (write.IgnoresReplay(decision))
                {
                    decision = await Proposals.DecideAsync(request, write, key: null, deadline);
                }

                if (decision.Proposal is not Proposal.NotLeader)
                {
                    await FinishAsync(request, write.ResultOf(request, decision));
                    return;
                }
            }

            // This node does not lead, or no longer. A null result means that the write is to be tried again.
            var forwarded = new ForwardedWrite(write, body);
            var result = await Forwarding.TryWriteAsync(
                request,
                body,
                deadline,
                tries,
                isRejectedHere: leads,
                forwarded
            );
            if (result is not null && forwarded.Response is not Result.Retry)
            {
                await request.RespondAsync(forwarded.Response ?? result);
                return;
            }
        }
    }

    /// <summary>
    /// Responds with a final result, or waits for a pending one. For <see cref="Result.Retry"/> it sends nothing,
    /// because the caller of <see cref="RunAsync"/> then runs the write again.
    /// </summary>
    private static ValueTask FinishAsync(RequestContext request, Result result) =>
        result switch
        {
            Result.Pending pending => AwaitAsync(request, pending),
            Result.Retry => default,
            _ => request.RespondAsync(result),
        };

    private static async ValueTask AwaitAsync(RequestContext request, Result.Pending pending) =>
        await FinishAsync(request, await pending.Final);

    /// <summary>
    /// Forwards only a write's encoded transaction to the leader, instead of the whole request. This node then builds
    /// the response from the outcome.
    /// </summary>
    private sealed class ForwardedWrite(Write write, ReadOnlyMemory<byte> body) : ForwardedProposal
    {
        /// <summary>The response, if this node has built it.</summary>
        public Result? Response { get; private set; }

        public override bool IsSingleWrite => true;

        public override (int First, int Count) Parts => write.Part is { } part ? (part, 1) : default;

        /// <summary>
        /// The transaction with its idempotency key; null if the leader needs the whole request. It does if only it can
        /// build the transaction, if the request has a variant, or if the write must be rejected unless an outcome is
        /// stored under its key.
        /// </summary>
        protected override IReadOnlyList<ReadOnlyMemory<byte>>? Transactions(RequestContext request) =>
            request.RejectionUnlessReplayed is null
            && request.Variant is null
            && !StoredBytes.AppliesTo(request)
            && write.PrepareOnFollower(request) is { IsEmpty: false } transaction
                ? [Proposals.Envelop(RequestVariants.OutcomeKeyOf(request, body.Span), request.Options, transaction)]
                : null;

        /// <summary>Whether this node can build the response. If not, the whole request is forwarded.</summary>
        protected override ValueTask<bool> CanConcludeAsync(
            RequestContext request,
            Proposal[] responses,
            Deadline deadline
        ) => responses[0] is Proposal.Done done ? write.CanConcludeAsync(request, done.Outcome, deadline) : new(true);

        protected override void Conclude(RequestContext request, Proposal[] responses) =>
            Response = write.ResultOf(request, new Decision(responses[0], Rejection: null));
    }
}
