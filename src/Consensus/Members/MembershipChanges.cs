using System.Diagnostics;
using System.Security.Cryptography;
using DotNext.Net.Cluster;
using DotNext.Net.Cluster.Consensus.Raft;
using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Raft;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Members;

/// <summary>
/// Carries out membership changes on the leader, one at a time, each as an entry of the log.
/// <see cref="MembershipRules"/> decide whether a change is allowed, and <see cref="ReplicaGate"/> delays it until the
/// tables without a leader are ready.
/// </summary>
/// <param name="adopt">Makes the library use a configuration; the newest in the log when null.</param>
/// <param name="stateVersion">The newest entry format that this node can apply.</param>
/// <param name="settleTime">How long a leader may need to learn the current state of all members.</param>
internal sealed partial class MembershipChanges(
    string self,
    RaftNode raft,
    Replicator replicator,
    PersistentLog persistent,
    IRaftLog log,
    CommitProgress progress,
    ConfigurationStore configurations,
    PeerTable peers,
    MembershipRules rules,
    NameClaim claim,
    Func<ClusterConfiguration?, Task> adopt,
    Func<CancellationToken, ValueTask<LeadershipResult>> handOver,
    int stateVersion,
    TimeSpan settleTime,
    TimeProvider time,
    ILogger logger
)
{
    private const string AnotherChange = "another membership change is in progress";

    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(5);

    private static readonly TimeSpan _diskTestTimeout = TimeSpan.FromSeconds(2);

    private readonly ReplicaGate _replicas = new(rules, time);

    // 1 while a change is being proposed, otherwise 0.
    private int _inProgress;

    // The timestamp at which this node was last elected.
    private long _ledSince;

    /// <summary>
    /// The replicas of tables without a leader, which the voters store; null while this node serves none.
    /// </summary>
    public IReplicaMembership? Replicas
    {
        get => _replicas.Handler;
        set => _replicas.Handler = value;
    }

    /// <summary>What this node, as the leader, knows of the members now.</summary>
    public MembershipView View
    {
        get
        {
            var term = persistent.LeaderTerm;
            var newest = configurations.Newest(log);
            return new MembershipView(
                newest.Configuration,
                IsCommitted: newest.Index <= progress.Committed,
                Leader: self,
                HealthOf: id => HealthOf(id, term)
            )
            {
                Replicas = Replicas,
                // A member reports it when its connection (Link) opens.
                StateVersionOf = id => id == self ? stateVersion : peers.Find(id)?.Link?.StateVersion ?? 0,
                LedFor = time.GetElapsedTime(Volatile.Read(ref _ledSince)),
                // The random number that identifies a new cluster.
                DrawNonce = static () => BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(sizeof(ulong))),
            };
        }
    }

    /// <summary>Makes a change, or returns the reason why not.</summary>
    /// <param name="cancellation">Ends the wait for its commit: the response is then unknown.</param>
    public async ValueTask<MembershipResponse> ChangeAsync(MemberChange change, CancellationToken cancellation)
    {
        var response = await AttemptAsync(change, cancellation);
        if (change is not MemberChange.Remove || response is not MembershipResponse.Rejected rejected)
        {
            return response;
        }

        return rejected.Reason is MembershipRejection.WouldLoseQuorum or MembershipRejection.NobodyToLead
            ? await _replicas.AbandonRemovalAsync(change.Id, rejected, View)
            : rejected with
            {
                HasBegun =
                    rejected.Reason is MembershipRejection.ChangeInProgress
                    && (rejected.HasBegun || Replicas?.IsLeaving(change.Id) == true),
            };
    }

    public void OnElected() => Volatile.Write(ref _ledSince, time.GetTimestamp());

    /// <summary>
    /// The replicas may take hours to get ready, while the caller retries, and may need another membership change
    /// first. So only step 3 excludes other changes, and it checks the rules again.
    /// </summary>
    private async ValueTask<MembershipResponse> AttemptAsync(MemberChange change, CancellationToken cancellation)
    {
        try
        {
            var term = persistent.LeaderTerm;
            if (!LeadsIn(term))
            {
                return new MembershipResponse.NotLeader();
            }

            // 1. Check that the rules allow the change.
            var preparedUnder = configurations.Newest(log);
            change = change is MemberChange.Alter alter ? await ProbeAsync(alter, cancellation) : change;
            if (await DecideAsync(change, cancellation) is not { } decision)
            {
                return new MembershipResponse.NotLeader();
            }

            if (decision is not MembershipDecision.Propose { Next: var next })
            {
                return await FinishWithoutProposalAsync(change, decision, cancellation);
            }

            // 2. Wait until the tables without a leader are ready for it.
            var verdict = await _replicas.WaitUntilReadyAsync(change, next, () => View, cancellation);
            if (verdict.Rejection is { } rejection)
            {
                // If this node lost the leadership while it waited, the caller must ask the new leader instead. But
                // that response would say that nothing was done.
                return LeadsIn(term) || rejection.HasBegun ? rejection : new MembershipResponse.NotLeader();
            }

            if (await TestRemainingDisksAsync(change, next, cancellation) is { } unsafeChange)
            {
                return await FinishWithoutProposalAsync(change, unsafeChange, cancellation);
            }

            // This precedes the proposal, because a leader that crashes can't warn afterwards.
            var risk = verdict.Warning is null
                ? null
                : $"if {change.Id} is removed, the writes to leaderless tables that only it has are lost";
            if (risk is not null)
            {
                Log.Warned(logger, risk);
            }

            // 3. Check the rules again, propose the new configuration, and wait for its commit.
            var response = await CommitAsync(term, preparedUnder, change, cancellation);
            if (risk is not null && response is MembershipResponse.Unknown unknown)
            {
                return new MembershipResponse.Unknown($"{unknown.Why}; {risk}");
            }

            var before = preparedUnder.Configuration.StateVersion;
            var isFirstVersion = change is MemberChange.Raise { IsFirst: true };
            if (response is MembershipResponse.Done { Changed: true } && next.StateVersion > before && !isFirstVersion)
            {
                Log.Raised(logger, next.StateVersion);
            }

            if (
                (verdict.Warning ?? UrlWarning(change)) is not { } warning
                || response is not MembershipResponse.Done { Changed: true } done
            )
            {
                return response;
            }

            Log.Warned(logger, warning);
            return done with { Warning = warning };
        }
        catch (OperationCanceledException) when (cancellation.IsCancellationRequested)
        {
            // Nothing was proposed. The code that runs after a proposal catches cancellation itself.
            return new MembershipResponse.NotLeader();
        }
    }

    private MemberHealth HealthOf(string id, long term)
    {
        if (peers.Find(id) is not { } peer)
        {
            // A node without a connection has never responded, and lacks the whole log.
            return new MemberHealth(LastContact: null, Lag: log.LastIndex, Match: 0);
        }

        // The last index of this leader's log that the member has on its disk.
        var match = peer.MatchIndex(term);
        return new MemberHealth(peer.LastContact, Lag: Math.Max(0, log.LastIndex - match), match)
        {
            IsBehind = peer.IsRemote && !peer.HasCaughtUp(log, term),
            IsRecovering = peer.Recovery != RecoveryStage.Done,
            HasFailed = peer.Status == ClusterMemberStatus.Unavailable,
            IsStalled = peer.DiskHealth == DiskHealth.Stalled,
            KnownFor = time.GetElapsedTime(peer.KnownSince),
        };
    }

    /// <summary>
    /// Before a voter goes, has the others sync. Heartbeats need no disk, so in an idle cluster a voter passes for
    /// healthy until it has noticed a hang itself.
    /// </summary>
    private async Task<MembershipDecision.Reject?> TestRemainingDisksAsync(
        MemberChange change,
        ClusterConfiguration next,
        CancellationToken cancellation
    )
    {
        var remaining = peers.Others.RemoveAll(peer => next.Find(peer.Member.Id) is not { IsVoter: true });
        if (remaining.Length == peers.Others.Length)
        {
            return null;
        }

        var hangs = await Task.WhenAll(remaining.Select(peer => DiskHangsAsync(peer, cancellation)));
        var hung = remaining.Where((_, at) => hangs[at]).Select(peer => peer.Member.Id).ToList();
        var view = View;
        return hung.Count == 0
            ? null
            : rules.Decide(view with { HealthOf = Tested }, change) as MembershipDecision.Reject;

        MemberHealth Tested(string id) =>
            hung.Contains(id) ? view.HealthOf(id) with { IsStalled = true } : view.HealthOf(id);
    }

    private async Task<bool> DiskHangsAsync(PeerMember peer, CancellationToken cancellation)
    {
        var (term, startedAt) = (persistent.LeaderTerm, Stopwatch.GetTimestamp());
        var (match, query) = (peer.MatchIndex(term), new DiskQuery(DiskHealth.Ok, Waited: TimeSpan.FromHours(1)));
        try
        {
            // A busy disk is not tested, and shows by its acknowledgements that it works.
            while (
                peer.Status == ClusterMemberStatus.Available
                && !(await peer.Link!.CompareDiskAsync(query, cancellation)).HasSynced
                && peer.MatchIndex(term) == match
            )
            {
                if (Stopwatch.GetElapsedTime(startedAt) > _diskTestTimeout)
                {
                    return true;
                }

                await Task.Delay(_pause, cancellation);
            }
        }
        catch (PeerUnavailableException)
        {
            // The rules judge an unresponsive voter by its heartbeats.
        }

        return false;
    }

    /// <summary>
    /// Whether this node leads in the term, and has committed an entry in it. Only then does it know which earlier
    /// changes are committed.
    /// </summary>
    private bool LeadsIn(long term) => raft.LeadsWithCommit && raft.Term == term;

    /// <summary>
    /// Proposes a change for which the replicas got ready under the configuration <paramref name="preparedUnder"/>.
    /// </summary>
    private async ValueTask<MembershipResponse> CommitAsync(
        long term,
        ConfigurationAt preparedUnder,
        MemberChange change,
        CancellationToken cancellation
    )
    {
        if (Interlocked.Exchange(ref _inProgress, 1) != 0)
        {
            return new MembershipResponse.Rejected(MembershipRejection.ChangeInProgress, AnotherChange);
        }

        try
        {
            if (!LeadsIn(term))
            {
                return new MembershipResponse.NotLeader();
            }

            var view = View;
            var decision = rules.Decide(view, change);
            if (decision is not MembershipDecision.Propose { Next: var next })
            {
                return await FinishWithoutProposalAsync(change, decision, cancellation);
            }

            // The first two keep any majority of the old voters overlapping with any majority of the new ones.
            var addedVoters = next.Voters.Count() - view.Current.Voters.Count();
            Invariant.Holds(Math.Abs(addedVoters) <= 1, "a membership change may add or remove at most one voter");
            Invariant.Holds(view.IsCommitted, "the previous membership change must be committed first");
            Invariant.Holds(next.StateVersion >= view.Current.StateVersion, "the state version must not decrease");

            // If the members have changed meanwhile, the replicas were prepared for the wrong configuration.
            return configurations.Newest(log).Index == preparedUnder.Index
                ? await ProposeAsync(term, next, cancellation)
                : new MembershipResponse.Rejected(MembershipRejection.ChangeInProgress, AnotherChange);
        }
        finally
        {
            Volatile.Write(ref _inProgress, 0);
        }
    }

    /// <summary>Carries out a decision that proposes nothing.</summary>
    private async ValueTask<MembershipResponse> FinishWithoutProposalAsync(
        MemberChange change,
        MembershipDecision decision,
        CancellationToken cancellation
    )
    {
        switch (decision)
        {
            case MembershipDecision.Nothing:
                // The change is already in effect. Return the committed configuration.
                return new MembershipResponse.Done(configurations.NewestUpTo(log, progress.Committed), Changed: false);
            case MembershipDecision.Reject rejection:
                return new MembershipResponse.Rejected(rejection.Reason, rejection.Detail);
            case MembershipDecision.HandOverFirst:
                // This leader is to lose its vote. After the hand-over, NotLeader sends the caller to the new leader.
                Log.HandsOver(logger, change.Id);
                return await handOver(cancellation) is LeadershipResult.Rejected rejected
                    ? new MembershipResponse.Rejected(
                        MembershipRejection.NobodyToLead,
                        $"{change.Id} is the leader, and can't transfer leadership: {rejected.Why}"
                    )
                    : new MembershipResponse.NotLeader();
            default:
                throw new InvariantException($"unhandled membership decision {decision}");
        }
    }

    private async Task<MembershipResponse> ProposeAsync(
        long term,
        ClusterConfiguration next,
        CancellationToken cancellation
    )
    {
        // A node that is to leave must not receive this entry. If the entry then failed, that node would have the
        // longest log, and deny its vote to the others without being able to lead itself. So adopt the new members
        // before the entry is appended: Leadership.LastIndexFor then gives that node only committed entries.
        var entry = new ProposedEntry(term, ConfigurationCodec.Encode(next), LogEntryKind.Configuration);
        Task replication;
        try
        {
            // First have a majority confirm this leader. One that is cut off would append an entry whose outcome nobody
            // knows.
            if (!await ConfirmLeadershipAsync(cancellation))
            {
                throw new NotLeaderException();
            }

            await adopt(next);
            await raft.ForceReplicationAsync(cancellation);
            replication = replicator.ReplicateAsync(entry).AsTask();
            // Without an index the entry was not appended. Awaiting the task throws the reason.
            if (entry.Index == 0)
            {
                await replication;
            }
        }
        catch (Exception lost)
            when (lost is NotLeaderException or OperationCanceledException or ObjectDisposedException)
        {
            // Nothing was appended, so switch the library back to the newest configuration in the log.
            await adopt(null);
            return new MembershipResponse.NotLeader();
        }

        Log.Proposed(logger, entry.Index, next.ToString(), next.StateVersion);
        return await WaitForCommitAsync(new ConfigurationAt(entry.Index, term, next), replication, cancellation);
    }

    /// <summary>
    /// Waits until an entry at the proposed index is committed, and checks that it is the proposed one.
    /// </summary>
    private async Task<MembershipResponse> WaitForCommitAsync(
        ConfigurationAt proposed,
        Task replication,
        CancellationToken cancellation
    )
    {
        try
        {
            try
            {
                await replication.WaitAsync(cancellation);
            }
            catch (Exception lost)
                when (lost is NotLeaderException or ObjectDisposedException
                    || (lost is OperationCanceledException && !cancellation.IsCancellationRequested)
                )
            {
                // The leadership was lost, but the entry may still be committed, by this node or a later leader.
                await progress.Applied.WaitAsync(proposed.Index, cancellation);
            }
        }
        catch (OperationCanceledException)
        {
            return new MembershipResponse.Unknown("not committed within the caller's deadline");
        }

        var inEffect = configurations.NewestUpTo(log, proposed.Index);
        if (inEffect.Index > proposed.Index)
        {
            return new MembershipResponse.Unknown("a snapshot with later members has replaced its entry");
        }

        if ((inEffect.Index, inEffect.Term) != (proposed.Index, proposed.Term))
        {
            return new MembershipResponse.NotLeader(); // Another leader's entry took its place.
        }

        Log.Committed(logger, proposed.Index, proposed.Configuration.ToString(), proposed.Configuration.StateVersion);
        return new MembershipResponse.Done(proposed, Changed: true);
    }

    private static partial class Log
    {
        [LoggerMessage(
            1301,
            LogLevel.Information,
            "proposing a membership change in entry {Index}: members {Members}, state version {StateVersion}"
        )]
        public static partial void Proposed(ILogger logger, long index, string members, int stateVersion);

        [LoggerMessage(
            1302,
            LogLevel.Information,
            "the members are {Members}, with state version {StateVersion}, as of entry {Index}"
        )]
        public static partial void Committed(ILogger logger, long index, string members, int stateVersion);

        [LoggerMessage(
            1303,
            LogLevel.Information,
            "transferring leadership, because this node ({Member}) is about to be demoted, removed or moved"
        )]
        public static partial void HandsOver(ILogger logger, string member);

        [LoggerMessage(1304, LogLevel.Warning, "{Warning}")]
        public static partial void Warned(ILogger logger, string warning);

        [LoggerMessage(
            1319,
            LogLevel.Warning,
            "raised the state version to {StateVersion}: nodes can no longer be downgraded to a release that does "
                + "not support it"
        )]
        public static partial void Raised(ILogger logger, int stateVersion);
    }
}
