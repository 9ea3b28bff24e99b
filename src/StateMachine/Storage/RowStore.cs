using RaftCluster.StateMachine.Leases;
using RaftCluster.StateMachine.Sites;
using RaftCluster.StateMachine.Storage.Rocks;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// The state machine's store: the replicated rows in one RocksDB folder. RocksDB's write-ahead log is off. After a
/// crash the store is at the end of some entry, no earlier than <see cref="Persisted"/>, and the Raft log replays the
/// rest. A <see cref="StoreInstance"/> is the open folder with the objects that apply entries; installing a snapshot
/// replaces it. Readers share a <see cref="ReadView"/>, the RocksDB snapshot that is published after each entry.
/// </summary>
/// <remarks>
/// The other parts of this class are Access (tokens after a crash), Counts (the count index) and Space (disk space).
/// </remarks>
public sealed partial class RowStore : IStateMachine
{
    private readonly RowStoreOptions _options;

    // Held while files are created in the current folder, so that none appears in a folder that has been replaced.
    private readonly Lock _filesLock = new();

    // Held from a write until its view is published. A view taken in between would report the wrong position.
    private readonly Lock _viewLock = new();

    // Held while an entry is applied, and for each background step that moves the rows of a range delete into history.
    private readonly Lock _applyLock = new();
    private StoreInstance _instance;
    private ReadView _view;

    // True while an entry waits for _applyLock, so that the background work that also takes it can let the entry go
    // first.
    private volatile bool _isEntryWaiting;

    // The failure that has made the store unusable; null while it works.
    private volatile StorageException? _broken;
    private long _definitionsVersion;
    private long _accessIndex;
    private bool _disposed;

    private RowStore(StoreInstance instance, RowStoreOptions options)
    {
        _options = options;
        _instance = instance;
        _definitionsVersion = instance.Application.LeaderlessChanges;
        _accessIndex = instance.Start.Index;
        LastAccessChange = instance.Access.LastAtStart;
        _view = instance.ViewAt(instance.Start);
        // The count index, which counts a range without reading its rows, may be behind the rows.
        if (instance.Counts.End < instance.Start.Revision)
        {
            RequestIndexing();
        }
    }

    public AppliedPosition Applied => Volatile.Read(ref _view).Position;

    public Timelines Timelines => Volatile.Read(ref _view).Timelines;

    /// <inheritdoc/>
    /// <remarks>It is read from disk, so it also advances when RocksDB flushes by itself.</remarks>
    /// <exception cref="StorageException">The store's disk failed, possibly in the background.</exception>
    public AppliedPosition Persisted =>
        OnDatabase(static database =>
        {
            database.ThrowOnBackgroundErrors();
            using var record = database.GetPersisted(Family.Meta, MetaRecords.AppliedKey);
            Invariant.Holds(record.Found, "a store's applied position must be on disk");
            return MetaRecords.ReadPosition(record.Bytes);
        });

    public ILeaseListener? LeaseListener { get; set; }

    /// <summary>Increases when a table without a leader is defined or dropped, or its layout changes.</summary>
    public long DefinitionsVersion => Volatile.Read(ref _definitionsVersion);

    /// <summary>
    /// A log index after which no token, role or issuer has changed. What was cached at this index or a later one is
    /// still current.
    /// </summary>
    public long AccessIndex => Volatile.Read(ref _accessIndex);

    public long BackupIndex => Volatile.Read(ref _instance).BackupIndex;

    public bool HasHomes => Volatile.Read(ref _instance).Application.HasHomes;

    public int IndexCountOf(string table) => Volatile.Read(ref _instance).Application.IndexCountOf(table);

    public Indexes.OutdatedEntries? OutdatedEntriesOf(long index) =>
        Volatile.Read(ref _instance).Application.OutdatedEntriesOf(index);

    public SiteRevisions SiteRevisions => Volatile.Read(ref _instance).SiteRevisions;

    public ConflictCounts Conflicts => Volatile.Read(ref _instance).Application.Conflicts;

    /// <summary>Called on the applying thread after <see cref="DefinitionsVersion"/> has increased.</summary>
    public Action? DefinitionsChanged { private get; set; }

