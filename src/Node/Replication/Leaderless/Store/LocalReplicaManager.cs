using System.Collections.Immutable;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Backups;
using RaftCluster.Node.Core.Routing;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Manages the lifetime of this node's <see cref="LocalReplica"/>. It opens the replica when the first table needs it,
/// imports the rows of a restored backup, sets a damaged or rolled-back folder aside, and drops the tables of a former
/// history (from before a recovery). It also knows for which tables the replica may have lost rows: those that the node
/// has served (<see cref="StartedTables"/>) but the folder lacks, and those created up to
/// <see cref="IReplicaNodes.LostUpTo"/>, when the node has lost its data folder.
/// </summary>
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
    /// The marker file, in a restored data folder, that says the rows of placed tables were left out. It holds the time
    /// of the backup that has them (<see cref="TableLayout.AwaitedBackup"/>).
    /// </summary>
    public const string RowsLaterName = LocalReplica.FolderName + ".later";

    /// <summary>
    /// The marker file that says the folder's rows were found damaged while in use. Without it, the next start might
    /// open them without an error.
    /// </summary>
    private const string DamagedName = "damaged";

    /// <summary>
    /// The marker file that says the folder was rolled back, so that the next start sets it aside. Unlike a damaged
    /// folder, that happens even if the node knows no other voters, as one that is still joining does not.
    /// </summary>
    private const string RolledBackName = "set-back";

    /// <summary>
    /// The tables that this node has served, listed outside the replica's folder so that the list survives its loss.
    /// </summary>
    private readonly StartedTables _servedTables = new(options.Data);
    private readonly Lock _opening = new();
    private LocalReplica? _replica;
    private bool _stopped;

    /// <summary>Whether the replica is open, or exists on disk.</summary>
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

    /// <summary>
    /// Whether a version before 0.4.0 may have run the open folder on this node since the last recovery. Such a version
    /// kept the former history's id in the folder, so that id proves nothing about its tables.
    /// </summary>
    public bool HasRunUnderOlderVersion { get; private set; }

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
            if (_replica is null)
            {
                var replica = OpenFolder();
                // The folder names another history than the cluster's. If this node has served its tables without ever
                // recording the current history, an older version ran it.
                var isOfFormerHistory =
                    FolderMetadata.Of(replica, options.Node) is { } metadata && metadata.History != nodes.HistoryId;
                HasRunUnderOlderVersion =
                    isOfFormerHistory && !_servedTables.HasHistory(nodes.HistoryId) && HasServed(replica);
                TablesAtStart = [.. replica.Tables.States.Keys];
                ImportRestored(replica);
                Attempts.Load(replica.FindMetadata(MetadataKeys.Retries));

                // The next start must not mistake a folder that was only moved here for one that has run here.
                _servedTables.Add(isOfFormerHistory ? [] : replica.Tables.States.Keys);
                Array.ForEach(Directory.GetFiles(options.Data, $"{BackupPrefix}*"), File.Delete);
                _replica = replica;
            }

            return _replica;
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
            : table <= nodes.LostUpTo || _servedTables.Has(table);

    /// <summary>
    /// Whether this node has served a folder's tables before, as opposed to the folder having been copied here. A crash
    /// may have left an empty table unrecorded, so such a table does not count against it.
    /// </summary>
    public bool HasServed(LocalReplica replica) =>
        replica.Tables.States.Keys.Any(_servedTables.Has)
        && replica.Tables.States.Keys.All(table => _servedTables.Has(table) || !LostRows.HasRecords(replica, table));

    /// <summary>
    /// Records that the folder has stored the id of this history, and that this node has served its tables in it.
    /// </summary>
    public void RecordHistory(ulong history)
    {
        _servedTables.Add(Open().Tables.States.Keys);
        _servedTables.AddHistory(history);
    }

    /// <summary>
    /// Adds the tables that a lost disk of this node may have had to the list of served tables.
    /// <see cref="IReplicaNodes.LostUpTo"/> identifies them, but only until the node restarts.
    /// </summary>
    public void RecordLostTables() =>
        _servedTables.Add(
            definitions.FullyReplicated.Select(table => table.Created).Where(table => table <= nodes.LostUpTo)
        );

    /// <summary>
    /// Completes when a table's drop is stored in the folder. The drop's caller relies on the table being rejected, and
    /// after a crash the log may not show the drop until there is a leader.
    /// </summary>
    public Task PersistDropAsync(long table) => table > 0 ? Open().RecordDropAsync(table) : Task.CompletedTask;

    /// <summary>Ends the node, so that its next start sets the folder aside and the others refill a new one.</summary>
    /// <param name="why">What is wrong with the folder.</param>
    public void FailAsRolledBack(string why)
    {
        var folder = Path.Combine(options.Data, LocalReplica.FolderName);
        lock (_opening)
        {
            DurableFile.Replace(Path.Combine(folder, RolledBackName), "set back\n"u8);
        }

        options.Stop(
            StorageFaults.ExitCodeOf(StorageFault.Corrupt),
            $"{folder} {why}. Start the node again: it then sets the folder aside, and the others fill a new one"
        );
        throw new InvalidDataException($"{folder} {why}");
    }

    /// <summary>Renames a folder, so that the node never opens it again.</summary>
    /// <returns>Its new path.</returns>
    public string SetAside(string folder)
    {
        var name = $"{LocalReplica.FolderName}.damaged-{time.GetUtcNow().ToUnixTimeMilliseconds()}";
        Directory.Move(folder, Path.Combine(options.Data, name));
        return Path.Combine(options.Data, name);
    }

    /// <summary>Stores the lineage of the cluster's history next to the folder.</summary>
    public void SaveLineage(ReplicaLineage lineage)
    {
        try
        {
            lineage.Save(options.Data);
        }
        catch (Exception failed) when (failed is IOException or UnauthorizedAccessException)
        {
            Fail(new StorageException(options.Data, StorageFault.Disk, failed.Message, failed));
        }
    }

    /// <summary>
    /// Drops the tables that a former history created after a revision, because new tables will reuse their ids. This
    /// may be the last replica of their rows, so those are saved to files first.
    /// </summary>
    /// <param name="revision">The last revision that the folder shares with the cluster: the fork.</param>
    /// <param name="isForkCertain">
    /// Whether the fork is known exactly. If it is not, a dropped table may really be the cluster's table of the same
    /// id, whose replica then counts for no read until it is refilled.
    /// </param>
    public async Task DropAfterAsync(long revision, bool isForkCertain)
    {
        var replica = Open();
        var lost = replica.Tables.States.Keys.Where(table => table > revision).ToList();

        // The cluster may have its own table with the id of one that is dropped here. This node may have acknowledged
        // writes to that table, in a folder that the present one has replaced. So the id stays on the list of served
        // tables, which makes its replica start as incomplete. The exception is a certain fork in a cluster without
        // other voters, where no node could refill the replica.
        var mayHaveLostWrites = !isForkCertain || nodes.Current.Others.Any();
        List<long> served = mayHaveLostWrites ? [.. definitions.FullyReplicated.Select(table => table.Created)] : [];
        _servedTables.Add(lost.Intersect(served));
        foreach (var table in lost)
        {
            SaveLost(replica, table);
            await replica.ChangeTablesAsync(stored => stored.Without(table)).ConfigureAwait(false);
        }

        _servedTables.Remove(table => table > revision && !served.Contains(table));
        RecordLostTables();
    }

    /// <summary>Drops a table that the cluster is known never to have had, and saves its rows.</summary>
    public async Task DropLostAsync(long table)
    {
        var replica = Open();
        SaveLost(replica, table);
        await replica.ChangeTablesAsync(stored => stored.Without(table)).ConfigureAwait(false);
        _servedTables.Remove(one => one == table);
    }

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

    /// <summary>
    /// Opens the folder. A damaged one is set aside if other nodes have the rows, and the replica starts empty.
    /// </summary>
    private LocalReplica OpenFolder()
    {
        var folder = Path.Combine(options.Data, LocalReplica.FolderName);
        if (File.Exists(Path.Combine(folder, RolledBackName)))
        {
            return SetAsideAndRecreate(
                folder,
                "it was rolled back. If it has rows that no other node has, rename it to "
                    + $"{FolderMerge.FolderName}, which also brings back its rows that were deleted since"
            );
        }

        try
        {
            return File.Exists(Path.Combine(folder, DamagedName))
                ? throw new StorageException(
                    folder,
                    StorageFault.Corrupt,
                    "its rows turned out damaged while they were in use"
                )
                : LocalReplica.Open(options.Data, Fail, environment: options.Environment);
        }
        catch (StorageException damaged) when (damaged.Fault == StorageFault.Corrupt && nodes.Current.Nodes.Length > 1)
        {
            return SetAsideAndRecreate(folder, damaged.Message);
        }
    }

    private LocalReplica SetAsideAndRecreate(string folder, string reason)
    {
        var aside = SetAside(folder);
        LogSetAside(logger, reason, aside);
        return LocalReplica.Open(options.Data, Fail, environment: options.Environment);
    }

    /// <summary>
    /// Saves a table's rows to a file. If that fails, the node ends, and sets the complete folder aside at its next
    /// start.
    /// </summary>
    private void SaveLost(LocalReplica replica, long table)
    {
        try
        {
            Lost.Save(
                replica,
                table,
                LostRows.RangesOf(table),
                $"this cluster does not have the table without a leader that a former one made at revision {table}"
            );
        }
        catch (IOException failed)
        {
            FailAsRolledBack($"has tables of a former cluster, whose rows can't be saved: {failed.Message}");
        }
    }

    /// <summary>Imports the rows of a backup, if the data folder was restored from one.</summary>
    private void ImportRestored(LocalReplica replica)
    {
        var restored = Path.Combine(options.Data, ReplicasFile.Restored);
        if (File.Exists(restored))
        {
            // The definitions decide which tables exist: the file lacks empty tables, and may have ones from after the
            // restored revision.
            replica
                .ChangeTablesAsync(stored =>
                    definitions.Leaderless.Aggregate(
                        stored,
                        (tables, table) => tables.With(table.Created, Completeness.Complete)
                    )
                )
                .GetAwaiter()
                .GetResult();
            ReplicaDump.Import(restored, replica, definitions.Placed);

            // This node is the only owner. The leader will find these layouts newer than those in the log.
            var later = Path.Combine(options.Data, RowsLaterName);
            var awaited = File.Exists(later) ? BitConverter.ToInt64(File.ReadAllBytes(later)) : 0;
            foreach (var table in definitions.Placed)
            {
                ImmutableArray<Disk> owners = [new Disk(options.Node, replica.Origin)];
                var layout = TableLayout.First(options.Epoch, Enumerable.Repeat(owners, Partitions.CountOf(table)));
                replica
                    .StoreLayoutAsync(table.Created, (layout with { AwaitedBackup = awaited }).Encode)
                    .GetAwaiter()
                    .GetResult();
            }

            File.Delete(restored);
            DurableFile.SyncFolder(options.Data);
        }
    }

    /// <summary>
    /// Ends the process after a storage failure. It first marks a corrupt folder, so that the next start sets it aside.
    /// </summary>
    private void Fail(StorageException failed)
    {
        if (failed.Fault == StorageFault.Corrupt)
        {
            DurableFile.Replace(Path.Combine(options.Data, LocalReplica.FolderName, DamagedName), "damaged\n"u8);
        }

        FailStop.Now(StorageFaults.ExitCodeOf(failed.Fault), failed.Message);
    }

    [LoggerMessage(
        1911,
        LogLevel.Warning,
        "this node's replica of the tables without a leader is reset, to be filled by the others: "
            + "{Reason}; the old folder is now {Aside}"
    )]
    private static partial void LogSetAside(ILogger logger, string reason, string aside);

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
        if (table <= nodes.LostUpTo || _servedTables.Has(table))
        {
            return Completeness.Incomplete;
        }

        return nodes.Current.LocalIndex < 0 ? Completeness.Newcomer : Completeness.Complete;
    }
}
