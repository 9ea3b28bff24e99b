using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Faults;
using RaftCluster.Chaos.History;
using RaftCluster.Chaos.Leaderless;
using RaftCluster.Chaos.Network;
using RaftCluster.Chaos.Replicas;
using RaftCluster.Chaos.Soak;
using RaftCluster.Chaos.Subscriptions;
using RaftCluster.Chaos.Workloads;

namespace RaftCluster.Chaos.Runs;

/// <summary>
/// One chaos run: it starts a cluster, puts it under load, injects the faults of a plan, and shuts it down.
/// </summary>
internal sealed class ChaosRun : IAsyncDisposable
{
    /// <summary>The name of the history in a run's folder.</summary>
    public const string HistoryName = "history.jsonl";

    /// <summary>Why an interrupted run has no verdict.</summary>
    public const string Interrupted = "the run was interrupted before its final checks";

    /// <summary>A terminal sends Ctrl-C to the nodes too, but they must run until the faults are healed.</summary>
    private static readonly string[] _ignoreInterrupt = ["/bin/sh", "-c", "trap '' INT HUP && exec \"$@\"", "sh"];

    /// <summary>Logs are truncated often, so that a node that was down needs a snapshot.</summary>
    private static readonly string[] _options =
    [
        "--snapshot-log",
        "1MiB",
        "--keep-log",
        "128KiB",
        "--snapshot-rate",
        "8MiB",
    ];

    private static readonly string[] _slowOptions = ["--election-timeout", "2s"];
    private static readonly TimeSpan _bound = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan _calm = TimeSpan.FromSeconds(3);

    private readonly RunOptions _asked;
    private readonly List<Violation> _violations = [];
    private readonly List<string> _unjudged = [];
    private readonly Lock _lock = new();
    private readonly CancellationTokenSource _watching = new();
    private Task _watcher = Task.CompletedTask;

    private ChaosRun(RunOptions options, Journal journal, NodeNetwork network, NodeGroup group, FaultContext context)
    {
        (_asked, Journal, Network, Group, Context) = (options, journal, network, group, context);
        Watcher = new Watcher(group.All, journal, TimeSpan.FromSeconds(options.Soak is null ? 0.2 : 1));
        Injector = new Injector(context);
        foreach (var node in group.All)
        {
            node.Started += started => Network.Tell(started.Id, isThere: true);
            node.Ended += Ended;
        }
    }

    /// <summary>The current phase, for display.</summary>
    public string Phase { get; set; } = "starting nodes";

    /// <summary>What was recorded.</summary>
    public Journal Journal { get; }

    /// <summary>The network paths between nodes.</summary>
    public NodeNetwork Network { get; }

    /// <summary>The nodes.</summary>
    public NodeGroup Group { get; }

    /// <summary>The context of the faults.</summary>
    public FaultContext Context { get; }

    /// <summary>Polls the nodes' status.</summary>
    public Watcher Watcher { get; }

    /// <summary>Injects the faults, and knows which are active.</summary>
    public Injector Injector { get; }

    /// <summary>The violations so far that the history does not show.</summary>
    public IReadOnlyList<Violation> Violations
    {
        get
        {
            lock (_lock)
            {
                return [.. _violations];
            }
        }
    }

    /// <summary>Sets it up; nothing runs yet.</summary>
    /// <param name="options">The options.</param>
    /// <param name="record">The first line of the history.</param>
    /// <param name="faults">The faults that may be injected.</param>
    /// <param name="program">The node's program.</param>
    /// <param name="stop">Ends the fault phase.</param>
    /// <exception cref="HarnessException">This machine does not support it.</exception>
    public static async Task<ChaosRun> CreateAsync(
        RunOptions options,
        RunRecord record,
        IReadOnlyList<Fault> faults,
        NodeProgram program,
        CancellationToken stop
    )
    {
        var hasSpare = faults.Any(fault => fault is MembershipFault);
        var count = options.Nodes + options.Replicas + (hasSpare ? 1 : 0);
        NodeNetwork network =
            options.Network == NetworkKind.Namespaces
                ? await NamespaceNetwork.CreateAsync(count)
                : new DoorNetwork(MemberAddress.Make(count, hasTls: options.Soak is not null));
        try
        {
            await Distance.ApplyAsync(network, options.Links);
            return await CreateAsync(options, record, faults, program, network, stop);
        }
        catch
        {
            await network.DisposeAsync();
            throw;
        }
    }

