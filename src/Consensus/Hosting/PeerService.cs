using RaftCluster.Node.Consensus.Elections;
using RaftCluster.Node.Consensus.Forwarding;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Members;
using RaftCluster.Node.Consensus.Raft;
using RaftCluster.Node.Consensus.Reads;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Node.Consensus.Voting;
using RaftCluster.Node.Consensus.Writes;

namespace RaftCluster.Node.Consensus.Hosting;

/// <summary>Does what the other nodes ask of this one.</summary>
internal sealed class PeerService(
    ConsensusOptions options,
    IRaftLog log,
    RaftNode raft,
    KnownLeader known,
    LeaderReadIndex leaderIndex,
    Proposer proposer,
    Candidacy candidacy,
    LeaderContact contact,
    Ballots ballots,
    FailureDetector detector,
    StateComparison states,
    SnapshotReceiver receiver,
    StatusReport report,
    VoterCopies copies,
    TimeProvider time) : IPeerDuties
{
    void IPeerDuties.BeginHearing() => contact.Begin();

    void IPeerDuties.EndHearing(string? leader, in StateAt state)
    {
        contact.End(leader);
        if (leader is not null)
        {
            states.Claimed(leader, state);
        }
    }

    void IPeerDuties.Disconnected(string other) => detector.Look(other);

    ValueTask<VoteReply> IPeerDuties.VoteAsync(string candidate, VoteRequest vote, CancellationToken token) =>
        ballots.AnswerAsync(candidate, vote, token);

    async ValueTask<string?> IPeerDuties.TakeOverAsync(long term, CancellationToken token)
    {
        if (candidacy.Refusal is { } refusal)
        {
            return refusal;
        }

        if (raft.Term != term)
        {
            return $"is in term {raft.Term}, not {term}";
        }

        candidacy.Order(term);
        await raft.TakeOverAsync(token).ConfigureAwait(false);
        return null;
    }

    async ValueTask<ReadIndexReply?> IPeerDuties.ReadIndexAsync(CancellationToken token)
    {
        await known.WaitWhileElectedAsync(token).ConfigureAwait(false);
        return await leaderIndex.AskAsync(token).ConfigureAwait(false) is { } index ? new ReadIndexReply(index, log.LastIndex) : null;
    }

    async ValueTask<Proposal[]?[]> IPeerDuties.ProposeAsync(ProposalBatch[] batches, CancellationToken token)
    {
        await known.WaitWhileElectedAsync(token).ConfigureAwait(false);
        // What still is taken without room, and what a refusal says, is decided where requests are.
        return options.Room?.Invoke().IsLow == true || report.VotersWithoutRoom.Count > 0
            ? new Proposal[]?[batches.Length]
            : await ForwardedProposals.ProposeAsync(proposer, batches, time).ConfigureAwait(false);
    }

    ValueTask<byte[]> IPeerDuties.ReceiveSnapshotAsync(FrameKind kind, ReadOnlyMemory<byte> body, CancellationToken token) =>
        receiver.AnswerAsync(kind, body, token);

    ValueTask<byte[]> IPeerDuties.AnswerCopyAsync(PeerChannel channel, ReadOnlyMemory<byte> body, CancellationToken token) =>
        copies.AnswerCopyAsync(channel, body, token);
}
