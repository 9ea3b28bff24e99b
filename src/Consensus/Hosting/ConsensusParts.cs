using RaftCluster.Node.Consensus.CatchUp;
using RaftCluster.Node.Consensus.Elections;
using RaftCluster.Node.Consensus.Forwarding;
using RaftCluster.Node.Consensus.Members;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Node.Consensus.Writes;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Hosting;

/// <summary>
/// Builds the consensus of a real node: adds the row store, snapshots and network connections to
/// <see cref="RaftCore"/>, and starts and stops them in the right order.
/// </summary>
internal sealed partial class ConsensusParts : IAsyncDisposable
{
    /// <summary>The rate limit of snapshots allows a burst of at least two of their 64 KiB chunks.</summary>
    private const int MinSnapshotBurstBytes = 128 << 10;

    private readonly ApplyLoop _applying;
    private readonly SnapshotReceiver _receiver;
    private readonly LogCompactor _compactor;
    private readonly PeerService _service;
    private readonly LinkWatch _links;

    public ConsensusParts(
        ConsensusOptions options,
        NodeStorage storage,
        Action<int, string> stop,
        ILoggerFactory loggers,
        TimeProvider machineTime
    )
    {
        var log = storage.Log;
        var votes = storage.Votes;
        var configurations = storage.Configurations;
        var rows = storage.Rows;
        var logger = loggers.CreateLogger("RaftCluster.Consensus");
        StopOnStoreFailure = (code, why) => stop(code, code == ExitCode.Corrupt ? storage.RecordDamage(why) : why);
        var stopOnStoreFailure = StopOnStoreFailure;

        // To recover from a suspension of this machine, the clock gets the latest time in the log, and the time slept.
        var time = Clock = new ClusterClock(machineTime, options.MaximumClockSkew)
        {
            History = () => UnixTime.FromMicroseconds(rows.Applied.Time),
            Slept = SystemUptime.Slept(machineTime),
            IsVoter = node => Array.IndexOf(Core!.Peers.VoterNames, node) >= 0,
            LocalVotes = () => Core!.Peers.LocalVotes,
        };

        // The core, with real connections.
        var clocks = new PeerClocks(time, options.MaximumClockSkew, logger);
        var identity = CreateIdentity(options, storage);
        var core = Core = new RaftCore(
            options,
            storage,
            to => new PeerLink(to, identity, options, clocks, logger),
            time,
            Random.Shared.NextDouble,
            stop,
            loggers
        );
        var raft = core.Raft;
        var progress = core.Progress;

        // The rows.
        var revisions = Revisions = new ProgressGate(rows.Applied.Revision);
        var attempts = Attempts = new AttemptTracker(() => progress.Committed, time);
        var applying = _applying = new ApplyLoop(
            log,
            rows,
            progress,
            revisions,
            core.Proposer,
            core.StateComparison,
            options.Measures,
            time,
            stopOnStoreFailure
        )
        {
            Leads = () => raft.LeadsWithCommit,
            BeforeTerm = term => configurations.DropCancelled(log, term),
            TermApplied = term => core.Proposer.OnTermApplied(term, attempts.LastSkipped),
            Attempts = attempts,
            FirstWrite = storage.FirstWrite.Record,
        };

        // Tell Raft two indexes that were committed before this start, so that no leader replaces their entries.
        raft.FirstWriteIndex = storage.FirstWrite.Index;
        raft.CommittedBeforeStart = storage.CommittedBeforeStart;

        // A commit wakes the apply loop. A caller that waits for it moves it off its low-priority thread.
        core.Committed = applying.Wake;
        core.DiskWatch.Applying = () => applying.UrgentEntry;
        progress.Applied.OnWait = revisions.OnWait = applying.Hurry;
        Forwarder = new ProposalForwarder(core.Peers, core.KnownLeader.Watch.Replacement, options, time);
        AdmitByDiskSpace(options, storage, core);

        // Snapshots.
        var snapshotRate = SnapshotRate = TokenBucket.PerSecond(
            options.SnapshotBytesPerSecond,
            Math.Max(MinSnapshotBurstBytes, options.SnapshotBurstBytes),
            TimeProvider.System
        );
        var snapshots = Snapshots = new SnapshotCache(
            rows,
            storage.Folders,
            index => configurations.NewestUpTo(log, index),
            machineTime,
            (folder, why) => Log.CopyLeft(logger, folder, why)
        );
        var receiver = _receiver = CreateSnapshotReceiver(options, storage, stop, logger);
        var retention = new Retention(log, core.Peers, snapshots, options, time, logger);
        _compactor = new LogCompactor(
            rows,
            log,
            storage.CommitMarker,
            configurations,
            retention.Enforce,
            options,
            stopOnStoreFailure,
            time,
            logger
        );
        Scrubber = new Scrubber(storage, core, options, stop, machineTime, logger);
        core.SnapshotSenderFactory = (member, link) =>
            new SnapshotSender(
                member,
                link,
                log,
                snapshots,
                snapshotRate,
                () => core.Peers.Find(member.Id)?.Supply?.Term,
                failed =>
                    Scrubber.TryContain(failed)
                        ? Task.CompletedTask
                        : core.LeadershipChanges.FailAsync(failed, stopOnStoreFailure),
                stopOnStoreFailure,
                options.Measures,
                time,
                logger
            );

        // The components that serve this node and its peers.
        Replicas = new VoterReplicas(options, core.Callers, core.Peers, core.Rebuild, core.Membership);
        _links = new LinkWatch(core.Peers, time, logger);
        Report = new StatusReport(
            options,
            log,
            votes,
            progress,
            configurations,
            core.Peers,
            core.KnownLeader,
            core.Proposer,
            core.Elector,
            core.Contact,
            core.StateComparison,
            receiver,
            core.Rebuild,
            core.RollbackDetector,
            core.Reachability,
            core.Clones,
            _links,
            core.DiskWatch,
            storage.FirstWrite,
            time
        );
        _service = new PeerService(options, core, receiver, Report, Replicas, rows, time);
        Server = new PeerServer(
            identity,
            core.Callers,
            () => core.ReadIndex.TryCatchUpAsync(progress.Applied),
            core.Clones,
            clocks,
            options,
            logger
        );
        raft.LeaderChanged += (_, leader) =>
        {
            Report.CountLeader(leader?.Member.Id);
            Forwarder.OnLeaderChanged(leader?.Member);
            if (leader is { IsRemote: true } && attempts.IsWatching)
            {
                // Forwarded writes wait for this leader's first commit, which only its next heartbeat would report.
                BackgroundTasks.StartJob(
                    "catch-up with a new leader",
                    () => core.ReadIndex.TryCatchUpAsync(progress.Applied)
                );
            }
        };
    }

