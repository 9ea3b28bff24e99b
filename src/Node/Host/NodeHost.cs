using System.Net.Sockets;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Hosting;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Core.Auditing;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Leases;
using RaftCluster.Node.Core.Membership;
using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Features.Backups.Archive;
using RaftCluster.Node.Features.Leaderless;
using RaftCluster.Node.Features.SignIn;
using RaftCluster.Node.Operations.Diagnosis;
using RaftCluster.Node.Operations.Retention;
using RaftCluster.Node.Operations.Supervision;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Connections;
using RaftCluster.Node.Platform.Faults;
using RaftCluster.Node.Platform.Space;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Host;

/// <summary>
/// Builds and runs a node in a data folder that it has claimed. It starts storage, consensus and the API, in that
/// order. Each stage runs the next inside its <c>using</c>s, so the components stop in reverse order, whichever stage
/// fails.
/// </summary>
/// <remarks>
/// The stages are <see cref="RunAsync"/>, <see cref="RunWithStorageAsync"/> and <see cref="ServeAsync"/>. Each returns
/// a <see cref="StartFault"/>, the exit code and message with which the process ends, or null after a clean stop.
/// </remarks>
internal sealed partial class NodeHost(
    NodeOptions options,
    DataFolder folder,
    IBackupStore? backupStore,
    NodeDiagnosis diagnosis,
    StopSignal stop,
    Supervisor supervisor,
    ILoggerFactory logging,
    ILogger log,
    TimeProvider time
)
{
    private const long BytesPerMiB = 1 << 20;

    private static readonly TimeSpan _stopStepTimeout = TimeSpan.FromSeconds(5);

    private readonly TaskCompletionSource _startsAgain = new(TaskCreationOptions.RunContinuationsAsynchronously);

    private volatile StartFault? _exposure;

    /// <summary>Ends the run with <see cref="NodeProcess.StartAgain"/>.</summary>
    public void StartAgain() => _startsAgain.TrySetResult();

    /// <summary>Opens the log and the rows, and runs the node on them until it is told to stop.</summary>
    /// <returns>Why it could not start or continue; null after a clean stop.</returns>
    public async Task<StartFault?> RunAsync()
    {
        using var closing = new ClosingLimit(options.Data);
        using var audit = AuditLog.Of(options, options.Data, time);
        // Write the audit line while the log and the rows are opened, so that it does not delay startup.
        var startRecorded = Task.Run(() => RecordStartAsync(audit));
        try
        {
            await using var storage = await NodeStorage.OpenAsync(
                options.Data,
                options.Members,
                options.Rebuild,
                ConsensusOptionsOf(options).SegmentBytes,
                warn: what => LogProblem(log, options.Node, what),
                synced: diagnosis.RecordSync
            );
            return await startRecorded ?? await RunWithStorageAsync(storage, audit, closing) ?? _exposure;
        }
        catch (StorageException unusable)
        {
            _ = await startRecorded;
            return new StartFault(StorageFaults.ExitCodeOf(unusable.Fault), OneLine.Of(unusable));
        }
    }

    /// <summary>Checks the options against the stored state, and opens the consensus layer.</summary>
    private async Task<StartFault?> RunWithStorageAsync(NodeStorage storage, AuditLog audit, ClosingLimit closing)
    {
        try
        {
            if (StartChecks.MembershipFault(storage, options, folder, log) is { } membershipFault)
            {
                return membershipFault;
            }

            // Wait while the clock is behind the stored history, as just after a boot. False means that the node was
            // told to stop meanwhile, which is no fault.
            if (!await ClockCheck.WaitAsync(storage, options, stop, supervisor, log, time))
            {
                return null;
            }

            if (StartChecks.ResolveAddresses(ref options, StartChecks.MembersOf(storage), folder) is { } listenFault)
            {
                return listenFault;
            }

            options = options with { EditedMembers = LastMembers.FindEdits(options, StartChecks.MembersOf(storage)) };
            await using var space = new NodeSpace(
                options.Node,
                options.Data,
                () => storage.RowsFolder,
                options.DiskReserve,
                new FolderVolume(options.Data),
                time,
                logging.CreateLogger("RaftCluster.Node.Space")
            );

            // The row store reports the space that its rewrites need, and is told how much they may use.
            space.Budget.Add(() => storage.Rows.WorkingSpace, storage.Rows.SetAvailableSpace);
            ProcessTuning.AllowForBackups(options);
            // The tracing libraries are loaded only if tracing is on.
            using IDisposable? traces = options.Otlp is null ? null : StartTraces();
            await using var consensus = ConsensusNode.Open(
                ConsensusOptionsOf(options) with
                {
                    DiskSpace = () => space.Current,
                    DiskSpaceNow = space.PollNow,
                    Measures = diagnosis.Metrics.Consensus,
                    OnDiskWait = ProcessTuning.SetMinThreads,
                    OnReplacement = step =>
                        BackgroundTasks.StartJob("audit of a replacement", () => RecordAsync(audit, step)),
                    OnStricterMember = (member, required) =>
                    {
                        _exposure = ProtectionChecks.ExposureFault(member, required);
                        stop.Request();
                    },
                    // A node can't tell whether all disks were rolled back, but a new term follows that in any case.
                    FirstTransaction = (version, now) => Notes.EncodeRaiseIds(storage.Rows, version, now),
                    ScrubInterval = options.ScrubInterval,
                    IdentifyAtJoin = () => ClusterCheck.Identify(options, storage.Newest.Configuration),
                },
                storage,
                logging,
                time
            );
            if (
                LocalReplicaManager.FindLossOfOnlyReplica(options.Data, consensus.ReplicaNodes, storage.Rows) is
                { } loss
            )
            {
                return new StartFault(ExitCode.Corrupt, loss);
            }

            return await consensus.Core.Claim.MayStartAsync(stop.Token)
                ? await ServeAsync(storage, space, consensus, audit, closing)
                : null;
        }
        catch (StorageException damaged) when (damaged.Fault == StorageFault.Corrupt)
        {
            // The rows opened despite the damage. Record it, or the next start would fail at the same point.
            return new StartFault(ExitCode.Corrupt, storage.RecordDamage(OneLine.Of(damaged)));
        }
    }

    /// <summary>Opens the ports, starts the background work, and serves until the node is stopped or removed.</summary>
    private async Task<StartFault?> ServeAsync(
        NodeStorage storage,
        NodeSpace space,
        ConsensusNode consensus,
        AuditLog audit,
        ClosingLimit closing
    )
    {
        var store = storage.Rows;
        try
        {
            await using var leases = new LeaseService(consensus, store, time) { Epoch = folder.Identity.Epoch };
            store.LeaseListener = leases;
            consensus.DeclineForwarded(leases.Overdue.MayAffect);

            // When the cluster's time jumps forward, the timers for rows with a fixed deadline must be set again.
            consensus.Clock.Advanced += (_, _) => leases.RecountDeadlines();
            var plan = MemoryPlan.OfProcess with { FeedBuffer = options.FeedBuffer };
            var connections = new NodeConnections(
                ConnectionLimits.OfProcess(options.MaxConnections),
                logging,
                time,
                plan
            );
            await using var leaderless = CreateLeaderlessNode(store, space, consensus, connections);
            consensus.WatchOtherWrites(() => leaderless.IsWriting || audit.IsWriting);
            TaskFailures.Current.TryContain = consensus.TryContain;
            consensus.ScrubAlso(() => leaderless.Files);
            await using var files = new FileWatch(
                folder,
                storage,
                () => leaderless.Files,
                diagnosis.Metrics.Consensus,
                time,
                log
            );
            await using var peers = await PeerListener.StartAsync(
                options.PeerEndPoint,
                consensus.ServePeerAsync,
                logging,
                time,
                connections.Peers,
                options.Security.Certificates?.ForPeers
            );
            await consensus.Core.OldCopies.ListenAsync(stop.Token);
            await using var watch = options.Security.Certificates?.StartWatching();
            var history = new History(options.ClusterId, folder.Identity.Epoch);
            using var backups = new BackupSource(options, history, consensus, store, consensus, consensus.Clock)
            {
                GatherLeaderlessRows = leaderless.StartBackupAsync,
                OnCorruption = consensus.Suspect,
                // A clean stop saves all applied rows, but an earlier crash may have left them behind the commit.
                LacksEarlierWrites = () =>
                    storage.Rows.LacksAccessChanges
                    || (
                        (folder.WasLeftOpen || storage.Rows.Applied.Index < storage.CommittedBeforeStart)
                        && storage.LacksEarlierWrites()
                    ),
            };
            await using var api = await StartApiAsync(
                options,
                history,
                consensus,
                store,
                leases,
                backups,
                folder.CheckWritable,
                logging,
                consensus.Clock,
                space,
                diagnosis,
                audit,
                connections,
                leaderless
            );

            // Both ports are open. Start consensus and the background work, which runs until it is disposed of.
            await consensus.StartAsync();
            if (options.Listen is not null)
            {
                // Without --listen, the bind has proved that the advertised address is this process's.
                consensus.Core.Claim.Start();
            }

            await using var mark = ClusterMark.Start(options.Mark, consensus);
            leases.Start();
            await using var tokens = TokenSweep.Start(api.Node);
            await using var indexes = new IndexBuilder(api.Node);
            indexes.Start();
            await using var issuerKeys = KeyRefreshLoop.Start(api.Node);
            await using var retention = new HistoryRetention(
                new RetentionPolicy(options.KeepHistory, options.KeepRevisions),
                api.Node.HistoryHolders,
                options.SweepRate,
                consensus,
                store,
                consensus.Clock,
                logging.CreateLogger("RaftCluster.Node.Retention"),
                diskSpace: space.PollNow,
                budget: space.Budget
            );
            await using var backupScheduler = StartScheduledBackups(backups, consensus, audit);
            LogServing(
                log,
                options.Node,
                options.Cluster,
                Addresses.Format(options.Http),
                options.Peer.ToString(),
                Product.Version
            );
            LogMemory(log, plan.Heap / BytesPerMiB, plan.Requests / BytesPerMiB);
            var forks = consensus.Core.Forks;
            var followsCopy = forks.FollowsCopyAsync;
            Task RecordAsync(CancellationToken end) =>
                LastMembers.RecordAsync(options, consensus.Core.Edits, time, end);
            await using var announcer = AddressAnnouncer.Start(options, consensus, followsCopy, RecordAsync, time, log);
            var watchdog = WatchdogNotifier.Start(options, supervisor, consensus, time, log);

            // Serve until a stop is requested, or the cluster removes this node.
            using var replica = options.Replica
                ? new ReplicaMembership(options, consensus, forks.IsForkAsync, time)
                : null;
            var removed = await (
                replica?.WaitForRemovalAsync(consensus.Removed, api.Node.Freshness, stop.Token)
                ?? WaitForRemovalAsync(consensus, files)
            );
            // Stop the watchdog's heartbeats. If the shutdown hangs, the service manager's stop timeout ends it.
            await watchdog.DisposeAsync();
            var joinsAgain = options.Replica && removed is not null;
            var startsAgain = removed is null && replica is null && !stop.Requested.IsCompleted;
            if (!joinsAgain && !startsAgain)
            {
                supervisor.Stopping(removed ?? "handing over leadership, and finishing requests in progress");
            }

            if (removed is null)
            {
                // A load balancer needs some failed probes before it stops sending requests here.
                api.BeginStop();
                await Task.Delay(options.ShutdownDelay, time, stop.Hurry)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }

            await StopAsync(api, consensus, leaving: joinsAgain ? null : replica, isRemoved: removed is not null);
            await (backupScheduler?.StopAsync() ?? Task.CompletedTask);
            closing.Start();
            folder.WasLeftOpen = folder.WasLeftOpen && storage.LacksEarlierWrites();
            return removed is not null ? new(ExitCode.Removed, removed)
                : startsAgain ? NodeProcess.StartAgain
                : null;
        }
        catch (Exception bindError) when (IsBindError(bindError))
        {
            return new StartFault(
                ExitCode.Address,
                $"{options.HttpEndPoint} or {options.PeerEndPoint} can't be listened on: {OneLine.Of(bindError)}"
            );
        }
    }

    /// <returns>The message for the removal; null if the node must stop or start again first.</returns>
    private async Task<string?> WaitForRemovalAsync(ConsensusNode consensus, FileWatch files)
    {
        await Task.WhenAny(stop.Requested, consensus.Removed, files.FileIsBack, _startsAgain.Task);
        return consensus.Removed.IsCompletedSuccessfully ? await consensus.Removed : null;
    }

    // Kestrel wraps a failure to bind a port in an IOException.
    private static bool IsBindError(Exception error) =>
        error is SocketException or IOException { InnerException: InvalidOperationException or SocketException };

    /// <summary>Creates the part of the node that stores and serves tables without a leader.</summary>
    private LeaderlessNode CreateLeaderlessNode(
        RowStore store,
        NodeSpace space,
        ConsensusNode consensus,
        NodeConnections connections
    ) =>
        new LeaderlessNode(
            LeaderlessOptions.Of(options, options.Data, space) with
            {
                RecordMemory = connections.Budgets.LeaderlessRecords,
                QueueMemory = connections.Budgets.ReplicaQueues,
                Corruption = () => diagnosis.Metrics.Consensus.CorruptOnlyReplica,
                Epoch = folder.Identity.Epoch,
                Log = new PlacementLog(consensus),
                CatchUp = new PlacementLog(consensus).CatchUpAsync,
            },
            consensus.ReplicaNodes,
            store,
            consensus.Clock,
            logging.CreateLogger("RaftCluster.Node.Leaderless")
        );

    /// <returns>Null if the options name no folder or bucket for backups.</returns>
    private BackupScheduler? StartScheduledBackups(BackupSource backups, ConsensusNode consensus, AuditLog audit) =>
        backupStore is not null
            ? new BackupScheduler(
                backups,
                backupStore,
                ScheduledBackups.ScheduleOf(options, options.Data),
                options.Data,
                consensus,
                audit,
                consensus.Clock,
                logging.CreateLogger("RaftCluster.Node.Backups")
            )
            : null;

    private async Task<StartFault?> RecordStartAsync(AuditLog audit)
    {
        try
        {
            await audit.RecordAsync(AuditAction.Start(options));
            return null;
        }
        catch (Exception failed) when (AuditLog.IsFailure(failed))
        {
            return new StartFault(
                ExitCode.DataFolder,
                $"the audit log {audit.Path} can't be written: {OneLine.Of(failed).TrimEnd('.')}. "
                    + "Fix that, and start the node again"
            );
        }
    }

    private async Task RecordAsync(AuditLog audit, ReplacementStep step)
    {
        try
        {
            // The audit log's disk may hang, and consensus must not wait for it.
            await Task.Run(() => audit.RecordAsync(AuditAction.Of(step)).AsTask());
        }
        catch (Exception failed) when (AuditLog.IsFailure(failed) || failed is ObjectDisposedException)
        {
            LogProblem(log, options.Node, $"the replacement of {step.Member} was not audited: {OneLine.Of(failed)}");
        }
    }

    /// <summary>
    /// Stops without an outage: it transfers the leadership, then finishes the requests in progress, and then stops
    /// consensus.
    /// </summary>
    private async Task StopAsync(ApiServer api, ConsensusNode consensus, ReplicaMembership? leaving, bool isRemoved)
    {
        LogStopping(log, options.Node);
        api.BeginStop();
        await RunWithTimeoutAsync(consensus.ResignAsync);
        if (options.ShutdownDelay > TimeSpan.Zero && !isRemoved)
        {
            // Not before the transfer, because followers forward requests to the leader's port.
            await api.DrainAsync(stop.Hurry).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        await RunWithTimeoutAsync(token => new ValueTask(api.StopAsync(token)));
        var leader = consensus.Status.Leader?.Id;
        await RunWithTimeoutAsync(token => new ValueTask(consensus.StopAsync(token)));

        // A replica that had stored its own removal could not serve its rows again before a leader lets it in.
        if (leaving is not null)
        {
            await RunWithTimeoutAsync(token => leaving.LeaveAsync(leader, token));
        }
    }

    /// <summary>
    /// Runs a step of the shutdown with a timeout. Work that is cut off has an unknown outcome for its caller, but is
    /// not lost.
    /// </summary>
    private async Task RunWithTimeoutAsync(Func<CancellationToken, ValueTask> step)
    {
        using var expiry = CancellationTokenSource.CreateLinkedTokenSource(stop.Hurry);
        expiry.CancelAfter(_stopStepTimeout);
        try
        {
            await step(expiry.Token);
        }
        catch (OperationCanceledException) when (expiry.IsCancellationRequested)
        {
            // Continue with the next step.
        }
    }

    public static ConsensusOptions ConsensusOptionsOf(NodeOptions options) =>
        new()
        {
            Self = options.Self,
            Members = options.Members,
            ClusterId = options.ClusterId,
            SpecifiedAddresses = options.SpecifiedAddresses,
            EditedMembers = options.EditedMembers,
            Protection = options.Security.Certificates,
            Authentication = options.Authentication,
            ElectionTimeout = options.ElectionTimeout,
            HeartbeatInterval = options.HeartbeatInterval,
            Failover = options.Failover,
            ForgetReplicasAfter = options.ForgetReplicas,
            ReplaceDeadVotersAfter = options.ReplaceDeadVoters,
            MaximumClockSkew = options.MaxClockSkew,
            SnapshotBytes = options.SnapshotLog,
            SnapshotInterval = options.SnapshotInterval,
            RetainedLogBytes = options.KeepLog,
            SnapshotBytesPerSecond = options.SnapshotRate,
            SnapshotBurstBytes = options.SnapshotBurst,
        };

    [LoggerMessage(
        1,
        LogLevel.Information,
        "node {Node} of cluster {Cluster} serves {Http}, and its peers at {Peer} (version {Version})"
    )]
    private static partial void LogServing(
        ILogger log,
        string node,
        string cluster,
        string http,
        string peer,
        string version
    );

    [LoggerMessage(
        2,
        LogLevel.Information,
        "node {Node} is stopping: handing over leadership, and finishing requests in progress"
    )]
    private static partial void LogStopping(ILogger log, string node);

    [LoggerMessage(9, LogLevel.Information, "the heap has {Heap} MiB, of which requests may use {Requests} MiB")]
    private static partial void LogMemory(ILogger log, long heap, long requests);

    [LoggerMessage(4, LogLevel.Error, "node {Node}: {What}")]
    private static partial void LogProblem(ILogger log, string node, string what);
}
