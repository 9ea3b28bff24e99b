namespace RaftCluster.Node.Consensus.Voting;

/// <summary>A voter as the leader sees it.</summary>
/// <param name="IsHealthy">Whether it responds, lacks few entries, and would vote.</param>
/// <param name="Match">The last index on its disk.</param>
/// <param name="IsDiskLow">Whether its disk is low, so that it would reject writes as the leader.</param>
/// <param name="Reach">How many other voters respond to it. A follower reports 0 unless it wants to lead.</param>
internal readonly record struct VoterView(
    string Id,
    int Priority,
    bool IsHealthy,
    long Match,
    bool IsDiskLow,
    int Reach
)
{
    /// <summary>Whether the leader's disk is slow, and this voter's has long been much quicker.</summary>
    public bool HasBetterDisk { get; init; }
}

/// <summary>
/// Decides when a leader passes the leadership to another voter without an operator's request. There are two reasons:
/// a voter has a higher priority and reaches as many voters as the leader does, or the leader's disk is low or slow.
/// </summary>
/// <param name="firstWait">How long a voter without strikes must have been fit.</param>
/// <remarks>
/// The successor must have been fit (healthy, and with disk space) for a while. A voter gets a strike each time that it
/// is chosen, or that it stops being fit while it is wanted. Each strike doubles its wait: with a first wait of 10 s,
/// to 20 s, 40 s and so on. So a voter that keeps failing or declining interrupts the writes less and less often.
/// <para>Like <see cref="ElectionRules"/>, these rules have no clock, tasks or sockets. Not thread-safe.</para>
/// </remarks>
internal sealed class HandOverRules(TimeSpan firstWait)
{
    private const int MaxDoublings = 5;

    /// <summary>A voter's strikes are forgotten after this many times the first wait without a new one.</summary>
    private const int WaitsUntilForgotten = 120;

    /// <summary>A leader with a low or slow disk, or with priority 0, waits only this fraction of the time.</summary>
    private const double UrgentShare = 0.2;

    // For each fit voter: since when it is, and the leader's last index at that moment.
    private readonly Dictionary<string, (TimeSpan At, long LastIndex)> _fitSince = new(StringComparer.Ordinal);

    // Each voter's strikes, and the time of the last. They are kept across terms, because an unstable voter takes the
    // leadership and loses it again, which changes the term.
    private readonly Dictionary<string, (int Count, TimeSpan At)> _strikes = new(StringComparer.Ordinal);
    private long _term;

    /// <summary>Why the leader wants a voter to succeed it.</summary>
    private enum Reason
    {
        None,
        Priority,
        Disk,
    }

    /// <summary>Called periodically on the leader. The caller hands over to the voter that it returns.</summary>
    /// <param name="leader">The leader itself, whose <c>Match</c> is the end of its log.</param>
    /// <param name="now">The time since the node's start.</param>
    /// <returns>Null if the leader stays.</returns>
    public string? ChooseSuccessor(long term, VoterView leader, IReadOnlyList<VoterView> others, TimeSpan now)
    {
        if (term != _term)
        {
            _term = term;
            _fitSince.Clear();
        }

        var isMajorityFit = others.Count(IsFit) > (others.Count + 1) / 2;
        VoterView? best = null;
        foreach (var voter in others)
        {
            var reason = ReasonFor(voter, leader, isMajorityFit);
            var isFit = IsFit(voter);
#if CHAOS
            isFit |= voter.IsHealthy && StateMachine.Mutant.Is(StateMachine.ReplicationMutants.HandOverToLowDisk);
#endif
            if (!isFit)
            {
                var wasFit = _fitSince.Remove(voter.Id);
                if (wasFit && reason != Reason.None)
                {
                    AddStrike(voter.Id, now);
                }

                continue;
            }

            _fitSince.TryAdd(voter.Id, (now, leader.Match));
            if (WaitFor(voter, leader, reason) is { } wait && HasBeenFitFor(wait, voter, now) && IsBetter(voter, best))
            {
                best = voter;
            }
        }

        if (best is { } successor)
        {
            _fitSince.Remove(successor.Id);
            AddStrike(successor.Id, now);
        }

        return best?.Id;
    }

    private static Reason ReasonFor(VoterView voter, VoterView leader, bool isMajorityFit)
    {
        var (isDiskLow, outranks) = (leader.IsDiskLow, voter.Priority > leader.Priority);
#if CHAOS
        isDiskLow &= !StateMachine.Mutant.Is(StateMachine.ReplicationMutants.LeadWithLowDisk);
        outranks |=
            voter.Priority == leader.Priority
            && StateMachine.Mutant.Is(StateMachine.ReplicationMutants.HandOverToEqual);
#endif
        // A leader whose disk is low rejects writes. Handing over helps only if a majority of the voters has space.
        return isMajorityFit && (isDiskLow || voter.HasBetterDisk) ? Reason.Disk
            : outranks ? Reason.Priority
            : Reason.None;
    }

    /// <summary>How long a voter without strikes must have been fit; null if it is not a candidate.</summary>
    private TimeSpan? WaitFor(VoterView voter, VoterView leader, Reason reason)
    {
        var reachesEnough = voter.Reach >= Math.Max(leader.Reach, 1);
#if CHAOS
        reachesEnough |= StateMachine.Mutant.Is(StateMachine.ReplicationMutants.HandOverToCutOff);
#endif
        return reason switch
        {
            Reason.Disk => firstWait * UrgentShare,
            Reason.Priority when reachesEnough => leader.Priority == 0 ? firstWait * UrgentShare : firstWait,
            _ => null,
        };
    }

    private static bool IsFit(VoterView voter) => voter is { IsHealthy: true, IsDiskLow: false };

    /// <summary>Prefers the higher priority, and then the longer log.</summary>
    private static bool IsBetter(VoterView voter, VoterView? best) =>
        best is not { } other || (voter.Priority, voter.Match).CompareTo((other.Priority, other.Match)) > 0;

    /// <summary>Whether a fit voter's wait, doubled for each of its strikes, is over.</summary>
    private bool HasBeenFitFor(TimeSpan wait, VoterView voter, TimeSpan now)
    {
        var since = _fitSince[voter.Id];
        var requiredWait = wait * (1 << StrikesOf(voter.Id, now));

        // A healthy voter lacks only a few entries, but those may be large. So it must also have received all entries
        // that existed when its wait began.
        return now - since.At >= requiredWait && voter.Match >= since.LastIndex;
    }

    private int StrikesOf(string voter, TimeSpan now) =>
        _strikes.TryGetValue(voter, out var strikes) && now - strikes.At < firstWait * WaitsUntilForgotten
            ? strikes.Count
            : 0;

    private void AddStrike(string voter, TimeSpan now) =>
        _strikes[voter] = (Math.Min(StrikesOf(voter, now) + 1, MaxDoublings), now);
}
