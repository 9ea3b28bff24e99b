using RaftCluster.Node.Api;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Node.Operations.Retention;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Etcd;

/// <summary>
/// Raises a new cluster to revision 1 when a client first needs its revision. etcd starts at 1: to its clients 0 means
/// no revision, and they would miss the first changes.
/// </summary>
internal sealed class FirstRevision(NodeSession session, IStateMachine store, EtcdProposals proposals)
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

    /// <summary>Raises the revision if it is still 0.</summary>
    /// <returns>Why the cluster stays at 0; null on success.</returns>
    public async ValueTask<EtcdStatus?> EnsureAsync(EtcdCall call)
    {
        if (store.Applied.Revision > 0)
        {
            return null;
        }

        // StepAsync runs this as an internal request, with a timeout of its own.
        var reply = await call.StepAsync(RaiseRevisionAsync);
        return reply.Status == EtcdStatus.Ok ? null : reply.Status;
    }

    /// <summary>Raises the cluster to revision 1, and waits until this node has applied that.</summary>
    private async ValueTask<Reply> RaiseRevisionAsync(EtcdCall call)
    {
        _ = call.ForwardAs(_listMembersToRaise, new MemberListRequest { Linearizable = true });
        var (outcome, status) = await proposals.ProposeAsync(
            EntryCodec.EncodeTransaction(Compaction.Of(revision: 1, raises: true)),
            call
        );

        // A status with a response is no failure: the leader has listed the members, and so has reached revision 1.
        if (status is { Response: null } failure)
        {
            return failure;
        }

        return await session.WaitForAsync(outcome?.Revision ?? 1, call.Deadline.Token)
            ? EtcdStatus.Ok
            : EtcdStatus.TimedOut;
    }
}
