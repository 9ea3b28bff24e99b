using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Api;

/// <summary>
/// Proposes an encoded transaction once, on whichever node leads. It is a cheaper alternative to
/// <see cref="WritePath"/> for writes that need no idempotency key, fences or table definitions.
/// </summary>
internal static class ProposalPath
{
    /// <summary>Proposes the transaction, locally or through the leader.</summary>
    /// <param name="transaction">The transaction, encoded.</param>
    /// <param name="removesMany">
    /// Whether it may remove or scan any number of rows. Only the leader knows whether there is capacity for that.
    /// </param>
    /// <param name="deadline">How long it may take.</param>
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
        var node = request.Node;
        await WriteWorkLimits.ChargeAsync(request, transaction, deadline);

        // Reject a write that needs too much memory. A follower checks that too, because it may forward only the
        // encoded transaction, and not the request.
        var examined = removesMany
            ? await ExamineRemovalAsync(request, transaction, deadline)
            : WriteAdmission.Examine(request, Plan.Propose(transaction), mayRemove: true, mayBeLarge: false);
        if (examined.CapacityProblem is { } tooLarge)
        {
            return conclude(request, null, new Result.Rejected(tooLarge));
        }

        // Propose here if this node leads, and otherwise forward. Repeat while the leadership changes.
        for (var tries = 0; ; tries++)
        {
            var leads = node.Consensus.Leadership.Role == Role.Leader;
            if (leads)
            {
                // The end of a lease may remove rows that are shared with other clusters (sites). Such a write carries
                // this site's identity, which must first be established after a restore or a restart.
                if (!node.Sites.HasIdentity && !await node.Sites.WaitForIdentityAsync(deadline.Token))
                {
                    return conclude(request, null, new Result.Rejected(Forwarding.TimedOut(request)));
                }

                using var admission = WriteAdmission.Check(request, examined);
                if (admission.Rejection is { } rejection)
                {
                    return conclude(request, null, new Result.Rejected(rejection));
                }

                var proposal = await WriteAdmission.ProposeAsync(request, examined, key: null, deadline);
                if (proposal is not Proposal.NotLeader)
                {
                    return conclude(request, proposal, null);
                }
            }

            // The leader must examine a removal of many rows and a write under a quota, so it gets the request itself.
            var needsLeader = removesMany || StoredBytes.AppliesTo(request);
            var forwarded = new ForwardedTransaction(transactions: needsLeader ? null : [transaction]);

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

    /// <summary>Examines a write that may scan many rows, for which it queues with the long reads.</summary>
    private static ValueTask<ExaminedWrite> ExamineRemovalAsync(
        RequestContext request,
        ReadOnlyMemory<byte> transaction,
        Deadline deadline
    ) =>
        WriteWorkLimits.ExamineRemovalAsync(
            request,
            () => WriteAdmission.Examine(request, Plan.Propose(transaction), mayRemove: true, mayBeLarge: true),
            deadline
        );

    /// <summary>Forwards a transaction to the leader without its request, and stores the leader's response.</summary>
    private sealed class ForwardedTransaction(ReadOnlyMemory<byte>[]? transactions) : ForwardedProposal
    {
        public Proposal? Response { get; private set; }

        // Otherwise the request itself would be forwarded whenever tracing is on.
        protected override bool IsTraced => false;

        protected override bool MakesSessionToken => false;

        protected override IReadOnlyList<ReadOnlyMemory<byte>>? Transactions(RequestContext request) => transactions;

        protected override ValueTask RespondAsync(RequestContext request, Proposal[] responses)
        {
            Response = responses[0];
            return default;
        }
    }
}
