namespace RaftCluster.Node.Consensus.Members;

/// <content>
/// Decides on a node that joins. It may take the place of read replicas, or of a placeholder: a learner that was added
/// by its peer address alone, as etcd's tools do before they start the node. Neither kind has a vote.
/// </content>
internal sealed partial class MembershipRules
{
    private MembershipDecision DecideAddition(MembershipView view, ConfiguredMember joining)
    {
        if (DecideTakeover(view, joining) is { } takeover)
        {
            return takeover;
        }

        // The name is taken. That is fine for a repeated request, and for a read replica, which may be replaced below.
        switch (view.Current.Find(joining.Id))
        {
            case { } existing when existing.Member == joining.Member && existing.IsReplica == joining.IsReplica:
                var repeated = WithStorablePromotion(WithPromotionOf(existing, WhosePromotionWins(existing, joining)));
                return repeated == existing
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

        // Remove the members that the node replaces: dead read replicas, and its own placeholder.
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
                joining = WithPromotionOf(joining, WhosePromotionWins(member, joining)) with
                {
                    AssignedPriority = member.AssignedPriority,
                };
            }
        }

        view = view with { Current = remaining };
        return CheckAddresses(view, joining) ?? DecideWithinLimit(view, WithStorablePromotion(joining));
    }

    /// <summary>
    /// Chooses between the promotion that a member was added with, and the joining node's. The node's replaces only a
    /// learner's <c>auto</c>. If an operator has assigned that <c>auto</c>, the new one must be assigned too.
    /// </summary>
    private static ConfiguredMember WhosePromotionWins(ConfiguredMember added, ConfiguredMember joining)
    {
        var isAuto = added is { IsVoter: false, Promotion: Promotion.Auto };
        var mayReplace = isAuto && (joining.IsPromotionAssigned || !added.IsPromotionAssigned);
        return joining.IsReplica || mayReplace ? joining : added;
    }

    private static ConfiguredMember WithPromotionOf(ConfiguredMember member, ConfiguredMember source) =>
        member with
        {
            Promotion = source.Promotion,
            IsPromotionAssigned = source.IsPromotionAssigned,
            IsVoteExpected = member.IsVoteExpected || source.IsVoteExpected,
        };

    /// <summary>Clears the promotion flags, except on a learner with <c>auto</c>.</summary>
    private static ConfiguredMember WithStorablePromotion(ConfiguredMember member) =>
        member is { IsVoter: false, Promotion: Promotion.Auto }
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
    /// Adds a member. A full cluster first removes the read replica that has been unresponsive longest. For another
    /// read replica it removes only a dead one, or the two would displace each other for ever.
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
