namespace RaftCluster.Node.Consensus.Members;

/// <content>Decides on a change of a member's addresses, by which processes respond at the old and the new ones.</content>
internal sealed partial class MembershipRules
{
    /// <summary>
    /// What the leader must probe for <see cref="MemberChange.Alter.Found"/>: the member at its old and its new
    /// addresses, and the other members that hold one of the new ones. Null if it need not probe.
    /// </summary>
    public static (Member Old, Member Moved, Member[] Holders)? ProbesFor(MembershipView view, MemberChange.Alter move)
    {
        if (view.Current.Find(move.Id) is not { } old || move.Moved(old.Member) == old.Member)
        {
            return null;
        }

        var moved = old with { Member = move.Moved(old.Member) };
        Member[] holders = [.. HoldersOfAddresses(view, moved).Select(holder => holder.Member)];

        // An operator moves a stopped member to free addresses at once, without waiting for a machine that is gone.
        var isDown = old.Id != view.Leader && view.HealthOf(old.Id).HasFailed;
        return isDown && !move.IsAnnouncement && holders.Length == 0 ? null : (old.Member, moved.Member, holders);
    }

    private static IEnumerable<ConfiguredMember> HoldersOfAddresses(MembershipView view, ConfiguredMember moved) =>
        view.Current.Members.Where(other => other.Id != moved.Id && SharesAddress(other, moved));

    private static ProcessStamp? FoundAt(MemberChange.Alter move, ConfiguredMember member) =>
        move.Found?.GetValueOrDefault(member.Member);

    private MembershipDecision DecideMove(
        MembershipView view,
        ConfiguredMember old,
        ConfiguredMember moved,
        MemberChange.Alter move
    )
    {
        // One process may respond at both addresses, as when it changes from an IP address to a DNS name. And a
        // firewall may hide a clone from the leader, so that only its announcement reveals it.
        var (atOld, atNew) = (FoundAt(move, old), FoundAt(move, moved));
        var isClone =
            atOld is not null
            && ((atNew is not null && atNew != atOld) || (move.IsAnnouncement && !atOld.Advertises(moved.Member)));
#if CHAOS
        isClone &= !StateMachine.Mutant.Is(StateMachine.MemberMutants.MoveToClone);
#endif
        if (isClone)
        {
            return Reject(MembershipRejection.MemberExists, ExclusionMessages.Duplicate(old.Member));
        }

        var next = WithSwaps(view, old, moved, move);
        return CheckAddresses(view with { Current = next }, moved)
            ?? (atNew is null ? CheckQuorumWithout(view, old, moved, next, move) : CheckLeaderAddress(view, old, move))
            ?? DecideRole(view, old, moved, next);
    }

    /// <summary>Checks a move to addresses where nothing responds.</summary>
    /// <returns>Null if the cluster can do without the member.</returns>
    private MembershipDecision? CheckQuorumWithout(
        MembershipView view,
        ConfiguredMember old,
        ConfiguredMember moved,
        ClusterConfiguration next,
        MemberChange.Alter move
    )
    {
        var losesVoter = moved.IsVoter && moved.Member.Peer != old.Member.Peer;
#if CHAOS
        losesVoter &= !StateMachine.Mutant.Is(StateMachine.MemberMutants.MoveWithoutQuorum);
#endif
        // A single voter needs no connection for its quorum.
        if (!losesVoter || move.IsForced || next.Majority <= 1)
        {
            return null;
        }

        // If the member is down already, the move takes nothing away, so the others need not have caught up.
        Func<MembershipView, string, bool> counts = Responds(view, old.Id) ? IsHealthy : Responds;
        var remaining = next.Voters.Count(voter => voter.Id != old.Id && counts(view, voter.Id));
        if (remaining < next.Majority)
        {
            return Reject(
                MembershipRejection.WouldLoseQuorum,
                $"{old.Id} does not respond at {moved.Member.Peer}, so only {remaining} of the {next.Majority} voters "
                    + "that a quorum needs would remain. Check the member's name, or use --force"
            );
        }

        // A leader that nobody can call would still count itself as healthy in the next change.
        return old.Id == view.Leader ? new MembershipDecision.HandOverFirst() : null;
    }

    private static MembershipDecision.Reject? CheckLeaderAddress(
        MembershipView view,
        ConfiguredMember old,
        MemberChange.Alter move
    ) =>
        old.Id == view.Leader && UnusableAddress(view, old.Member, move) is { } unusable
            ? Reject(
                MembershipRejection.WouldLoseQuorum,
                $"the other members could not reach the leader {old.Id} at {unusable}. Check the address, restart "
                    + "the node with it, or use --force"
            )
            : null;

    /// <summary>The leader also reaches itself at a loopback address, which no other machine can use.</summary>
    private static string? UnusableAddress(MembershipView view, Member leader, MemberChange.Alter move)
    {
        if (move.IsForced || move.IsAnnouncement || view.Current.Members.Length == 1)
        {
            return null;
        }

        var moved = move.Moved(leader);
        var isRemote = view.Current.Members.Any(other => other.Id != leader.Id && !IsLoopback(other.Member.Peer));
        if (
            move.IsUrlDead
            || (isRemote && Addresses.IsLoopback(moved.Url.Host) && !Addresses.IsLoopback(leader.Url.Host))
        )
        {
            return Addresses.Format(moved.Url);
        }

        return isRemote && IsLoopback(moved.Peer) && !IsLoopback(leader.Peer) ? moved.Peer.ToString() : null;

        static bool IsLoopback(PeerAddress peer) => Addresses.IsLoopback(peer.Host);
    }

    /// <summary>
    /// If the member is running at addresses that others have left, those get its old ones in the same change, because
    /// addresses must stay unique. That completes a swap, and shortens a longer rotation by one member.
    /// </summary>
    private static ClusterConfiguration WithSwaps(
        MembershipView view,
        ConfiguredMember old,
        ConfiguredMember moved,
        MemberChange.Alter move
    )
    {
        var next = view.Current.With(moved);
        foreach (var holder in HoldersOfAddresses(view, moved))
        {
            var listed = holder.Member;
            var hasArrived = FoundAt(move, moved)?.Advertises(moved.Member) == true;
            var isVacated = hasArrived && FoundAt(move, holder)?.Contradicts(listed) != false;
#if CHAOS
            isVacated |= StateMachine.Mutant.Is(StateMachine.MemberMutants.SwapUnverified);
#endif

            // A read replica may be trusted less, so it never changes another kind of member.
            if (isVacated && (holder.IsReplica || !old.IsReplica))
            {
                var url = listed.Url == moved.Member.Url ? old.Member.Url : listed.Url;
                var peer = listed.Peer == moved.Member.Peer ? old.Member.Peer : listed.Peer;
                next = next.With(holder with { Member = listed with { Url = url, Peer = peer } });
            }
        }

        return next;
    }
}
