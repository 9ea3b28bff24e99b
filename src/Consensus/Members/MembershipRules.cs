using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Members;

/// <summary>How a leader sees one member.</summary>
/// <param name="LastContact">The time since it last responded; null for never.</param>
/// <param name="Lag">How many entries it lacks.</param>
/// <param name="Match">The last index that it has; 0 when it has no entry of this log, or waits for a snapshot.</param>
internal readonly record struct MemberHealth(TimeSpan? LastContact, long Lag, long Match = 1)
{
    /// <summary>Whether it lacks so much that a commit which needs it would have to wait.</summary>
    public bool IsBehind { get; init; }

    /// <summary>Whether it began with an empty folder or lost its log, and would give no vote yet.</summary>
    public bool IsRecovering { get; init; }

    /// <summary>Whether the last request to it failed, as it does at once when its process has ended.</summary>
    public bool HasFailed { get; init; }

    /// <summary>Whether it reports a stalled disk. It still responds to heartbeats until the next write.</summary>
    public bool IsStalled { get; init; }

    /// <summary>How long this node has known it at its addresses.</summary>
    public TimeSpan KnownFor { get; init; } = TimeSpan.MaxValue;
}

/// <summary>What a leader knows when it decides on a membership change.</summary>
/// <param name="Current">The newest configuration in its log.</param>
internal sealed record MembershipView(
    ClusterConfiguration Current,
    bool IsCommitted,
    string Leader,
    Func<string, MemberHealth> HealthOf
)
{
    /// <summary>
    /// The newest entry format that a member can apply, as it reported; 0 if it has not reported one.
    /// </summary>
    public Func<string, int> StateVersionOf { get; init; } = static _ => 0;

    /// <inheritdoc cref="MembershipChanges.Replicas"/>
    public IReplicaMembership? Replicas { get; init; }

    public TimeSpan LedFor { get; init; } = TimeSpan.MaxValue;

    /// <summary>
    /// Draws the <see cref="ClusterConfiguration.Nonce"/> of a new cluster: a random number that distinguishes its
    /// history from that of other clusters.
    /// </summary>
    public Func<ulong> DrawNonce { get; init; } = static () => 0;

    /// <summary>The members that an upgrade waits for: all but the read replicas that don't respond.</summary>
    public IEnumerable<ConfiguredMember> Awaited =>
        Current.Members.Where(member => !member.IsReplica || !HealthOf(member.Id).HasFailed);
}

internal abstract record MembershipDecision
{
    private MembershipDecision() { }

    public sealed record Propose(ClusterConfiguration Next) : MembershipDecision;

    /// <summary>The change is already in effect.</summary>
    public sealed record Nothing : MembershipDecision;

    /// <summary>The leader would lose its own vote, so another node must lead first and make the change.</summary>
    public sealed record HandOverFirst : MembershipDecision;

    public sealed record Reject(MembershipRejection Reason, string Detail) : MembershipDecision;
}

/// <summary>
/// Decides whether a membership change is allowed, and which configuration results. Only one member changes at a time,
/// and the previous change must be committed. Then any old majority and any new majority share a node, so two leaders
/// can't be elected. A change after which the cluster could not commit is rejected.
/// </summary>
/// <param name="contactTimeout">How long a member may be silent before it counts as unreachable.</param>
/// <remarks>
/// A configuration also has the cluster's state version: the newest format of log entries that a leader may write. So
/// raising it, after all nodes were upgraded, is decided here too.
/// </remarks>
internal sealed partial class MembershipRules(TimeSpan contactTimeout)
{
    /// <summary>
    /// How long a member must be silent to count as dead: longer than a usual restart, and shorter than a request's
    /// default timeout.
    /// </summary>
    private static readonly TimeSpan _deadAfter = TimeSpan.FromSeconds(4);

    public MembershipDecision Decide(MembershipView view, MemberChange change)
    {
        var decision = DecideByKind(view, change);
        return decision is MembershipDecision.Propose proposal
            ? new MembershipDecision.Propose(WithSettledReplacement(view, proposal.Next))
            : decision;
    }

    private MembershipDecision DecideByKind(MembershipView view, MemberChange change)
    {
        var existing = view.Current.Find(change.Id);
        if (!view.IsCommitted)
        {
            return Reject(MembershipRejection.ChangeInProgress, "an earlier membership change is not committed yet");
        }

        // existing is the member that has the requested name; null if there is none.
        return (change, existing) switch
        {
            (MemberChange.Raise raise, _) => DecideRaise(view, raise),
            (MemberChange.Add add, _) => DecideAddition(view, add.ToLearner()),
            (_, null) => Reject(MembershipRejection.NoSuchMember, $"there is no member {change.Id}"),
            (MemberChange.Succeed step, { } spare) => DecideSuccession(view, spare, step),
            (MemberChange.Remove, { } gone) => DecideRemoval(view, gone),
            (MemberChange.Alter alter, { } old) => DecideAlteration(view, old, alter),
            _ => throw new InvariantException($"unhandled membership change {change}"),
        };
    }

