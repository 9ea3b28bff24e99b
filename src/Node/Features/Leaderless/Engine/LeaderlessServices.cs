using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Routing;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Platform.Budgets;
using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// The services that all code for tables without a leader shares on one node, and the checks that admit a client's
/// request. A table is either stored by all voters, or placed: split into partitions, whose owners its layout lists.
/// Its id is <c>table.Created</c>, the revision that created it.
/// </summary>
/// <param name="Gossip">The members, and the progress of tombstone sweeps.</param>
/// <param name="Guard">Detects that the replica's folder was rolled back, or is from before a recovery.</param>
/// <param name="Layouts">Which members own the partitions of placed tables.</param>
/// <param name="Abandoned">Blocks this node's rows of a table that has continued without its disk.</param>
internal sealed record LeaderlessServices(
    LeaderlessOptions Options,
    TableRouter Tables,
    LocalReplicaManager Local,
    Gossip Gossip,
    FolderGuard Guard,
    ReplicaPeers Peers,
    LayoutCache Layouts,
    AbandonedRows Abandoned,
    TimeProvider Time,
    ILogger Logger
)
{
    public ReplicaMetrics Metrics { get; } = new();

    public ReplicaClock Clock { get; } = new(Time, Options.MaxClockSkew);

    public MemoryBudget Memory => Options.RecordMemory;

    /// <summary>The rate limit of comparisons and sweeps. With a capacity of 0, idle time saves up no burst.</summary>
    public TokenBucket CompareRateLimit { get; } = TokenBucket.PerSecond(Options.CompareRate, capacity: 0, Time);

    public TokenBucket MoveRateLimit { get; } = TokenBucket.PerSecond(Options.MoveRate, capacity: 0, Time);

    /// <summary>Detects a rollback of this node's folder, by other members that remember how far it wrote.</summary>
    public Witnesses Witnesses { get; } = new(Options.Node, Local, Gossip, Peers, Time);

    /// <summary>
    /// Tracks acknowledged writes that reached no majority, so that their rows are saved if the table turns out to be
    /// dropped.
    /// </summary>
    public IsolatedWrites Isolated { get; } = new(Local, Logger);

    /// <summary>Called before records are read that may be written to a replica.</summary>
    public ReadPoint BeginRead() => new(Gossip.State.Generation, Abandoned.SetAsides);

    /// <summary>Reads what the background jobs derive their work from. It opens the replica.</summary>
    public JobInputs ReadJobInputs() =>
        new(
            Layouts.Rows.Version,
            Layouts.Version,
            Gossip.State,
            Local.Open().Origin,
            Local.Open().Tables,
            Abandoned.BlocksAny
        );

    public async ValueTask<LocalReplica> OpenAsync(Table table, CancellationToken cancellation)
    {
        // A folder that was restored from an old disk snapshot would serve old rows as current. Other members remember
        // how far this node had written, so after a start, wait briefly for the first of their responses.
        await Witnesses.WaitForGreetingAsync(cancellation);
        var replica = await Local.OpenAsync(table.Created);

        // The folder must have the id of the cluster's history before it gets any row. A later recovery changes that
        // id, which tells the node to check whether the folder's tables still exist. Usually it is stored already.
        await Gossip.PersistHistoryAsync();
        return replica;
    }

    /// <summary>
    /// The nodes that store a partition: the owners in its layout for a placed table, and otherwise all voters.
    /// </summary>
    public ReplicaSet ReplicasOf(long partition) =>
        StorageKeys.IsPlaced(partition) ? Layouts.ReplicasOf(partition) : Gossip.Voters;

    /// <summary>
    /// Rejects a request if this node can't serve the table yet, or the quorum sizes don't fit the table; otherwise
    /// null.
    /// </summary>
    public RowOutcome? CheckRequest(Table table, RowOptions options)
    {
        // The folder is from before a recovery, and it is not known yet which of its tables belong to this cluster.
        if (Gossip.FormerHistory is not null)
        {
            return new RowOutcome.FormerHistory();
        }

        // The table has continued without this disk, so the rows here may have been deleted since.
        if (Abandoned.Blocks(table.Created))
        {
            return new RowOutcome.DiskAbandoned();
        }

        // A table without partitions is not placed, and has one replica on each voter.
        if (table.Definition.Leaderless is not { Partitions: > 0, N: { } n })
        {
            // The voters may be those of an old list. A complete replica has learned the current ones from the others.
            return Local.IsCatchingUp && Local.IsIncomplete(table.Created)
                ? new RowOutcome.CatchingUp()
                : options.CheckAgainst(Gossip.Voters.Replicas);
        }

        // A placed table has n replicas. It rejects requests while a restore has yet to load its rows.
        // While this node catches up, n may be that of an old definition.
        return Layouts.Of(table.Created) is { IsLoading: true } ? new RowOutcome.NotLoaded()
            : options.CheckAgainst(n) is not { } rejection ? null
            : Local.IsCatchingUp ? new RowOutcome.CatchingUp()
            : rejection;
    }

    public IncomingMerge PrepareMerge(in ReplicaRequest write) => new(write, this);

    /// <summary>
    /// Rejects a request for a table that was dropped, or has abandoned this disk. Called after the other replicas have
    /// responded, because they may be the first to know.
    /// </summary>
    public RowOutcome? RejectIfDropped(Table table)
    {
        if (Tables.IsDropped(table.Created))
        {
            return new RowOutcome.TableDropped();
        }

        return Abandoned.Blocks(table.Created) ? new RowOutcome.DiskAbandoned() : null;
    }
}