    public RaftCore Core { get; }

    public ClusterClock Clock { get; }

    /// <summary>
    /// Ends the process with an exit code and a reason. Damage to the rows is recorded first, so that the next start
    /// can rebuild this node from the others.
    /// </summary>
    public Action<int, string> StopOnStoreFailure { get; }

    /// <summary>Lets callers wait until a revision is applied.</summary>
    public ProgressGate Revisions { get; }

    public ProposalForwarder Forwarder { get; }

    public AttemptTracker Attempts { get; }

    /// <summary>The limit in bytes per second that all senders of snapshots and backups share.</summary>
    public TokenBucket SnapshotRate { get; }

    public SnapshotCache Snapshots { get; }

    /// <summary>The members that store the tables without a leader, and the connections to them.</summary>
    public VoterReplicas Replicas { get; }

    public StatusReport Report { get; }

    public PeerServer Server { get; }

    public Scrubber Scrubber { get; }

    public async Task StartAsync(CancellationToken token)
    {
        await Core.StartAsync(() => Server.Open(_service), token);
        Core.Reachability.Start();
        _links.Start();
        Core.DiskWatch.Start();
        _compactor.Start();
        Scrubber.Start();
    }

    /// <summary>Stops following and leading, and finishes applying what is committed.</summary>
    public async Task StopAsync(CancellationToken token)
    {
        await _links.DisposeAsync();
        await Core.StopAsync(Server.Close, token);
        await _applying.DrainAsync(token);
    }

    public async ValueTask DisposeAsync()
    {
        await _links.DisposeAsync();
        await Scrubber.DisposeAsync();
        await _compactor.DisposeAsync();
        await Core.DisposeAsync();
        await _applying.CloseAsync();
        await Snapshots.DisposeAsync();
        await _receiver.DisposeAsync();
    }

    /// <summary>If the disk is monitored, a leader admits only the proposals that fit on a majority.</summary>
    private static void AdmitByDiskSpace(ConsensusOptions options, NodeStorage storage, RaftCore core)
    {
        if (options.DiskSpace is { } diskSpace)
        {
            var diskSpaceNow = options.DiskSpaceNow ?? diskSpace;
            core.Proposer.Admission = new DiskAdmission(
                options.Self.Id,
                storage.Rows,
                refresh => refresh ? diskSpaceNow() : diskSpace(),
                core.Peers.DiskSpaceOfMajority
            );
        }
    }

