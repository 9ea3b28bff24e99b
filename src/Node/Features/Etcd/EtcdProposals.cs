using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;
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
/// The last two are both returned as <c>Status</c>, because the handler just returns either.
/// </remarks>
internal sealed class EtcdProposals(NodeSession session)
{
    // Caches the delegate of Conclude, so that a proposal does not allocate one.
    private Func<RequestContext, Proposal?, Result?, (Outcome?, EtcdStatus?)>? _conclude;

    /// <summary>Proposes a transaction and waits for its outcome.</summary>
    /// <param name="transaction">The transaction as <see cref="EntryCodec"/> encodes it.</param>
    /// <param name="removesMany">
    /// Whether it removes ranges, which the leader checks against the free space on its disk.
    /// </param>
    /// <returns>
    /// The outcome; or the status to end the call with, which includes the leader's response if the call was forwarded.
    /// </returns>
    public ValueTask<(Outcome? Outcome, EtcdStatus? Status)> ProposeAsync(
        ReadOnlyMemory<byte> transaction,
        EtcdCall call,
        bool removesMany = false
    ) => ProposalPath.RunAsync(call, transaction, removesMany, call.Deadline, _conclude ??= Conclude);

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
}
