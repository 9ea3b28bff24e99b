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
        // Check that the node has memory for the write. A removal is large if it must not share a log entry with other
        // large ones, because all keys of an entry are in memory together.
        var examined = removesMany
            ? await ExamineRemovalAsync(request, Plan.Propose(transaction), deadline)
            : ExamineSmallWrite(request, transaction.Span);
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
                // The end of a lease may write shared rows, which needs the site's name.
                if (node.Sites is { HasIdentity: false } sites && !await sites.WaitForIdentityAsync(deadline.Token))
                {
                    return conclude(request, null, new Result.Rejected(Forwarding.TimedOut(request)));
                }

                if (DiskSpaceChecks.Reject(node, transaction.Span) is { } full)
                {
                    return conclude(request, null, new Result.Rejected(full));
                }

                using var space = node.StoredBytes.Reserve(request, transaction.Span);
                if (space?.Rejection is { } overQuota)
                {
                    return conclude(request, null, new Result.Rejected(overQuota));
                }

                var proposal = examined.IsLarge
                    ? await node.WriteMemoryLimits.ProposeLargeRemovalAsync(
                        node,
                        transaction,
                        key: null,
                        request.Options,
                        deadline.Token
                    )
                    : await node.WriteThrottle.ProposeAsync(request, transaction, deadline);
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

    /// <summary>
    /// Examines a write that removes no range. It still passes <c>mayRemove</c>, because it may put rows on a lease,
    /// whose end removes them all in one revision.
    /// </summary>
    private static ExaminedWrite ExamineSmallWrite(RequestContext request, ReadOnlySpan<byte> transaction) =>
        new(
            Plan: default,
            request.Node.WriteMemoryLimits.Reject(request, transaction, mayRemove: true),
            IsLarge: false
        );

    /// <summary>Examines a write that may scan many rows, for which it queues with the long reads.</summary>
    private static ValueTask<ExaminedWrite> ExamineRemovalAsync(RequestContext request, Plan plan, Deadline deadline) =>
        WriteWorkLimits.ExamineRemovalAsync(
            request,
            () => request.Node.WriteMemoryLimits.ExamineRemoval(request, plan),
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
