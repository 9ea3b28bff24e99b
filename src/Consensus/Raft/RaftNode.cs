using System.Diagnostics;
using DotNext.Net.Cluster;
using DotNext.Net.Cluster.Consensus.Raft;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Consensus.Voting;

namespace RaftCluster.Node.Consensus.Raft;

/// <summary>
/// DotNext's Raft node, running on this project's log and transport. It exposes the library's protected request
/// handlers to the transport, and adds control over elections and the list of members. The library's own timer never
/// starts an election: this project decides when, and calls <see cref="CampaignAsync"/>.
/// </summary>
/// <remarks>
/// From the base class: <c>AuditTrail</c> is the log, a <see cref="PersistentLog"/>. In standby mode a node follows,
/// and never campaigns. <c>ConsensusToken</c> is cancelled when the node loses its leader or its majority, and
/// <c>LeadershipToken</c> is active only while this node leads and has committed in its term.
/// </remarks>
internal sealed class RaftNode : DotNext.Net.Cluster.Consensus.Raft.RaftCluster<PeerMember>
{
    // DotNext's own state version, which is unrelated to the cluster's. Every node passes the same one.
    private const int LibraryStateVersion = 0;

    private readonly PeerTable _peers;

    // Ends the process with an exit code and a message.
    private readonly Action<int, string> _stop;

    // Held while a leader's request is processed, and by code that must not overlap with one.
    private readonly AsyncLock _appends = new();

    // Held while the library's follower state is restarted, as for a campaign. Two restarts must not overlap.
    private readonly AsyncLock _campaigning = new();

    // The library's usual election timeout. A campaign sets it to zero for a moment, so that it starts at once.
    private readonly TimeSpan _timeout;

    // The library's limit for an election. The election rules end it before that.
    private readonly TimeSpan _votingTimeout;

    // How long TakeOverAsync blocks appends at most, while it waits for its election to start. On a busy machine
    // that can take long, and a hand-over whose election is dropped pauses writes until it times out.
    private readonly TimeSpan _campaignStartTimeout;

    // How long after the library has seen an append the next ones may skip it. It sees each idle heartbeat.
    private readonly TimeSpan _skipLimit;

    // Held while the library's list of members is replaced.
    private readonly AsyncLock _adopting = new();

    // The last term whose leadership this node has given up by withdrawing; -1 for none.
    private long _abandonedTerm = -1;
    private volatile bool _isWithdrawn;

    public RaftNode(
        ConsensusOptions options,
        PeerTable peers,
        bool mayCampaign,
        Action<int, string> stop,
        ILogger logger
    )
        : base(new Configuration(options, mayCampaign))
    {
        _peers = peers;
        _timeout = Configuration.MinTimeout(options);
        _votingTimeout = (options.ElectionTimeout * ElectionRules.TimeoutsForVotes) + (_timeout * 2);
        _campaignStartTimeout = options.ElectionTimeout / 2;
        _skipLimit = options.HeartbeatInterval / 2;
        _stop = stop;
        Logger = new RoundLogger(logger);
    }

    protected override ILogger Logger { get; }

    /// <summary>
    /// Whether this node leads and has committed in its own term, so that its commit index is the cluster's.
    /// </summary>
    public bool LeadsWithCommit
    {
        get
        {
            try
            {
                return !LeadershipToken.IsCancellationRequested && !HasAbandoned;
            }
            catch (UnreachableException gaveUp)
            {
                // The library met an exception during an election and would stay silent for ever.
                _stop(ExitCode.Internal, $"the Raft library stopped with a fatal error: {gaveUp.Message}");
                throw;
            }
        }
    }

    /// <summary>
    /// Whether this node was elected in its term and has not stepped down, even if it has not committed anything yet.
    /// </summary>
    /// <remarks>
    /// The library may still name a deposed leader, whose token becomes active again after it has granted a vote. So
    /// this also checks that the current term is the one in which this node was elected (<c>LeaderTerm</c>).
    /// </remarks>
    public bool IsLeading =>
        Leader is { IsRemote: false }
        && !ConsensusToken.IsCancellationRequested
        && !HasAbandoned
        && (AuditTrail is not PersistentLog log || log.LeaderTerm == Term);

    /// <summary>Whether this node keeps out of the way, because its disk is stalled.</summary>
    public bool IsWithdrawn => _isWithdrawn;

