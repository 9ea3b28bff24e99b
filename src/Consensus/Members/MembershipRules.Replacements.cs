#if CHAOS
using RaftCluster.StateMachine;
#endif

namespace RaftCluster.Node.Consensus.Members;

/// <content>
/// Decides on the automatic replacement of dead voters, which takes two entries. The first promotes a spare learner,
/// and marks the dead voter as outgoing. The second takes that voter's vote away. The mark lets a new leader finish.
/// </content>
internal sealed partial class MembershipRules
{
    /// <summary>Below this number of voters, a learner is promoted without replacing anybody.</summary>
    private const int MinVoters = 3;

    /// <summary>The host of a dead member whose address a new node has taken. It never resolves (RFC 6761).</summary>
    private const string NoHost = "replaced.invalid";

    /// <inheritdoc cref="ConsensusOptions.ReplaceDeadVotersAfter"/>
    public TimeSpan? ReplaceAfter { get; init; }

    /// <summary>Whether a learner gets a vote only in a dead voter's place.</summary>
    public bool IsSpare(MembershipView view, ConfiguredMember member)
    {
#if CHAOS
        if (Mutant.Is(ReplacementMutants.IgnorePromotion) && !member.IsVoter)
        {
            return true;
        }

        if (Mutant.Is(ReplacementMutants.PromoteSpare))
        {
            return false;
        }
#endif
        return member
                is { IsVoter: false, Promotion: Promotion.Auto, IsPromotionAssigned: false, IsVoteExpected: false }
            && ReplaceAfter is not null
            && view.Current.Voters.Count() >= MinVoters;
    }

    /// <summary>
    /// How badly a vote for this learner would spread the voters over the zones; the lowest is best. It counts the
    /// voters of its zone that stay. A learner without a zone shares none, but one in a known free zone is safer.
    /// </summary>
    public (int Neighbours, bool HasNoZone) ZoneRank(MembershipView view, ConfiguredMember learner)
    {
        var zone = ZoneOf(learner);
        var staying = view.Current.Voters.Where(voter => !voter.IsOutgoing && !IsDue(view, voter));
        return zone is null ? (0, true) : (staying.Count(voter => ZoneOf(voter) == zone), false);

        string? ZoneOf(ConfiguredMember member) => view.Replicas?.ZoneOf(member.Id) ?? member.Zone;
    }

    /// <summary>The next step in replacing dead members; null if there is none now.</summary>
    /// <param name="spare">A spare that has stayed caught up; null for none.</param>
    public MemberChange? NextReplacement(MembershipView view, string? spare)
    {
        var dead = view.Current.Members.Where(member => IsReplaceable(view, member) && IsDue(view, member)).ToList();
        var deadVoter = dead.Find(member => member.IsVoter);
        var outgoing = view.Current.Voters.FirstOrDefault(voter => voter.IsOutgoing);
#if CHAOS
        outgoing = Mutant.Is(ReplacementMutants.RemoveWithoutSuccessor) ? deadVoter : outgoing;
        outgoing = Mutant.Is(ReplacementMutants.ReplaceTogether) && spare is not null ? null : outgoing;
#endif
        if (outgoing is not null)
        {
            if (!Responds(view, outgoing.Id))
            {
                return IsDue(view, outgoing) || UntilDead(view, outgoing.Id) <= TimeSpan.Zero
                    ? Retire(view, outgoing)
                    : null;
            }

            // It has returned, and its vote is needed for as long as another voter is missing.
            if (deadVoter is not null)
            {
                return Retire(view, deadVoter);
            }

            return view.Current.Voters.All(voter => voter.IsOutgoing || IsHealthy(view, voter.Id))
                ? Demote(outgoing)
                : null;
        }

        if (spare is not null && deadVoter is not null)
        {
            return new MemberChange.Succeed(spare, deadVoter.Id);
        }

        // A dead spare gives way to a live one, or they would pile up.
        return dead.Where(member => !member.IsVoter && (spare is not null || HasNoAddress(member)))
            .Select(member => Retire(view, member))
            .FirstOrDefault(change => change is MemberChange.Remove);
    }

    /// <summary>A member that may have the last copy of a row only loses its vote, so it can deliver it.</summary>
    private MemberChange Retire(MembershipView view, ConfiguredMember dead) =>
        TableThatNeeds(view, dead.Id) is null ? new MemberChange.Remove(dead.Id) { IsDead = true } : Demote(dead);

    /// <inheritdoc cref="IReplicaMembership.TableThatNeeds"/>
    public string? TableThatNeeds(MembershipView view, string id)
    {
#if CHAOS
        if (Mutant.Is(ReplacementMutants.GiveUpLastCopy))
        {
            return null;
        }
#endif
        var absent = view.Current.Members.Where(member => !member.IsReplica && !Responds(view, member.Id));
        return view.Replicas?.TableThatNeeds(id, [.. absent.Select(member => member.Id)]);
    }

