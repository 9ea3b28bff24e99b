using RaftCluster.Node.Consensus.CatchUp;
using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Raft;

namespace RaftCluster.Node.Consensus.Members;

/// <summary>
/// Implements <see cref="ICopyHolders"/>: the replicas of tables without a leader are on the voters of the committed
/// configuration.
/// </summary>
internal sealed class VoterCopies(
    ConsensusOptions options,
    CallerMembership callers,
    PeerTable peers,
    Rebuild rebuild,
    MembershipChanges membership) : ICopyHolders
{
    private ICopyDuties? _copyDuties;
    private KnownHolders? _holders;

    /// <inheritdoc/>
    public CopyHolders Holders
    {
        get
        {
            var committed = callers.Committed;
            var kept = _holders;
            if (kept is null || !ReferenceEquals(kept.Of, committed))
            {
                string[] nodes = [.. committed.Configuration.Members.Where(member => member.IsVoter).Select(member => member.Member.Id)];
                kept = new KnownHolders(committed, new CopyHolders(committed.Index, [.. nodes], Array.IndexOf(nodes, options.Self.Id))
                {
                    Learners = [.. committed.Configuration.Members.Where(member => !member.IsVoter).Select(member => member.Member.Id)],
                });
                _holders = kept;
            }

            return kept.Holders;
        }
    }

    /// <inheritdoc/>
    public ulong HistoryId => callers.Current.HistoryIdIn(options.ClusterId);

    /// <inheritdoc/>
    public ICopyDuties? CopyDuties
    {
        set => Volatile.Write(ref _copyDuties, membership.Copies = value);
    }

    /// <inheritdoc/>
    public long LostUpTo => rebuild.LostUpTo;

    /// <inheritdoc/>
    public ICopyLink? LinkTo(string id) => peers.Find(id)?.Link;

    public ValueTask<byte[]> AnswerCopyAsync(PeerChannel channel, ReadOnlyMemory<byte> body, CancellationToken token) =>
        Volatile.Read(ref _copyDuties) is { } duties
            ? duties.AnswerAsync(channel, body, token)
            : throw new InvalidDataException("this node does not serve its replicas of leaderless tables yet");

    private sealed record KnownHolders(ConfigurationAt Of, CopyHolders Holders);
}
