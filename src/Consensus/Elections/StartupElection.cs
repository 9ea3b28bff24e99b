using DotNext.Net.Cluster.Consensus.Raft;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Raft;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Node.Consensus.Voting;

namespace RaftCluster.Node.Consensus.Elections;

/// <summary>
/// When a whole cluster starts, nobody need wait in silence for a leader that can't be there: the first voter in the list asks
/// all others, and stands once each of them says that it hears none. One that can't be reached may lead; then the election
/// timeout decides, as ever.
/// </summary>
internal sealed class StartupElection(
    RaftNode raft, IRaftLog log, PeerTable peers, Candidacy candidacy, LeaderContact contact, Action absent, ConsensusOptions options)
    : Background
{
    private static readonly TimeSpan _between = TimeSpan.FromMilliseconds(20);

    /// <inheritdoc/>
    protected override async Task RunAsync(CancellationToken token)
    {
        while (contact.Last is null && !raft.IsLeading && contact.Silence < options.ElectionTimeout)
        {
            if (peers.Voters is [{ IsRemote: false }, _, ..] && candidacy.MayStand(raft.Term)
                && await NobodyLeadsAsync(token).ConfigureAwait(false))
            {
                contact.LoseNobody();
                absent();
                return;
            }

            await Task.Delay(_between, token).ConfigureAwait(false);
        }
    }

    private async Task<bool> NobodyLeadsAsync(CancellationToken token)
    {
        var last = log.LastIndex;
        var question = new VoteRequest(VoteKind.Before, raft.Term, last, log.TermAt(last) ?? 0);
        var answers = await Task.WhenAll(peers.Others.Select(voter => HearsNoneAsync(voter, question, token))).ConfigureAwait(false);
        return Array.TrueForAll(answers, hearsNone => hearsNone);
    }

    private static async Task<bool> HearsNoneAsync(PeerMember voter, VoteRequest question, CancellationToken token)
    {
        try
        {
            return (await voter.Link!.VoteAsync(question, token).ConfigureAwait(false)).Answer == (byte)PreVoteResult.Accepted;
        }
        catch (PeerUnavailableException)
        {
            return false;
        }
    }
}