    private static async Task<ChaosRun> CreateAsync(
        RunOptions options,
        RunRecord record,
        IReadOnlyList<Fault> faults,
        NodeProgram program,
        NodeNetwork network,
        CancellationToken stop
    )
    {
        var hasSpare = faults.Any(fault => fault is MembershipFault);
        var journal = new Journal(Path.Combine(options.Folder, HistoryName));
        journal.Add(record);
        var environments = await EnvironmentsAsync(options, faults, network);
        var group = await NodeGroup.CreateAsync(
            program,
            options.Folder,
            network.Members,
            new NodeSetup
            {
                OwnDisks = faults.Any(fault => fault.NeedsDisks),
                Options =
                [
                    // An application gets the defaults, as in production.
                    .. options.Application is null ? _options : [],
                    .. options.Slow ? _slowOptions : [],
                    .. network.Options,
                    .. options.Application is null ? await NewerOptionsAsync(program, options.CompareEvery) : [],
                    .. options.NodeOptions,
                ],
                OptionsOf = options.Soak is { } soak ? soak.OptionsOf : null,
                LauncherOf = id => [.. _ignoreInterrupt, .. network.LauncherOf(id)],
                HasSpare = hasSpare,
                Replicas = options.Replicas,
                EnvironmentOf = id => environments[id],
            }
        );
        Onlookers.Write(options.Folder, [.. group.Nodes, .. group.Replicas]);
        ChaosRun? run = null;
        var context = new FaultContext
        {
            Program = program,
            Group = group,
            Network = network,
            Journal = journal,
            World = new ClientWorld(group.Nodes, journal)
            {
                IsPlaced = options.Placed,
                LeaderlessTables = options.Soak is null
                    ? Workload.Leaderless
                    : [.. Workload.Leaderless, Workload.Sharded],
                PurgeTime = options.Soak is null ? TimeSpan.Zero : 4 * options.CompareEvery,
                Replicas = group.Replicas,
                UsesIndexes = options.Indexes,
                Rest = options.Rest,
            },
            Violate = violation => run!.Violate(violation),
            Folder = options.Folder,
            Stop = stop,
        };
        return run = new ChaosRun(options, journal, network, group, context);
    }

    /// <summary>Starts the nodes, and waits until they have a leader.</summary>
    /// <exception cref="HarnessException">The cluster did not start.</exception>
    public async Task StartAsync()
    {
        foreach (var node in Group.Nodes)
        {
            node.Start();
        }

        // Wait for all nodes, so that no request is rejected before the first fault.
        var serves = await Until.IsAsync(
            _bound,
            async () =>
                Group.Nodes.Any(node => node.ExitCode is not null)
                || (await Task.WhenAll(Group.Nodes.Select(node => NodeView.OfAsync(node, NodeView.Short)))).All(view =>
                    view?.Leader is not null
                )
        );
        if (Group.Nodes.FirstOrDefault(node => node.ExitCode == Verdicts.Usage) is { } rejecting)
        {
            await rejecting.GoneAsync();
            throw new HarnessException(rejecting.LastWords) { IsUsage = true };
        }

        if (!serves || await Context.AwaitLeaderAsync() is null)
        {
            throw new HarnessException($"the cluster did not start: {NodeProcess.Ends(Group.Nodes)}");
        }

        _watcher = Watcher.RunAsync(_watching.Token);
    }

