using RaftCluster.Shared;

namespace RaftCluster.Node.Consensus.Feeding;

/// <summary>What a leader knows of a follower or a read replica at one moment.</summary>
/// <param name="Match">The end of its log; 0 unless it <see cref="HasUsableLog"/>.</param>
internal sealed record FeedView(string Id, string? Zone, bool IsReplica, long Match)
{
    /// <summary>False if its log is empty, unknown, or ends before the leader's begins.</summary>
    public bool HasUsableLog => Match > 0;

    public bool Responds { get; init; } = true;

    /// <summary>Whether replication to it advances, its disk is healthy, and it can connect to the leader.</summary>
    public bool IsHealthy { get; init; } = true;

    /// <summary>Whether its link to the leader is short.</summary>
    public bool IsNear { get; init; } = true;

    public bool GetsSnapshot { get; init; }
}

/// <summary>
/// Decides who feeds each read replica during one term. It has no clock, tasks, locks or sockets. A feeder is always
/// fed by the leader itself, so there are no cycles, and an entry makes at most two hops.
/// </summary>
/// <remarks>
/// A replica with a zone is fed from that zone: by a follower, or by a replica that the leader feeds. One without a
/// zone is fed by a follower near the leader. The leader feeds the rest. For example, the leader is in zone A, and the
/// follower f in B. Then f feeds the replicas in B. Of r1 and r2 in C, the leader feeds r1, and r1 feeds r2.
/// </remarks>
/// <param name="timeout">How long a replica may be without progress before it loses its feeder.</param>
internal sealed class FeederRules(string leader, TimeSpan timeout)
{
    private const int TimeoutsPerSample = 4;

    // A feeder that has failed a replica is tried again ever more rarely, because each try may stall that replica.
    private static readonly TimeSpan _firstPause = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan _maxPause = TimeSpan.FromMinutes(10);

    private readonly Dictionary<string, Assignment> _replicas = [];
    private Dictionary<string, FeedView> _members = [];

    // The followers at the last two samples. A feeder that is behind even the older sample lags.
    private (FeedView[] Older, FeedView[] Newer, TimeSpan NextAt) _samples = ([], [], TimeSpan.Zero);

    public static TimeSpan TimeoutOf(ConsensusOptions options) => options.ElectionTimeout * 2;

    /// <summary>The member that feeds a replica, which may be the leader; null until the replica responds.</summary>
    public string? FeederOf(string replica) => _replicas.GetValueOrDefault(replica)?.Feeder;

    /// <summary>The replicas that a member is to feed now. Others wait until its log has made them members.</summary>
    public string[] ReplicasToFeed(string feeder) =>
        [
            .. _replicas
                .Where(each => each.Value.Feeder == feeder && !WaitsForFeederLog(each.Value))
                .Select(each => each.Key),
        ];

    /// <summary>Records a feeder's report of the replicas to which its replication advances.</summary>
    public void OnReport(string feeder, IEnumerable<string> advancing, TimeSpan now)
    {
        foreach (var replica in advancing.Where(replica => FeederOf(replica) == feeder))
        {
            _replicas[replica].AdvancedAt = now;
        }
    }

    /// <summary>Takes the members' current state, drops the feeders that have failed, and chooses new ones.</summary>
    /// <param name="configuration">The index of the entry that lists the members.</param>
    public void Update(IReadOnlyList<FeedView> members, long configuration, TimeSpan now)
    {
        _members = members.ToDictionary(member => member.Id);
        if (now >= _samples.NextAt)
        {
            FeedView[] followers = [.. members.Where(member => !member.IsReplica)];
            _samples = (_samples.Newer, followers, now + (timeout * TimeoutsPerSample));
        }

        foreach (var gone in _replicas.Keys.Where(id => _members.GetValueOrDefault(id) is not { IsReplica: true }))
        {
            _replicas.Remove(gone);
        }

        // The replica that has most goes first, so that it becomes the one that feeds its zone.
        foreach (var replica in members.Where(member => member.IsReplica).OrderByDescending(member => member.Match))
        {
            if (!_replicas.TryGetValue(replica.Id, out var assignment))
            {
                _replicas[replica.Id] = assignment = new Assignment(configuration);
            }

            if (assignment.Feeder is { } feeder && feeder != leader)
            {
                DropFeederIfFailed(replica, assignment, feeder, now);
            }

            if (Choose(replica, assignment, now) is { } chosen && chosen != assignment.Feeder)
            {
                (assignment.Feeder, assignment.AdvancedAt, assignment.FitAt) = (chosen, now, now);
            }
        }
    }

