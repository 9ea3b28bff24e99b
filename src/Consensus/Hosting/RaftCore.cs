using RaftCluster.Node.Consensus.CatchUp;
using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Elections;
using RaftCluster.Node.Consensus.Feeding;
using RaftCluster.Node.Consensus.Members;
using RaftCluster.Node.Consensus.Raft;
using RaftCluster.Node.Consensus.Reads;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Node.Consensus.Voting;
using RaftCluster.Node.Consensus.Writes;

namespace RaftCluster.Node.Consensus.Hosting;

/// <summary>
/// Creates, connects, starts and stops the components for elections, replication, read indexes and membership changes.
/// It has no rows, snapshots or sockets, so the node and the simulations run the same core. "The library" is DotNext's
/// Raft. RaftCore.Appends.cs receives the leader's entries, and RaftCore.Reads.cs confirms followers' reads.
/// </summary>
internal sealed partial class RaftCore : IAsyncDisposable
{
    private readonly ConsensusOptions _options;
    private readonly ICoreStorage _storage;
    private readonly FeederReadIndex _feederIndex;
    private readonly OutdatedLeaders _outdatedLeaders;

    // Keeps the connections that an election needs open.
    private readonly PeerLinkWarmer _linkWarmer;

    // Counts the voters that this node can reach, while it wants to take over because of its priority.
    private readonly VoterReach _reach;

    private readonly RemovalNotices _notices;
    private readonly ReplacementReports _replacements;

    // Does the leader's automatic work on the members, such as promoting a learner.
    private readonly MembershipManager _membershipManager;