    /// <summary>Runs it to its end.</summary>
    /// <param name="inject">Injects and heals the faults. Clients work until it returns.</param>
    /// <exception cref="HarnessException">The cluster did not even start.</exception>
    public async Task RunAsync(Func<Task> inject)
    {
        await (_asked.Soak?.HandOverAsync() ?? Task.CompletedTask);
        await StartAsync();
        var world = Context.World;
        using var load = new Load(world, _asked.Load, new Random(_asked.Seed));
        using var subscribers = new Subscribers(world, new Random(_asked.Seed), pushes: Network is DoorNetwork);
        using var faultsEnd = new CancellationTokenSource();
        var backups = new Backups(Context, new Random(_asked.Seed));
        var saving = Task.CompletedTask;
        try
        {
            await ReadReplicas.StartAsync(Context);
            Phase = "opening accounts";
            if (await HasOptionsAsync(Context.Program, Subscribers.NodeOptions))
            {
                await subscribers.BeginAsync();
            }

            await (
                _asked.Soak is null ? load.BeginAsync() : SoakSetup.AsApplicationAsync(Group.Nodes[0], load.BeginAsync)
            );
            Phase = "faults";

            // A mutant's backups are not checked.
            saving = _asked.Mutant is null ? backups.RunAsync(faultsEnd.Token) : saving;
            await AttemptAsync(inject);
            await faultsEnd.CancelAsync();
            await AttemptAsync(() => saving);
            if (Context.Stop.IsCancellationRequested)
            {
                _unjudged.Add(Interrupted);
            }
            else
            {
                await EndAsync(load, subscribers, backups);
            }
        }
        catch (HarnessException unable)
        {
            _unjudged.Add(unable.Message);
        }

        Phase = "judging";
        await faultsEnd.CancelAsync();
        await AttemptAsync(() => saving, load.EndAsync, load.EndFeedsAsync, subscribers.EndAsync);
        await FinishAsync();
    }

    /// <summary>Runs steps in turn. A soak test is costly to repeat, so it records a failure and goes on.</summary>
    public async Task AttemptAsync(params Func<Task>[] steps)
    {
        foreach (var step in steps)
        {
            try
            {
                await step();
            }
            catch (Exception failure) when (_asked.Soak is not null)
            {
                _unjudged.Add($"{Phase}: {(failure is HarnessException ? failure.Message : failure)}");
            }
        }
    }

    /// <summary>Records why something could not be checked, which makes the verdict unknown.</summary>
    public void LeaveUnjudged(string why) => _unjudged.Add(why);

    /// <summary>Writes the last record of the history.</summary>
    public async Task FinishAsync()
    {
        await _watching.CancelAsync();
        await _watcher;
        lock (_lock)
        {
            Journal.Add(
                new EndRecord
                {
                    At = Journal.Now,
                    Violations = [.. _violations.Distinct().Select(EndViolation.Of)],
                    Unjudged = _unjudged,
                    ExtraTime = (long)Context.ExtraTime.TotalMicroseconds,
                }
            );
        }
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        // Claim all nodes, so that their exits are expected.
        using var claim = Context.Claim(Group.All);
        try
        {
            await Group.DisposeAsync();
        }
        finally
        {
            await Network.DisposeAsync();
            Journal.Dispose();
        }

        _watching.Dispose();
    }

    /// <summary>
    /// The options that purge tombstones within a run and allow the webhook receiver, unless the program is too old for
    /// them.
    /// </summary>
    private static async Task<string[]> NewerOptionsAsync(NodeProgram program, TimeSpan compareEvery)
    {
        string[] sweep = ["--compare-every", $"{compareEvery.TotalSeconds}s"];
        return
        [
            .. await HasOptionsAsync(program, sweep) ? sweep : [],
            .. await HasOptionsAsync(program, Subscribers.NodeOptions) ? Subscribers.NodeOptions : [],
        ];
    }

    private static async Task<bool> HasOptionsAsync(NodeProgram program, string[] options) =>
        (await Tool.ReadAsync(program.Command[0], [.. program.Command.Skip(1), "--help"])).Contains(
            options[0],
            StringComparison.Ordinal
        );

