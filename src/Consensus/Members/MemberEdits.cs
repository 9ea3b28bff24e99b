using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Raft;

namespace RaftCluster.Node.Consensus.Members;

/// <summary>
/// Lets an edit of this node's <c>--members</c> confirm a move for which no leader can be elected at the known
/// addresses. The node accepts and dials the <see cref="ConsensusOptions.EditedMembers"/> until the cluster works
/// without them. Clones have edited lists too, but no original lists a clone.
/// </summary>
internal sealed class MemberEdits(
    ConsensusOptions options,
    CallerMembership members,
    PeerTable peers,
    ForkDetector forks
)
{
    private volatile bool _areUsedUp = options.EditedMembers.IsEmpty;

    /// <summary>Whether the edits still count. Once this is false, it stays so.</summary>
    /// <remarks>
    /// A leader alone does not end them. If all nodes restarted before it had committed enough of the moves, they could
    /// never elect another.
    /// </remarks>
    public bool ArePending
    {
        get
        {
            if (!_areUsedUp && forks.Own.HasLeader && IsMajorityInPlace(members.Committed.Configuration))
            {
                _areUsedUp = true;
            }

            return !_areUsedUp;
        }
    }

    public bool Confirm(ProcessStamp caller) => ArePending && options.EditedMembers.Any(caller.Advertises);

    private bool IsMajorityInPlace(ClusterConfiguration committed) =>
        committed.Voters.Count(voter =>
            voter.Member == options.Self || peers.Find(voter.Id)?.Link?.Process?.Advertises(voter.Member) == true
        ) >= committed.Majority;
}
