using RaftCluster.Node.Consensus;
using RaftCluster.Node.Operations.Diagnosis;
using RaftCluster.Node.Operations.Supervision;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Faults;
using RaftCluster.Node.Platform.Logging;
using RaftCluster.Shared;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Host;

/// <summary>The process around a <see cref="NodeHost"/>: signals, logging, the data folder and the exit code.</summary>
internal static partial class NodeProcess
{
    /// <summary>Ends a run after which the node opens its files again. No process exits with this code.</summary>
    public static StartFault StartAgain { get; } = new(Code: -1, Message: "");

    /// <summary>Runs a node until it is told to stop.</summary>
    /// <returns>One of <see cref="ExitCode"/>.</returns>
    public static async Task<int> RunAsync(NodeOptions options, TimeProvider time)
    {
        using var stop = new StopSignal();
        if (options.ExitWithParent)
        {
            ParentWatch.Start(stop);
        }

        if (options.RestartAfterDamage)
        {
            SelfRestart.Enable(time, stop.Token);
        }

        var code = await RunAsync(
            options,
            stop,
            log => new TaskFailures(log, FailStop.Now, time).UseForProcess(),
            time
        );
        SelfRestart.RunIfDue(code);
        return code;
    }

    /// <summary>Runs a node in a process that may host other nodes too.</summary>
    /// <param name="watchTasks">Called with the node's logger before any background work starts.</param>
    internal static async Task<int> RunAsync(
        NodeOptions options,
        StopSignal stop,
        Action<ILogger> watchTasks,
        TimeProvider time
    )
    {
        using var defaults = options.Replica ? new ReplicaDefaults(options) : null;
        options = defaults?.Options ?? options;
        var code = await RunOnceAsync(options, wasRemoved: false, stop, watchTasks, time);
        while (code == StartAgain.Code || (options.Replica && code == ExitCode.Removed))
        {
            code = await RunOnceAsync(options with { Rebuild = false }, options.Replica, stop, watchTasks, time);
        }

        return code;
    }

    private static async Task<int> RunOnceAsync(
        NodeOptions options,
        bool wasRemoved,
        StopSignal stop,
        Action<ILogger> watchTasks,
        TimeProvider time
    )
    {
        // RocksDB's native library loads on another thread meanwhile, which shortens the start.
        var loading = RowStore.LoadAheadAsync();
        var diagnosis = new NodeDiagnosis(time);
        var levels = new LevelSwitch(options.LogLevel);
        using var logging = NodeLogging.Create(options, time, levels, diagnosis.Log);
        var log = logging.CreateLogger("RaftCluster.Node");
        watchTasks(log);
        // From here on, a signal switches the log level.
        using var switching = levels.Listen(log);
        var supervisor = new Supervisor(log);
        supervisor.SetStatus(
            options.Join.IsEmpty
                ? "opening its data"
                : $"opening its data, or joining through {string.Join(", ", options.Join.Select(Addresses.Format))}"
        );
        DataFolder? folder = null;
        // Each step returns why the node can't start, or null. The first failure skips the later steps.
        var fault =
            StartChecks.ReadFiles(ref options, time, log, out var backupStore)
            ?? DataFolder.Open(options.Data, out folder);

        // Wait also after a failure: a process that exits while the library loads may crash, and lose its exit code.
        if (await loading is { } missing)
        {
            fault ??= new StartFault(ExitCode.Internal, missing);
        }

        using (backupStore)
        using (folder)
        {
            if (fault is null && folder is not null)
            {
                WarnIfOpenToOthers(folder, log);

                var discardsData = options.Rebuild && !folder.IsNew;
                fault = await ClaimAsync(options, folder, wasRemoved, stop, log, time);
                var wasStoppedWhileJoining = folder.IsNew || (wasRemoved && stop.Token.IsCancellationRequested);
                if (fault is null && !wasStoppedWhileJoining)
                {
                    var claimed = StartChecks.WithIdentity(options, folder.Identity) with { Data = folder.Pinned.Path };
                    var host = new NodeHost(
                        claimed,
                        folder,
                        backupStore,
                        diagnosis,
                        stop,
                        supervisor,
                        logging,
                        log,
                        time
                    );
                    if (!discardsData || await RebuildGuard.WaitAsync(claimed, folder, time, log, stop.Token))
                    {
                        fault = await RunHostAsync(host, options, folder, time);
                    }
                }
            }
        }

        if (options.Replica && fault?.Code == ExitCode.Removed)
        {
            LogJoinsAgain(log, options.Node);
            return fault.Code;
        }

        if (fault == StartAgain)
        {
            return fault.Code;
        }

        if (fault is not null)
        {
            StandardError.Write(FailStop.LastLine(fault.Code, fault.Message));
            return fault.Code;
        }

        LogStopped(log, options.Node);
        return ExitCode.Ok;
    }

