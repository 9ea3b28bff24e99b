using RaftCluster.Node.Consensus.Forwarding;
using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Consensus;

/// <content>What the other nodes ask of this one.</content>
public sealed partial class ConsensusNode
{
    /// <inheritdoc/>
    public ValueTask<Proposal[]?> ProposeToAsync(
        Member leader, IReadOnlyList<ReadOnlyMemory<byte>> transactions, TimeSpan wait, CancellationToken cancellation) =>
        _relay.ProposeAsync(leader, new ProposalBatch(transactions, wait), cancellation);

    void IPeerDuties.BeginHearing() => _contact.Begin();

    void IPeerDuties.EndHearing(string? leader, in StateAt state)
    {
        _contact.End(leader);
        if (leader is not null)
        {
            _states.Claimed(leader, state);
        }
    }

    void IPeerDuties.Disconnected(string other) => _deaths.Look(other);

    ValueTask<VoteReply> IPeerDuties.VoteAsync(string candidate, VoteRequest vote, CancellationToken token) =>
        _ballots.AnswerAsync(candidate, vote, token);

    async ValueTask<string?> IPeerDuties.TakeOverAsync(long term, CancellationToken token)
    {
        if (_candidacy.Refusal is { } refusal)
        {
            return refusal;
        }

        if (_raft.Term != term)
        {
            return $"is in term {_raft.Term}, not {term}";
        }

        _candidacy.Order(term);
        await _raft.TakeOverAsync(token).ConfigureAwait(false);
        return null;
    }

    async ValueTask<LeaderProof?> IPeerDuties.ProveAsync(CancellationToken token)
    {
        await WaitWhileElectedAsync(token).ConfigureAwait(false);
        return await _proof.ProveAsync(token).ConfigureAwait(false) is { } index ? new LeaderProof(index, _log.LastIndex) : null;
    }

    async ValueTask<Proposal[]?[]> IPeerDuties.ProposeAsync(ProposalBatch[] batches, CancellationToken token)
    {
        await WaitWhileElectedAsync(token).ConfigureAwait(false);
        // What still is taken without room, and what a refusal says, is decided where requests are.
        return _options.Room?.Invoke().IsLow == true || VotersWithoutRoom.Count > 0
            ? new Proposal[]?[batches.Length]
            : await ForwardedProposals.ProposeAsync(_proposer, batches, _time).ConfigureAwait(false);
    }

    ValueTask<byte[]> IPeerDuties.ReceiveSnapshotAsync(FrameKind kind, ReadOnlyMemory<byte> body, CancellationToken token) =>
        _receiver.AnswerAsync(kind, body, token);
}
