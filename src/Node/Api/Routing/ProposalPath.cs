using System.IO.Hashing;
using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Api;

/// <summary>
/// Takes an encoded transaction to <see cref="Proposals"/> on whichever node leads. Unlike <see cref="WritePath"/>, it
/// returns the outcome to its caller, and knows no idempotency keys or table definitions.
/// </summary>
internal static class ProposalPath
{
    /// <summary>Proposes the transaction, locally or through the leader.</summary>
    /// <param name="removesMany">
    /// Whether it may remove or scan any number of rows. Only the leader knows whether there is capacity for that.
    /// </param>
    /// <param name="conclude">
    /// Builds the return value. If its proposal is not null, that says how the write ended. Otherwise its result does:
    /// a rejection, or that the request itself was forwarded. A callback saves the caller an async state machine.
    /// </param>
    public static async ValueTask<T> RunAsync<T>(
        RequestContext request,
        ReadOnlyMemory<byte> transaction,
        bool removesMany,
        Deadline deadline,
        Func<RequestContext, Proposal?, Result?, T> conclude
    )
    {
        await WriteWorkLimits.ChargeAsync(request, transaction, deadline);
        var write = new EncodedWrite(new EncodedChange(transaction, removesMany), transaction);
        var result = await write.RunAsync(request, deadline);
        return conclude(request, write.Response, result);
    }

    private sealed class EncodedChange(ReadOnlyMemory<byte> transaction, bool removesMany) : Change
    {
        public override bool RemovesMany => removesMany;

        public override bool PutsOnLease => true;

        // A leader that gets the request itself may propose other transactions than this one, so the part is a hash.
        public override int? Part => (int)(XxHash3.HashToUInt64(transaction.Span) >> 34) + 1;

        public override Plan Prepare(RequestContext request) => Plan.Propose(transaction);
    }

    private sealed class EncodedWrite(EncodedChange change, ReadOnlyMemory<byte> transaction) : RoutedWrite
    {
        private static readonly Result _proposed = new Result.AlreadyResponded();

        public Proposal? Response { get; private set; }

        public override (int First, int Count) Parts => (change.Part!.Value, 1);

        // Otherwise the request itself would be forwarded whenever tracing is on.
        protected override bool IsTraced => false;

        protected override bool MakesSessionToken => false;

        protected override async ValueTask<Result?> ProposeAsync(RequestContext request, Deadline deadline)
        {
            var (proposal, rejection) = await Proposals.DecideAsync(request, change, key: null, deadline);
            if (proposal is Proposal.NotLeader)
            {
                return null;
            }

            Response = proposal;
            return rejection is null ? _proposed : new Result.Rejected(rejection);
        }

        // The leader may get only the transaction, and then does not examine it. That can be a long scan, so a retry
        // does not repeat it.
        protected override async ValueTask<Result?> ForwardAsync(
            RequestContext request,
            Deadline deadline,
            int tries,
            bool triedAsLeader
        ) =>
            !triedAsLeader
            && tries == 0
            && await Proposals.ExamineAsync(request, change, deadline) is { CapacityProblem: { } tooLarge }
                ? new Result.Rejected(tooLarge)
                : await Forwarding.TryWriteAsync(request, body: default, deadline, tries, triedAsLeader, this);

        // The leader must examine a removal of many rows and a write under a quota, so it gets the request itself.
        protected override IReadOnlyList<ReadOnlyMemory<byte>>? Transactions(RequestContext request) =>
            change.RemovesMany || StoredBytes.AppliesTo(request) ? null : new[] { transaction };

        protected override void Conclude(RequestContext request, Proposal[] responses) => Response = responses[0];
    }
}
