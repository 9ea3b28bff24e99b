using RaftCluster.StateMachine.Storage.Rocks;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// One open RocksDB database. It is reference-counted with <see cref="TryEnter"/> and <see cref="Leave"/>, and the last
/// user closes it, so a reader never touches freed memory.
/// </summary>
internal sealed unsafe partial class Database
{
    // RocksDB's kPersistedTier: skips memtables, so it sees what is safe on disk and nothing else.
    private const int PersistedTier = 2;

    private readonly RocksFolder _rocks;
    private readonly nint _handle;

    // The handles of the column families, indexed by Family.
    private readonly nint[] _families;

    private readonly RewriteCredit[] _credits = [.. Enum.GetValues<Family>().Select(static _ => new RewriteCredit())];

    // The handles of native option objects.
    private readonly nint _writeWithoutWal;
    private readonly nint _flushAndWait;
    private readonly nint _readLatest;
    private readonly nint _readPersisted;

    // The reference count. It starts at 1, for the owner, and its Leave returns true for the last reference.
    private UserCount _users = new();

    private Database(
        string folder,
        RowStoreOptions options,
        RocksFolder rocks,
        IReadOnlyList<Family> present,
        SpaceLimit space,
        IReadOnlySet<Family> missing
    )
    {
        Folder = folder;
        Options = options;
        MissingFamilies = missing;
        Space = space;
        Debt = new CompactionDebt(rocks, space, options);
        WrittenRows = new WrittenRowCache(options.WrittenRowBytes);
        _rocks = rocks;
        _handle = rocks.Handle;
        _families = new nint[Enum.GetValues<Family>().Length];
        for (var at = 0; at < present.Count; at++)
        {
            _families[(int)present[at]] = rocks.Families[at];
        }

        _writeWithoutWal = RocksApi.rocksdb_writeoptions_create();
        RocksApi.rocksdb_writeoptions_disable_WAL(_writeWithoutWal, 1);
        _flushAndWait = RocksApi.rocksdb_flushoptions_create();
        RocksApi.rocksdb_flushoptions_set_wait(_flushAndWait, 1);
        _readLatest = RocksApi.rocksdb_readoptions_create();
        _readPersisted = RocksApi.rocksdb_readoptions_create();
        RocksApi.rocksdb_readoptions_set_read_tier(_readPersisted, PersistedTier);
    }

    public string Folder { get; }

    public RowStoreOptions Options { get; }

    /// <summary>Held while RocksDB has only part of an entry, so that no checkpoint is created meanwhile.</summary>
    public Lock WritingInSteps { get; } = new();

    /// <summary>
    /// Whether the store's format puts superseded row versions into the column family <see cref="Family.Former"/>. It
    /// is set before the first one is written there, so a reader that sees false can ignore that family.
    /// </summary>
    public bool UsesFormer { get; set; }

    /// <summary>The newest records of recently written rows, which it shares with all views.</summary>
    public WrittenRowCache WrittenRows { get; }

    public CatalogCache Catalog { get; } = new();

    public RowGaps Gaps { get; } = new();

    /// <summary>The rows that were written since the last flush that the store asked for.</summary>
    public WrittenRange Unflushed { get; } = new();

    public ChangedKeysCache ChangedKeys { get; } = new();

    /// <summary>Revisions before this one are known to be too old for <see cref="ChangedRows"/>. Only a hint.</summary>
    public long RecentFrom { get; set; }

    public SpaceLimit Space { get; }

    public CompactionDebt Debt { get; }

    public RocksFolder Rocks => _rocks;

    /// <summary>
    /// The families that were missing when it was opened. They have since been created, unless it is read-only.
    /// </summary>
    public IReadOnlySet<Family> MissingFamilies { get; }

    /// <summary>Opens a folder.</summary>
    /// <param name="folder">Its full path.</param>
    /// <exception cref="StorageException">It can't be used, a newer version made it, or it is damaged.</exception>
    public static Database Open(string folder, RowStoreOptions options, OpenMode mode = OpenMode.OpenOrCreate)
    {
        try
        {
            if (mode == OpenMode.OpenOrCreate)
            {
                Directory.CreateDirectory(folder);
            }

            RocksLibrary.Initialize();
            return OpenRocks(folder, options, mode);
        }
        catch (RocksException failure)
        {
            throw StorageFailure.FromOpening(folder, failure);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw new StorageException(folder, StorageFault.Disk, failure.Message, failure);
        }
    }

