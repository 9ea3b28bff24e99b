using RaftCluster.Node.Consensus.Forwarding;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Members;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Consensus.Hosting;

/// <summary>
/// Handles the requests that <see cref="PeerServer"/> receives from other nodes, by passing each to the responsible
/// component.
/// </summary>
internal sealed class PeerService(
    ConsensusOptions options,
    RaftCore core,
    SnapshotReceiver receiver,
    StatusReport report,
    VoterCopies copies,
    TimeProvider time) : IPeerDuties
{
    ValueTask<AppendReply> IPeerDuties.AppendAsync(
        string leader, AppendRequest request, LogEntry[] entries, bool knowsRecovery, CancellationToken token) =>
        core.AppendAsync(leader, request, entries, knowsRecovery, token);

    void IPeerDuties.Disconnected(string other) => core.Detector.Look(other);

    ValueTask<VoteReply> IPeerDuties.VoteAsync(string candidate, VoteRequest vote, CancellationToken token) =>
        core.Elector.AnswerAsync(candidate, vote, token);

    ValueTask<string?> IPeerDuties.TakeOverAsync(long term, CancellationToken token) =>
        core.Elector.TakeOverAsync(term, token);

    ValueTask<ReadIndexReply?> IPeerDuties.ReadIndexAsync(CancellationToken token) => core.ReadIndexAsync(token);

    async ValueTask<Proposal[]?[]> IPeerDuties.ProposeAsync(ProposalBatch[] batches, CancellationToken token)
    {
        await core.Known.WaitWhileElectedAsync(token).ConfigureAwait(false);
        // When a disk is low, accept no batch. The request layer decides which writes are still allowed, and words the
        // rejection.
        return options.Room?.Invoke().IsLow == true || report.VotersWithoutRoom.Count > 0
            ? new Proposal[]?[batches.Length]
            : await ForwardedProposals.ProposeAsync(core.Proposer, batches, time).ConfigureAwait(false);
    }

    ValueTask<byte[]> IPeerDuties.ReceiveSnapshotAsync(FrameKind kind, ReadOnlyMemory<byte> body, CancellationToken token) =>
        receiver.AnswerAsync(kind, body, token);

    ValueTask<byte[]> IPeerDuties.AnswerCopyAsync(PeerChannel channel, ReadOnlyMemory<byte> body, CancellationToken token) =>
        copies.AnswerCopyAsync(channel, body, token);
}
