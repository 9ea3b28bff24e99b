using System.Runtime.CompilerServices;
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
        // After Retry, the caller runs the write again.
        if (await new SingleWrite(write, body).RunAsync(request, deadline) is not Result.Retry and var result)
        {
            await request.RespondAsync(result);
        }
    }

    private sealed class SingleWrite(Write write, ReadOnlyMemory<byte> body) : RoutedWrite
    {
        // The response, if this node has built it from the leader's outcome.
        private Result? _response;

        public override bool IsSingleWrite => true;

        public override (int First, int Count) Parts => write.Part is { } part ? (part, 1) : default;

        [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
        protected override async ValueTask<Result?> ProposeAsync(RequestContext request, Deadline deadline)
        {
            var decision = request.Variant is null
                ? await write.DecideAsync(request, RequestVariants.OutcomeKeyOf(request, body.Span), deadline)
                : await RequestVariants.DecideAsync(request, write, body, deadline);
            // Some stored outcomes say nothing about the present, such as a failed attempt to acquire a lock. A
            // retry that got one runs again without its idempotency key.
            if (write.IgnoresReplay(decision))
            {
                decision = await Proposals.DecideAsync(request, write, key: null, deadline);
            }

            var result = decision.Proposal is Proposal.NotLeader ? null : write.ResultOf(request, decision);
            while (result is Result.Pending pending)
            {
                result = await pending.Final;
            }

            return result;
        }

        protected override async ValueTask<Result?> ForwardAsync(
            RequestContext request,
            Deadline deadline,
            int tries,
            bool triedAsLeader
        )
        {
            _response = null;
            var result = await Forwarding.TryWriteAsync(request, body, deadline, tries, triedAsLeader, this);
            return _response is Result.Retry ? null : _response ?? result;
        }

        /// <summary>
        /// The transaction with its idempotency key; null if the leader needs the whole request. It does if only it can
        /// build the transaction, if the request has a variant or a quoted key, or if the write must be rejected unless
        /// an outcome is stored under its key.
        /// </summary>
        protected override IReadOnlyList<ReadOnlyMemory<byte>>? Transactions(RequestContext request) =>
            request.RejectionUnlessReplayed is null
            && request.Variant is null
            && !QuotedKeys.IsQuoted(request.Options.IdempotencyKey)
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
            _response = write.ResultOf(request, new Decision(responses[0], Rejection: null));
    }
}