    /// <param name="linkTo">Creates a link to a member. The constructor does not call it.</param>
    /// <param name="random">Returns random numbers from 0 up to 1.</param>
    /// <param name="stop">Ends the process with an <see cref="ExitCode"/> and a line.</param>
    /// <remarks>
    /// Each component depends only on those created before it. Calls in the other direction are callbacks, set at the
    /// end.
    /// </remarks>
    public RaftCore(
        ConsensusOptions options,
        ICoreStorage storage,
        Func<Member, IPeerLink> linkTo,
        TimeProvider time,
        Func<double> random,
        Action<int, string> stop,
        ILoggerFactory loggers
    )
    {
        _options = options;
        _storage = storage;
        var self = options.Self.Id;
        var log = storage.Log;
        var votes = storage.Votes;
        var configurations = storage.Configurations;
        var logger = loggers.CreateLogger("RaftCluster.Consensus");
        var timeout = options.ElectionTimeout;

        // The library's Raft on our log.
        var progress = Progress = new CommitProgress(storage.Applied.Index);
        var peers = Peers = new PeerTable();
        var quorum = new QuorumRules(self, log, configurations, peers);
        var persistent = Persistent = PersistentLog.Create(self, log, votes, progress, configurations, quorum);
        var raft = Raft = new RaftNode(
            options,
            peers,
            mayCampaign: storage.RebuildReason is null,
            stop,
            loggers.CreateLogger("RaftCluster.Raft")
        )
        {
            AuditTrail = persistent,
        };
        var knownLeader = KnownLeader = new KnownLeader(options, raft, persistent, peers);
        var rebuild = Rebuild = new Rebuild(
            storage,
            peers,
            progress,
            knownLeader.Watch,
            raft,
            options,
            time,
            stop,
            logger
        );

        // Reads and writes.
        DiskWatch = new DiskWatch(options, log, progress, raft, peers, knownLeader.Watch, logger);
        var states = StateComparison = new StateComparison(() => storage.Applied, options.Measures, stop);
        var replicator = Replicator = new Replicator(
            raft,
            persistent,
            (term, ended) =>
                new Leadership(
                    term,
                    () => votes.Term != term || raft.HasAbandoned,
                    () => states.Current,
                    log,
                    progress,
                    quorum,
                    peers,
                    options,
                    ended
                )
                {
                    IsSyncUsual = () => DiskWatch.IsSyncUsual,
                    OnLearnerHeartbeat = new FeederDirector(
                        term,
                        log,
                        configurations,
                        peers,
                        options,
                        time,
                        logger
                    ).OnHeartbeatDue,
                }
        );
        Feeder = new Feeder(log, votes, progress, peers, options, time);
        _feederIndex = new FeederReadIndex(peers, options, time);
        LeaderIndex = new LeaderReadIndex(raft, replicator, progress);
        var followerIndex = new FollowerReadIndex(peers, knownLeader.Watch.Replacement);
        ReadIndex = new ClusterReadIndex(options, knownLeader, LeaderIndex, followerIndex, _feederIndex, time);
        Versions = new StateVersionGate(
            options,
            log,
            progress,
            configurations,
            leads: () => raft.LeadsWithCommit,
            revision: () => storage.Applied.Revision
        );

        // Tracks how far each voter has the log on its disk.
        var matches = new VoterMatches(peers, () => votes.Term);
        Proposer = new Proposer(
            raft,
            replicator,
            log,
            leaderTerm: () => persistent.LeaderTerm,
            isApplied: () => storage.Applied.Index >= progress.Committed,
            Versions,
            matches,
            options,
            time
        );

        // Elections.
        Contact = new LeaderContact(time);
        _outdatedLeaders = new OutdatedLeaders(log, configurations, raft, logger);
        var rules = new ElectionRules(self, options.Failover, timeout, random) { IsDrained = storage.IsDrained };
        Func<string, int>? priorityOf =
            options.Failover == FailoverMode.Manual
                ? null
                : id => configurations.Newest(log).Configuration.Find(id)?.Priority ?? ConfiguredMember.DefaultPriority;
        Elector = new Elector(rules, raft, log, peers, Contact, () => rebuild.Disk, options.Measures, time, logger)
        {
            PriorityOf = priorityOf,
            LostLogEnd = storage.LostLogEnd,
            ConfigurationIndex = () => configurations.Newest(log).Index,
        };
        Detector = new FailureDetector(Contact, peers, options, Elector.LeaderGone, time, logger);
        HandOver = new HandOver(
            raft,
            log,
            peers,
            Proposer,
            knownLeader.Watch,
            () => persistent.LeaderTerm,
            options,
            time
        )
        {
            PriorityOf = priorityOf,
        };
        LeadershipChanges = new LeadershipChanges(
            options,
            persistent,
            peers,
            raft,
            knownLeader,
            ReadIndex,
            Proposer,
            HandOver,
            Elector,
            storage,
            time,
            logger
        );
        _linkWarmer = new PeerLinkWarmer(peers, options);
        _reach = new VoterReach(peers, () => Elector.WantsToLead && !DiskWatch.IsOnProbation, options);
        Reachability = new LeaderReachability(options, knownLeader, peers, Contact, LeadershipChanges, time, logger);
        RollbackDetector = new RollbackDetector(
            log,
            votes,
            progress,
            isComplete: () => rebuild.Disk == DiskState.Intact,
            enterTerm: Elector.OnLaterTerm,
            logger
        );

        // Members.
        Callers = new CallerMembership(configurations, log, progress);
        Forks = new ForkDetector(options, Callers, ReportMembers, linkTo, time);
        Edits = new MemberEdits(options, Callers, peers, Forks);
        Clones = new CloneGate(self, peers, Callers, Forks, new(options, Callers, Forks, Edits, linkTo, time, logger));
        OldCopies = new OldCopyDetector(options, Callers, Forks, stop, time);
        Claim = new NameClaim(options, Callers, Forks, RollbackDetector, linkTo, stop, time, logger);
        ConfigurationWatch = new ConfigurationWatch(options, log, configurations, Callers, raft, rebuild, stop);
        var membershipRules = new MembershipRules(contactTimeout: timeout * 2)
        {
            ReplaceAfter = options.ReplaceDeadVotersAfter,
        };
        _replacements = new ReplacementReports(membershipRules, options, logger);
        Membership = new MembershipChanges(
            self,
            raft,
            replicator,
            persistent,
            log,
            progress,
            configurations,
            peers,
            membershipRules,
            Claim,
            adopt: ConfigurationWatch.AdoptAsync,
            handOver: cancellation => LeadershipChanges.HandOverAsync(to: null, cancellation),
            options.StateVersion,
            settleTime: timeout * 2,
            time,
            logger
        );
        _notices = new RemovalNotices(replicator, log, configurations, peers, time);
        _membershipManager = new MembershipManager(
            Membership,
            membershipRules,
            _notices,
            _replacements,
            new AutomaticHandOver(
                options,
                membershipRules,
                persistent,
                log,
                peers,
                LeadershipChanges,
                DiskWatch,
                () => Contact.Now,
                logger
            ),
            leads: () => raft.LeadsWithCommit,
            options,
            time,
            Versions,
            progress,
            logger
        );

        // Creates the object through which the library calls a member. This node itself is a member without a link.
        peers.Factory = configured =>
        {
            var member = configured.Member;
            var link = member.Id == self ? null : linkTo(member);
            return new PeerMember(member, link, time)
            {
                OnRound = voter => replicator.OnRound(voter) || DiskWatch.Excuses(voter),
                OnVoteGranted = quorum.RecordVote,
                Candidate = Elector,
                // No election depends on a read replica, and each new name would leave its histogram behind.
                RoundTrips = link is null || configured.IsReplica ? null : new(member.Id, options, time, logger),
                Snapshots = link is null ? null : SnapshotSenderFactory?.Invoke(member, link),
            };
        };
        SetCallbacks(matches, logger);
    }

