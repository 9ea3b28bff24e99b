using Google.Protobuf;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Node.Operations.Supervision;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Etcd;

/// <summary>
/// Delays the reads of etcd's clients until this node is as up to date as they require, and provides views of the rows.
/// </summary>
internal sealed class EtcdReads(
    IConsensus consensus,
    Health health,
    NodeSession session,
    IStateMachine store,
    FirstRevision firstRevision
)
{
    public IRowReader Read() => session.Read();

    /// <summary>Waits until this node has applied every write that was acknowledged before the request.</summary>
    /// <returns>The error if that can't be confirmed; null on success.</returns>
    public async ValueTask<EtcdStatus?> ConfirmAsync(EtcdCall call)
    {
        if (await session.ConfirmAsync(call.Deadline) != ReadGateResult.Open)
        {
            return EtcdStatus.TimedOut;
        }

        // The result is ignored, because only reads of rows must not be served at revision 0.
        await firstRevision.EnsureAsync(call);
        return null;
    }

    /// <summary>Whether the leader must serve a read, because this learner lacks the rows or is far behind.</summary>
    public bool NeedsLeader(bool isLocal) =>
        consensus.Leadership is { Role: Role.Learner } leadership
        && (leadership.IsRebuilding || (!isLocal && health.IsTooStale));

    /// <summary>Has the leader serve a read. Should this node lead by then, the client must retry.</summary>
    public static ValueTask<Reply> ForwardAsync(EtcdCall call, LeaderMethod method, IMessage request) =>
        LeaderCalls.RunOnLeaderAsync(
            call.ForwardAs(method with { IsRepeatable = true }, request),
            static () => new(EtcdStatus.TimedOut)
        );

    /// <summary>Waits until rows may be read.</summary>
    /// <param name="isLocal">Whether the client accepts this node's state as it is (a serializable read).</param>
    /// <returns>Why they may not; null when they may.</returns>
    public async ValueTask<EtcdStatus?> PrepareAsync(EtcdCall call, bool isLocal)
    {
        if (isLocal)
        {
            // Wait only for the writes that this node has acknowledged, so that a client sees its own.
            await session.CatchUpAsync();

            // At revision 0, continue below to raise the revision. But that needs a leader, and a local read must work
            // without one.
            if (store.Applied.Revision > 0 || consensus.Leadership.Leader is null)
            {
                return null;
            }
        }
        else if (ReadAdmission.CheckExpiry(call.Node) is { } overdue)
        {
            return EtcdRejections.Of(overdue);
        }

        if (await session.ConfirmAsync(call.Deadline) != ReadGateResult.Open)
        {
            // A local read is served even if the leader could not confirm it.
            return isLocal ? null : EtcdStatus.TimedOut;
        }

        // Other requests may proceed at revision 0, but clients watch from the revision of a read. So a read is
        // rejected if the revision can't be raised.
        return await firstRevision.EnsureAsync(call);
    }
}
