using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Members;

/// <content>
/// Decides on a node that joins. It may take the place of read replicas, or of a placeholder: a learner that was added
/// by its peer address alone, as etcd's tools do before they start the node. Neither kind has a vote.
/// </content>
internal sealed partial class MembershipRules
{
    private MembershipDecision DecideAddition(MembershipView view, ConfiguredMember joining)
    {
        joining = joining with { IsVoteExpected = joining.IsVoteExpected && ReplacesVoters(view) };
        if (DecideTakeover(view, joining) is { } takeover)
        {
            return takeover;
        }

        switch (view.Current.Find(joining.Id))
        {
            case { } same when same.Member == joining.Member && same.IsReplica == joining.IsReplica:
                var repeated = WithStorablePromotion(view, WithPromotionOf(same, PromotionSource(same, joining)));
                return repeated == same
                    ? new MembershipDecision.Nothing()
                    : new MembershipDecision.Propose(view.Current.With(repeated));
            case { IsReplica: false } when joining.IsReplica:
                return Reject(
                    MembershipRejection.MemberExists,
                    $"the member {joining.Id} already exists, and is not a read replica; give the replica another name"
                );
            case { IsReplica: false } running when Responds(view, running.Id):
                return Reject(
                    MembershipRejection.MemberExists,
                    $"there is already a member {running.Id} at {running.Member.Url} and {running.Member.Peer}, and "
                        + "it is running; give a new node a new name"
                );
            case { IsReplica: false } other:
                return Reject(
                    MembershipRejection.MemberExists,
                    $"there is already a member {other.Id} at {other.Member.Url} and {other.Member.Peer}; give a new "
                        + $"node a new name, or first run 'raftctl member move {other.Id} --url {joining.Member.Url} "
                        + $"--peer {joining.Member.Peer}'"
                );
        }

        var remaining = view.Current;
        foreach (var member in view.Current.Members)
        {
            if (member.IsReplica && (member.Id == joining.Id || SharesAddress(member, joining)))
            {
                if (UntilDead(view, member.Id) > TimeSpan.Zero)
                {
                    return Reject(
                        MembershipRejection.ChangeInProgress,
                        $"the read replica {member.Id} at {member.Member.Url} has that name or address, and is "
                            + "replaced only after it has been unresponsive for several seconds"
                    );
                }

                remaining = remaining.Without(member.Id);
            }
            else if (UnstartedMember.Is(member) && member.Member.Peer.Equals(joining.Member.Peer))
            {
                remaining = remaining.Without(member.Id);
                joining = WithPromotionOf(joining, PromotionSource(member, joining)) with
                {
                    AssignedPriority = member.AssignedPriority,
                };
            }
        }

        view = view with { Current = remaining };
        return CheckAddresses(view, joining) ?? DecideWithinLimit(view, WithStorablePromotion(view, joining));
    }

    /// <summary>A stated <c>auto</c> gives way only to another stated promotion, and not to the node's.</summary>
    private static ConfiguredMember PromotionSource(ConfiguredMember added, ConfiguredMember joining) =>
        joining.IsReplica
        || (
            added is { IsVoter: false, Promotion: Promotion.Auto }
            && (joining.IsPromotionAssigned || !added.IsPromotionAssigned)
        )
            ? joining
            : added;

    private static ConfiguredMember WithPromotionOf(ConfiguredMember member, ConfiguredMember source) =>
        member with
        {
            Promotion = source.Promotion,
            IsPromotionAssigned = source.IsPromotionAssigned,
            IsVoteExpected = member.IsVoteExpected || source.IsVoteExpected,
        };

    /// <summary>
    /// Only a learner's <c>auto</c> needs the mark that it was stated. The mark never raises the state version, because
    /// replacing a dead member must work during an upgrade, and must not rule out a rollback.
    /// </summary>
    private static ConfiguredMember WithStorablePromotion(MembershipView view, ConfiguredMember member) =>
        member is { IsVoter: false, Promotion: Promotion.Auto }
        && view.Current.StateVersion >= EntryFormats.OfAssignedPromotions
            ? member with
            {
                IsVoteExpected = member.IsVoteExpected && !member.IsPromotionAssigned,
            }
            : member with
            {
                IsPromotionAssigned = false,
                IsVoteExpected = false,
            };

    /// <summary>
    /// In a full cluster, the read replica with the longest silence gives way. To another replica it does so only if it
    /// is dead, or the two would displace each other for ever.
    /// </summary>
    private MembershipDecision DecideWithinLimit(MembershipView view, ConfiguredMember joining)
    {
        var current = view.Current;
        if (current.Members.Length < ClusterConfiguration.MaximumMembers)
        {
            return new MembershipDecision.Propose(current.With(joining));
        }

        var replica = current.Members.Where(member => member.IsReplica).MinBy(member => UntilDead(view, member.Id));
        return replica is not null && (!joining.IsReplica || UntilDead(view, replica.Id) <= TimeSpan.Zero)
            ? new MembershipDecision.Propose(current.Without(replica.Id).With(joining))
            : Reject(
                MembershipRejection.TooManyMembers,
                $"the cluster has {current.Members.Length} members, which is the maximum"
            );
    }
}
