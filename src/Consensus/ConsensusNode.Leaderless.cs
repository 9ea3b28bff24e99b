using RaftCluster.Node.Consensus.Members;
using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Consensus;

/// <content>Who holds the copies of leaderless tables: the voters, as the log names them.</content>
public sealed partial class ConsensusNode : ICopyHolders
{
    private ICopyDuties? _copyDuties;
    private KnownHolders? _holders;

    /// <inheritdoc/>
    CopyHolders ICopyHolders.Holders
    {
        get
        {
            var committed = _belonging.Committed;
            var kept = _holders;
            if (kept is null || !ReferenceEquals(kept.Of, committed))
            {
                string[] nodes = [.. committed.Configuration.Members.Where(member => member.IsVoter).Select(member => member.Member.Id)];
                kept = new KnownHolders(committed, new CopyHolders(committed.Index, [.. nodes], Array.IndexOf(nodes, _options.Self.Id))
                {
                    Learners = [.. committed.Configuration.Members.Where(member => !member.IsVoter).Select(member => member.Member.Id)],
                });
                _holders = kept;
            }

            return kept.Holders;
        }
    }

    /// <inheritdoc/>
    ICopyDuties? ICopyHolders.CopyDuties
    {
        set => Volatile.Write(ref _copyDuties, _membership.Copies = value);
    }

    /// <inheritdoc/>
    long ICopyHolders.LostUpTo => _rebuild.LostUpTo;

    /// <inheritdoc/>
    ICopyLink? ICopyHolders.LinkTo(string id) => _peers.Find(id)?.Link;

    ValueTask<byte[]> IPeerDuties.AnswerCopyAsync(PeerChannel channel, ReadOnlyMemory<byte> body, CancellationToken token) =>
        Volatile.Read(ref _copyDuties) is { } duties
            ? duties.AnswerAsync(channel, body, token)
            : throw new InvalidDataException("this node does not serve its copies of leaderless tables yet");

    private sealed record KnownHolders(ConfigurationAt Of, CopyHolders Holders);
}
