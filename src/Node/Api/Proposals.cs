using System.Collections.Immutable;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>The result of running a write on the leader: either a proposal or a rejection.</summary>
/// <param name="Proposal">The result of the proposal; null if the write was rejected.</param>
/// <param name="Rejection">Why the write was rejected; null if there is a proposal.</param>
internal readonly record struct Decision(Proposal? Proposal, Problem? Rejection);

/// <summary>
/// The one way of a client's change into the log. On the leader, it prepares the transaction from the local rows, takes
/// it through <see cref="WriteAdmission"/>, and prepares it again if a table's definition changed meanwhile. Before it
/// rejects a write because of the local rows, it makes sure that they are up to date.
/// </summary>
internal static class Proposals
{
    /// <summary>Proposes a change.</summary>
    /// <param name="key">The idempotency key; null for none.</param>
    /// <param name="deferred">
    /// Whether the proposal may be deferred until <see cref="IProposer.ProposeDeferred"/> is called. This applies only
    /// if the method proposes before it first waits.
    /// </param>
    public static async ValueTask<Decision> DecideAsync(
        RequestContext request,
        Change change,
        IdempotencyOptions? key,
        Deadline deadline,
        bool deferred = false
    )
    {
        var (hasCaughtUp, hasEndedOverdue) = (false, false);

        // Each round has three steps: prepare, check, propose. It is repeated if the rows were stale, if the cluster
        // needs an older entry format, or if a table's definition changed before the entry was applied. Only the first
        // round may defer its proposal: after a wait, the caller has moved on and would not submit it.
        for (; ; deferred = false)
        {
            // If this cluster shares tables with others, it is a site, and its writes carry its identity. After a
            // restart or a restore, that must first be established. The check is in the loop, because a new leader may
            // learn only while it catches up that its cluster is a site.
            if (!request.Node.Sites.HasIdentity)
            {
                deferred = false;
                if (!await request.Node.Sites.WaitForIdentityAsync(deadline.Token))
                {
                    return new Decision(new Proposal.NotLeader(), Rejection: null);
                }
            }

            // 1. Prepare the transaction.
            var examined = await ExamineAsync(request, change, deadline, deferred);
            if (examined.Plan.Rejection is { } rejection)
            {
                // The rejection may come from stale rows. Catch up once, and prepare again.
                if (hasCaughtUp)
                {
                    return new Decision(Proposal: null, rejection);
                }

                if (await CatchUpAsync(request, key, deadline) is { } final)
                {
                    return final;
                }

                hasCaughtUp = true;
                continue;
            }

            // 2. Check the node's capacity.
            using var admission = WriteAdmission.Check(request, examined, change.FreesHistory);
            if (admission.Rejection is not null)
            {
                // A retry still gets the outcome that is stored under its key.
                var earlier = key is null ? null : await CatchUpAsync(request, key, deadline);
                return earlier ?? new Decision(Proposal: null, admission.Rejection);
            }

            // The write must not see rows that have expired. A batch does not defer an item that would.
            if (!deferred && !hasEndedOverdue && request.Node.Leases.Overdue.MayAffect(examined.Plan.Transaction))
            {
                if (!await request.Node.Leases.EndOverdueAsync(examined.Plan.Transaction, deadline.Token))
                {
                    return new Decision(new Proposal.NotLeader(), Rejection: null);
                }

                hasEndedOverdue = true;
                continue;
            }

            // 3. Charge the caller's rate limits, and propose.
            await WriteWorkLimits.ChargeAsync(request, examined.Plan.Transaction, deadline);
            var origin = OriginOf(request, change);
            var proposal = await (
                change is BatchItem && !examined.IsLarge
                    ? ProposeItemAsync(request, examined.Plan.Transaction, key, origin, deferred, deadline)
                    : WriteAdmission.ProposeAsync(request, examined, key, origin, deadline)
            );
            admission.Record(request.Node, proposal);
            ChargeForStoredOutcome(request, key, proposal);
            if (proposal is Proposal.Unknown)
            {
                request.AbortIfDeposed();
            }

            // A disk is too full. As above, a retry still gets the outcome that is stored under its key.
            if (
                proposal is Proposal.NoSpace
                && key is not null
                && await CatchUpAsync(request, key, deadline) is { } stored
            )
            {
                return stored;
            }

            if (!proposal.IsTableChanged())
            {
                return new Decision(proposal, Rejection: null);
            }

            if (deadline.IsExpired)
            {
                return new Decision(Proposal: null, DefinitionKeptChanging());
            }

            // A definition has changed, so prepare again. The entry has been applied here, so the rows are up to date.
            hasCaughtUp = true;
        }
    }