    private static MemberChange.Alter Demote(ConfiguredMember voter) =>
        new(voter.Id) { Role = MemberRole.Learner, KeepsPromotion = true };

    private static bool HasNoAddress(ConfiguredMember member) => member.Member.Peer.Host == NoHost;

    private bool IsReplaceable(MembershipView view, ConfiguredMember member) =>
        member.IsVoter ? ReplaceAfter is not null : IsSpare(view, member) && !UnstartedMember.Is(member);

    /// <summary>Whether this leader has not reached a member at its current address for the whole limit.</summary>
    private bool IsDue(MembershipView view, ConfiguredMember member)
    {
#if CHAOS
        if (Mutant.Is(ReplacementMutants.ReplaceEarly))
        {
            return !Responds(view, member.Id);
        }
#endif
        return HasNoAddress(member)
            || (
                view.HealthOf(member.Id).KnownFor >= ReplaceAfter
                && UntilDead(view, member.Id, ReplaceAfter) <= TimeSpan.Zero
            );
    }

    private MembershipDecision DecideSuccession(MembershipView view, ConfiguredMember spare, MemberChange.Succeed step)
    {
        // The voter may have returned while the spare fetched the leaderless tables.
        if (!IsSpare(view, spare) || NextReplacement(view, spare.Id) != step)
        {
            return Reject(MembershipRejection.ChangeInProgress, $"{step.Voter} no longer needs to be replaced");
        }

        var promoted = spare with { Role = MemberRole.Voter };
        var outgoing = view.Current.Find(step.Voter)! with { IsOutgoing = true };
#if CHAOS
        outgoing = outgoing with { IsOutgoing = !Mutant.Is(ReplacementMutants.ForgetOutgoing) };
        if (Mutant.Is(ReplacementMutants.PromoteBehind))
        {
            return new MembershipDecision.Propose(view.Current.With(promoted).With(outgoing));
        }
#endif
        return DecideRole(view, spare, promoted, view.Current.With(promoted).With(outgoing));
    }

    /// <summary>Once any voter has left, also by an operator's command, the cluster has none too many.</summary>
    private static ClusterConfiguration WithSettledReplacement(MembershipView view, ClusterConfiguration next) =>
        next.Voters.Count() < view.Current.Voters.Count()
        && next.Members.FirstOrDefault(member => member.IsOutgoing) is { } outgoing
            ? next.With(outgoing with { IsOutgoing = false })
            : next;

    /// <summary>
    /// Decides on a new machine that has an unreachable member's name or address; null for any other node. With the
    /// name it becomes that member after a lost disk, and so votes only once it has caught up. With the address it
    /// joins as a learner, and the dead member stays without an address until it is replaced.
    /// </summary>
    private MembershipDecision? DecideTakeover(MembershipView view, ConfiguredMember joining)
    {
        var current = view.Current;
        var namesake = current.Find(joining.Id);
        var former = current.Members.Where(member => member == namesake || SharesAddress(member, joining)).ToList();
        if (
            former.Count == 0
            || joining.Promotion != Promotion.Auto
            || namesake?.Member == joining.Member
            || !former.TrueForAll(member => IsReplaceable(view, member) && !Responds(view, member.Id))
        )
        {
            return null;
        }

        if (former.Find(member => !IsDue(view, member)) is { } recent)
        {
            return Reject(
                MembershipRejection.ChangeInProgress,
                $"{recent.Id} at {recent.Member.Url} has that name or address, and has not been unreachable for "
                    + "the time of --replace-dead-voters yet"
            );
        }

        if (namesake is not null && TableThatNeeds(view, namesake.Id) is { } table)
        {
            return Reject(
                MembershipRejection.ChangeInProgress,
                $"the unreachable {namesake.Id} may have the last copy of rows of the table {table}: "
                    + "start it, or give the new node another name"
            );
        }

        current = former.Where(member => member != namesake).Aggregate(current, WithoutAddress);
        return namesake is null
            ? DecideWithinLimit(view with { Current = current }, joining)
            : new MembershipDecision.Propose(current.With(namesake with { Member = joining.Member }));
    }

    private static ClusterConfiguration WithoutAddress(ClusterConfiguration members, ConfiguredMember dead)
    {
        // Addresses must differ.
        var taken = members.Members.Where(HasNoAddress).Select(member => member.Member.Peer.Port);
        var address = $"{NoHost}:{taken.DefaultIfEmpty().Max() + 1}";
        _ = Addresses.ReadPeer(address, out var peer);
        return members.With(dead with { Member = new(dead.Id, new($"{dead.Member.Url.Scheme}://{address}"), peer) });
    }
}