    /// <summary>Whether this node has withdrawn since it was last elected.</summary>
    public bool HasAbandoned => AuditTrail is PersistentLog log && log.LeaderTerm == Volatile.Read(ref _abandonedTerm);

    /// <inheritdoc cref="NodeView.IsSavingVote"/>
    public bool IsSavingVote => AuditTrail is PersistentLog { IsSavingVote: true };

    public long Term => AuditTrail.Term;

    /// <summary>How many of a leader's requests this node has stored without the library.</summary>
    public long DirectAppends { get; private set; }

    /// <summary>
    /// The log index of the first write in the cluster's history, if it was committed before this start; otherwise 0.
    /// </summary>
    public long FirstWriteIndex { private get; set; }

    /// <summary>An index that was committed before this start, though the rows may have lost it in a crash.</summary>
    public long CommittedBeforeStart { private get; set; }

    /// <summary>The last index that is known to be committed, also from before this start.</summary>
    public long KnownCommitted =>
        Math.Max(Math.Max(FirstWriteIndex, CommittedBeforeStart), AuditTrail.LastCommittedEntryIndex);

    /// <summary>Whether this node starts as a follower, although it is the only voter of its configuration.</summary>
    public bool MustNotLeadAlone { private get; set; }

    /// <summary>Applies the log's newest configuration. Called when a leader's request may have changed it.</summary>
    public Func<Task> AdoptNewestConfiguration { get; set; } = static () => Task.CompletedTask;

    public override async Task StartAsync(CancellationToken token = default)
    {
        if (AuditTrail is PersistentLog log)
        {
            // A campaign is triggered by an election timeout of zero. The library limits the election by the same
            // timeout, so set a long one until OnVotingStarted.
            log.BeforeElection = () => ElectionControl.Restore(this, _votingTimeout);

            // An election is void if the library counts it as won without a majority of the newest configuration. The
            // library would then not campaign again by itself, so return to following.
            log.OnElectionVoid ??= () =>
                BackgroundTasks.Forget(
                    "return to following",
                    OnFailure.EndNode,
                    Task.Run(RestartAsFollowerAsync, CancellationToken.None)
                );
        }

        if (MustNotLeadAlone)
        {
            // The library would start as the leader of a list with only this node. It follows once it gains a vote.
            await base.StartAsync(token);
            await AdoptNewestConfiguration();
            return;
        }

        await AdoptNewestConfiguration();
        await base.StartAsync(token);
        StartFollowing();
    }

    public override async Task StopAsync(CancellationToken token = default)
    {
        await base.StopAsync(token);

        // The library does not wait for an append that has skipped it, and the log is closed next.
        using var ended = await _appends.AcquireAsync(token);
    }

    /// <summary>
    /// Replaces the library's members with the voters of a configuration. A node without a vote is not in that list; it
    /// follows, and does not campaign.
    /// </summary>
    /// <param name="mayCampaign">Whether this node may stand for election, if it has a vote.</param>
    public async Task AdoptAsync(ClusterConfiguration configuration, Func<bool> mayCampaign)
    {
        using var permit = await _adopting.AcquireAsync();
        var next = _peers.BuildFor(configuration);
        IReadOnlyList<PeerMember> gone;
        bool gainsVote;
        await using (var members = await ChangeConfigurationAsync(CancellationToken.None))
        {
            var current = members.Members.Values.ToHashSet();
            foreach (var peer in current.Except(next.Voters))
            {
                members.MarkAsRemoved(peer);
            }

            foreach (var peer in next.Voters.Except(current))
            {
                peer.Attach(this);
                members.MarkAsAdded(peer);
            }

            // The one peer that is not remote is this node.
            gainsVote = !current.Any(peer => !peer.IsRemote) && next.Voters.Any(peer => !peer.IsRemote);
            gone = _peers.Replace(next);
        }

        if (gainsVote && mayCampaign())
        {
            // Leave the standby mode of a node without a vote. This does nothing if the library has already left it.
            await RevertToNormalModeAsync(CancellationToken.None);
        }

        OnMembersLeft?.Invoke(gone);
    }

    /// <summary>
    /// Called with the members that were removed or have changed their address. The handler closes them.
    /// </summary>
    public Action<IReadOnlyList<PeerMember>>? OnMembersLeft { get; set; }

    /// <summary>Restarts this node's follower state, by entering and leaving standby mode.</summary>
    public async Task RestartAsFollowerAsync()
    {
        using var permit = await _campaigning.AcquireAsync();
        await EnableStandbyModeAsync(CancellationToken.None);
        await RevertToNormalModeAsync(CancellationToken.None);
    }

