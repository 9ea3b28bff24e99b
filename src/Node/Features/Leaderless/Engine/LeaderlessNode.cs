using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Routing;
using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Platform.Budgets;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Builds and owns everything that a node needs for tables without a leader: its replica, the server for other
/// replicas' requests, the quorum reads and writes, and the background jobs. It opens no folder and starts no thread
/// until such a table exists.
/// </summary>
/// <remarks>
/// It has three kinds of callers. The API uses the components that it exposes, and the metrics read its counts. The
/// consensus layer calls it as an <see cref="IReplicaHandler"/>, with peers' frames and before the members change.
/// A table is either fully replicated on all voters, or placed: split into partitions, each of which is stored on only
/// some members, its owners. A table's id is <c>Created</c>, the revision that created it.
/// </remarks>
internal sealed class LeaderlessNode : IReplicaHandler, IAsyncDisposable
{
    /// <summary>How long a stopping node waits for its last writes to reach the others.</summary>
    private static readonly TimeSpan _shutdownTimeout = TimeSpan.FromMilliseconds(300);

    private readonly IReplicaNodes _nodes;
    private readonly IStateMachine _store;
    private readonly LocalReplicaManager _local;
    private readonly LeaderlessServices _services;
    private readonly AntiEntropy _antiEntropy;
    private readonly ReplicaServer _server;
    private readonly HintedHandoff _handOff;
    private readonly ReplicaMaintenance _maintenance;
    private readonly PartitionJobs _jobs;
    private readonly LeavingGate _leaving;

    public LeaderlessNode(
        LeaderlessOptions options,
        IReplicaNodes nodes,
        IStateMachine store,
        TimeProvider time,
        ILogger logger
    )
    {
        _nodes = nodes;
        _store = store;

        // The local replica, what it knows of the cluster, and the connections to the other replicas.
        Tables = new TableRouter(store);
        _local = new LocalReplicaManager(options, nodes, Tables, time, logger);
        var gossip = new Gossip(options, nodes, Tables, _local);
        var layouts = new LayoutCache(options.Node, new PlacementRows(store, options.Log), _local);
        var guard = new FolderGuard(options, nodes, Tables, _local, gossip, layouts, logger);
        var abandoned = new AbandonedRows(options, Tables, _local, gossip, layouts);
        var peers = new ReplicaPeers(nodes, guard, Tables, layouts, abandoned, time, options.QueueMemory);
        _services = new LeaderlessServices(
            options,
            Tables,
            _local,
            gossip,
            guard,
            peers,
            layouts,
            abandoned,
            time,
            logger
        );

        // Repairs, the server for other replicas, and placement. They can wake the maintenance loop, which needs them
        // and so is created later; hence the callbacks.
        _antiEntropy = new AntiEntropy(_services, logger);
        _handOff = new HintedHandoff(_services, _antiEntropy.RequestComparison);
        var transition = new VoteTransition(_services, _antiEntropy);
        var delivery = LearnerDelivery = new LearnerDelivery(_services);
        _jobs = new PartitionJobs(_services);
        _server = new ReplicaServer(_services, _antiEntropy, transition, delivery, _jobs, () => _maintenance!.Wake());
        var disks = new DiskMonitor(_services, _server);
        var placed = new PlacedTableAdmin(_services, _server);
        _leaving = new LeavingGate(_services, _server, disks, () => _maintenance!.Wake());
        var quorums = new Quorums(_services, _handOff);
        Placement = new Placement(_services, disks, placed, quorums);

        // The background jobs, and the loop that runs them.
        HintedRows = new HintedRowDelivery(_services);
        Sweep = new TombstoneSweep(_services, _server);
        Reclaimer = new SpaceReclaimer(_services);
        _maintenance = new ReplicaMaintenance(
            _services,
            _antiEntropy,
            transition,
            delivery,
            Sweep,
            Reclaimer,
            new PartitionMover(_services, _server, disks, logger),
            HintedRows,
            new FolderMerge(_services, quorums, logger),
            new LostTables(_services, store)
        );

        // What clients and operators call.
        Rows = new LeaderlessRows(_services, quorums, transition);
        Pages = new RowPages(_services, _server);
        Admin = new ReplicaAdmin(_services, _server, _antiEntropy, Rows, placed);

        // Start receiving requests only now that all components exist. The store may already have tables, so handle
        // their definitions once, as if they had just changed.
        nodes.ReplicaHandler = this;
        store.DefinitionsChanged = OnDefinitionsChanged;
        OnDefinitionsChanged();
        _maintenance.Start();
    }

