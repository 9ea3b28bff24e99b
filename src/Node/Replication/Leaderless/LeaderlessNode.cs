using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Backups;
using RaftCluster.Node.Core.Routing;
using RaftCluster.Node.Platform.Budgets;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Builds and owns everything that a node needs for tables without a leader: its replica, the server for other
/// replicas' requests, the quorum reads and writes, and the background jobs. It opens no folder and starts no thread
/// until such a table exists.
/// </summary>
internal sealed class LeaderlessNode : ICopyDuties, IAsyncDisposable
{
    /// <summary>How long a stopping node waits for its last writes to reach the others.</summary>
    private static readonly TimeSpan _farewell = TimeSpan.FromMilliseconds(300);

    private readonly ICopyHolders _holders;
    private readonly IStateMachine _store;
    private readonly OwnCopy _own;
    private readonly CopyParts _parts;
    private readonly AntiEntropy _entropy;
    private readonly CopyServer _server;
    private readonly HandOff _handOff;
    private readonly CopyKeeper _keeper;
    private readonly PartitionJobs _jobs;
    private readonly LeavingGate _leaving;

    /// <summary>Creates the components, and starts the background loop.</summary>
    /// <param name="options">The settings.</param>
    /// <param name="holders">The members that store replicas, and the connections to them.</param>
    /// <param name="store">The state machine, which has the table definitions.</param>
    /// <param name="time">The clock.</param>
    /// <param name="logger">Where it logs.</param>
    public LeaderlessNode(LeaderlessOptions options, ICopyHolders holders, IStateMachine store, TimeProvider time, ILogger logger)
    {
        _holders = holders;
_store = store;
        Tables = new TableRouter(store);
        _own = new OwnCopy(options, holders, Tables, time, logger);
        var gossip = new Gossip(options, holders, Tables, _own);
        var layouts = new Layouts(options.Node, new PlacementRows(store, options.Log), _own);
        var guard = new FolderGuard(options, holders, Tables, _own, gossip, layouts, logger);
        var peers = new CopyPeers(holders, guard, Tables, layouts, time, options.QueueMemory);
        _parts = new CopyParts(options, Tables, _own, gossip, guard, peers, layouts, time, logger);
        _entropy = new AntiEntropy(_parts, logger);
        _handOff = new HandOff(_parts, _entropy.Demand);
        var transition = new Transition(_parts, _entropy);
        var delivery = new Delivery(_parts);
        _jobs = new PartitionJobs(_parts);
        _server = new CopyServer(_parts, _entropy, transition, delivery, _jobs, () => _keeper!.Wake());
        var disks = new DiskSurvey(_parts, _server);
var placed = new PlacedSurvey(_parts, _server);
        _leaving = new LeavingGate(_parts, _server, disks, () => _keeper!.Wake());
        var quorums = new Quorums(_parts, _handOff);
        Placement = new Placement(_parts, disks, placed, quorums);
        Strays = new Strays(_parts);
        Sweep = new TombstoneSweep(_parts, _server);
        Room = new CopyRoom(_parts);
        _keeper = new CopyKeeper(
            _parts, _entropy, transition, delivery, Sweep, Room, new Mover(_parts, _server, disks, logger), Strays,
            new FolderMerge(_parts, quorums, logger), new LostTables(_parts, store));
        Rows = new LeaderlessRows(_parts, quorums, transition);
        Pages = new RowPages(_parts, _server);
        Survey = new CopySurvey(_parts, _server, _entropy, Rows, placed);
        holders.CopyDuties = this;
        store.DefinitionsChanged = Look;
        Look();
        _keeper.Start();
    }

    /// <summary>How many replicas a row has in a table that all voters store.</summary>
    public int Copies => _holders.Holders.Nodes.Length;

    /// <summary>Shows and changes which members own the partitions of placed tables.</summary>
    public Placement Placement { get; }

    /// <summary>Delivers the rows of partitions that this node does not own.</summary>
    public Strays Strays { get; }

    /// <summary>Removes tombstones that are no longer needed.</summary>
    public TombstoneSweep Sweep { get; }

    /// <summary>Reclaims disk space.</summary>
    public CopyRoom Room { get; }

    /// <summary>The time since this replica was last compared with each other one.</summary>
    public IEnumerable<(string Node, TimeSpan Age)> Compared
    {
        get
        {
            var all = _holders.Holders;
            var sharing = all.Nodes.Concat(all.Learners)
                .Where(node => node != _parts.Options.Node && _entropy.SharedWith(node).Any());
            return (Tables.OfVoters.Count > 0 && all.Own >= 0 ? all.Others : []).Union(sharing)
                .Select(node => (node, _entropy.AgeOf(node)));
        }
    }

