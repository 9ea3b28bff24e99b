using System.Collections.Immutable;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Backups;
using RaftCluster.Node.Core.Routing;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Manages the lifetime of this node's <see cref="LocalCopy"/>. It opens the replica when the first table needs it,
/// imports the rows of a restored backup, sets a damaged or rolled-back folder aside, and knows for which tables the
/// replica may have lost rows.
/// </summary>
/// <param name="options">The settings.</param>
/// <param name="holders">The members that store replicas.</param>
/// <param name="definitions">The table definitions.</param>
/// <param name="time">The clock.</param>
/// <param name="logger">Where damage is reported.</param>
internal sealed partial class OwnCopy(LeaderlessOptions options, ICopyHolders holders, TableRouter definitions,
    TimeProvider time, ILogger logger) : IAsyncDisposable
{
    /// <summary>The name prefix of a temporary file of rows for a backup. A crash may leave one behind.</summary>
    public const string BackupPrefix = LocalCopy.FolderName + ".backup-";

    /// <summary>
    /// The marker file, in a restored data folder, that says the rows of placed tables were left out. It holds their
    /// <see cref="TableLayout.AwaitedBackup"/>.
    /// </summary>
    public const string RowsLaterName = LocalCopy.FolderName + ".later";

    /// <summary>
    /// The marker file that says the folder's rows were found damaged while in use. They might otherwise open without
    /// an error.
    /// </summary>
    private const string DamagedName = "damaged";

    /// <summary>
    /// The marker file that says the folder was rolled back, and other replicas are newer. A joining node does not know
    /// those yet.
    /// </summary>
    private const string SetBackName = "set-back";

    private readonly BegunTables _begun = new(options.Data);
    private readonly Lock _opening = new();
    private LocalCopy? _copy;
    private bool _stopped;

    /// <summary>Whether the replica is open, or exists on disk.</summary>
    public bool IsThere => Volatile.Read(ref _copy) is not null
        || Directory.Exists(Path.Combine(options.Data, LocalCopy.FolderName))
        || File.Exists(Path.Combine(options.Data, CopiesFile.Restored));

    /// <summary>The recent write attempts that the replica has seen.</summary>
    public AttemptLog Attempts { get; } = new(time);

    /// <summary>The files of rows that were set aside.</summary>
    public LostRows Lost { get; } = new(options, time, logger);

    /// <summary>The tables that the folder had when it was opened.</summary>
    public IReadOnlyList<long> TablesAtStart { get; private set; } = [];

    /// <summary>The replica; null until it is open.</summary>
    public LocalCopy? Current => Volatile.Read(ref _copy);

    /// <summary>
    /// Whether the open folder names another history, although an older version may have run it here in the current
    /// one.
    /// </summary>
    public bool HasRunUnderOlderVersion { get; private set; }

    /// <summary>Opens the replica, unless it is open.</summary>
    /// <exception cref="ObjectDisposedException">The node is stopping.</exception>
    public LocalCopy Open()
    {
        if (Volatile.Read(ref _copy) is { } open)
        {
            return open;
        }

        lock (_opening)
        {
            ObjectDisposedException.ThrowIf(_stopped, this);
            if (_copy is null)
            {
                var copy = OpenFolder();
                var isFormer = FolderNote.Of(copy, options.Node) is { } note && note.History != holders.HistoryId;
                HasRunUnderOlderVersion = isFormer && !_begun.HasHistory(holders.HistoryId) && HasHeld(copy);
                TablesAtStart = [.. copy.Tables.States.Keys];
                TakeRestored(copy);
                Attempts.Load(copy.FindNote(FolderNotes.Repeats));

                // The next start must not mistake a folder that was only moved here for one that has run here.
                _begun.Add(isFormer ? [] : copy.Tables.States.Keys);
                Array.ForEach(Directory.GetFiles(options.Data, $"{BackupPrefix}*"), File.Delete);
                _copy = copy;
            }

            return _copy;
        }
    }

    /// <summary>Opens the replica, and makes sure that it stores a table.</summary>
    /// <param name="table">The table's id: the revision that created it.</param>
    public ValueTask<LocalCopy> OpenAsync(long table)
    {
        var copy = Open();
        return copy.Tables.Has(table) ? new ValueTask<LocalCopy>(copy) : BeginAsync(copy, table);
    }

    /// <summary>
    /// Whether the replica of a table may lack rows that this node acknowledged. It also works before the replica is
    /// open.
    /// </summary>
    /// <param name="table">The table's id: the revision that created it.</param>
    public bool IsIncomplete(long table) => Current?.Tables is { } kept && kept.Has(table)
        ? kept.CompletenessOf(table) == Completeness.Incomplete
        : table <= holders.LostUpTo || _begun.Has(table);

    /// <summary>
    /// Whether this node has served a folder's tables before. A crash may have left an empty table unrecorded.
    /// </summary>
    public bool HasHeld(LocalCopy copy) => copy.Tables.States.Keys.Any(_begun.Has)
        && copy.Tables.States.Keys.All(table => _begun.Has(table) || !LostRows.HasRecords(copy, table));

    /// <summary>Records that the folder names a history, and that this node has served its tables in it.</summary>
    public void NoteHistory(ulong history)
    {
        _begun.Add(Open().Tables.States.Keys);
        _begun.AddHistory(history);
    }

    /// <summary>
    /// Records the tables that an earlier disk of this node may have had. The node knows that only until it restarts.
    /// </summary>
    public void NoteLosses() =>
        _begun.Add(definitions.OfVoters.Select(table => table.Created).Where(table => table <= holders.LostUpTo));

    /// <summary>
    /// Completes when a table's drop is stored in the folder. The drop's caller relies on the table being rejected, and
    /// after a crash the log may not show the drop until there is a leader.
    /// </summary>
    public Task KeepDropAsync(long table) => table > 0 ? Open().NoteDroppedAsync(table) : Task.CompletedTask;

    /// <summary>Ends the node, so that its next start sets the folder aside and the others refill a new one.</summary>
    /// <param name="why">What is wrong with the folder.</param>
    public void FailAsSetBack(string why)
    {
        var folder = Path.Combine(options.Data, LocalCopy.FolderName);
        lock (_opening)
        {
            DurableFile.Replace(Path.Combine(folder, SetBackName), "set back\n"u8);
        }

        options.Stop(
            StorageFaults.ExitCodeOf(StorageFault.Corrupt),
            $"{folder} {why}. Start the node again: it then sets the folder aside, and the others fill a new one");
        throw new InvalidDataException($"{folder} {why}");
    }

    /// <summary>Renames a folder, so that the node never opens it again.</summary>
    /// <returns>Its new path.</returns>
    public string SetAside(string folder)
    {
        var name = $"{LocalCopy.FolderName}.damaged-{time.GetUtcNow().ToUnixTimeMilliseconds()}";
        Directory.Move(folder, Path.Combine(options.Data, name));
        return Path.Combine(options.Data, name);
    }

    /// <summary>Stores the lineage of the cluster's history next to the folder.</summary>
    public void Keep(CopyLineage lineage)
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
    /// <param name="revision">The last revision that the folder shares with the cluster.</param>
    /// <param name="isCertain">
    /// Whether it is certain to share no more. If not, a table that is emptied here counts for no read.
    /// </param>
    public async Task DropAfterAsync(long revision, bool isCertain)
    {
        var copy = Open();
        var lost = copy.Tables.States.Keys.Where(table => table > revision).ToList();

        // The folder may have replaced one with which this node acknowledged writes to a table of the cluster.
        var served = definitions.OfVoters.Where(_ => !isCertain || holders.Holders.Others.Any())
            .Select(table => table.Created).ToList();
        _begun.Add(lost.Intersect(served));
        foreach (var table in lost)
        {
            SaveLost(copy, table);
            await copy.ChangeAsync(kept => kept.Without(table)).ConfigureAwait(false);
        }

        _begun.Remove(table => table > revision && !served.Contains(table));
        NoteLosses();
    }

    /// <summary>Drops a table that the cluster is known never to have had, and saves its rows.</summary>
    public async Task DropLostAsync(long table)
    {
        var copy = Open();
        SaveLost(copy, table);
        await copy.ChangeAsync(kept => kept.Without(table)).ConfigureAwait(false);
        _begun.Remove(one => one == table);
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        lock (_opening)
        {
            _stopped = true;
        }

        if (_copy is { } copy)
        {
            await copy.DisposeAsync();
        }
    }

    /// <summary>
    /// Opens the folder. A damaged one is set aside if other nodes have the rows, and the replica starts empty.
    /// </summary>
    private LocalCopy OpenFolder()
    {
        var folder = Path.Combine(options.Data, LocalCopy.FolderName);
        if (File.Exists(Path.Combine(folder, SetBackName)))
        {
            return BeginAnew(folder, "it was rolled back. If it has rows that no other node has, rename it to "
                + $"{FolderMerge.FolderName}, which also brings back its rows that were deleted since");
        }

        try
        {
            return File.Exists(Path.Combine(folder, DamagedName))
                ? throw new StorageException(folder, StorageFault.Corrupt, "its rows turned out damaged while they were in use")
                : LocalCopy.Open(options.Data, Fail, machine: options.Machine);
        }
        catch (StorageException damaged) when (damaged.Fault == StorageFault.Corrupt && holders.Holders.Nodes.Length > 1)
        {
            return BeginAnew(folder, damaged.Message);
        }
    }

    private LocalCopy BeginAnew(string folder, string reason)
    {
        var aside = SetAside(folder);
        LogSetAside(logger, reason, aside);
        return LocalCopy.Open(options.Data, Fail, machine: options.Machine);
    }

    private void SaveLost(LocalCopy copy, long table)
    {
        try
        {
            Lost.Save(
                copy, table, LostRows.RangesOf(table),
                $"this cluster does not have the table without a leader that a former one made at revision {table}");
        }
        catch (IOException failed)
        {
            FailAsSetBack($"has tables of a former cluster, whose rows can't be saved: {failed.Message}");
        }
    }

    /// <summary>Imports the rows of a backup, if the data folder was restored from one.</summary>
    private void TakeRestored(LocalCopy copy)
    {
        var restored = Path.Combine(options.Data, CopiesFile.Restored);
        if (File.Exists(restored))
        {
            // The definitions decide which tables exist: the file lacks empty tables, and may have ones from after the
            // restored revision.
            copy.ChangeAsync(kept => definitions.Leaderless.Aggregate(kept, (tables, table) => tables.With(table.Created, Completeness.Complete))).GetAwaiter().GetResult();
            CopyDump.Take(restored, copy, definitions.Placed);

            // This node is the only owner. The leader will find these layouts newer than those in the log.
            var later = Path.Combine(options.Data, RowsLaterName);
            var awaited = File.Exists(later) ? BitConverter.ToInt64(File.ReadAllBytes(later)) : 0;
            foreach (var table in definitions.Placed)
            {
                ImmutableArray<Disk> own = [new Disk(options.Node, copy.Origin)];
                var layout = TableLayout.First(options.Epoch, Enumerable.Repeat(own, Partitions.CountOf(table)));
                copy.NoteLayoutAsync(
                    table.Created, (layout with { AwaitedBackup = awaited }).Encode).GetAwaiter().GetResult();
            }

            File.Delete(restored);
            DurableFile.SyncFolder(options.Data);
        }
    }

    private void Fail(StorageException failed)
    {
        if (failed.Fault == StorageFault.Corrupt)
        {
            DurableFile.Replace(Path.Combine(options.Data, LocalCopy.FolderName, DamagedName), "damaged\n"u8);
        }

        FailStop.Now(StorageFaults.ExitCodeOf(failed.Fault), failed.Message);
    }

    [LoggerMessage(1911, LogLevel.Warning, "this node's replica of the tables without a leader is reset, to be filled by the others: {Reason}; what it was is in {Aside}")]
    private static partial void LogSetAside(ILogger logger, string reason, string aside);

    private async ValueTask<LocalCopy> BeginAsync(LocalCopy copy, long table)
    {
        await copy.ChangeAsync(tables => tables.Has(table) ? tables : tables.With(table, InitialCompleteness(table)))
            .ConfigureAwait(false);
        _begun.Add([table]);
        return copy;
    }

    private Completeness InitialCompleteness(long table)
    {
        if (table <= holders.LostUpTo || _begun.Has(table))
        {
            return Completeness.Incomplete;
        }

        return holders.Holders.Own < 0 ? Completeness.Newcomer : Completeness.Complete;
    }
}