    private static Database OpenRocks(string folder, RowStoreOptions options, OpenMode mode)
    {
        // Otherwise a store with more files than the process may open could not even start to merge them.
        var maxFiles = RowStoreOptions.FilesOfProcess / 2;
        if (
            options.MaximumOpenFiles < 0
            && Directory.Exists(folder)
            && Directory.GetFiles(folder, "*.sst").Length > maxFiles
        )
        {
            options = options with { MaximumOpenFiles = maxFiles };
        }

        // RocksDB copies these options or keeps its own reference, so they can be disposed after opening.
        using var tuning = new DatabaseTuning(options, mode);
        SpaceLimit? space = new(folder);
        try
        {
            space.AttachTo(tuning.Store);
            var missing = CheckFamilies(folder, tuning.Store, mode);
            // Opening for writing creates the missing families. A read-only store must be opened without them.
            Family[] present =
            [
                .. Enum.GetValues<Family>().Where(family => mode != OpenMode.ReadOnly || !missing.Contains(family)),
            ];
            var rocks = RocksFolder.Open(
                folder,
                tuning.Store,
                [.. present.Select(StoredNameOf)],
                [.. present.Select(tuning.For)],
                readOnly: mode == OpenMode.ReadOnly
            );
            var opened = new Database(folder, options, rocks, present, space, missing);
            if (mode != OpenMode.ReadOnly)
            {
                space.OnOpened(rocks);
            }

            // The database owns the limit now, so the finally block must not release it.
            space = null;
            return opened;
        }
        finally
        {
            space?.Release();
        }
    }

    public RewriteCredit CreditOf(Family family) => _credits[(int)family];

    /// <summary>Adds a reference; false if the database is already closed.</summary>
    public bool TryEnter() => _users.TryEnter();

    /// <summary>
    /// Called after the last user has closed the database. The folder must not be removed earlier, because RocksDB
    /// checks its manifest on closing and writes a new one if it is gone. Set this only while holding a reference.
    /// </summary>
    public Action? Closed { private get; set; }

    /// <summary>Releases a reference. The last one closes the database.</summary>
    public void Leave()
    {
        if (_users.Leave())
        {
            RocksApi.rocksdb_readoptions_destroy(_readLatest);
            RocksApi.rocksdb_readoptions_destroy(_readPersisted);
            RocksApi.rocksdb_writeoptions_destroy(_writeWithoutWal);
            RocksApi.rocksdb_flushoptions_destroy(_flushAndWait);
            _rocks.Dispose();
            WrittenRows.Free();
            Space.Release();
            Closed?.Invoke();
        }
    }

    /// <summary>Reads the newest value of a key.</summary>
    public PinnedValue Get(Family family, ReadOnlySpan<byte> key) => Get(family, key, _readLatest);

    /// <summary>Reads the value of a key that is safe on disk.</summary>
    public PinnedValue GetPersisted(Family family, ReadOnlySpan<byte> key) => Get(family, key, _readPersisted);

    public PinnedValue Get(Family family, ReadOnlySpan<byte> key, nint readOptions)
    {
        nint slice;
        nint error = 0;
        fixed (byte* start = key)
        {
            slice = RocksApi.rocksdb_get_pinned_cf(
                _handle,
                readOptions,
                _families[(int)family],
                start,
                (nuint)key.Length,
                &error
            );
        }

        ThrowOn(error);
        return new PinnedValue(slice);
    }

    /// <summary>Reads the values of some keys in one search; without options, the newest.</summary>
    /// <param name="bytes">Holds the keys.</param>
    /// <param name="keys">The range of each key in <paramref name="bytes"/>.</param>
    /// <param name="values">Receives a value for each key. The caller must dispose them, even after a failure.</param>
    public void Get(
        Family family,
        ReadOnlySpan<byte> bytes,
        ReadOnlySpan<Range> keys,
        Span<PinnedValue> values,
        nint? readOptions = null
    )
    {
        var starts = stackalloc byte*[keys.Length];
        var lengths = stackalloc nuint[keys.Length];
        var slices = stackalloc nint[keys.Length];
        var errors = stackalloc nint[keys.Length];
        fixed (byte* start = bytes)
        {
            for (var at = 0; at < keys.Length; at++)
            {
                var (offset, length) = keys[at].GetOffsetAndLength(bytes.Length);
                starts[at] = start + offset;
                lengths[at] = (nuint)length;
            }

            RocksApi.rocksdb_batched_multi_get_cf(
                _handle,
                readOptions ?? _readLatest,
                _families[(int)family],
                (nuint)keys.Length,
                starts,
                lengths,
                slices,
                errors,
                isSorted: 0
            );
        }

        RocksException? failure = null;
        for (var at = 0; at < keys.Length; at++)
        {
            values[at] = new PinnedValue(slices[at]);
            // Throw only after the loop, so that every native value and error has an owner that frees it.
            failure = errors[at] == 0 ? failure : RocksException.From(errors[at]);
        }

        if (failure is not null)
        {
            throw StorageFailure.From(Folder, failure);
        }
    }

    /// <summary>Writes a batch atomically, into memory: the Raft log is the write-ahead log.</summary>
    public void Write(WriteBatch batch)
    {
        // This waits if the write could use the disk space that a running rewrite needs.
        Space.BeforeWrite(batch.Count == 0 ? 0 : batch.Bytes.Length);
        nint error = 0;
        RocksApi.rocksdb_write(_handle, _writeWithoutWal, batch.Handle, &error);
        ThrowOn(error);
    }

