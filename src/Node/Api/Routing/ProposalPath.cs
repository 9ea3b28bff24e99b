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
        var change = new EncodedChange(transaction, removesMany);
        await WriteWorkLimits.ChargeAsync(request, transaction, deadline);
        for (var tries = 0; ; tries++)
        {
            var leads = request.Node.Consensus.Leadership.Role == Role.Leader;
            if (leads)
            {
                if (await LeaderChecks.RejectAsync(request, deadline) is { } rejected)
                {
                    return conclude(request, null, rejected);
                }

                var (proposal, rejection) = await Proposals.DecideAsync(request, change, key: null, deadline);
                if (proposal is not Proposal.NotLeader)
                {
                    return conclude(request, proposal, rejection is null ? null : new Result.Rejected(rejection));
                }
            }
            // The leader may get only the transaction, and then does not examine it. That can be a long scan, so a
            // retry does not repeat it.
            else if (
                tries == 0
                && await Proposals.ExamineAsync(request, change, deadline) is { CapacityProblem: { } tooLarge }
            )
            {
                return conclude(request, null, new Result.Rejected(tooLarge));
            }

            // The leader must examine a removal of many rows and a write under a quota, so it gets the request itself.
            var needsLeader = removesMany || StoredBytes.AppliesTo(request);
            var forwarded = new ForwardedTransaction(change, transactions: needsLeader ? null : [transaction]);

            // This node does not lead, or it led a moment ago and has rejected the proposal (isRejectedHere). A result
            // of null means that it should try again.
            var result = await Forwarding.TryWriteAsync(
                request,
                body: default,
                deadline,
                tries,
                isRejectedHere: leads,
                forwarded
            );
            if (result is not null)
            {
                return conclude(request, forwarded.Response, result);
            }
        }
    }

    private sealed class EncodedChange(ReadOnlyMemory<byte> transaction, bool removesMany) : Change
    {
        public override bool RemovesMany => removesMany;

        public override bool PutsOnLease => true;

        public override bool HasWorkLimit => true;

        // A leader that gets the request itself may propose other transactions than this one, so the part is a hash.
        public override int? Part => (int)(XxHash3.HashToUInt64(transaction.Span) >> 34) + 1;

        public override Plan Prepare(RequestContext request) => Plan.Propose(transaction);
    }

    /// <summary>Forwards a transaction to the leader without its request, and stores the leader's response.</summary>
    private sealed class ForwardedTransaction(EncodedChange change, ReadOnlyMemory<byte>[]? transactions)
        : ForwardedProposal
    {
        public Proposal? Response { get; private set; }

        public override (int First, int Count) Parts => (change.Part!.Value, 1);

        // Otherwise the request itself would be forwarded whenever tracing is on.
        protected override bool IsTraced => false;

        protected override bool MakesSessionToken => false;

        protected override IReadOnlyList<ReadOnlyMemory<byte>>? Transactions(RequestContext request) => transactions;

        protected override void Conclude(RequestContext request, Proposal[] responses) => Response = responses[0];
    }
}
