using RaftCluster.Node.Budgets;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Routing;
using RaftCluster.Node.Tables;
using RaftCluster.StateMachine.Copies;

namespace RaftCluster.Node.Leaderless;

/// <summary>The parts that all work on tables without a leader needs.</summary>
/// <param name="Options">The settings.</param>
/// <param name="Tables">The definitions.</param>
/// <param name="Own">This node's copy.</param>
/// <param name="Gossip">The members, and how far tombstones are forgotten.</param>
/// <param name="Guard">Knows whether the folder is the one that the cluster knows.</param>
/// <param name="Peers">The ways to the other copies.</param>
/// <param name="Layouts">Where the partitions of placed tables are.</param>
/// <param name="Time">The clock.</param>
/// <param name="Logger">Where operators are warned.</param>
internal sealed record CopyParts(
    LeaderlessOptions Options, TableRouter Tables, OwnCopy Own, Gossip Gossip, FolderGuard Guard, CopyPeers Peers,
    Layouts Layouts, TimeProvider Time, ILogger Logger)
{
    /// <summary>The counts.</summary>
    public CopyMeasures Measures { get; } = new();

    /// <summary>The times of writes.</summary>
    public CopyClock Clock { get; } = new(Time, Options.MaxClockSkew);

    /// <summary>The memory for long records.</summary>
    public MemoryBudget Memory => Options.RecordMemory;

    /// <summary>The rate of comparisons and sweeps.</summary>
    public TokenBucket ComparePace { get; } = TokenBucket.PerSecond(Options.CompareRate, capacity: 0, Time);

    /// <summary>The rate of moves.</summary>
    public TokenBucket MovePace { get; } = TokenBucket.PerSecond(Options.MoveRate, capacity: 0, Time);

    /// <summary>The members that remember how far this replica has written.</summary>
    public Witnesses Witnesses { get; } = new(Options.Node, Own, Gossip, Peers, Time);

    /// <summary>The rows that a table has gone on without.</summary>
    public GivenUpRows GivenUp { get; } = new(Options, Tables, Own, Gossip, Layouts);

    /// <summary>The acknowledged writes that no majority took.</summary>
    public IsolatedWrites Isolated { get; } = new(Own, Logger);

    /// <summary>Opens this node's replica of a table for a client's request.</summary>
    public async ValueTask<LocalCopy> OpenAsync(Table table, CancellationToken cancellation)
    {
        await Witnesses.AwaitGreetingAsync(cancellation).ConfigureAwait(false);
        var copy = await Own.OpenAsync(table.Created).ConfigureAwait(false);
        await Gossip.KeepHistoryAsync().ConfigureAwait(false);
        return copy;
    }

    /// <summary>The nodes that hold a partition.</summary>
    public HolderSet HoldersOf(long partition) =>
        CopyKey.IsPlaced(partition) ? Layouts.HoldersOf(partition) : Gossip.Voters;

    /// <summary>Refuses numbers that a table does not have, and a table whose rows are yet to be loaded.</summary>
    public RowOutcome? Check(Table table, RowOptions options)
    {
        if (Gossip.FormerHistory is not null)
        {
            return new RowOutcome.FormerHistory();
        }

        if (GivenUp.Blocks(table.Created))
        {
            return new RowOutcome.GivenUp();
        }

        if (table.Definition.Leaderless is not { Partitions: > 0, N: { } n })
        {
            return options.Check(Gossip.Voters.Copies);
        }

        return Layouts.Of(table.Created) is { IsLoading: true } ? new RowOutcome.NotLoaded() : options.Check(n);
    }

    /// <summary>Prepares the merge of a record into this node's copy.</summary>
    public Intake Admit(in CopyRequest write) => new(write, this);

    /// <summary>
    /// Refuses a request for a table that is dropped, or has given this disk up. Asked after the other copies have
    /// answered, since they may be the first to know.
    /// </summary>
    public RowOutcome? RefuseDropped(Table table)
    {
        if (Tables.IsDropped(table.Created))
        {
            return new RowOutcome.TableDropped();
        }

        return GivenUp.Blocks(table.Created) ? new RowOutcome.GivenUp() : null;
    }
}