    public async ValueTask<Result<ReplicationStatus>> OnAppendAsync(
        string leader,
        long term,
        LogEntry[] entries,
        long previousIndex,
        long previousTerm,
        long committed,
        CancellationToken token
    )
    {
        using (await _appends.AcquireAsync(token))
        {
            // The floor is the last entry that was compacted. The entries up to it are committed, so every leader has
            // the same ones. Skip that part: with the floor at 100, a request for 98 to 105 becomes one for 101 to 105.
            if (AuditTrail is PersistentLog { Floor: var floor } && previousIndex < floor.Index)
            {
                entries = entries[(int)Math.Min(entries.Length, floor.Index - previousIndex)..];
                previousIndex = floor.Index;
                previousTerm = floor.Term;
            }

            // A current leader that would replace committed entries has another history. Stop, rather than lose them.
            if (term >= Term && ReplacesCommitted(entries))
            {
                _stop(ExitCode.Corrupt, ExclusionMessages.TwoHistories("this node", leader));
                throw new OperationCanceledException("this node is stopping");
            }

            if (
                MaySkipLibrary(leader, entries)
                && (AuditTrail as PersistentLog)?.TryContinue(term, entries, new(previousIndex, previousTerm))
                    is { } stored
            )
            {
                await stored;
                await AuditTrail.CommitAsync(committed, token);
                DirectAppends++;
                var last = previousIndex + entries.Length;
                return new()
                {
                    Term = Term,
                    Value = new() { Result = HeartbeatResult.Replicated, LastIndex = last },
                };
            }

            // The leader has no id here if it is a voter by a configuration that this node has yet to receive.
            var result = await AppendEntriesAsync(
                IdOf(leader) ?? default,
                term,
                new EntryProducer(entries),
                previousIndex,
                previousTerm,
                committed,
                LibraryStateVersion,
                token
            );

            // Adopt before responding: a leader that relies on this node having the entries also relies on it using
            // their configuration. A result with a later term means that the sender is deposed. Skip it then, because
            // this node may lead, and already use a configuration that it is about to append.
            if (result.Term <= term)
            {
                await AdoptNewestConfiguration();
            }

            return result;
        }
    }

    /// <summary>Blocks leaders' requests until the result is disposed.</summary>
    public ValueTask<AsyncLock.Holder> HoldAppendsAsync() => _appends.AcquireAsync();

    public async ValueTask<Result<bool>> OnVoteAsync(
        string candidate,
        long term,
        long lastIndex,
        long lastTerm,
        CancellationToken token
    )
    {
        if (AuditTrail is PersistentLog log)
        {
            // The log stores the vote under the candidate's name, which the library does not pass on.
            log.SetCandidate(candidate, term, new LogPosition(lastIndex, lastTerm));
        }

        return await VoteAsync(VoterId(candidate), term, lastIndex, lastTerm, LibraryStateVersion, token);
    }

    /// <summary>
    /// Forgets the last leader contact, so that the next candidate is judged by its log and term alone. Otherwise the
    /// library denies its vote for a while after a leader's last request.
    /// </summary>
    public void ForgetLeaderContact() => ElectionControl.ForgetLeaderContact(this);

    /// <summary>Restores the usual timeout, once the library has read the limit for its election.</summary>
    public void OnVotingStarted() => ElectionControl.Replace(this, _votingTimeout, _timeout);

    /// <summary>Clears the known leader, until one makes contact.</summary>
    public void ForgetLeader() => ElectionControl.ForgetLeader(this);

    /// <summary>
    /// Starts an election now, unless this node leads or has left the term. It does not wait for the result.
    /// </summary>
    public async Task CampaignAsync(long term, CancellationToken token)
    {
        using (await _campaigning.AcquireAsync(token))
        {
            if (!IsLeading && Term == term)
            {
                await ElectionControl.CampaignAsync(this, _timeout, token);
            }
        }
    }