    /// <summary>How many replicas a row has in a table that all voters store.</summary>
    public int Replicas => _nodes.Current.Nodes.Length;

    /// <summary>Whether a write to this node's replica waits for the disk.</summary>
    public bool IsWriting => _local.Current?.Files.IsSyncing == true;

    /// <summary>The files of this node's replica; null until it is open.</summary>
    internal ReplicaFiles? Files => _local.Current?.Files;

    public Placement Placement { get; }

    /// <summary>Sends rows of partitions that this node does not own to their owners.</summary>
    public HintedRowDelivery HintedRows { get; }

    public LearnerDelivery LearnerDelivery { get; }

    public TombstoneSweep Sweep { get; }

    public SpaceReclaimer Reclaimer { get; }

    /// <summary>
    /// For each node that shares a table or a partition with this one, the time since their replicas were last
    /// compared.
    /// </summary>
    public IEnumerable<(string Node, TimeSpan Age)> ComparisonAges
    {
        get
        {
            // Nodes has the voters, and Others the same without this node.
            var members = _nodes.Current;
            var sharingPartitions = members
                .Nodes.Concat(members.Learners)
                .Where(node => node != _services.Options.Node && _antiEntropy.SharesPartitionsWith(node));

            // All voters share the fully replicated tables. LocalIndex is -1 if this node is no voter.
            var storesFullTables = Tables.FullyReplicated.Count > 0 && members.LocalIndex >= 0;
            IEnumerable<string> otherVoters = storesFullTables ? members.Others : [];
            return otherVoters.Union(sharingPartitions).Select(node => (node, _antiEntropy.AgeOf(node)));
        }
    }

    /// <summary>Which tables have no leader.</summary>
    public TableRouter Tables { get; }

    /// <summary>This node's replica of those tables. Its <c>Current</c> is null until it is opened.</summary>
    public LocalReplicaManager Local => _local;

    public LeaderlessServices Services => _services;

    public LeaderlessRows Rows { get; }

    public RowPages Pages { get; }

    public ReplicaAdmin Admin { get; }

    public DropBarrier Drops => new(_services);

    public MemoryBudget Memory => _services.Memory;

    public ReplicaMetrics Metrics => _services.Metrics;

    /// <summary>
    /// How many tables of this node's replica may lack rows that it acknowledged. That is all of them while it can't
    /// use its folder after a recovery.
    /// </summary>
    public int IncompleteTables =>
        Tables.Leaderless.Count > 0 && IsFolderOfFormerHistory ? Tables.Leaderless.Count : UnfilledTables;

    /// <summary>
    /// Whether the replica is open, and its folder is from before a recovery. That lasts until another member has told
    /// this node which of the folder's tables still belong to the cluster.
    /// </summary>
    private bool IsFolderOfFormerHistory => _local.Current is not null && _services.Gossip.FormerHistory is not null;

    /// <summary>How many tables wait for the other replicas to refill this one.</summary>
    private int UnfilledTables
    {
        get
        {
            var isVoter = _nodes.Current.LocalIndex >= 0;
            var onAllVoters = isVoter ? Tables.FullyReplicated.Count(table => _local.IsIncomplete(table.Created)) : 0;
            return onAllVoters + Tables.Placed.Count(Placement.NeedsRefill);
        }
    }

    /// <summary>
    /// The files in the data folder to which this node has saved rows that the cluster no longer has.
    /// </summary>
    public string[] LostFiles => _local.Lost.Files;

    /// <summary>How many rows of this node's replica have several concurrent versions.</summary>
    public int OpenConflicts => _local.Current?.Conflicts.Count ?? 0;

    public long FoundConflicts(ConflictRule rule) =>
        _local.Current is { } replica
            ? Tables
                .Leaderless.Where(table => table.Definition.Conflicts == rule)
                .Sum(table => replica.Conflicts.ConflictsFoundIn(table.Created))
            : 0;

    /// <summary>For each node, how many rows it has missed that this node has yet to send it.</summary>
    public IReadOnlyDictionary<string, int> PendingHints => _handOff.Waiting;

    /// <inheritdoc cref="AntiEntropy.OwesComparisonTo"/>
    public bool OwesComparisonTo(string node) => _antiEntropy.OwesComparisonTo(node);

    /// <summary>Serves a frame of requests from another replica, and returns the frame of the responses.</summary>
    public ValueTask<byte[]> RespondAsync(PeerChannel channel, ReadOnlyMemory<byte> body, CancellationToken token) =>
        _server.RespondAsync(body);