    public void Put(WriteBatch batch, Family family, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value) =>
        batch.Put(_families[(int)family], key, value);

    public void Delete(WriteBatch batch, Family family, ReadOnlySpan<byte> key) =>
        batch.Delete(_families[(int)family], key);

    /// <summary>Flushes all column families to the same position, and waits for that.</summary>
    public void Flush()
    {
        Unflushed.Reset();
        nint error = 0;
        fixed (nint* families = _families)
        {
            RocksApi.rocksdb_flush_cfs(_handle, _flushAndWait, families, _families.Length, &error);
        }

        ThrowOn(error);
        ThrowOnBackgroundErrors();
    }

    private ulong CountBackgroundErrors() => _rocks.Number("rocksdb.background-errors");

    /// <summary>Whether a background failure has stopped all writes.</summary>
    public bool IsStopped()
    {
        try
        {
            ThrowOnBackgroundErrors();
            return false;
        }
        catch (StorageException)
        {
            return true;
        }
    }

    public void ThrowOnBackgroundErrors()
    {
        if (CountBackgroundErrors() > 0)
        {
            // Probe with an empty write. Unless the error was only a rewrite postponed for lack of space, RocksDB
            // rejects this write or the next flush, and gives the reason.
            using var emptyBatch = new WriteBatch();
            Write(emptyBatch);
        }
    }

    /// <summary>Flushes, and creates a checkpoint: a folder with the same files, hard-linked where possible.</summary>
    /// <param name="folder">
    /// The folder, which must not exist. It is prepared under the same name with ".tmp" appended.
    /// </param>
    public void CopyTo(string folder)
    {
        nint error = 0;
        var checkpoint = RocksApi.rocksdb_checkpoint_object_create(_handle, &error);
        ThrowOn(error);
        try
        {
            // A log size of 0 forces a flush, which is needed because RocksDB's log is off.
            lock (WritingInSteps)
            {
                RocksApi.rocksdb_checkpoint_create(checkpoint, folder, logSize: 0, &error);
            }

            ThrowOn(error);
        }
        finally
        {
            RocksApi.rocksdb_checkpoint_object_destroy(checkpoint);
        }
    }

    /// <summary>Stops flushes and compactions permanently, and waits for them. Open readers keep working.</summary>
    public void StopBackgroundWork()
    {
        Debt.Abandon();
        RocksApi.rocksdb_cancel_all_background_work(_handle, wait: 1);
    }

    public nint CreateSnapshot() => RocksApi.rocksdb_create_snapshot(_handle);

    public void ReleaseSnapshot(nint snapshot) => RocksApi.rocksdb_release_snapshot(_handle, snapshot);

    /// <summary>Opens a native iterator, which its caller destroys.</summary>
    public nint CreateIterator(Family family, nint readOptions) =>
        RocksApi.rocksdb_create_iterator_cf(_handle, readOptions, _families[(int)family]);

    /// <summary>Throws if a native call has returned an error message; 0 means success.</summary>
    public void ThrowOn(nint error)
    {
        if (error != 0)
        {
            throw StorageFailure.From(Folder, RocksException.From(error));
        }
    }

    public static Family FamilyOf(string storedName) =>
        Enum.GetValues<Family>().First(family => StoredNameOf(family) == storedName);

    // Column families are named in lower case on disk.
    private static string NameOf(Family family) => family.ToString().ToLowerInvariant();

    // Former is stored in the default family. Every store has that one, and older versions can open the store while it
    // is empty.
    private static string StoredNameOf(Family family) =>
        family == Family.Former ? RocksFolder.DefaultFamily : NameOf(family);

    /// <summary>
    /// Throws if a folder has no usable store, or its column families are not those of a known format.
    /// </summary>
    /// <returns>
    /// The families that are legitimately missing: all for a new store, and some for an older format.
    /// </returns>
    private static HashSet<Family> CheckFamilies(string folder, nint options, OpenMode mode)
    {
        if (StoreProbe.IsNew(folder, mayBeNew: mode == OpenMode.OpenOrCreate))
        {
            return [.. Enum.GetValues<Family>()];
        }

        var missing = Enum.GetValues<Family>().ToHashSet();
        var known = missing.ToDictionary(StoredNameOf, StringComparer.Ordinal);
        foreach (var name in RocksFolder.FamiliesOf(folder, options))
        {
            if (!known.TryGetValue(name, out var family))
            {
                throw new StorageException(
                    folder,
                    StorageFault.NewerFormat,
                    $"it has a column family '{name}' that a newer version created"
                );
            }

            missing.Remove(family);
        }

        if (mode != OpenMode.OpenOrCreate && missing.Count > 0)
        {
            throw StoreFormat.MissingFamiliesError(folder, missing);
        }

        return missing;
    }
}
