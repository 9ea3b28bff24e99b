using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Backups;
using RaftCluster.Node.Core.Routing;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Opens this node's <see cref="LocalReplica"/> when the first table needs it, and knows for which tables it may have
/// lost rows. Such a table is incomplete: it counts for no read until the other replicas have refilled it.
/// </summary>
/// <remarks>
/// A table that the folder lacks is either new or lost. It is lost if this node has served it before
/// (<see cref="ServedTables"/>), or if the node has lost its complete data folder and the table was created up to the
/// revision <see cref="IReplicaNodes.LostUpTo"/>.
/// <para>The other parts of this class: Damage sets a damaged or rolled-back folder aside, History drops the tables
/// that a recovery has lost, and Restore imports the rows of a backup.</para>
/// </remarks>
/// <param name="options">The settings.</param>
/// <param name="nodes">The members that store replicas.</param>
/// <param name="definitions">The table definitions.</param>
/// <param name="time">The clock.</param>
/// <param name="logger">Where damage is reported.</param>
internal sealed partial class LocalReplicaManager(
    LeaderlessOptions options,
    IReplicaNodes nodes,
    TableRouter definitions,
    TimeProvider time,
    ILogger logger
) : IAsyncDisposable
{
    /// <summary>The name prefix of a temporary file of rows for a backup. A crash may leave one behind.</summary>
    public const string BackupPrefix = LocalReplica.FolderName + ".backup-";

    /// <summary>
    /// The tables that this node has served, listed outside the replica's folder so that the list survives its loss.
    /// </summary>
    private readonly ServedTables _servedTables = new(options.Data);
    private readonly Lock _opening = new();
    private LocalReplica? _replica;
    private bool _stopped;

    /// <summary>
    /// Whether the replica is open, exists on disk, or has rows from a restore that it has yet to import.
    /// </summary>
    public bool Exists =>
        Volatile.Read(ref _replica) is not null
        || Directory.Exists(Path.Combine(options.Data, LocalReplica.FolderName))
        || File.Exists(Path.Combine(options.Data, ReplicasFile.Restored));

    /// <summary>The recent write attempts that the replica has seen.</summary>
    public AttemptLog Attempts { get; } = new(time);

    /// <summary>The files of rows that were set aside.</summary>
    public LostRows Lost { get; } = new(options, time, logger);

    /// <summary>The tables that the folder had when it was opened.</summary>
    public IReadOnlyList<long> TablesAtStart { get; private set; } = [];

    /// <summary>The replica; null until it is open.</summary>
    public LocalReplica? Current => Volatile.Read(ref _replica);

    /// <summary>Opens the replica, unless it is open.</summary>
    /// <exception cref="ObjectDisposedException">The node is stopping.</exception>
    public LocalReplica Open()
    {
        if (Volatile.Read(ref _replica) is { } open)
        {
            return open;
        }

        lock (_opening)
        {
            ObjectDisposedException.ThrowIf(_stopped, this);
            return _replica ??= OpenAndPrepare();
        }
    }

    /// <summary>Opens the replica, and makes sure that it stores a table.</summary>
    /// <param name="table">The table's id: the revision that created it.</param>
    public ValueTask<LocalReplica> OpenAsync(long table)
    {
        var replica = Open();
        return replica.Tables.Has(table) ? new ValueTask<LocalReplica>(replica) : AddTableAsync(replica, table);
    }

    /// <summary>
    /// Whether the replica of a table may lack rows that this node acknowledged. It also works before the replica is
    /// open.
    /// </summary>
    /// <param name="table">The table's id: the revision that created it.</param>
    public bool IsIncomplete(long table) =>
        Current?.Tables is { } stored && stored.Has(table)
            ? stored.CompletenessOf(table) == Completeness.Incomplete
            : MayHaveHadRowsOf(table);

    /// <summary>
    /// Adds the tables that a lost disk of this node may have had to the list of served tables, so that they are still
    /// known as lost after a restart. <see cref="IReplicaNodes.LostUpTo"/> identifies them only until then.
    /// </summary>
    public void RecordLostTables() =>
        _servedTables.Add(
            definitions.FullyReplicated.Select(table => table.Created).Where(table => table <= nodes.LostUpTo)
        );

    /// <summary>
    /// Completes when a table's drop is stored in the folder. The client that dropped it relies on this replica
    /// rejecting the table, but after a crash the Raft log may not show the drop until there is a leader. Requests that
    /// only probe a node name the table 0, which needs no drop.
    /// </summary>
    public Task PersistDropAsync(long table) => table > 0 ? Open().RecordDropAsync(table) : Task.CompletedTask;

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        lock (_opening)
        {
            _stopped = true;
        }

        if (_replica is { } replica)
        {
            await replica.DisposeAsync();
        }
    }

    /// <summary>Opens the folder, and does what must precede its first use. Called under the lock.</summary>
    private LocalReplica OpenAndPrepare()
    {
        var replica = OpenFolder();

        // A former history is one from before a recovery or a restore. A folder that names one was either moved here,
        // or has run here under a version before 0.4.0, which did not update that id. It has run here if this node has
        // served its tables, although the list of served tables lacks the current history, which later versions record.
        var isOfFormerHistory =
            FolderMetadata.Of(replica, options.Node) is { } metadata && metadata.History != nodes.HistoryId;
        HasRunUnderOlderVersion = isOfFormerHistory && !_servedTables.HasHistory(nodes.HistoryId) && HasServed(replica);
        TablesAtStart = [.. replica.Tables.States.Keys];
        ImportRestored(replica);
        Attempts.Load(replica.FindMetadata(MetadataKeys.Retries));

        // The tables of a former history don't count as served yet. Otherwise the next start would mistake a folder
        // that was only moved here for one that has run here.
        _servedTables.Add(isOfFormerHistory ? [] : replica.Tables.States.Keys);

        // Delete the temporary files of backups that a crash has interrupted.
        Array.ForEach(Directory.GetFiles(options.Data, $"{BackupPrefix}*"), File.Delete);
        return replica;
    }

    private async ValueTask<LocalReplica> AddTableAsync(LocalReplica replica, long table)
    {
        await replica
            .ChangeTablesAsync(tables => tables.Has(table) ? tables : tables.With(table, InitialCompleteness(table)))
            .ConfigureAwait(false);
        _servedTables.Add([table]);
        return replica;
    }

    /// <summary>
    /// The completeness of a table that the replica starts to store. It is incomplete if this node may have had rows of
    /// it before.
    /// </summary>
    private Completeness InitialCompleteness(long table)
    {
        if (MayHaveHadRowsOf(table))
        {
            return Completeness.Incomplete;
        }

        // A learner receives no writes, so its replica is marked as a newcomer.
        var isLearner = nodes.Current.LocalIndex < 0;
        return isLearner ? Completeness.Newcomer : Completeness.Complete;
    }

    private bool MayHaveHadRowsOf(long table) => table <= nodes.LostUpTo || _servedTables.Has(table);
}
