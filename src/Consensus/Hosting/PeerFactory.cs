using System.Threading.RateLimiting;
using RaftCluster.Node.Consensus.Elections;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Raft;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Node.Consensus.Voting;
using RaftCluster.Node.Consensus.Writes;

namespace RaftCluster.Node.Consensus.Hosting;

/// <summary>Makes the way to a member.</summary>
internal sealed class PeerFactory(
    ConsensusOptions options,
    IRaftLog log,
    IVoteStore votes,
    QuorumRules quorum,
    Election election,
    StateComparison states,
    RateLimiter snapshotRate,
    SnapshotShelf shelf,
    PeerIdentity identity,
    PeerClocks clocks,
    LeadershipChanges changes,
    TimeProvider time,
    ILogger logger,
    Action<int, string> stopOverRows)
{
    public PeerMember Make(Member member)
    {
        var link = member.Id == options.Self.Id ? null : new PeerLink(member, identity, options, clocks, logger);
        return new PeerMember(member, link, () => votes.Term, () => states.Now, options, time)
        {
            Granted = (term, voter) => quorum.Granted(term, voter),
            Election = election,
            Snapshots = link is null
                ? null
                : new SnapshotSender(member, link, log, shelf, snapshotRate, () => votes.Term, changes.FailAsync, stopOverRows, options.Measures, time, logger),
        };
    }
}