    private void DropFeederIfFailed(FeedView replica, Assignment assignment, string id, TimeSpan now)
    {
        if (!_members.TryGetValue(id, out var feeder) || !TopologyAllows(feeder, replica))
        {
            assignment.Feeder = null;
            return;
        }

        // A replica that serves reads leaves a dead feeder at once. One that gets a snapshot would lose it.
        if (!feeder.Responds && replica is { Responds: true, HasUsableLog: true })
        {
            assignment.Feeder = null;
            return;
        }

        // An unresponsive replica is not its feeder's fault.
        assignment.FitAt = !replica.Responds || IsFit(feeder, replica) ? now : assignment.FitAt;
        assignment.AdvancedAt = !replica.Responds || WaitsForFeederLog(assignment) ? now : assignment.AdvancedAt;
        if (now - assignment.AdvancedAt > timeout)
        {
            var failures = assignment.Failures.GetValueOrDefault(id).Count;
            assignment.Failures[id] = (failures + 1, now + Backoff.Of(failures, _firstPause, _maxPause));
            assignment.Feeder = null;
        }
        else if (now - assignment.FitAt > timeout)
        {
            // This needs no backoff: the leader sees the feeder's state, so Choose skips it until it has recovered.
            assignment.Feeder = null;
        }
    }

    /// <summary>
    /// Prefers a member that has data, then a follower to a replica, then the least loaded; the leader is the fallback.
    /// A replica leaves a working feeder other than the leader only for a follower, to even out the load.
    /// </summary>
    private string? Choose(FeedView replica, Assignment assignment, TimeSpan now)
    {
        var current = assignment.Feeder;
        if (replica.GetsSnapshot || (current is null && !replica.Responds))
        {
            return current;
        }

        var best = _members
            .Values.Where(other => other != replica && TopologyAllows(other, replica))
            .Where(other => CanFeedSoon(other) && IsNear(other) && !IsLessBusyReplica(other) && !IsInBackoff(other))
            .MinBy(other => (!other.HasUsableLog, other.IsReplica, LoadOf(other.Id)));
        if (current is null || current == leader)
        {
            return best?.Id ?? leader;
        }

        var evensOut = best is { IsReplica: false } && replica.HasUsableLog && LoadOf(best.Id) + 1 < LoadOf(current);
        return evensOut ? best!.Id : current;

        bool CanFeedSoon(FeedView other) => IsFit(other, replica) || (!replica.HasUsableLog && IsStarting(other, now));

        // Without a zone, a replica is taken to be near the leader.
        bool IsNear(FeedView other) => replica.Zone is not null || other.IsNear;

        // Of two replicas that feed, the busier one stays a feeder.
        bool IsLessBusyReplica(FeedView other) => other.IsReplica && LoadOf(other.Id) < LoadOf(replica.Id);

        bool IsInBackoff(FeedView other) => assignment.Failures.GetValueOrDefault(other.Id).RetryAt > now;
    }

    private bool TopologyAllows(FeedView feeder, FeedView replica) =>
        replica.Zone is null
            ? !feeder.IsReplica
            : feeder.Zone == replica.Zone && (!feeder.IsReplica || FeederOf(feeder.Id) == leader);

    private bool IsFit(FeedView feeder, FeedView replica) =>
        feeder is { Responds: true, IsHealthy: true } && feeder.Match >= replica.Match && !Lags(feeder, replica);

    // An empty replica counts as unhealthy until the leader has begun its snapshot. The others wait for that, or each
    // would get its own.
    private bool IsStarting(FeedView feeder, TimeSpan now) =>
        feeder is { IsReplica: true, Responds: true, HasUsableLog: false }
        && now - _replicas[feeder.Id].AdvancedAt <= timeout;

    // Only a follower that could take its place counts: a zone behind a slow link lags whoever feeds it. A replica that
    // gets a snapshot would lose it by a change.
    private bool Lags(FeedView feeder, FeedView replica) =>
        replica.HasUsableLog
        && Array.Exists(_samples.Older, other => other.Match > feeder.Match && TopologyAllows(other, replica));

    private bool WaitsForFeederLog(Assignment assignment) =>
        _members.GetValueOrDefault(assignment.Feeder!)?.Match < assignment.ListedAt;

    private int LoadOf(string feeder) => _replicas.Values.Count(assignment => assignment.Feeder == feeder);

    /// <param name="ListedAt">The index of a configuration that has the replica.</param>
    private sealed record Assignment(long ListedAt)
    {
        public string? Feeder { get; set; }

        /// <summary>When replication from the feeder to the replica last advanced.</summary>
        public TimeSpan AdvancedAt { get; set; }

        /// <summary>When the feeder was last fit: healthy and caught up.</summary>
        public TimeSpan FitAt { get; set; }

        public Dictionary<string, (int Count, TimeSpan RetryAt)> Failures { get; } = [];
    }
}