    /// <summary>
    /// Whether a member counts for commits and for elections: it responds, has caught up, and would vote, which one
    /// that is being rebuilt does not. The leader itself is always healthy.
    /// </summary>
    public bool IsHealthy(MembershipView view, string id) =>
        id == view.Leader
        || (
            Responds(view, id)
            && view.HealthOf(id) is { IsRecovering: false, IsStalled: false, IsBehind: false, Match: > 0 }
        );

    /// <summary>Whether a member responded a moment ago, and no request to it has failed since.</summary>
    public bool Responds(MembershipView view, string id) =>
        id == view.Leader || (view.HealthOf(id) is { HasFailed: false } health && health.LastContact <= contactTimeout);

    /// <summary>
    /// How much longer a member must stay silent to count as dead. Only the time for which this node has led counts,
    /// because a new leader has not heard from its learners yet. For example, with a limit of 4 s and a leader that was
    /// elected 1 s ago, a member that never responded has 3 s left.
    /// </summary>
    /// <param name="after">The limit, if it is not the usual one.</param>
    /// <returns>Zero or less if the member counts as dead.</returns>
    public TimeSpan UntilDead(MembershipView view, string id, TimeSpan? after = null)
    {
        // A read replica adds itself, so it was alive then.
        var health = view.HealthOf(id);
        var withoutContact = view.Current.Find(id) is { IsReplica: true } ? health.KnownFor : TimeSpan.MaxValue;
        var silent = id == view.Leader ? TimeSpan.Zero : health.LastContact ?? withoutContact;
        var limit = after ?? _deadAfter;
        limit = contactTimeout > limit ? contactTimeout : limit;
        return limit - (silent < view.LedFor ? silent : view.LedFor);
    }

    private static MembershipDecision.Reject Reject(MembershipRejection reason, string detail) => new(reason, detail);

    /// <summary>
    /// Decides on raising the state version. The floor needs only a majority, because a peer that can't apply it is not
    /// admitted. A higher version ends the possibility of a rollback, so it needs all members.
    /// </summary>
    private MembershipDecision DecideRaise(MembershipView view, MemberChange.Raise raise)
    {
        var version = raise.StateVersion;
        if (version <= view.Current.StateVersion)
        {
            return new MembershipDecision.Nothing();
        }

        if (raise.IsFirst)
        {
            // A member that has never started has no data, so nothing binds it to a release. A cluster with data draws
            // no nonce, because the ids that it has given out must keep their meaning.
            var reported = view.Current.Members.Select(member => view.StateVersionOf(member.Id)).Where(one => one > 0);
            return new MembershipDecision.Propose(
                new ClusterConfiguration(view.Current.Members, reported.Min())
                {
                    Nonce = view.DrawNonce() | ClusterConfiguration.PrecedesWritesBit,
                }
            );
        }

        return version > EntryFormats.Floor && WhyNotAllApply(view, version) is { } reason
            ? Reject(MembershipRejection.MembersTooOld, reason)
            : new MembershipDecision.Propose(view.Current.WithStateVersion(version));
    }

    private string? WhyNotAllApply(MembershipView view, int version)
    {
        var behind = view
            .Awaited.Select(member => (member.Id, Version: view.StateVersionOf(member.Id)))
            .Where(member => member.Version < version)
            .Select(member =>
                member.Version == 0
                    ? $"{member.Id} has not reported its version"
                    : $"{member.Id} supports up to {member.Version}"
            )
            .ToList();
        if (behind.Count > 0)
        {
            return $"not all members support state version {version}: {string.Join(", ", behind)}";
        }

        // A voter that is down may be in the middle of a rollback, and could not start again.
        var down = view.Current.Voters.Select(voter => voter.Id).Where(id => !Responds(view, id)).ToList();
        return down.Count > 0
            ? $"the state version can be raised only while all voters respond: start or remove {string.Join(", ", down)}"
            : null;
    }

    /// <summary>Rejects a member if another one has its URL or its peer address; otherwise returns null.</summary>
    private static MembershipDecision.Reject? CheckAddresses(MembershipView view, ConfiguredMember member) =>
        view.Current.Members.FirstOrDefault(other => other.Id != member.Id && SharesAddress(other, member)) is { } taken
            ? Reject(
                MembershipRejection.AddressTaken,
                $"{taken.Id} already uses {taken.Member.Url} and {taken.Member.Peer}: each member needs its own "
                    + "addresses"
            )
            : null;

    private static bool SharesAddress(ConfiguredMember one, ConfiguredMember other) =>
        Addresses.Collide(one.Member, other.Member);

    private MembershipDecision DecideRemoval(MembershipView view, ConfiguredMember gone) =>
        gone.IsVoter
            ? DecideVoterChange(view, gone, view.Current.Without(gone.Id))
            : new MembershipDecision.Propose(view.Current.Without(gone.Id));