    /// <summary>
    /// Starts an election on the order of this term's leader. Appends are blocked until the election has started,
    /// because an earlier heartbeat would make the library see a live leader and drop the election.
    /// </summary>
    public async Task TakeOverAsync(long term, CancellationToken token)
    {
        using (await _appends.AcquireAsync(token))
        {
            // The election has started when this node's term rises.
            var termChanged = ((PersistentLog)AuditTrail).NextTerm;
            if (IsLeading || Term != term)
            {
                return;
            }

            await CampaignAsync(term, token);
            await termChanged
                .WaitAsync(_campaignStartTimeout, CancellationToken.None)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Adopts another node's later term, and stops leading.</summary>
    public async Task StepDownAsync(long term)
    {
        var log = (PersistentLog)AuditTrail;
        log.RaiseTerm(term);
        // Don't resign if this node has meanwhile been elected in that term or a later one.
        if (log.LeaderTerm < term)
        {
            await ResignAsync(CancellationToken.None);
        }
    }

    /// <summary>
    /// Withdrawing ends a leadership for good, and in memory only: the library's lock may be held by a call that waits
    /// for the disk. The library steps down when it can, because its rounds find no majority from now on.
    /// </summary>
    public void SetWithdrawn(bool isWithdrawn)
    {
        _isWithdrawn = isWithdrawn;
        if (isWithdrawn)
        {
            Volatile.Write(ref _abandonedTerm, ((PersistentLog)AuditTrail).LeaderTerm);
        }
    }

    /// <summary>Gives up the leadership, if this node has it.</summary>
    public ValueTask<bool> OnResignAsync(CancellationToken token) => ResignAsync(token);

    /// <summary>
    /// Whether an append has no news for the library, which restarts a timer on the thread pool for each one that it
    /// sees. It still sees enough of them to know that its leader is alive.
    /// </summary>
    private bool MaySkipLibrary(string leader, LogEntry[] entries) =>
        Leader is { IsRemote: true } known
        && known.Member.Id == leader
        && ElectionControl.SinceLeaderContact(this) < _skipLimit
        && !LifecycleToken.IsCancellationRequested
        && Array.TrueForAll(entries, static entry => entry.Kind == LogEntryKind.Command);

    /// <summary>
    /// Whether the entries would replace committed ones. Only a leader of another history sends such entries, as when a
    /// majority has lost its disks and started a new cluster, which counts its terms and indexes from 1 again.
    /// </summary>
    private bool ReplacesCommitted(LogEntry[] entries)
    {
        var committed = KnownCommitted;
        for (var at = 0; at < entries.Length && entries[at].Index <= committed; at++)
        {
            // Usually the log has another term at the entry's index (Contradicts). But the terms may happen to match.
            // For example, this node's first write is entry 3 of term 1, and the leader's entry 3 of term 1 is an empty
            // one. So at that index, also check that the entry is a write.
            var lacksWrite = entries[at].Index == FirstWriteIndex && entries[at].Kind != LogEntryKind.Command;
            if (lacksWrite || (AuditTrail is PersistentLog log && log.Contradicts(entries[at])))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>The library's id of a voter; null if this node knows no voter of that name.</summary>
    private ClusterMemberId? IdOf(string member)
    {
        foreach (var peer in _peers.Voters)
        {
            if (peer.Member.Id == member)
            {
                return ((IClusterMember)peer).Id;
            }
        }

        return null;
    }

    /// <summary>
    /// The id under which a candidate is passed to the library, which responds only to members. A candidate may be a
    /// voter by a configuration that this node lacks, and may need this node's vote to win. So it gets some member's
    /// id, and is judged by its term and log like any other. The vote itself is stored by name.
    /// </summary>
    private ClusterMemberId VoterId(string candidate) =>
        IdOf(candidate) ?? (_peers.Voters.FirstOrDefault() is IClusterMember any ? any.Id : default);

    private sealed class Configuration(ConsensusOptions options, bool mayCampaign) : IClusterMemberConfiguration
    {
        // The library takes the heartbeat interval as a fraction of its election timeout.
        public double HeartbeatThreshold => options.HeartbeatInterval / MinTimeout(options);

        // The library's timer never starts an election, because this project's election rules decide that. It only
        // makes a learner forget a silent leader. The library picks a random timeout between the two values.
        public ElectionTimeout ElectionTimeout =>
            new()
            {
                LowerValue = (int)MinTimeout(options).TotalMilliseconds,
                UpperValue = (int)MinTimeout(options).TotalMilliseconds * 3 / 2,
            };

        public static TimeSpan MinTimeout(ConsensusOptions options) => options.ElectionTimeout * 2;

        public bool Standby => !mayCampaign;

        // A lease trusts clocks; a read proves leadership by a round instead.
        public bool IsLeaderLeaseEnabled => false;

        // A follower does not become a candidate while the leader is reachable.
        public bool AggressiveLeaderStickiness => true;
    }
}