    /// <summary>
    /// Called before an entry that drops history becomes visible. It receives a view from before the entry, and must
    /// dispose it.
    /// </summary>
    public Action<IRetainedView>? DroppingHistory { private get; set; }

    /// <summary>
    /// Loads RocksDB's library on another thread, which spares the first <see cref="Open"/> some milliseconds.
    /// </summary>
    /// <returns>Why it can't be loaded; null if it was.</returns>
    public static Task<string?> LoadAheadAsync() => Task.Run(RocksLibrary.Load);

    /// <summary>Opens the store in a folder, or creates it.</summary>
    /// <param name="folder">The folder, which is created if it is missing.</param>
    /// <exception cref="StorageException">
    /// The folder can't be used, or a newer version of this code wrote it.
    /// </exception>
    public static RowStore Open(string folder, RowStoreOptions? options = null)
    {
        options ??= new RowStoreOptions();
        return new RowStore(StoreInstance.Open(Path.GetFullPath(folder), options, OpenMode.OpenOrCreate), options);
    }

    /// <summary>
    /// Reads the applied position of a copy made by <see cref="Checkpoint"/>. The folder is only read.
    /// </summary>
    /// <param name="folder">The copy, which no store has open for use.</param>
    /// <exception cref="StorageException">
    /// It is damaged (<see cref="StorageFault.Corrupt"/>) as far as that shows without reading all rows, can't be read,
    /// or a newer version of this code made it.
    /// </exception>
    public static AppliedPosition PositionOf(string folder) => StoreCheckpoint.PositionOf(Path.GetFullPath(folder));

    /// <summary>
    /// Reads every block of a copy made by <see cref="Checkpoint"/>, and so detects damage that
    /// <see cref="PositionOf"/> would usually miss. The folder is only read.
    /// </summary>
    /// <param name="folder">The copy, which no store has open for use.</param>
    /// <returns>Its applied position.</returns>
    /// <exception cref="StorageException">
    /// It is damaged (<see cref="StorageFault.Corrupt"/>), can't be read, or a newer version of this code made it.
    /// </exception>
    public static AppliedPosition Verify(string folder) => StoreCheckpoint.Verify(Path.GetFullPath(folder));

    /// <summary>Reads the rows of a copy made by <see cref="Checkpoint"/>. The folder is only read.</summary>
    /// <param name="folder">The copy, which no store has open for use.</param>
    /// <exception cref="StorageException">As <see cref="PositionOf"/>.</exception>
    public static T Inspect<T>(string folder, Func<IRowReader, T> read) =>
        StoreCheckpoint.Read(Path.GetFullPath(folder), read);

