using RaftCluster.Node.Consensus.Writes;

namespace RaftCluster.Node.Consensus.Members;

/// <summary>
/// Runs the membership work that needs no operator, on a timer. While this node leads, it:
/// <list type="bullet">
/// <item>keeps the log flowing to each member, and for a while to removed ones (<see cref="RemovalNotices"/>);</item>
/// <item>raises the state version of a new cluster, or of older data, to at least the floor;</item>
/// <item>promotes a learner to a voter once it has been caught up for a while;</item>
/// <item>replaces dead voters with spare learners, if that is enabled;</item>
/// <item>removes the read replicas that stay silent;</item>
/// <item>hands the leadership to a voter that should lead instead.</item>
/// </list>
/// </summary>
internal sealed partial class MembershipManager(
    MembershipChanges changes,
    MembershipRules rules,
    RemovalNotices notices,
    ReplacementReports replacements,
    AutomaticHandOver handOver,
    Func<bool> leads,
    ConsensusOptions options,
    TimeProvider time,
    StateVersionGate versions,
    CommitProgress progress,
    ILogger logger
) : IAsyncDisposable
{
    private readonly BackgroundLoops _loops = new();

    // For each learner that is close behind: the timestamp since which it is, and the log's last index at that moment.
    private readonly Dictionary<string, (long At, long Last)> _caughtUpSince = new(StringComparer.Ordinal);
    private readonly ZonePreference _zones = new(rules, time);

    public void Start()
    {
        _loops.Start("membership", OnFailure.EndNode, _ => RunAsync());
        _loops.Start("first state version", OnFailure.EndNode, _ => ReachFloorEarlyAsync());
    }

    public ValueTask DisposeAsync() => _loops.DisposeAsync();

    private async Task RunAsync()
    {
        // These checks need a precision of seconds only, and an idle node should do little.
        var pause = SharedTimer.RoundDown(options.HeartbeatInterval * 3);
        while (true)
        {
            await SharedTimer.DelayAsync(pause, time, _loops.Token);

            // The connection to a removed member stays open for a while, so that it learns of its removal.
            notices.Refresh();
            if (leads() && await ReachFloorAsync())
            {
                await PromoteAsync();
                await ReplaceAsync();
                await ForgetReplicaAsync();
                await handOver.CheckAsync(changes.View, _loops.Token);
            }
            else
            {
                _caughtUpSince.Clear();
                _zones.Reset();
            }
        }
    }

    /// <summary>Raises the version as soon as the leader's first entry is committed, without waiting for the timer.</summary>
    private async Task ReachFloorEarlyAsync()
    {
        while (versions.IsBelowFloor)
        {
            var committed = progress.Committed;
            if (!leads() || !await Task.Run(ReachFloorAsync))
            {
                await progress.Applied.WaitAsync(committed + 1, _loops.Token);
            }
        }
    }

    private async Task<bool> ReachFloorAsync()
    {
        using var expiry = new TimeLimit(options.ElectionTimeout * 8, time, _loops.Token);
        return await versions.ReachFloorAsync(expiry.Token);
    }

    private async Task PromoteAsync()
    {
        var view = changes.View;
        var learners = view.Current.Members.Where(member => member is { IsVoter: false, Promotion: Promotion.Auto });
        learners = learners.Where(learner => !rules.IsSpare(view, learner));
        foreach (var learner in learners)
        {
            // The previous change of the members must be committed too.
            if (!HasStayedCaughtUp(view, learner.Id) || !view.IsCommitted || _zones.MustWait(view, learner, learners))
            {
                continue;
            }

            // Promote one learner at a time. Even after a rejection, the next attempt waits the full period again.
            _caughtUpSince.Remove(learner.Id);
            _zones.RecordAttempt(learner.Id);
            using var expiry = new TimeLimit(options.ElectionTimeout * 4, time, _loops.Token);
            var promotion = new MemberChange.Alter(learner.Id) { Role = MemberRole.Voter };
            var response = await changes.ChangeAsync(promotion, expiry.Token);
            if (response is MembershipResponse.Rejected rejected)
            {
                Log.NotPromoted(logger, learner.Id, rejected.Detail);
            }

            return;
        }
    }

    private async Task ReplaceAsync()
    {
        var view = changes.View;
        replacements.ExplainWaits(view);
        var spares = view.Current.Members.Where(member => rules.IsSpare(view, member)).ToList();
        if (spares.Count > 0 && view.Current.Voters.All(voter => rules.Responds(view, voter.Id)))
        {
            _zones.Reset();
        }

        // An attempt restarts a spare's waiting period, so one that keeps failing does not block the others.
        var spare = spares
            .Where(member => HasStayedCaughtUp(view, member.Id) && !_zones.MustWait(view, member, spares))
            .MinBy(member => _caughtUpSince[member.Id].At)
            ?.Id;
#if CHAOS
        spare = StateMachine.Mutant.Is(StateMachine.ReplacementMutants.PromoteBehind)
            ? spares.FirstOrDefault()?.Id
            : spare;
#endif
        if (!view.IsCommitted || rules.NextReplacement(view, spare) is not { } step)
        {
            return;
        }

        _caughtUpSince.Remove(step.Id);
        if (step is MemberChange.Succeed)
        {
            _zones.RecordAttempt(step.Id);
        }

        using var expiry = new TimeLimit(options.ElectionTimeout * 8, time, _loops.Token);
        replacements.Record(view, step, await changes.ChangeAsync(step, expiry.Token));
    }

    private async Task ForgetReplicaAsync()
    {
        var view = changes.View;
        var silent = view.Current.Members.FirstOrDefault(member =>
            member.IsReplica && rules.UntilDead(view, member.Id, options.ForgetReplicasAfter) <= TimeSpan.Zero
        );
        if (silent is null)
        {
            return;
        }

        using var expiry = new TimeLimit(options.ElectionTimeout * 4, time, _loops.Token);
        if (await changes.ChangeAsync(new MemberChange.Remove(silent.Id), expiry.Token) is MembershipResponse.Done)
        {
            Log.Forgot(logger, silent.Id);
        }
    }

    /// <summary>Starts or resets a learner's waiting period, and tells whether it is over.</summary>
    private bool HasStayedCaughtUp(MembershipView view, string learner)
    {
        // A healthy learner responds, and is close behind the leader. Any other starts its waiting period again.
        if (!rules.IsHealthy(view, learner))
        {
            _caughtUpSince.Remove(learner);
            return false;
        }

        // Match is the last index that the learner has, and Lag the number of entries that it lacks.
        var health = view.HealthOf(learner);
        var leaderLastIndex = health.Match + health.Lag;
        _caughtUpSince.TryAdd(learner, (time.GetTimestamp(), leaderLastIndex));
        var since = _caughtUpSince[learner];

        // A few entries may be many bytes, so it must also have all entries that existed when the period started.
        return time.GetElapsedTime(since.At) >= options.PromotionAfter && health.Match >= since.Last;
    }

    private static partial class Log
    {
        [LoggerMessage(1311, LogLevel.Information, "{Member} stays a learner for now: {Reason}")]
        public static partial void NotPromoted(ILogger logger, string member, string reason);

        [LoggerMessage(
            1315,
            LogLevel.Information,
            "removed the read replica {Member}, because it has been unresponsive for too long"
        )]
        public static partial void Forgot(ILogger logger, string member);
    }
}
