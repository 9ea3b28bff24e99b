using RaftCluster.Shared;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Creates and inspects checkpoints: complete copies of a store's folder, as of the end of some entry.
/// </summary>
internal static class StoreCheckpoint
{
    // A copy that is only inspected needs very little memory. Without a limit on open files, RocksDB would load the
    // index and the filter of every file at once.
    private static readonly RowStoreOptions InspectionOptions = new()
    {
        BlockCacheBytes = 1 << 20,
        WriteBufferBytes = 1 << 20,
        MaximumOpenFiles = 128,
    };

    /// <summary>Creates a checkpoint. On failure it leaves nothing behind.</summary>
    /// <param name="database">The store, which the caller keeps open meanwhile.</param>
    /// <param name="folder">The copy's full path. It must not exist, and its parent must.</param>
    /// <returns>The copy's applied position.</returns>
    /// <exception cref="StorageException">The copy was not created.</exception>
    public static AppliedPosition Create(Database database, string folder)
    {
        if (Path.Exists(folder))
        {
            throw CheckpointFailure(database, folder, StorageFault.Disk, "that path already exists");
        }

        if (!Directory.Exists(Path.GetDirectoryName(folder)))
        {
            throw CheckpointFailure(database, folder, StorageFault.Disk, "its parent directory is missing");
        }

        try
        {
            var applied = StoreFormat.ReadPosition(database);
            LinkOrCopy(database, folder);
            RemoveEmptyLogs(folder);

            // RocksDB takes a corrupt manifest record for a torn write, and opens an older state without an error.
            var position = PositionOf(folder);
            return position.Index >= applied.Index && position.Revision >= applied.Revision
                ? position
                : throw new StorageException(
                    folder,
                    StorageFault.Corrupt,
                    $"its MANIFEST is corrupt: it ends at entry {position.Index}, but entry {applied.Index} was flushed"
                );
        }
        catch (Exception failure) when (failure is StorageException or IOException or UnauthorizedAccessException)
        {
            // RocksDB builds the copy under the name with ".tmp", and renames it at the end.
            var cleanupError = TryRemove(folder) ?? TryRemove(folder + ".tmp");
            var known = failure as StorageException ?? StorageFailure.FromFile(folder, failure);
            throw CheckpointFailure(database, folder, known.Fault, known.Reason + cleanupError, failure);
        }
    }

    /// <summary>Reads a copy's applied position, without modifying the copy.</summary>
    /// <exception cref="StorageException">It is damaged, or a newer version of this code made it.</exception>
    public static AppliedPosition PositionOf(string folder) => Inspect(folder, StoreFormat.ReadPosition);

    /// <summary>Reads the rows of a copy or a closed store, without modifying it.</summary>
    /// <exception cref="StorageException">It is damaged, or a newer version of this code made it.</exception>
    public static T Read<T>(string folder, Func<IRowReader, T> read) =>
        Inspect(
            folder,
            database =>
            {
                database.UsesFormer = StoreFormat.UsesFormer(database);
                var (position, floor) = (StoreFormat.ReadPosition(database), StoreFormat.ReadFloor(database));
                using var note = database.Get(Family.Meta, [.. MetaRecords.NotePrefix, .. Notes.TimelineList]);
                var timelines = note.Found ? Timelines.Decode(note.Bytes) : [];
                var view = new ReadView(database, position, floor, ClearedRanges.Read(database), timelines);
                using var rows = new RowReader(view);
                return read(rows);
            }
        );

    /// <summary>Verifies the checksum of every block of a copy, without modifying it.</summary>
    /// <returns>Its applied position.</returns>
    /// <exception cref="StorageException">It is damaged, or a newer version of this code made it.</exception>
    public static AppliedPosition Verify(string folder) =>
        Inspect(
            folder,
            static database =>
            {
                database.VerifyChecksums();
                return StoreFormat.ReadPosition(database);
            }
        );

    /// <summary>Opens a copy read-only. The caller closes it with <c>Leave</c>, which releases its reference.</summary>
    /// <exception cref="StorageException">It is damaged, or a newer version of this code made it.</exception>
    public static Database OpenReadOnly(string folder)
    {
        if (EntryJournal.ExistsIn(folder))
        {
            // A journal holds a very large log entry that was only partly applied. A checkpoint never has one, but the
            // folder of a crashed node may. Opening the store once for writing finishes that entry.
            StoreInstance.Open(folder, InspectionOptions, OpenMode.Existing).Dispose();
        }

        var database = Database.Open(folder, InspectionOptions, OpenMode.ReadOnly);
        try
        {
            StoreFormat.Check(database);
            return database;
        }
        catch
        {
            database.Leave();
            throw;
        }
    }

    private static void LinkOrCopy(Database database, string folder)
    {
        // Where links are "not supported", RocksDB copies the files itself, even if that fills the disk.
        if (StoreCopy.Fits(database) || HasHardLinks(database, folder))
        {
            try
            {
                database.CopyTo(folder);
                return;
            }
            catch (StorageException failed)
                when (failed.Fault == StorageFault.Disk && !Path.Exists(folder) && !database.IsStopped())
            {
                // RocksDB gives up on any other error of a link, such as EPERM on exFAT.
                _ = TryRemove(folder + ".tmp");
            }
        }

        StoreCopy.Write(database, folder);
    }

    private static bool HasHardLinks(Database database, string folder)
    {
        Directory.CreateDirectory(folder);
        var isLinked = HardLink.TryCreate(
            Path.Combine(database.Rocks.Directory!.Path, "CURRENT"),
            Path.Combine(folder, "CURRENT")
        );
        DirectoryEntries.DeleteTree(folder);
        return isLinked || OperatingSystem.IsWindows();
    }

    private static T Inspect<T>(string folder, Func<Database, T> read)
    {
        var database = OpenReadOnly(folder);
        try
        {
            return read(database);
        }
        finally
        {
            database.Leave();
        }
    }

    private static StorageException CheckpointFailure(
        Database database,
        string folder,
        StorageFault fault,
        string why,
        Exception? cause = null
    ) => new(database.Folder, fault, $"could not create a checkpoint in {folder}: {why}", cause);

    // RocksDB's write-ahead log is off, but RocksDB still copies its empty files (*.log) into a checkpoint.
    private static void RemoveEmptyLogs(string folder)
    {
        foreach (var log in Directory.GetFiles(folder, "*.log"))
        {
            Invariant.Holds(new FileInfo(log).Length == 0, "RocksDB's own write-ahead log must be empty");
            DirectoryEntries.Delete(log);
        }
    }

    // Returns a text to append to the failure's message, or null on success.
    private static string? TryRemove(string folder)
    {
        try
        {
            if (Directory.Exists(folder))
            {
                DirectoryEntries.DeleteTree(folder);
            }

            return null;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            return $"; and {folder} could not be removed: {failure.Message}";
        }
    }
}