    /// <summary>
    /// The key and limits with which a request's outcome is stored. The key is put into the caller's namespace. Null
    /// for a caller that may not write, and so has no outcomes to store.
    /// </summary>
    public static IdempotencyOptions? KeyOf(RequestContext request, string key, Hash128 hash)
    {
        var spelled = KeyAsSpelled(request, key, hash);
        return spelled is not null && QuotedKeys.IsQuoted(key)
            ? QuotedKeys.Choose(request.Node, spelled, KeyAsSpelled(request, key[1..^1], hash)!)
            : spelled;
    }

    private static IdempotencyOptions? KeyAsSpelled(RequestContext request, string key, Hash128 hash) =>
        (request.Caller is { } caller ? caller.OutcomeKeyFor(key) : key) is { } name
            ? new(
                name,
                hash,
                (long)request.Node.Options.IdempotencyKeep.TotalMilliseconds,
                request.Node.Options.IdempotencyKeys
            )
            : null;

    /// <summary>
    /// Makes sure that this node's rows are no older than the request. A new leader may not have applied what the
    /// previous one acknowledged, and must not reject a write for that reason.
    /// </summary>
    /// <returns>
    /// The final decision, such as a stored outcome; null when the rows are now up to date and the write should
    /// continue.
    /// </returns>
    public static async ValueTask<Decision?> CatchUpAsync(
        RequestContext request,
        IdempotencyOptions? key,
        Deadline deadline
    )
    {
        var node = request.Node;
        // With a key, commit a probe: a transaction under that key that changes nothing. Applying it brings the rows up
        // to date, and returns the stored outcome if there is one.
        if (key is not null)
        {
            var probe = await node.Consensus.ProposeAsync(KeyProbe.Encode(key), Durability.Quorum, deadline.Token);

            // The probe requires a definition that no table has, so with an unknown key it fails as "table changed".
            // Any other result is final: a stored outcome, or a failure to commit the probe.
            var isKeyUnknown = probe.IsTableChanged();
            return isKeyUnknown ? null : new Decision(probe, Rejection: null);
        }

        // Without a key, wait as a linearizable read does.
        if (await node.Gate.ConfirmAsync(deadline.Token) == ReadGateResult.Open)
        {
            return null;
        }

        return deadline.IsExpired
            ? new Decision(
                Proposal: null,
                new Problem(ProblemCode.NoLeader, "no leader could be confirmed in time; nothing was done")
                {
                    Retryable = true,
                }
            )
            : new Decision(new Proposal.NotLeader(), Rejection: null);
    }

    /// <summary>Prepares the transaction, and checks it against the memory limits, which any node can do.</summary>
    /// <remarks>
    /// To examine a removal of many rows is a long scan, so it queues with the long reads. A deferred one can't wait
    /// there, because the items of a batch must keep their order.
    /// </remarks>
    public static ValueTask<ExaminedWrite> ExamineAsync(
        RequestContext request,
        Change change,
        Deadline deadline,
        bool deferred = false
    ) =>
        change.RemovesMany && !deferred
            ? ExamineRemovalAsync(request, change, deadline)
            : new(Examine(request, change, deferred));

