using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Routing;
using RaftCluster.Node.Features.Backups;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Opens this node's <see cref="LocalReplica"/> when the first table needs it, and knows for which tables it may have
/// lost rows. Such a table is incomplete: it counts for no read until the other replicas have refilled it.
/// </summary>
/// <remarks>
/// A table that the folder lacks is either new, or lost with an earlier folder. There are two signs of a lost one:
/// <list type="bullet">
/// <item><see cref="ServedTables"/>, a file next to the folder, lists it as a table that this node has served.</item>
/// <item>The node has lost that file too, with its complete data folder. Consensus then reports up to which revision it
/// may have had data (<see cref="IReplicaNodes.LostUpTo"/>). A table's id is the revision that created it. So if that
/// is 100, table 80 may be lost, and table 120 is new.</item>
/// </list>
/// <para>The other parts of this class: Damage sets a damaged or rolled-back folder aside, History drops the tables
/// that a recovery has lost, Earlier recognizes a folder with an unreliable history id, and Restore imports the rows
/// of a backup.</para>
/// </remarks>
/// <param name="nodes">The members that store replicas.</param>
internal sealed partial class LocalReplicaManager(
    LeaderlessOptions options,
    IReplicaNodes nodes,
    TableRouter definitions,
    TimeProvider time,
    ILogger logger
) : IAsyncDisposable
{
    /// <summary>
    /// The tables that this node has served, listed outside the replica's folder so that the list survives its loss.
    /// </summary>
    private readonly ServedTables _servedTables = new(options.Data);
    private readonly Lock _openingGate = new();
    private LocalReplica? _replica;
    private bool _stopped;

    /// <summary>
    /// Whether the replica is open, exists on disk, or has rows from a restore that it has yet to import.
    /// </summary>
    public bool Exists =>
        Volatile.Read(ref _replica) is not null
        || Directory.Exists(Path.Combine(options.Data, LocalReplica.FolderName))
        || File.Exists(Path.Combine(options.Data, ReplicasFile.Restored));

    /// <summary>The recent write attempts that the replica has seen, by which it rejects one after its retry.</summary>
    public AttemptLog Attempts { get; } = new(time);

    /// <summary>Saves rows that must leave the replica to files, from which an operator can import them.</summary>
    public LostRows Lost { get; } = new(options, time, logger);

    /// <summary>
    /// Whether this node has lost its log and has yet to catch up. Its log may then list the voters of long ago.
    /// </summary>
    public bool IsCatchingUp => nodes.LostUpTo == long.MaxValue;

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

        lock (_openingGate)
        {
            ObjectDisposedException.ThrowIf(_stopped, this);
            try
            {
                return _replica ??= OpenAndPrepare();
            }
            catch (StorageException corrupt) when (corrupt.Fault == StorageFault.Corrupt)
            {
                // The only voter survives a corrupt row, to serve the others. A store that does not open has none.
                _ = TaskFailures.Current.Report("opening the leaderless tables", OnFailure.EndNode, corrupt);
                throw;
            }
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
    /// known as lost after a restart, which resets <see cref="IReplicaNodes.LostUpTo"/>. Only tables that all voters
    /// store need this. The others assign their partitions to disks by id, so a new disk does not count in place of the
    /// lost one.
    /// </summary>
    public void RecordLostTables() =>
        _servedTables.Add(
            definitions.FullyReplicated.Select(table => table.Created).Where(table => table <= nodes.LostUpTo)
        );

    /// <summary>
    /// Completes when a table's drop is stored in the folder, so that the replica still rejects the table after a
    /// crash. The Raft log may not show the drop then until there is a leader. Nothing is stored for
    /// <see cref="ReplicaRequest.NoTable"/>.
    /// </summary>
    public Task PersistDropAsync(long table) =>
        table > ReplicaRequest.NoTable ? Open().RecordDropAsync(table) : Task.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        lock (_openingGate)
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
        if (replica.Identity.CopiedFrom is { } other)
        {
            LogCopied(logger, other);
        }

        // Each recovery or restore of the cluster starts a new history, and the folder names the one in which it last
        // ran. If that is a former one, FolderGuard later decides which of the folder's tables remain.
        var isOfFormerHistory =
            FolderMetadata.Of(replica, options.Node) is { } metadata && metadata.History != nodes.HistoryId;
        WasServedByOlderRelease = isOfFormerHistory && IsServedWithoutCurrentHistory(replica);
        TablesAtStart = [.. replica.Tables.States.Keys];
        ImportRestored(replica);

        // Load the retries that were announced before the restart, so that their earlier attempts are still rejected.
        Attempts.Load(replica.FindMetadata(MetadataKeys.Retries));

        // List the folder's tables as served. For a folder of a former history, that waits until FolderGuard has
        // adopted it. Listed tables without the current history are the sign of an unreliable id, so a restart in
        // between would misjudge the folder.
        _servedTables.Add(isOfFormerHistory ? [] : replica.Tables.States.Keys);
        DeleteInterruptedBackups();
        return replica;
    }

    private async ValueTask<LocalReplica> AddTableAsync(LocalReplica replica, long table)
    {
        await replica.ChangeTablesAsync(tables =>
            tables.Has(table) ? tables : tables.With(table, InitialCompleteness(table))
        );

        // Only now, because InitialCompleteness would take a listed table for a lost one.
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

        // A learner (it has no index among the voters) receives no writes. Its replica has lost nothing, but may lack
        // rows. Newcomer means that it counts only in reads of a majority, which include a replica that has them.
        var isLearner = nodes.Current.LocalIndex < 0;
        return isLearner ? Completeness.Newcomer : Completeness.Complete;
    }

    private bool MayHaveHadRowsOf(long table) => table <= nodes.LostUpTo || _servedTables.Has(table);
}
