using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Node.Operations.Retention;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Etcd;

/// <summary>
/// Proposes the transactions of etcd's clients to the log, and translates failures into etcd's statuses.
/// </summary>
/// <remarks>
/// A follower usually forwards only the transaction, and gets its outcome back. But if the leader must examine the
/// write first, as for a large delete, the follower forwards the whole etcd call. So a proposal ends in one of three
/// ways:
/// - with an outcome, from which the handler builds its response;
/// - with a status that rejects the call;
/// - with the status OK, which carries the leader's complete <see cref="EtcdStatus.Response"/>.
/// The last two are both returned as <c>Rejection</c>, because the handler just returns either.
/// </remarks>
internal sealed class EtcdProposals(NodeSession session, IStateMachine store)
{
    /// <summary>
    /// The call that a follower forwards if the leader itself must raise the cluster to revision 1. etcd's API has no
    /// method for that. But any token may list the members, and the leader raises the revision before it responds.
    /// </summary>
    private static readonly LeaderMethod _listMembersToRaise = new(
        "Cluster/MemberList",
        MemberListResponse.Parser,
        IsRepeatable: true
    );

    // Caches the delegate of Conclude, so that a proposal does not allocate one.
    private Func<RequestContext, Proposal?, Result?, (Outcome?, EtcdStatus?)>? _conclude;

    /// <summary>
    /// Raises a new cluster to revision 1 when a client first needs its revision. etcd starts at 1: to its clients 0
    /// means no revision, and they would miss the first changes.
    /// </summary>
    /// <returns>Why the cluster stays at 0; null on success.</returns>
    public async ValueTask<EtcdStatus?> EnsureFirstRevisionAsync(EtcdCall call)
    {
        if (store.Applied.Revision > 0)
        {
            return null;
        }

        // StepAsync runs this as an internal request, with a timeout of its own.
        var reply = await call.StepAsync(RaiseRevisionAsync);
        return reply.Status == EtcdStatus.Ok ? null : reply.Status;
    }

    /// <summary>Proposes a transaction and waits for its outcome.</summary>
    /// <param name="transaction">The transaction as <see cref="EntryCodec"/> encodes it.</param>
    /// <param name="removesMany">
    /// Whether it removes ranges, which the leader checks against the free space on its disk.
    /// </param>
    /// <returns>
    /// The outcome; or the status to end the call with, which includes the leader's response if the call was forwarded.
    /// </returns>
    public ValueTask<(Outcome? Outcome, EtcdStatus? Rejection)> ProposeAsync(
        ReadOnlyMemory<byte> transaction,
        EtcdCall call,
        bool removesMany = false
    ) => ProposalPath.RunAsync(call, transaction, removesMany, call.Deadline, _conclude ??= Conclude);

    /// <summary>
    /// Like <see cref="ProposeAsync"/>, but also works with a leader of version 0.1.0, which accepts no forwarded etcd
    /// calls.
    /// </summary>
    public async ValueTask<(Outcome? Outcome, EtcdStatus? Rejection)> ProposeToAnyLeaderAsync(
        ReadOnlyMemory<byte> transaction,
        EtcdCall call,
        bool removesMany
    )
    {
        var result = await ProposeAsync(transaction, call, removesMany);
        // With removesMany a follower forwards the whole etcd call, which such a leader rejects with NotCapable.
        // Without it only the transaction is forwarded, which that leader accepts.
        return removesMany && result.Rejection == EtcdStatus.NotCapable
            ? await ProposeAsync(transaction, call)
            : result;
    }

    /// <summary>
    /// Returns the status of a write that was rejected or forwarded as a whole. It records the revision of the leader's
    /// response in <c>Session</c>, so that later reads on this node wait for that write.
    /// </summary>
    public EtcdStatus StatusOf(EtcdCall call, Result? result)
    {
        var status = EtcdRejections.Of(call, result);
        var header = status.Response switch
        {
            PutResponse put => put.Header,
            DeleteRangeResponse delete => delete.Header,
            TxnResponse transaction => transaction.Header,
            LeaseRevokeResponse revoke => revoke.Header,
            _ => null,
        };
        // Without a response there is no revision, and recording 0 changes nothing.
        session.Acknowledge(header?.Revision ?? 0);
        return status;
    }

    /// <summary>
    /// Turns the end of a proposal into an outcome or a status. <paramref name="proposal"/> is null if the call was
    /// rejected before it was proposed, or was forwarded as a whole. <paramref name="result"/> then says which.
    /// </summary>
    private (Outcome?, EtcdStatus?) Conclude(RequestContext request, Proposal? proposal, Result? result)
    {
        if (proposal is null)
        {
            return (null, StatusOf((EtcdCall)request, result));
        }

        if (proposal is not Proposal.Done done)
        {
            return (null, EtcdRejections.OfAny(Rejections.OfProposal(proposal, isRetryable: false)));
        }

        session.Acknowledge(done.Outcome.Revision);
        return EtcdRejections.Of(done.Outcome) is { } rejection ? (null, rejection) : (done.Outcome, null);
    }

    /// <summary>Raises the cluster to revision 1, and waits until this node has applied that.</summary>
    private async ValueTask<Reply> RaiseRevisionAsync(EtcdCall call)
    {
        _ = call.ForwardAs(_listMembersToRaise, new MemberListRequest { Linearizable = true });
        var (outcome, status) = await ProposeAsync(
            EntryCodec.EncodeTransaction(Compaction.Of(revision: 1, raises: true)),
            call
        );
        // NotCapable means that some member runs a version that can't raise the revision directly.
        if (status == EtcdStatus.NotCapable)
        {
            (outcome, status) = await GrantAndEndAsync(call);
        }

        // A status with a response is no failure: the leader has listed the members, and so has reached revision 1.
        if (status is { Response: null } failure)
        {
            return failure;
        }

        return await session.WaitForAsync(outcome?.Revision ?? 1, call.Deadline.Token)
            ? EtcdStatus.Ok
            : EtcdStatus.TimedOut;
    }

    /// <summary>
    /// Creates revisions in a way that members of an earlier version support: it grants a lease and ends it at once,
    /// which leaves nothing behind.
    /// </summary>
    private async ValueTask<(Outcome? Outcome, EtcdStatus? Rejection)> GrantAndEndAsync(EtcdCall call)
    {
        var granted = await ProposeAsync(
            EntryCodec.EncodeTransaction(
                Transaction.Of(new Operation.GrantLease(TtlMs: EtcdLimits.MinLease * 1000, Owner: null))
            ),
            call
        );
        // Term 0 marks the end as a revocation, which applies in any Raft term.
        return granted.Outcome is Outcome.Transacted { Results: [OperationResult.LeaseGranted lease] }
            ? await ProposeAsync(
                EntryCodec.EncodeTransaction(Transaction.Of(new Operation.EndLeases([lease.Id], Term: 0))),
                call
            )
            : granted;
    }
}