    /// <summary>
    /// Called when the commit index rises. The owner of the rows then applies the entries, and advances
    /// <see cref="Progress"/>.
    /// </summary>
    public Action? Committed { get; set; }

    /// <summary>Creates the snapshot sender for a member; null where the log is never compacted.</summary>
    public Func<Member, IPeerLink, SnapshotSender>? SnapshotSenderFactory { get; set; }

    public CommitProgress Progress { get; }

    public PeerTable Peers { get; }

    /// <summary>The log, the term and the vote, in the form that the library needs.</summary>
    public PersistentLog Persistent { get; }

    public RaftNode Raft { get; }

    public KnownLeader KnownLeader { get; }

    /// <summary>Refills this node from the others after it has lost its data.</summary>
    public Rebuild Rebuild { get; }

    public Replicator Replicator { get; }

    public Feeder Feeder { get; }

    public LeaderReadIndex LeaderIndex { get; }

    public ClusterReadIndex ReadIndex { get; }

    public StateVersionGate Versions { get; }

    public Proposer Proposer { get; }

    public StateComparison StateComparison { get; }

    /// <summary>When this node last heard from a leader, for the election timeout.</summary>
    public LeaderContact Contact { get; }

    public Elector Elector { get; }

    public FailureDetector Detector { get; }

    /// <summary>Judges this node's disk. The host starts it, once it has said what else uses the disk.</summary>
    public DiskWatch DiskWatch { get; }

    public HandOver HandOver { get; }

    /// <summary>Makes the deliberate changes of leader, such as a hand-over or a drain.</summary>
    public LeadershipChanges LeadershipChanges { get; }

    /// <summary>Checks that followers can connect to the leader. Only a host with real connections starts it.</summary>
    public LeaderReachability Reachability { get; }

    /// <summary>Detects that this node's data folder was replaced by an older copy.</summary>
    public RollbackDetector RollbackDetector { get; }

    /// <summary>Tells whether a node that connects is a member, a removed one or a stranger.</summary>
    public CallerMembership Callers { get; }

    public ForkDetector Forks { get; }

    public MemberEdits Edits { get; }

    public CloneGate Clones { get; }

    public OldCopyDetector OldCopies { get; }

    public NameClaim Claim { get; }

    /// <summary>Tells the library which members vote, and detects this node's removal.</summary>
    public ConfigurationWatch ConfigurationWatch { get; }

    public MembershipChanges Membership { get; }

    /// <summary>Changes the members, unless this node is handing over its leadership.</summary>
    public async ValueTask<MembershipResponse> ChangeMembersAsync(MemberChange change, CancellationToken cancellation)
    {
        // The raise is a membership change too, and only one may run at a time.
        if (!await Versions.ReachFloorAsync(cancellation))
        {
            return new MembershipResponse.NotLeader();
        }

        var before = Membership.View;
        var response = await ChangeUnlessPausedAsync(change, cancellation);
        _replacements.RecordJoin(before, change, response);
        return response;
    }

