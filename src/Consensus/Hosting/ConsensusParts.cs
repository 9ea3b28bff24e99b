using System.Threading.RateLimiting;
using RaftCluster.Node.Consensus.CatchUp;
using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Elections;
using RaftCluster.Node.Consensus.Forwarding;
using RaftCluster.Node.Consensus.Members;
using RaftCluster.Node.Consensus.Raft;
using RaftCluster.Node.Consensus.Reads;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Node.Consensus.Voting;
using RaftCluster.Node.Consensus.Writes;

namespace RaftCluster.Node.Consensus.Hosting;

/// <summary>Builds the parts of agreement, and starts and stops them in their order.</summary>
internal sealed partial class ConsensusParts : IAsyncDisposable
{
    private readonly ConsensusOptions _options;
    private readonly NodeStorage _storage;
    private readonly PeerTable _peers;
    private readonly PersistentLog _persistent;
    private readonly RaftNode _raft;
    private readonly Rebuild _rebuild;
    private readonly ElectionTimer _timer;
    private readonly StartupElection _startup;
    private readonly FailureDetector _detector;
    private readonly ReadyLinks _ready;
    private readonly ApplyLoop _applying;
    private readonly SnapshotReceiver _receiver;
    private readonly LogCompactor _compactor;
    private readonly MembershipChanges _membership;
    private readonly LearnerFeeds _feeds;
    private readonly MembershipKeeper _members;
    private readonly PeerService _service;

