using RaftCluster.Node.Consensus.Forwarding;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Members;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.StateMachine;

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
    VoterReplicas replicas,
    IStateMachine rows,
    TimeProvider time
) : IPeerHandler
{
    // Goes with the response to forwarded writes, for the session tokens that the follower gives its clients.
    LeaderMark IPeerHandler.Mark
    {
        get
        {
            // Shared is the last revision that changed something which other sites (clusters) share. The store knows no
            // changes from before it was opened, so the revision at its opening is the lower bound.
            var changed = rows.SiteRevisions;
            return new LeaderMark(Math.Max(changed.Opened, changed.Shared), rows.Applied.Time);
        }
    }

    ValueTask<AppendReply> IPeerHandler.AppendAsync(
        string leader,
        AppendRequest request,
        LogEntry[] entries,
        CancellationToken token
    ) => core.AppendAsync(leader, request, entries, token);

    void IPeerHandler.ReceivingAppend(string leader, long term) => core.OnReceivingAppend(leader, term);

    void IPeerHandler.Disconnected(string other) => core.Detector.OnDisconnected(other);

    ValueTask<VoteReply> IPeerHandler.VoteAsync(string candidate, VoteRequest vote, CancellationToken token) =>
        core.Elector.RespondAsync(candidate, vote, token);

    ValueTask<string?> IPeerHandler.TakeOverAsync(long term, CancellationToken token) =>
        core.Elector.TakeOverAsync(term, token);

    // Without a read index, learners can't serve expired rows as fresh either.
    ValueTask<ReadIndexReply?> IPeerHandler.ReadIndexAsync(Asker asker, CancellationToken token) =>
        options.Measures.IsExpiryBlocked ? default : core.ReadIndexAsync(asker, token);

    async ValueTask<ReadIndexReply?> IPeerHandler.RelayReadIndexAsync(CancellationToken token) =>
        !options.Measures.IsExpiryBlocked
        && core.KnownLeader.Leader is { } leader
        && await core.ReadIndex.AskAsync(leader, token) is { } index
            ? new ReadIndexReply(index, LastIndex: index)
            : null;

    string[] IPeerHandler.Feed(string leader, FeedOrder order) => core.Feeder.Follow(leader, order);

    ValueTask<DiskReply> IPeerHandler.CompareDiskAsync(string member, DiskQuery query, CancellationToken token) =>
        core.DiskWatch.RespondAsync(member, query, token);

    async ValueTask<Proposal[]?[]> IPeerHandler.ProposeAsync(ProposalBatch[] batches, CancellationToken token)
    {
        // A newly elected leader must first commit an entry of its own term.
        await core.KnownLeader.WaitForFirstCommitAsync(token);
        // Until it has also applied that entry, it may not know of a revocation that its predecessor acknowledged.
        var accessIndex = rows.Applied.Term < core.Persistent.LeaderTerm ? long.MaxValue : rows.AccessIndex;
        // When a disk is low or the rows are corrupt, return null for each batch. The follower then forwards the whole
        // requests instead, and the request layer decides which writes are still allowed, and words the rejection.
        return
            options.Measures.CorruptOnlyRows is not null
            || options.DiskSpace?.Invoke().IsLow == true
            || report.VotersLowOnSpace.Count > 0
            ? new Proposal[]?[batches.Length]
            : await ForwardedProposals.ProposeAsync(core.Proposer, batches, accessIndex, time);
    }

    ValueTask<byte[]> IPeerHandler.ReceiveSnapshotAsync(
        FrameKind kind,
        ReadOnlyMemory<byte> body,
        CancellationToken token
    ) => receiver.RespondAsync(kind, body, token);

    ValueTask<byte[]> IPeerHandler.HandleReplicaRequestAsync(
        PeerChannel channel,
        ReadOnlyMemory<byte> body,
        CancellationToken token
    ) => replicas.HandleReplicaRequestAsync(channel, body, token);
}