    /// <summary>
    /// Creates what this node tells others in a handshake, and the handlers for what they tell it. The history span
    /// says which history a node has. A log report says how far its sender has seen the receiver's log reach, which
    /// reveals a folder that was rolled back. The callbacks run only after the start, when <see cref="Core"/> exists.
    /// </summary>
    private PeerIdentity CreateIdentity(ConsensusOptions options, NodeStorage storage) =>
        new(
            options.ClusterId,
            options.Self.Id,
            options.StateVersion,
            Configuration: () => storage.Newest.Index,
            Removed: (index, message) => Core.ConfigurationWatch.OnRemovalReported(index, message)
        )
        {
            Process = () => Core.Claim.Process,
            ConfirmingTerm = () => Core.ConfirmingTerm,
            Members = () =>
                Core.Callers.Current.Find(options.Self.Id) is { IsReplica: true }
                    ? Core.Forks.Own
                    : Core.Forks.Own with
                    {
                        Authentication = options.Authentication,
                    },
            CheckExposure = (peer, span, members) => CheckExposure(options, storage, peer, span, members),
            CheckOldCopy = (peer, process, members) => Core.OldCopies.Check(peer, process, members),
            MayDialEdits = () => Core.Edits.ArePending,
            IsFork = async members => await Core.Forks.JudgeAsync(members) != ForkVerdict.None,
            OnDuplicate = (sender, message) => Core.Claim.OnDuplicateReportedAsync(sender, message),
            HistorySpan = () => HistorySpanOf(options, storage),
            LogReportFor = peer => new LogReport(
                Committed: MarkOf(storage.Rows.Applied),
                Seen: Core.Peers.Find(peer)?.Watermark.Mark ?? default
            ),
            OnLogReport = (peer, span, report) =>
                Core.RollbackDetector.Receive(
                    peer,
                    report,
                    sharesHistory: HistorySpanOf(options, storage).IsSharedWith(span)
                ),
            LacksWritesOf = span => storage.FirstWrite.LacksWritesOf(span, storage.Rows.Applied),
            // Called before a snapshot is installed, so that this node adopts the history span of its sender.
            AdoptHistorySpan = sender => storage.FirstWrite.Inherit(sender.FirstWriteTime),
        };

    /// <summary>
    /// Keeps a node without data from becoming an open member of a protected cluster. A node that has data may differ,
    /// because authentication is turned on and off node by node, and its directory records what it had.
    /// </summary>
    private static string? CheckExposure(
        ConsensusOptions options,
        NodeStorage storage,
        string peer,
        HistorySpan span,
        MembersReport? members
    )
    {
        // Empty nodes may have bootstrapped a cluster among themselves, and then no longer count as new.
        if (
            members is { Authentication: var required }
            && required > options.Authentication
            && (storage.IsNew || (span.HasWrites && !HistorySpanOf(options, storage).HasWrites))
        )
        {
            options.OnStricterMember?.Invoke(peer, required);
            return $"{options.Self.Id} has no data yet, and lacks the authentication of clients that {peer} requires";
        }

        return null;
    }

    private SnapshotReceiver CreateSnapshotReceiver(
        ConsensusOptions options,
        NodeStorage storage,
        Action<int, string> stop,
        ILogger logger
    )
    {
        var install = new SnapshotInstall(
            storage.Folders,
            storage.Rows,
            storage.Log,
            Core.Progress,
            Revisions,
            _applying,
            storage.Configurations,
            Core.Raft,
            StopOnStoreFailure,
            logger
        );
        return new SnapshotReceiver(
            storage.Folders,
            () => storage.Votes.Term,
            install.Has,
            install.RunAsync,
            stop,
            options.Measures,
            logger
        )
        {
            DiskSpace = options.DiskSpaceNow ?? options.DiskSpace,
        };
    }

    private static LogMark MarkOf(AppliedPosition applied) => new(applied.Term, applied.Index);

    private static HistorySpan HistorySpanOf(ConsensusOptions options, NodeStorage storage)
    {
        // The history id depends on a random number, which a new cluster draws when it first raises its state version.
        // Before that raise the id may still change, so the history span has 0, for unknown.
        var committed = storage.Committed.Configuration;
        var isFinal = committed.StateVersion > ConsensusOptions.FirstVersion;
        return storage.FirstWrite.HistorySpanAt(storage.Rows.Applied) with
        {
            HistoryId = isFinal ? committed.HistoryIdIn(options.ClusterId) : 0,
        };
    }

    private static partial class Log
    {
        [LoggerMessage(
            1003,
            LogLevel.Warning,
            "{Folder} could not be removed, and stays until the next start: {Reason}"
        )]
        public static partial void CopyLeft(ILogger logger, string folder, string reason);
    }
}
