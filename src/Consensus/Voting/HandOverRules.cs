namespace RaftCluster.Node.Consensus.Voting;

/// <summary>A voter as the leader sees it.</summary>
/// <param name="Id">Its name.</param>
/// <param name="Priority">How much it is preferred as the leader.</param>
/// <param name="IsHealthy">Whether it responds, lacks few entries, and would vote.</param>
/// <param name="Match">The last index on its disk.</param>
/// <param name="IsDiskLow">Whether its disk is low, so that it would reject writes as the leader.</param>
/// <param name="Reach">How many other voters respond to it; 0 if it does not want to lead.</param>
internal readonly record struct VoterView(
    string Id,
    int Priority,
    bool IsHealthy,
    long Match,
    bool IsDiskLow,
    int Reach
);

/// <summary>
/// Decides when a leader hands over by itself: to a voter of higher priority that reaches as many voters as it does, or
/// to any voter if its own disk is low. The successor must have been healthy for a while. Each attempt and each relapse
/// doubles that voter's wait, so one that flaps or declines interrupts the writes less and less often.
/// </summary>
/// <param name="firstWait">How long a voter that has not flapped must be healthy.</param>
/// <remarks>Like <see cref="ElectionRules"/>, these rules have no clock, tasks or sockets. Not thread-safe.</remarks>
internal sealed class HandOverRules(TimeSpan firstWait)
{
    private const int MaxDoublings = 5;

    /// <summary>After how many first waits without a further strike a voter's strikes are forgotten.</summary>
    private const int WaitsUntilForgotten = 120;

    /// <summary>A leader that should not lead at all waits only this fraction of the time.</summary>
    private const double UrgentShare = 0.2;

    // For each voter that could lead: since when, and the leader's last index at that moment.
    private readonly Dictionary<string, (TimeSpan At, long LastIndex)> _fitSince = new(StringComparer.Ordinal);

    // The attempts and relapses of each voter. They outlast a term, because a voter that flaps takes the lead between.
    private readonly Dictionary<string, (int Count, TimeSpan At)> _strikes = new(StringComparer.Ordinal);
    private long _term;

    /// <summary>Called periodically on the leader. The caller hands over to the voter that it returns.</summary>
    /// <param name="leader">The leader itself, whose <c>Match</c> is the end of its log.</param>
    /// <param name="others">The other voters.</param>
    /// <param name="now">The time since the node's start.</param>
    /// <returns>Null if the leader stays.</returns>
    public string? ChooseSuccessor(long term, VoterView leader, IReadOnlyList<VoterView> others, TimeSpan now)
    {
        if (term != _term)
        {
            _term = term;
            _fitSince.Clear();
        }

        // Without a majority that has space, every leader rejects writes.
        var isBlocked = leader.IsDiskLow && others.Count(IsFit) > (others.Count + 1) / 2;
#if CHAOS
        isBlocked &= !StateMachine.Mutant.Is(StateMachine.ReplicationMutants.LeadWithLowDisk);
#endif
        var wait = isBlocked || leader.Priority == 0 ? firstWait * UrgentShare : firstWait;
        VoterView? best = null;
        foreach (var voter in others)
        {
            var isWanted = isBlocked || voter.Priority > leader.Priority;
            var isFit = IsFit(voter);
            var reachesEnough = isBlocked || voter.Reach >= Math.Max(leader.Reach, 1);
#if CHAOS
            reachesEnough |= StateMachine.Mutant.Is(StateMachine.ReplicationMutants.HandOverToCutOff);
            isWanted |=
                voter.Priority == leader.Priority
                && StateMachine.Mutant.Is(StateMachine.ReplicationMutants.HandOverToEqual);
            isFit |= voter.IsHealthy && StateMachine.Mutant.Is(StateMachine.ReplicationMutants.HandOverToLowDisk);
#endif
            if (!isFit)
            {
                if (_fitSince.Remove(voter.Id) && isWanted)
                {
                    AddStrike(voter.Id, now);
                }

                continue;
            }

            // A few entries may be many bytes, so the voter must also have all that existed when its wait began.
            _fitSince.TryAdd(voter.Id, (now, leader.Match));
            var since = _fitSince[voter.Id];
            var hasWaited = now - since.At >= wait * (1 << StrikesOf(voter.Id, now)) && voter.Match >= since.LastIndex;
            var isBest =
                best is not { } other || (voter.Priority, voter.Match).CompareTo((other.Priority, other.Match)) > 0;
            if (isWanted && reachesEnough && hasWaited && isBest)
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

    private static bool IsFit(VoterView voter) => voter is { IsHealthy: true, IsDiskLow: false };

    private int StrikesOf(string voter, TimeSpan now) =>
        _strikes.TryGetValue(voter, out var strikes) && now - strikes.At < firstWait * WaitsUntilForgotten
            ? strikes.Count
            : 0;

    private void AddStrike(string voter, TimeSpan now) =>
        _strikes[voter] = (Math.Min(StrikesOf(voter, now) + 1, MaxDoublings), now);
}