    /// <remarks>Each part takes only locals that stand above it, so the compiler checks the order. Calls in the other direction are set at the end.</remarks>
    public ConsensusParts(ConsensusOptions options, NodeStorage storage, Action<int, string> stop, ILoggerFactory loggers, TimeProvider machineTime)
    {
        (_options, _storage) = (options, storage);
        var (log, votes, configurations, rows, drain) = (storage.Log, storage.Votes, storage.Configurations, storage.Rows, storage.Folders.Drain);
        var logger = loggers.CreateLogger("RaftCluster.Consensus");
        var stopOverRows = StopOverRows = (code, why) => stop(code, code == ExitCode.Corrupt ? storage.NoteDamage(why) : why);
        var time = Clock = new ClusterClock(machineTime, options.MaximumClockSkew)
        {
            History = () => DateTimeOffset.UnixEpoch.AddTicks(rows.Applied.Time * TimeSpan.TicksPerMicrosecond),
            Slept = SystemUptime.Slept(machineTime),
        };

        // The library's Raft on our log.
        var progress = Progress = new CommitProgress(rows.Applied.Index);
        var peers = _peers = new PeerTable();
        var quorum = new QuorumRules(options.Self.Id, log, configurations, peers);
        var persistent = _persistent = PersistentLog.Over(options.Self.Id, log, votes, progress, configurations, quorum);
        var raft = _raft = new RaftNode(options, peers, storage.RebuildReason is null, stop, loggers.CreateLogger("RaftCluster.Raft")) { AuditTrail = persistent };
        var known = Known = new KnownLeader(options, raft, persistent, peers);
        var rebuild = _rebuild = new Rebuild(storage, peers, progress, known.Watch, raft, leader => persistent.StandBy(leader), options, stop, logger);

        // Reads and writes.
        var (leaderIndex, followerIndex) = (new LeaderReadIndex(raft, progress), new FollowerReadIndex(peers));
        var readIndex = ReadIndex = new ClusterReadIndex(options, known, leaderIndex, followerIndex, time);
        var versions = Versions = new StateVersionGate(options, log, progress, configurations, time);
        var matches = new VoterMatches(peers, () => votes.Term);
        var proposer = Proposer = new Proposer(raft, log, () => persistent.LeaderTerm, versions.AllowAsync, matches, options, time);
        var revisions = Revisions = new ProgressGate(rows.Applied.Revision);
        var states = new StateComparison(() => rows.Applied, options.Measures, stop);
        var applying = _applying = new ApplyLoop(log, rows, progress, revisions, proposer, states, options.Measures, time, stopOverRows)
        {
            Leads = () => raft.LeadsWithCommit,
        };
        Forwarder = new ProposalForwarder(peers, options);

        // Elections.
        var candidacy = new Candidacy(options.Failover, () => rebuild.IsOver, () => peers.LocalVotes, time)
        {
            IsDrained = drain.IsSet,
            IsNew = () => rebuild.IsNew,
            HasEntries = () => log.LastIndex > 0,
        };
        var contact = new LeaderContact(time);
        var election = new Election(candidacy, new Polls(() => peers.Voters.Length));
        var ballots = new Ballots(raft, candidacy, contact, options);
        var timer = _timer = new ElectionTimer(raft, candidacy, contact, election.Polls, peers, options, logger);
        var detector = _detector = new FailureDetector(contact, peers, options, timer.Wake, time, logger);
        var handOver = new HandOver(raft, log, peers, proposer, known.Watch, () => persistent.LeaderTerm, options);
        var changes = Changes = new LeadershipChanges(
            options, persistent, peers, raft, known, readIndex, proposer, handOver, candidacy, election, timer, drain, time, logger, stopOverRows);
        _startup = new StartupElection(raft, log, peers, candidacy, contact, timer.Wake, options);
        _ready = new ReadyLinks(peers, options);

        // Snapshots.
        var snapshotRate = SnapshotRate = new TokenBucketRateLimiter(RateOf(options));
        var shelf = Shelf = new SnapshotShelf(
            rows, storage.Folders, index => configurations.NewestUpTo(log, index), machineTime, (folder, why) => Log.CopyLeft(logger, folder, why));
        var install = new SnapshotInstall(storage.Folders, rows, log, progress, revisions, applying, configurations, raft, stopOverRows, logger);
        var receiver = _receiver = new SnapshotReceiver(storage.Folders, () => votes.Term, install.Has, install.RunAsync, stop, options.Measures, logger);
        _compactor = new LogCompactor(rows, log, configurations, shelf, options, stopOverRows, time, logger);

        // Members.
        var callers = new CallerMembership(configurations, log, progress);
        var watch = Configurations = new ConfigurationWatch(options, log, configurations, callers, raft, rebuild, stopOverRows);
        var rules = new MembershipRules(options.ElectionTimeout * 2, options.CaughtUpWithin);
        var membership = _membership = new MembershipChanges(
            options.Self.Id, raft, persistent, log, progress, configurations, peers, rules, watch.AdoptAsync,
            cancellation => changes.HandOverAsync(null, cancellation), options.StateVersion, options.ElectionTimeout * 2, time, logger);
        var feeds = _feeds = new LearnerFeeds(raft, persistent, log, progress, configurations, peers, options, time);
        var copies = Copies = new VoterCopies(options, callers, peers, rebuild, membership);
        var report = Report = new StatusReport(
            options, log, votes, progress, configurations, peers, known, proposer, candidacy, contact, states, receiver, rebuild, time);
        _members = new MembershipKeeper(membership, rules, feeds, () => raft.LeadsWithCommit, options, time, logger);

        // The other nodes.
        var identity = new PeerIdentity(options.ClusterId, options.Self.Id, options.Protocols, options.StateVersion, () => callers.Newest, watch.ToldRemoved);
        var clocks = new PeerClocks(time, options.MaximumClockSkew, logger);
        var factory = new PeerFactory(
            options, log, votes, quorum, election, states, snapshotRate, shelf, identity, clocks, changes, time, logger, stopOverRows);
        _service = new PeerService(
            options, log, raft, known, leaderIndex, proposer, candidacy, contact, ballots, detector, states, receiver, report, copies, time);
        Server = new PeerServer(identity, callers, clocks, options, logger);

        SetCallbacks(factory, matches, logger);
    }

    public ClusterClock Clock { get; }

    public Action<int, string> StopOverRows { get; }

    public CommitProgress Progress { get; }

    public ProgressGate Revisions { get; }

    public KnownLeader Known { get; }

    public ConfigurationWatch Configurations { get; }

    public ClusterReadIndex ReadIndex { get; }

    public StateVersionGate Versions { get; }

    public Proposer Proposer { get; }

    public ProposalForwarder Forwarder { get; }

    public LeadershipChanges Changes { get; }

    public RateLimiter SnapshotRate { get; }

    public SnapshotShelf Shelf { get; }

    public VoterCopies Copies { get; }

    public StatusReport Report { get; }

    public PeerServer Server { get; }

    /// <summary>Changes the members, unless this node is handing over.</summary>
    public ValueTask<MembershipAnswer> ChangeMembersAsync(MemberChange change, CancellationToken cancellation) =>
        Proposer.IsPaused ? new(new MembershipAnswer.NotLeader()) : _membership.ChangeAsync(change, cancellation);

