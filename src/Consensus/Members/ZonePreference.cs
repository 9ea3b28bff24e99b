namespace RaftCluster.Node.Consensus.Members;

/// <summary>
/// Keeps the voters spread over the zones when the leader can choose which learner gets a vote. It is used only by the
/// loop of <see cref="MembershipManager"/>.
/// </summary>
internal sealed class ZonePreference(MembershipRules rules, TimeProvider time)
{
    /// <summary>
    /// A promotion is postponed while the learner fetches the leaderless tables, so the others wait for the best one.
    /// But that one may never finish, as on a full disk, and a voter in any zone is better than none.
    /// </summary>
    private static readonly TimeSpan _maxWait = TimeSpan.FromMinutes(10);

    /// <summary>For each learner, the timestamp of the first attempt to fill the present vacancy with it.</summary>
    private readonly Dictionary<string, long> _triedSince = new(StringComparer.Ordinal);

    /// <summary>Whether a learner must leave the vote to a healthy one of the candidates, in a better zone.</summary>
    public bool MustWait(MembershipView view, ConfiguredMember learner, IEnumerable<ConfiguredMember> candidates) =>
        rules.ReplaceAfter is not null
        && candidates.Any(other =>
            rules.IsHealthy(view, other.Id)
            && rules.ZoneRank(view, other).CompareTo(rules.ZoneRank(view, learner)) < 0
            && !(_triedSince.TryGetValue(other.Id, out var since) && time.GetElapsedTime(since) > _maxWait)
        );

    public void RecordAttempt(string learner) => _triedSince.TryAdd(learner, time.GetTimestamp());

    /// <summary>Forgets the attempts, once they have succeeded or are no longer needed.</summary>
    public void Reset() => _triedSince.Clear();
}