    private static async Task<Dictionary<string, IReadOnlyDictionary<string, string>>> EnvironmentsAsync(
        RunOptions options,
        IReadOnlyList<Fault> faults,
        NodeNetwork network
    )
    {
        var needsShim = options.Links != Distance.Near || faults.Any(fault => fault.NeedsShim);
        var library = needsShim ? await NodeShim.BuildAsync(options.Folder) : null;
        var environments = new Dictionary<string, IReadOnlyDictionary<string, string>>();
        foreach (var member in network.Members)
        {
            var environment = new Dictionary<string, string>(
                library is null ? [] : await NodeShim.PrepareAsync(options.Folder, library, member.Id)
            );
            if (network is DoorNetwork doors)
            {
                environment[NodeShim.RoutesVariable] = doors.RoutesOf(member.Id);
            }

            if (options.Mutant is { } mutant)
            {
                environment["RAFTCLUSTER_MUTANT"] = mutant;
            }

            environments.Add(member.Id, environment);
        }

        return environments;
    }

    private async Task EndAsync(Load load, Subscribers subscribers, Backups backups)
    {
        await RecoverAsync();
        if (_asked.Mutant is null)
        {
            await AttemptAsync(backups.TakeAsync, backups.TakeIncrementAsync);
        }

        await AttemptAsync(
            load.EndAsync,
            async () =>
                _unjudged.AddRange(
                    (await ReadReplicas.EndAsync(Context)).Select(level => $"no replica served a {level} read")
                )
        );
        Phase = "waiting for subscriptions";
        await AttemptAsync(subscribers.CatchUpAsync, subscribers.LeaveBacklogAsync);
        await new Ending(Context).RunAsync(load, doing => Phase = doing, step => AttemptAsync(step));
        if (_asked.Soak is { } soak)
        {
            Phase = "restoring the archive";
            await AttemptAsync(() => backups.RestoreArchiveAsync(soak.Archive, 2 * SoakSetup.BackupInterval));
        }

        Phase = "recovering the leaderless tables";
        await using (var rejoined = new CopyRecovery(Context, new Random(_asked.Seed)))
        {
            await AttemptAsync(rejoined.RunAsync);
        }

        Phase = "restoring backups";
        await AttemptAsync(backups.RestoreAllAsync);
        Phase = "recovering a node's data directory";
        await AttemptAsync(backups.RecoverAsync);
    }

    /// <summary>Waits until all nodes follow one leader, and lets the clients use the healed cluster.</summary>
    public async Task RecoverAsync()
    {
        Phase = "waiting for the nodes to recover";
        var bound = _bound + Context.ExtraTime;
        var recovered = await Until.IsAsync(
            bound,
            async () =>
            {
                var views = await Task.WhenAll(Group.Nodes.Select(node => NodeView.OfAsync(node, NodeView.Short)));
                return views.All(view =>
                    view?.Leader is not null && view.Leader == views[0]!.Leader && !view.IsRebuilding
                );
            }
        );
        if (!recovered)
        {
            Violate(
                new Violation(
                    Promise.NodesRecover,
                    "all nodes",
                    $"nodes that serve and know one leader within {bound.TotalSeconds} s of the last healing",
                    NodeProcess.Ends(Group.Nodes)
                )
            );
        }

        await Task.Delay(_calm, CancellationToken.None);
    }

    private void Ended(NodeProcess node)
    {
        Network.Tell(node.Id, isThere: false);

        // A SIGTERM for the whole process group stops the nodes together with the run.
        if (Context.IsClaimed(node) || (Context.Stop.IsCancellationRequested && node.ExitCode == 0))
        {
            return;
        }

        if (node == Context.Rotten && node.ExitCode == FailStops.Corrupt)
        {
            // The damage was detected when a row was read. The next start rebuilds the node.
            node.Start();
        }
        else
        {
            Violate(new Violation(Promise.NodesRecover, node.Id, "a running process, as no fault killed it", node.End));
        }
    }

    private void Violate(Violation violation)
    {
        lock (_lock)
        {
            _violations.Add(violation);
        }
    }
}