    private static ConfiguredMember WithChanges(ConfiguredMember old, MemberChange.Alter alter)
    {
        var member = alter.Moved(old.Member);

        // A demoted voter gets manual promotion by default, or the leader would promote it again at once.
        var isDemotion = alter.Role == MemberRole.Learner && old.IsVoter && !alter.KeepsPromotion;
        var promotion = alter.Promotion ?? (isDemotion ? Promotion.Manual : old.Promotion);
        return new ConfiguredMember(member, alter.Role ?? old.Role, promotion)
        {
            AssignedPriority = alter.Priority ?? old.AssignedPriority,
            IsPromotionAssigned = alter.Promotion is not null || old.IsPromotionAssigned,
            IsVoteExpected = old.IsVoteExpected,
            IsReplica = old.IsReplica,
            IsOutgoing = old.IsOutgoing,
            Zone = alter.Zone is "" ? null : alter.Zone ?? old.Zone,
        };
    }

    /// <summary>Decides on a change of a member's addresses, priority or role.</summary>
    private MembershipDecision DecideAlteration(MembershipView view, ConfiguredMember old, MemberChange.Alter alter)
    {
        var altered = WithStorablePromotion(WithChanges(old, alter));
        if (altered == old)
        {
            return new MembershipDecision.Nothing();
        }

        if (altered is { IsReplica: true } and ({ IsVoter: true } or { Promotion: not Promotion.Never }))
        {
            return Reject(
                MembershipRejection.IsReplica,
                $"{old.Id} is a read replica, which never votes: start a node without --replica instead"
            );
        }

        return altered.Member == old.Member
            ? DecideRole(view, old, altered, view.Current.With(altered))
            : DecideMove(view, old, altered, alter);
    }

    /// <summary>Checks whether an altered member may gain or lose its vote.</summary>
    private MembershipDecision DecideRole(
        MembershipView view,
        ConfiguredMember old,
        ConfiguredMember altered,
        ClusterConfiguration next
    )
    {
        // The voters stay the same, so no majority is affected.
        if (altered.IsVoter == old.IsVoter)
        {
            return new MembershipDecision.Propose(next);
        }

        // A demotion.
        if (!altered.IsVoter)
        {
            return DecideVoterChange(view, leaving: old, next);
        }

        // A promotion. The learner must have caught up, because commits may depend on it from now on.
        if (IsHealthy(view, old.Id))
        {
            return DecideVoterChange(view, leaving: null, next);
        }

        return Reject(
            MembershipRejection.LearnerBehind,
            $"{old.Id} can't be promoted to voter yet: {Describe(view, old.Id)}; it must catch up first"
        );
    }

    /// <summary>
    /// Checks a change of the voters. A majority of the new voters must be reachable and nearly caught up, or nothing
    /// could be committed. <paramref name="leaving"/> is the member that loses its vote; null for a promotion.
    /// </summary>
    private MembershipDecision DecideVoterChange(
        MembershipView view,
        ConfiguredMember? leaving,
        ClusterConfiguration next
    )
    {
        var voters = next.Voters.Select(voter => voter.Id).ToArray();
        var healthy = voters.Count(id => IsHealthy(view, id));
#if CHAOS
        if (Mutant.Is(PlacementMutants.CountRebuiltVoter))
        {
            healthy += voters.Count(id =>
                Responds(view, id) && view.HealthOf(id) is { IsRecovering: true, Match: > 0 }
            );
        }
#endif
        if (voters.Length == 0)
        {
            return Reject(
                MembershipRejection.WouldLoseQuorum,
                $"{leaving!.Id} is the last voter: without it nothing could ever be committed"
            );
        }

        if (healthy < next.Majority)
        {
            var unhealthy = voters.Where(id => !IsHealthy(view, id)).Select(id => $"{id} ({Describe(view, id)})");
            return Reject(
                MembershipRejection.WouldLoseQuorum,
                $"after this change a quorum would need {next.Majority} of {voters.Length} voters, but only {healthy} "
                    + $"{(healthy == 1 ? "is" : "are")} healthy; unhealthy: {string.Join(", ", unhealthy)}"
            );
        }

        return leaving?.Id == view.Leader
            ? new MembershipDecision.HandOverFirst()
            : new MembershipDecision.Propose(next);
    }

    private static string Describe(MembershipView view, string id) =>
        view.HealthOf(id) switch
        {
            { IsStalled: true } => "its disk is stalled",
            { LastContact: null } => "no contact yet",
            // The match index starts at 0 in each term, also for a member that has the whole log.
            { Match: 0, HasFailed: true } => "it does not respond",
            { Match: 0 } => "it has not acknowledged any log entries to this leader yet",
            { IsRecovering: true, Lag: var lag } => $"it is still catching up and does not vote, {lag} entries behind",
            { HasFailed: true, LastContact: { } contact } =>
                $"it does not respond, last contact {contact.TotalMilliseconds:0} ms ago",
            { LastContact: { } contact, Lag: var lag } =>
                $"last contact {contact.TotalMilliseconds:0} ms ago, {lag} entries behind",
        };
}
