using System.Diagnostics;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Raft;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Node.Consensus.Voting;

namespace RaftCluster.Node.Consensus.Elections;

/// <summary>
/// Runs <see cref="DiskRules"/>, and withdraws the node while it is stalled and a majority works. A withdrawn node does
/// not lead or campaign, names no leader, and serves no clients. Nothing here waits for the disk, or for a lock that is
/// held across a disk call.
/// </summary>
internal sealed partial class DiskWatch(
    ConsensusOptions options,
    IRaftLog log,
    CommitProgress progress,
    RaftNode raft,
    PeerTable peers,
    LeaderWatch leaders,
    ILogger logger
) : Background("disk watch")
{
    // Guards the rules and the voters whose reply is outstanding.
    private readonly Lock _gate = new();
    private readonly DiskRules _rules = new(options.StallAfter, firstProbation: options.HandOverAfter * 6);
    private readonly HashSet<PeerMember> _asked = [];
    private volatile Service _service = new(new CancellationTokenSource());
    private volatile bool _isSlow;
    private volatile bool _isSyncUsual;
    private Task _probe = Task.CompletedTask;

    /// <summary>Returns the index of the entry that is being applied; 0 for none.</summary>
    public Func<long> Applying { private get; set; } = static () => 0;

    /// <summary>Whether a write outside consensus waits for the disk. The log then tests the disk at once.</summary>
    public Func<bool> IsOtherWritePending { private get; set; } = static () => false;

    public DiskVerdict Verdict => Locked(static rules => rules.Verdict);

    /// <inheritdoc cref="DiskRules.IsOnProbation"/>
    public bool IsOnProbation =>
#if CHAOS
        !StateMachine.Mutant.Is(StateMachine.ReplicationMutants.SkipProbation)
        &&
#endif
        Locked(static rules => rules.IsOnProbation);

    /// <inheritdoc cref="IClusterStatus.Withdrawn"/>
    public CancellationToken Withdrawn => _service.Ended.Token;

    /// <inheritdoc cref="IClusterStatus.IsSlow"/>
    public bool IsSlow => _isSlow;

    /// <inheritdoc cref="DiskRules.IsSyncUsual"/>
    public bool IsSyncUsual => _isSyncUsual;

    /// <inheritdoc cref="DiskRules.IsBetter"/>
    public bool IsBetter(string voter) => Locked(rules => rules.IsBetter(voter));

    /// <summary>
    /// Whether this leader counts a voter as present, although appends to it time out. When most disks are slow, an
    /// election would only add syncs. This commits nothing, and confirms no read.
    /// </summary>
    public bool Excuses(PeerMember voter) =>
#if CHAOS
        !StateMachine.Mutant.Is(StateMachine.ReplicationMutants.ResignWithAllHung)
        &&
#endif
        raft.IsLeading
        && Locked(rules => rules.IsHeldByDisk(voter.Member.Id, raft.Term));

    /// <inheritdoc cref="IPeerHandler.CompareDiskAsync"/>
    public async ValueTask<DiskReply> RespondAsync(string member, DiskQuery query, CancellationToken token)
    {
        peers.Find(member)?.DiskHealth = query.Health;
        if (peers.VoterNames.Contains(member))
        {
            lock (_gate)
            {
                _rules.OnQuery(member, query);
            }
        }

        var probe = Locked(rules => rules.CanProve(query)) ? log.ProbeAsync() : null;
        if (probe is not null)
        {
            await probe
                .WaitAsync(options.ElectionTimeout, token)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        var (syncTime, wasSlow) = Locked(static rules => (rules.SyncTime, rules.WasSlow));
        return new DiskReply(raft.Term, progress.Applied.Reached, syncTime, probe?.IsCompleted == true, wasSlow);
    }

    protected override async Task RunAsync(CancellationToken token)
    {
        var wasWaiting = false;
        while (true)
        {
            var startedAt = Stopwatch.GetTimestamp();
            await SharedTimer.DelayAsync(_rules.Period, TimeProvider.System, token);
            var before = Verdict;
            var query = Tick(jitter: (Stopwatch.GetElapsedTime(startedAt) - _rules.Period).Duration());
            if (_rules.IsWaiting != wasWaiting)
            {
                wasWaiting = !wasWaiting;
                options.OnDiskWait?.Invoke(wasWaiting);
            }

            Act(before, Verdict);

            // No client escapes a slow leader, and all read replicas may have slower disks than the voters.
            _isSlow = Locked(static rules => rules.DivertsClients) && !raft.IsLeading && peers.LocalVotes;
            foreach (var voter in query is null ? [] : peers.Others)
            {
                BackgroundTasks.Forget("disk watch", OnFailure.EndNode, AskAsync(voter, query!.Value, token));
            }
        }
    }

    private DiskQuery? Tick(TimeSpan jitter)
    {
        lock (_gate)
        {
            var isSyncing = log.LastIndex > log.SyncedIndex || !_probe.IsCompleted;
            var awaitsCommit = raft.IsLeading && log.LastIndex > progress.Committed;
            _rules.Tick(
                new DiskView(
                    log.Syncs.Count,
                    isSyncing,
                    log.Syncs.Median,
                    Applying(),
                    peers.VoterNames,
                    jitter,
                    awaitsCommit ? progress.Committed + 1 : 0
                )
            );

            _isSyncUsual = _rules.IsSyncUsual;

            // A leader must learn that its own disk hangs too, before it steps down for its followers' silence.
            if (_rules.NeedsProbe(IsOtherWritePending() || awaitsCommit))
            {
                _probe = log.ProbeAsync();
            }

            return _rules.NextQuery();
        }
    }

    private void Act(DiskVerdict before, DiskVerdict verdict)
    {
        var wasWithdrawn = raft.IsWithdrawn;
        var withdraws = verdict.IsOvertaken && !AwaitsOperator();
#if CHAOS
        withdraws &= !StateMachine.Mutant.Is(StateMachine.ReplicationMutants.ServeWhileStalled);
#endif
        raft.SetWithdrawn(withdraws);
        if (withdraws != wasWithdrawn)
        {
            if (withdraws)
            {
                BackgroundTasks.Forget("withdrawal", OnFailure.Log, _service.Ended.CancelAsync());
                Log.Withdraws(logger, verdict.Problem);
            }
            else
            {
                _service = new Service(new CancellationTokenSource());
                Log.Returns(logger);
            }

            leaders.Refresh();
        }
        else if (verdict.Health != before.Health)
        {
            Log.Changed(
                logger,
                verdict.Problem is null ? LogLevel.Information : LogLevel.Warning,
                verdict.Problem ?? "its disk is healthy again"
            );
        }
    }

    // With manual failover nobody would be elected, so a leader stays until the operator has replaced it.
    private bool AwaitsOperator() =>
        options.Failover == FailoverMode.Manual && raft.IsLeading && !Locked(rules => rules.KnowsTermAfter(raft.Term));

    private async Task AskAsync(PeerMember voter, DiskQuery query, CancellationToken token)
    {
        var askedAt = _rules.Now;
        if (!Locked(_ => _asked.Add(voter)))
        {
            return;
        }

        try
        {
            var reply = await voter.Link!.CompareDiskAsync(query, token);
            lock (_gate)
            {
                _rules.OnReply(voter.Member.Id, askedAt, reply, voter.Link.RoundTripOf(PeerChannel.Disks));
            }
        }
        catch (Exception lost) when (lost is PeerUnavailableException or OperationCanceledException)
        {
            // A voter that does not reply proves nothing.
        }
        finally
        {
            Locked(_ => _asked.Remove(voter));
        }
    }

    private T Locked<T>(Func<DiskRules, T> use)
    {
        lock (_gate)
        {
            return use(_rules);
        }
    }

    /// <summary>The time from the node's start or return until it withdraws.</summary>
    private sealed record Service(CancellationTokenSource Ended);

    private static partial class Log
    {
        [LoggerMessage(
            1261,
            LogLevel.Warning,
            "this node stops serving clients and avoids leadership, since {Problem}"
        )]
        public static partial void Withdraws(ILogger logger, string? problem);

        [LoggerMessage(1262, LogLevel.Information, "this node serves clients again: its disk is no longer stalled")]
        public static partial void Returns(ILogger logger);

        [LoggerMessage(EventId = 1263, Message = "{State}")]
        public static partial void Changed(ILogger logger, LogLevel level, string state);
    }
}