    /// <inheritdoc/>
    /// <exception cref="StorageException">The disk failed; every later call fails the same way.</exception>
    public IReadOnlyList<Outcome> Apply(long index, long term, ReadOnlyMemory<byte> entry)
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        ThrowIfBroken();
        _isEntryWaiting = true;
        lock (_applyLock)
        {
            _isEntryWaiting = false;
            var allocated = GC.GetAllocatedBytesForCurrentThread();
            var outcomes = ApplyLocked(index, term, entry);
            // Collects garbage if the entries have left enough of it.
            MemoryReturn.AfterEntry(entry.Length, GC.GetAllocatedBytesForCurrentThread() - allocated);
            return outcomes;
        }
    }

    private Outcome[] ApplyLocked(long index, long term, ReadOnlyMemory<byte> entry)
    {
        var before = _view.Position;

        // This counter rises when an entry changes the definition of a leaderless table.
        var leaderlessChangesBefore = _instance.Application.LeaderlessChanges;
        try
        {
            var after = _instance.Application.Apply(before, index, term, entry, out var outcomes);
            CommitAndPublish(after);
            RequestIndexingIfDue();
            if (_instance.Application.LeaderlessChanges != leaderlessChangesBefore)
            {
                Interlocked.Increment(ref _definitionsVersion);
                DefinitionsChanged?.Invoke();
            }

            NotifyLeaseListener(_instance.Application.LeaseEvents);
            return outcomes;
        }
        catch (StorageException failure)
        {
            _broken = failure;
            throw;
        }
        finally
        {
            // Reset the buffers of this entry, whether or not it was written.
            _instance.Clear();
        }
    }

    /// <summary>Has the count index extended in the background, once enough changes are not indexed.</summary>
    private void RequestIndexingIfDue()
    {
        if (_instance.Changes.Unindexed >= _options.CountRunChanges)
        {
            _instance.Changes.Unindexed = 0;
            RequestIndexing();
        }
    }

    /// <summary>Writes the applied entry to RocksDB, and replaces the view that new readers get.</summary>
    private void CommitAndPublish(in AppliedPosition after)
    {
        ReadView oldView;
        lock (_viewLock)
        {
            // Read under the lock, because background work may renew the view at any time.
            oldView = _view;

            // A higher floor (the oldest readable revision) means that the entry drops history. So first hand the old
            // view to the listener that still needs it.
            if (_instance.Floor > oldView.Floor && DroppingHistory is { } listener && oldView.TryEnter())
            {
                listener(new RetainedView(oldView));
            }

            _instance.Commit(after);
            _instance.PersistAccessChanges(after);

            // Raise the index before the view, so that no reader sees changed tokens and still trusts cached ones.
            if (_instance.Application.AccessChanges.Count > 0)
            {
                Volatile.Write(ref _accessIndex, after.Index);
            }

            Volatile.Write(ref _view, _instance.ViewAt(after));
        }

        // A view counts its references (TryEnter and Leave). Release the store's own; readers may keep it open.
        oldView.Leave();
    }

    public IRowReader Read()
    {
        while (true)
        {
            var view = Volatile.Read(ref _view);
            if (view.TryEnter())
            {
                return new RowReader(view);
            }

            // The view was replaced after it was read above. Retry with the newer one.
            ObjectDisposedException.ThrowIf(_disposed, this);
        }
    }

    /// <inheritdoc/>
    /// <exception cref="StorageException">The disk failed; every later call fails the same way.</exception>
    public void Flush()
    {
        ThrowIfBroken();
        try
        {
            lock (_filesLock)
            {
                OnDatabase(static database =>
                {
                    database.Flush();
                    return true;
                });
            }
        }
        catch (StorageException failure)
        {
            _broken = failure;
            throw;
        }
    }

    /// <summary>The path of the open store, if it no longer leads there; otherwise null.</summary>
    public string? DisplacedFolder =>
        OnDatabase(static database => database.Rocks.Directory!.State == PathState.Same ? null : database.Folder);

    /// <summary>Checks that the next start would find all that was flushed.</summary>
    /// <exception cref="StorageException">It would not.</exception>
    public void VerifyPersisted() =>
        OnDatabase(database =>
        {
            StoreProbe.RequireFlushed(
                database.Folder,
                Persisted.Index,
                static folder => StoreProbe.PositionOfRows(folder).Index
            );
            return true;
        });

    public long UnflushedBytes => OnDatabase(static database => database.MemtableBytes());

    public long MemoryOfFiles => OnDatabase(static database => database.MemoryOfFiles());

    public long MemoryOfGuards => Volatile.Read(ref _instance).Application.MemoryOfGuards;

    public StoreStatistics Statistics =>
        OnDatabase(static database => database.GetStatistics()) with
        {
            UnsettledRanges = _instance.Cleared.After(revision: 0).Length,
        };

    /// <inheritdoc/>
    /// <remarks>
    /// The copy's files are hard links where the file system allows it, and so cost next to nothing at first.
    /// </remarks>
    /// <exception cref="StorageException">
    /// The copy failed; nothing of it is left. The store stays usable, unless the flush failed.
    /// </exception>
    public AppliedPosition Checkpoint(string folder)
    {
        ThrowIfBroken();
        folder = Path.GetFullPath(folder);
        lock (_filesLock)
        {
            return OnDatabase(database => StoreCheckpoint.Create(database, folder));
        }
    }

    /// <summary>Switches to another node's checkpoint. New readers see its rows; open ones keep their view.</summary>
    /// <param name="folder">The checkpoint, which is the store from now on.</param>
    /// <param name="onReleased">Called once the previous folder has no readers, and may be removed.</param>
    /// <exception cref="InvariantException">The checkpoint is behind this store; nothing was changed.</exception>
    /// <exception cref="StorageException">The checkpoint can't be used; nothing was changed.</exception>
    public void SwitchTo(string folder, Action? onReleased = null)
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        ThrowIfBroken();
        var next = StoreInstance.Open(Path.GetFullPath(folder), _options, OpenMode.Existing);
        var before = _view;
        if (next.Start.Index < before.Position.Index)
        {
            next.Dispose();
            throw new InvariantException("a store must not be replaced by an older copy");
        }

        StoreInstance oldInstance;
        lock (_applyLock)
        {
            oldInstance = _instance;
            _instance = next;
        }

        lock (_filesLock)
        {
            lock (_viewLock)
            {
                before = _view;
                Volatile.Write(ref _accessIndex, next.Start.Index);
                Volatile.Write(ref _view, next.ViewAt(next.Start));
            }

            // The old store's compactions are no longer useful.
            oldInstance.Database.StopBackgroundWork();
        }

        // Any definition or lease may differ in the new rows, so all listeners must read them again.
        Interlocked.Increment(ref _definitionsVersion);
        oldInstance.Database.Closed = onReleased;
        before.Leave();
        oldInstance.Dispose();
        RequestIndexing();
        LeaseListener?.Reset();
        DefinitionsChanged?.Invoke();
    }

    /// <summary>Flushes and closes the store. Open readers keep its files open until they are disposed.</summary>
    /// <exception cref="StorageException">The disk failed.</exception>
    public void Dispose() => Close(flush: _broken is null);

    /// <summary>Closes the store without flushing, as if the process were killed.</summary>
    internal void Abandon() => Close(flush: false);

    private void Close(bool flush)
    {
        if (_disposed)
        {
            return;
        }

        StopIndexing();
        try
        {
            if (flush)
            {
                Flush();
                _instance.Access.OnFlushed(Applied);
            }
        }
        finally
        {
            lock (_applyLock)
            {
                _disposed = true;
                _view.Leave();
                _instance.Dispose();
            }
        }
    }

    /// <summary>
    /// Runs an action on the current database. Retries if the action failed after the database was replaced.
    /// </summary>
    private T OnDatabase<T>(Func<Database, T> act)
    {
        while (true)
        {
            ObjectDisposedException.ThrowIf(_disposed, this);
            var database = Volatile.Read(ref _view).Database;

            // The database was closed after a switch to a snapshot. Retry with the new one.
            if (!database.TryEnter())
            {
                continue;
            }

            try
            {
                return act(database);
            }
            catch (StorageException failure) when (database == Volatile.Read(ref _view).Database)
            {
                // A single call may fail and leave the store usable. It is broken if RocksDB has stopped all writes.
                if (database.IsStopped())
                {
                    _broken ??= failure;
                }

                throw;
            }
            catch (StorageException)
            {
                // The folder that failed is no longer the store's, and may be gone.
            }
            finally
            {
                database.Leave();
            }
        }
    }

    private void NotifyLeaseListener(IReadOnlyList<LeaseEvent> events)
    {
        if (events.Count == 0 || LeaseListener is not { } listener)
        {
            return;
        }

        // Only a lease whose deadline is replicated between sites has leftMs. An ended lease has a TTL of 0.
        foreach (var (id, created, ttlMs, leftMs) in events)
        {
            if (id == LeaseEvent.IdOfDrop)
            {
                listener.TableDropped(revision: created);
            }
            else if (leftMs is { } remainingMs)
            {
                listener.Renewed(id, created, ttlMs, remainingMs);
            }
            else if (ttlMs > 0)
            {
                listener.Granted(id, created, ttlMs);
            }
            else
            {
                listener.Ended(id, created);
            }
        }
    }

    private void ThrowIfBroken()
    {
        if (_broken is { } failure)
        {
            throw new StorageException(
                failure.Folder,
                failure.Fault,
                "it is unusable after an earlier failure: " + failure.Reason,
                failure
            );
        }
    }
}