    /// <summary>
    /// Prepares the replicas for a member to gain or lose its vote. Returns why the change must wait; null when it may
    /// be made.
    /// </summary>
    public ValueTask<string?> PrepareVoteChangeAsync(string node, bool isAlive, CancellationToken cancellation) =>
        new VoterGate(_services, _server).PrepareAsync(node, isAlive, cancellation);

    /// <summary>
    /// Waits a moment for a learner to deliver its rows. Returns why its removal must wait; null when it may be made.
    /// </summary>
    public ValueTask<string?> PrepareRemovalAsync(string node, CancellationToken cancellation) =>
        new VoterGate(_services, _server).PrepareRemovalAsync(node, cancellation);

    /// <summary>
    /// Makes a member transfer its partitions to the others. Returns why its removal must wait; null when it may be
    /// made.
    /// </summary>
    public ValueTask<RemovalWait?> PrepareLeavingAsync(string node, bool isAlive, CancellationToken cancellation) =>
        _leaving.PrepareAsync(node, isAlive, cancellation);

    public Task<WeightRestoration> CancelLeavingAsync(string node, bool isAlive, CancellationToken cancellation) =>
        _leaving.CancelAsync(node, isAlive, cancellation);

    /// <summary>Whether a member has begun to transfer its partitions for its removal.</summary>
    public bool IsLeaving(string node) => _leaving.IsLeaving(node);

    public string? TableThatNeeds(string node, IReadOnlyList<string> unreachable) =>
        _leaving.TableThatNeeds(node, unreachable);

    /// <summary>The settings give a member without a zone its own name, which says nothing about where it is.</summary>
    public string? ZoneOf(string node) => Placement.Settings.Of(node).Zone is { } zone && zone != node ? zone : null;

    public bool HasTables => Tables.Leaderless.Count > 0;

    public async ValueTask DisposeAsync()
    {
        _store.DefinitionsChanged = null;
        _nodes.ReplicaHandler = null;
        await _maintenance.DisposeAsync();
        await _jobs.DisposeAsync();
        await WaitForQueuedWritesAsync();
        await _handOff.DisposeAsync();
        await _local.DisposeAsync();
    }

    /// <summary>Starts reading the rows of all tables without a leader for a backup.</summary>
    /// <param name="isLocal">Whether fewer replicas than a majority are enough.</param>
    /// <returns>Null when there are no such tables.</returns>
    /// <exception cref="IOException">Too few replicas respond.</exception>
    public Task<IReplicaRows?> StartBackupAsync(bool isLocal, CancellationToken stop) =>
        ReplicaBackup.StartAsync(_services, Pages, _server, isLocal, stop);

    /// <summary>
    /// A write that already has its quorum may still be queued for other replicas. This waits briefly for those, with a
    /// ping on the same channel, which returns only after them.
    /// </summary>
    private async Task WaitForQueuedWritesAsync()
    {
        // A ping must name a table, and any will do. The id is 0 if this node stores none.
        var anyTable = _local.Current?.Tables.States.Keys.FirstOrDefault() ?? 0;
        if (anyTable <= 0)
        {
            return;
        }

        // Placed tables can be on any member, and the others only on voters.
        IEnumerable<string> receivers =
            Tables.Placed.Count > 0
                ? _services.Gossip.MemberNames.Remove(_services.Options.Node)
                : _services.Gossip.Membership.Others;
        var ping = ReplicaRequest.ForTable(ReplicaRequestKind.Ping, anyTable);
        Task sent = Task.WhenAll(
            receivers.Select(node => _services.Peers.RequestAsync(node, ping, PeerChannel.CopyWrites))
        );
        await sent.WaitAsync(_shutdownTimeout, _services.Time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>Called at the start, and when the log creates, changes or drops a table, or changes a layout.</summary>
    private void OnDefinitionsChanged()
    {
        // A folder that exists without any table needs the maintenance too, which removes the rows of dropped tables.
        if (Tables.Leaderless.Count > 0 || _local.Exists)
        {
            // A retried write asks the replicas whether its earlier attempt has reached them (AttemptLog). That attempt
            // may have used another quorum, so this node can no longer rule it out.
            _local.Attempts.MarkEarlierAttemptsUnknown();

            // If this node has lost a disk, record which tables it may have had, so that they count as incomplete.
            _local.RecordLostTables();
            _maintenance.Wake();
        }
    }
}