    /// <summary>Begins to follow, and to stand for election.</summary>
    public async Task StartAsync(CancellationToken token)
    {
        // A node that is being rebuilt always has peers, even if its log does not list them yet.
        if (_rebuild.IsOver && _storage.Configurations.Newest(_storage.Log).Configuration.Voters.ToArray() is [var alone] && alone.Id == _options.Self.Id)
        {
            _persistent.LeadAlone();
        }

        await _raft.StartAsync(token).ConfigureAwait(false);
        Server.Open(_raft, _service);
        _timer.Start();
        _ready.Start();
        _startup.Start();
        _rebuild.Start();
        _compactor.Start();
        _members.Start();
        Configurations.LookForRemoval();
    }

    /// <summary>Stops following and leading, and finishes applying what is committed.</summary>
    public async Task StopAsync(CancellationToken token)
    {
        _detector.Dispose();
        await _timer.DisposeAsync().ConfigureAwait(false);
        await _ready.DisposeAsync().ConfigureAwait(false);
        await _startup.DisposeAsync().ConfigureAwait(false);
        Server.Close();
        await _raft.StopAsync(token).ConfigureAwait(false);
        await _applying.DrainAsync(token).ConfigureAwait(false);
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await Changes.DisposeAsync().ConfigureAwait(false);
        _detector.Dispose();
        await _timer.DisposeAsync().ConfigureAwait(false);
        await _ready.DisposeAsync().ConfigureAwait(false);
        await _startup.DisposeAsync().ConfigureAwait(false);
        await _members.DisposeAsync().ConfigureAwait(false);
        await _compactor.DisposeAsync().ConfigureAwait(false);
        await _rebuild.DisposeAsync().ConfigureAwait(false);
        await _raft.DisposeAsync().ConfigureAwait(false);
        await _applying.CloseAsync().ConfigureAwait(false);
        foreach (var peer in _peers.All)
        {
            peer.Close();
        }

        await _feeds.DisposeAsync().ConfigureAwait(false);
        await Shelf.DisposeAsync().ConfigureAwait(false);
        await _receiver.DisposeAsync().ConfigureAwait(false);
        await SnapshotRate.DisposeAsync().ConfigureAwait(false);
    }

    /// <summary>Lets the earlier parts call the later ones. None does before the start.</summary>
    private void SetCallbacks(PeerFactory factory, VoterMatches matches, ILogger logger)
    {
        _peers.Factory = factory.Make;
        Versions.Change = ChangeMembersAsync;
        _persistent.Voting = _rebuild.Found;
        _persistent.Void = () => _ = Task.Run(_raft.FollowAnewAsync);
        _raft.Adopt = Configurations.AdoptNewestAsync;
        _raft.Left = _feeds.Left;
        Progress.Applied.OnWait = Revisions.OnWait = _applying.Hurry;
        Progress.OnCommit(() =>
        {
            _applying.Wake();
            Known.Watch.Look();
            _feeds.Wake();
            Configurations.LookForRemoval();
        });
        _raft.LeaderChanged += (_, leader) =>
        {
            Log.LeaderChanged(logger, leader?.Member.Id ?? "nobody", _storage.Votes.Term);
            Report.CountLeader(leader?.Member.Id);
            if (leader is { IsRemote: false })
            {
                _membership.Elected();
                Changes.Elected();
            }

            matches.LookAtTerm();
            Known.Watch.Look();
            Forwarder.Look(leader?.Member);
            _feeds.Look();
        };
    }

    private static TokenBucketRateLimiterOptions RateOf(ConsensusOptions options)
    {
        var period = TimeSpan.FromMilliseconds(20);
        var share = Math.Max(1, (int)(options.SnapshotBytesPerSecond * period.TotalSeconds));
        return new TokenBucketRateLimiterOptions
        {
            ReplenishmentPeriod = period,
            TokensPerPeriod = share,
            TokenLimit = Math.Max(Math.Max(share, 128 << 10), options.SnapshotBytesAtOnce),
            QueueLimit = int.MaxValue,
            QueueProcessingOrder = QueueProcessingOrder.OldestFirst,
        };
    }

    private static partial class Log
    {
        [LoggerMessage(1001, LogLevel.Information, "{Leader} leads, as this node sees it in term {Term}")]
        public static partial void LeaderChanged(ILogger logger, string leader, long term);

        [LoggerMessage(1003, LogLevel.Warning, "{Folder} could not be removed, and stays until the next start: {Reason}")]
        public static partial void CopyLeft(ILogger logger, string folder, string reason);
    }
}