    /// <summary>Which tables have no leader.</summary>
    public TableRouter Tables { get; }

    /// <summary>This node's replica of those tables.</summary>
    public OwnCopy Own => _own;

    /// <summary>Reads and writes single rows.</summary>
    public LeaderlessRows Rows { get; }

    /// <summary>Reads ranges of rows.</summary>
    public RowPages Pages { get; }

    /// <summary>The operators' commands on all replicas.</summary>
    public CopySurvey Survey { get; }

    /// <summary>Waits until the other replicas know of a drop.</summary>
    public DropBarrier Drops => new(_parts);

    /// <summary>The memory budget for large records.</summary>
    public MemoryBudget Memory => _parts.Memory;

    /// <summary>The counters.</summary>
    public CopyMeasures Measures => _parts.Measures;

    /// <summary>How many tables of this node's replica may lack rows that it acknowledged.</summary>
    public int Incomplete => Tables.Leaderless.Count > 0 && _own.Current is not null
        && _parts.Gossip.FormerHistory is not null ? Tables.Leaderless.Count : Unfilled;

    private int Unfilled =>
        (_holders.Holders.Own >= 0 ? Tables.OfVoters.Count(table => _own.IsIncomplete(table.Created)) : 0)
        + Tables.Placed.Count(Placement.IsRefilled);

    /// <summary>The files in its data folder with rows that it has set aside.</summary>
    public string[] LostFiles => _own.Lost.Files;

    /// <summary>How many rows of this node's replica have several versions.</summary>
    public int OpenConflicts => _own.Current?.Several.Count ?? 0;

    /// <summary>How often a row has acquired several versions, in the tables with this conflict rule.</summary>
    public long FoundConflicts(ConflictRule rule) => _own.Current is { } copy
        ? Tables.Leaderless.Where(table => table.Definition.Conflicts == rule).Sum(table => copy.Several.FoundIn(table.Created))
        : 0;

    /// <summary>The number of pending hints for each node.</summary>
    public IReadOnlyDictionary<string, int> Waiting => _handOff.Waiting;

    /// <inheritdoc/>
    public ValueTask<byte[]> AnswerAsync(PeerChannel channel, ReadOnlyMemory<byte> body, CancellationToken token) => _server.AnswerAsync(body);

    /// <inheritdoc/>
    public ValueTask<string?> PrepareVoteChangeAsync(string node, bool isAlive, CancellationToken cancellation) =>
        new VoterGate(_parts, _server).PrepareAsync(node, isAlive, cancellation);

    /// <inheritdoc/>
    public ValueTask<string?> PrepareRemovalAsync(string node, CancellationToken cancellation) =>
        new VoterGate(_parts, _server).PrepareRemovalAsync(node, cancellation);

    /// <inheritdoc/>
    public ValueTask<RemovalWait?> PrepareLeavingAsync(string node, bool isAlive, CancellationToken cancellation) =>
        _leaving.PrepareAsync(node, isAlive, cancellation);

    /// <inheritdoc/>
    public bool IsLeaving(string node) => _leaving.IsLeaving(node);

    /// <inheritdoc/>
    public bool HasTables => Tables.Leaderless.Count > 0;

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        _store.DefinitionsChanged = null;
        _holders.CopyDuties = null;
        await _keeper.DisposeAsync();
        await _jobs.DisposeAsync();
        if (_own.Current?.Tables.States.Keys.FirstOrDefault() is > 0 and var table)
        {
            Task sent = Task.WhenAll(
                (Tables.Placed.Count > 0
                    ? _parts.Gossip.Members.Remove(_parts.Options.Node)
                    : _parts.Gossip.Holders.Others)
                .Select(node =>
                    _parts.Peers.AskAsync(node, CopyRequest.About(CopyQuestion.Ping, table), PeerChannel.CopyWrites)));
            await sent.WaitAsync(_farewell, _parts.Time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        await _handOff.DisposeAsync();
        await _own.DisposeAsync();
    }

    /// <summary>Starts reading the rows of all tables without a leader for a backup.</summary>
    /// <param name="isLocal">Whether fewer replicas than a majority are enough.</param>
    /// <param name="stop">Cancels the wait.</param>
    /// <returns>Null when there are no such tables.</returns>
    /// <exception cref="IOException">Too few replicas respond.</exception>
    public Task<ICopyRows?> GatherAsync(bool isLocal, CancellationToken stop) =>
        CopyBackup.BeginAsync(_parts, Pages, _server, isLocal, stop);

    private void Look()
    {
        if (Tables.Leaderless.Count > 0 || _own.IsThere)
        {
            _own.Attempts.MoveHorizon();
            _own.NoteLosses();
            _keeper.Wake();
        }
    }
}