    // Apart from its caller, so that other writes allocate no closure.
    private static ValueTask<ExaminedWrite> ExamineRemovalAsync(
        RequestContext request,
        Change change,
        Deadline deadline
    ) => WriteWorkLimits.ExamineRemovalAsync(request, () => Examine(request, change, deferred: false), deadline);

    private static ExaminedWrite Examine(RequestContext request, Change change, bool deferred)
    {
        // Earlier code may have decided to reject the request unless it is a retry with a stored outcome. Returning
        // that as a rejected plan makes DecideAsync catch up, which also looks for the stored outcome.
        var plan = request.RejectionUnlessReplayed is { } pendingRejection
            ? Plan.Reject(pendingRejection)
            : Prepare(request, change);
        return plan.Rejection is not null || change.FreesHistory
            ? new ExaminedWrite(plan, CapacityProblem: null, IsLarge: false)
            : WriteAdmission.Examine(
                request,
                plan,
                mayRemove: change.RemovesMany || change.PutsOnLease,
                mayBeLarge: change.RemovesMany && !deferred
            );
    }

    /// <summary>
    /// Turns a bug in building a transaction into a rejection. The caller then learns that nothing was applied, and the
    /// other items of a batch continue.
    /// </summary>
    public static Plan Prepare(RequestContext request, Change change)
    {
        try
        {
            var plan = change.Prepare(request);
            return change is { RemovesMany: true } and not RangeRemoval
                ? RangeRemoval.InBulk(request.Node, plan)
                : plan;
        }
        catch (ExpectationException failure)
        {
            request.Node.Failures.ReportRequest(change.GetType().Name, failure);
            return Plan.Reject(
                new Problem(ProblemCode.Internal, "an internal error occurred on the node; see its log for details")
            );
        }
    }

    private static ProposalOrigin? OriginOf(RequestContext request, Change change) =>
        request.Origin is { } origin && change.Part is { } part
            ? origin with
            {
                Part = part,
            }
            : request.Origin?.AsStep();

    /// <summary>Items of a batch bypass the throttle, because the batch has already passed it as a whole.</summary>
    private static ValueTask<Proposal> ProposeItemAsync(
        RequestContext request,
        ReadOnlyMemory<byte> transaction,
        IdempotencyOptions? key,
        ProposalOrigin? origin,
        bool deferred,
        Deadline deadline
    ) =>
        request.Node.Consensus.ProposeAsync(
            Envelop(key, request.Options, transaction),
            request.Options.Durability,
            deadline.Token,
            deferred,
            origin
        );

    /// <summary>
    /// Charges the rows that a transaction returns to the caller's write limit if it has an idempotency key, because
    /// every node then stores them as part of the outcome.
    /// </summary>
    private static void ChargeForStoredOutcome(RequestContext request, IdempotencyOptions? key, Proposal proposal)
    {
        if (key is not null && proposal is Proposal.Done { Outcome: Outcome.Transacted transacted })
        {
            request.ChargeRows(read: 0, TransactionResults.BytesOfRows(transacted));
        }
    }

    private static Problem DefinitionKeptChanging() =>
        new(ProblemCode.Conflict, "the table's definition kept changing; nothing was done") { Retryable = true };

    /// <summary>Wraps a transaction with the idempotency key and the fences, if there are any.</summary>
    public static ReadOnlyMemory<byte> Envelop(
        IdempotencyOptions? key,
        CallerOptions options,
        ReadOnlyMemory<byte> transaction
    ) => key is null && options.Fences.IsEmpty ? transaction : EncodeInEnvelope(key, options.Fences, transaction.Span);

    private static byte[] EncodeInEnvelope(
        IdempotencyOptions? key,
        ImmutableArray<Fence> fences,
        ReadOnlySpan<byte> transaction
    ) => EntryCodec.EncodeInEnvelope(key, fences.AsSpan(), transaction);
}