    /// <summary>Starts to follow, and to take part in elections.</summary>
    /// <param name="listen">Starts to accept the other nodes' requests, before this node sends its own.</param>
    public async Task StartAsync(Action listen, CancellationToken token)
    {
        LeadershipChanges.LeadIfOnlyVoter();
        await Raft.StartAsync(token);
        listen();
        _linkWarmer.Start();
        _reach.Start();
        Elector.Start();
        Rebuild.Start();
        _membershipManager.Start();
        ConfigurationWatch.CheckForRemoval(Progress.Committed);
    }

    /// <summary>Stops following and leading.</summary>
    /// <param name="close">Stops accepting the other nodes' requests, once this node no longer campaigns.</param>
    public async Task StopAsync(Action close, CancellationToken token)
    {
        await StopElectionsAsync();
        close();
        await Raft.StopAsync(token);
    }

    public async ValueTask DisposeAsync()
    {
        await LeadershipChanges.DisposeAsync();
        await StopElectionsAsync();
        await _membershipManager.DisposeAsync();
        await Rebuild.DisposeAsync();
        await Raft.DisposeAsync();
        foreach (var peer in Peers.All)
        {
            peer.Close();
        }

        _notices.Dispose();
    }

    private MembersReport ReportMembers() =>
        Callers.Report(isIntact: Rebuild.Disk == DiskState.Intact) with
        {
            Leads = Raft.LeadsWithCommit,
            HadLeader = Contact.LastLeader is not null,
            HasLeader = Raft.LeadsWithCommit || Contact.SinceLastContact < _options.ElectionTimeout,
        };

    // The proposer is paused while this node hands over its leadership.
    private ValueTask<MembershipResponse> ChangeUnlessPausedAsync(
        MemberChange change,
        CancellationToken cancellation
    ) => Proposer.IsPaused ? new(new MembershipResponse.NotLeader()) : Membership.ChangeAsync(change, cancellation);

    private async Task StopElectionsAsync()
    {
        Detector.Dispose();
        await Claim.DisposeAsync();
        await DiskWatch.DisposeAsync();
        await Reachability.DisposeAsync();
        await Elector.DisposeAsync();
        await _linkWarmer.DisposeAsync();
        await _reach.DisposeAsync();
    }

    /// <summary>Sets the callbacks from earlier components to later ones. None is called before the start.</summary>
    private void SetCallbacks(VoterMatches matches, ILogger logger)
    {
        Versions.ChangeConfiguration = ChangeUnlessPausedAsync;

        // The floor is what a candidate's log and term must reach to get the vote of a node that was rolled back.
        Elector.Floor = () => RollbackDetector.Floor;
        Elector.HasMissedChange = Forks.HasMissedChangeAsync;
        // A node with an empty folder votes only to bootstrap a cluster. With that vote it stops being new, and counts
        // as intact.
        Persistent.BeforeVote = Rebuild.MarkEstablished;
        Raft.AdoptNewestConfiguration = ConfigurationWatch.AdoptNewestAsync;
        Raft.OnMembersLeft = _notices.OnMembersLeft;
        Progress.OnCommit(() =>
        {
            Committed?.Invoke();
            KnownLeader.Watch.Refresh();
            Replicator.Current?.Send();
            Feeder.OnCommit();
            ConfigurationWatch.CheckForRemoval(Progress.Committed);
        });
        Raft.LeaderChanged += (_, leader) =>
        {
            Log.LeaderChanged(logger, leader?.Member.Id ?? "nobody", _storage.Votes.Term);
            if (leader is { IsRemote: false })
            {
                Forks.OnElected();
                Membership.OnElected();
                LeadershipChanges.OnElected();
            }

            // Wake everything that waits on the former leadership, or depends on who leads.
            matches.CheckTerm();
            KnownLeader.Watch.Refresh();
            Elector.Evaluate();
        };
    }

    private static partial class Log
    {
        [LoggerMessage(1001, LogLevel.Information, "this node sees {Leader} as the leader in term {Term}")]
        public static partial void LeaderChanged(ILogger logger, string leader, long term);
    }
}