    /// <summary>Runs a host, and has it start again if the cluster that it waits for is recovered meanwhile.</summary>
    /// <param name="options">The options as they were specified, with which the next start finds that cluster.</param>
    private static async Task<StartFault?> RunHostAsync(
        NodeHost host,
        NodeOptions options,
        DataFolder folder,
        TimeProvider time
    )
    {
        using var ended = new CancellationTokenSource();
        var watching = BackgroundTasks.RunAsync(
            "search for a recovered cluster",
            OnFailure.Restart,
            token => ClusterSearch.WatchForSuccessorAsync(options, folder, host.StartAgain, time, token),
            ended.Token
        );
        try
        {
            return await host.RunAsync();
        }
        finally
        {
            await ended.CancelAsync();
            await watching;
        }
    }

    /// <summary>
    /// Claims the data folder: an existing one after a check, and a new one by starting or joining a cluster. The
    /// folder stays unclaimed if the node is stopped first.
    /// </summary>
    /// <returns>Why the node can't start; null if it can, or was stopped.</returns>
    private static async Task<StartFault?> ClaimAsync(
        NodeOptions options,
        DataFolder folder,
        bool wasRemoved,
        StopSignal stop,
        ILogger log,
        TimeProvider time
    )
    {
        if (StartChecks.ApplyFirstStart(ref options, folder, log) is { } forbidden)
        {
            return forbidden;
        }

        if (await ClusterSearch.FindSuccessorAsync(options, folder, CancellationToken.None) is { } successor)
        {
            folder.Disclaim();
            options = options with { Join = [successor], Members = [] };
        }

        if (folder.IsNew && !options.Join.IsEmpty)
        {
            return await JoinOrFoundAsync(options, folder, stop, log, time);
        }

        // There is nothing to join: the folder has a cluster already, or the node starts a new one.
        if (StartChecks.Claim(options, folder, log) is { } fault)
        {
            return fault;
        }

        if (options.Replica)
        {
            return await ClusterJoin.RejoinAsync(
                StartChecks.WithIdentity(options, folder.Identity),
                folder,
                wasRemoved,
                time,
                log,
                stop.Token
            );
        }

        // With --join and no list of members, check that the folder belongs to the cluster at that address.
        var hasOnlyJoin = !options.Join.IsEmpty && options.Members.IsEmpty;
        return hasOnlyJoin
            ? await ClusterCheck.CheckAsync(StartChecks.WithIdentity(options, folder.Identity), folder, log)
            : null;
    }

    /// <summary>
    /// Claims a new folder of a node with <c>--join</c>. One that also has <c>--members</c> is an initial member: it
    /// joins only if the cluster exists already, and otherwise helps to found it.
    /// </summary>
    private static async Task<StartFault?> JoinOrFoundAsync(
        NodeOptions options,
        DataFolder folder,
        StopSignal stop,
        ILogger log,
        TimeProvider time
    )
    {
        try
        {
            var joinUrl = options.Members.IsEmpty
                ? options.Join[0]
                : await ClusterSearch.FindAsync(options, time, log, stop.Token);
            if (joinUrl is null)
            {
                return folder.Claim(NodeIdentity.Of(options), options.Specified);
            }

            var joining = options with { Join = options.Members.IsEmpty ? options.Join : [joinUrl], Members = [] };
            return await ClusterJoin.RunAsync(joining, folder, time, log, stop.Token);
        }
        catch (OperationCanceledException)
        {
            return null;
        }
    }

    private static void WarnIfOpenToOthers(DataFolder folder, ILogger log)
    {
        if (folder.IsOpenToOthers)
        {
            var remedy = OperatingSystem.IsWindows()
                ? "restrict it with icacls"
                : $"run 'chmod o= {PathText.Quote(folder.Path)}'";
            StartChecks.LogOption(
                log,
                $"every user of this machine can access {folder.Path}, which contains all rows: {remedy} as its owner"
            );
        }
    }

    [LoggerMessage(3, LogLevel.Information, "node {Node} stopped")]
    private static partial void LogStopped(ILogger log, string node);

    [LoggerMessage(15, LogLevel.Warning, "the read replica {Node} is no longer a member, and is joining again")]
    private static partial void LogJoinsAgain(ILogger log, string node);
}
