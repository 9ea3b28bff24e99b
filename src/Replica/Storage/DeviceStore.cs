namespace RaftCluster.Replica.Storage;

/// <summary>
/// Everything that a device stores in its SQLite file. Its components may be used only inside <see cref="ReadAsync"/>
/// or a write, which run one at a time.
/// </summary>
/// <remarks>
/// Revisions are valid only within one history of the cluster, and a restore starts a new history. The device
/// identifies the one that it follows by a session token (<c>history</c>). When the cluster rejects that token, the
/// device leaves the history: it forgets all revisions, and downloads its rows again.
/// </remarks>
#pragma warning disable CA2213 // The semaphore has no handle, and late callers must still get through it.
internal sealed class DeviceStore : IAsyncDisposable
{
    private readonly SemaphoreSlim _gate = new(1);
#pragma warning restore CA2213
    private readonly SqliteFile _file;
    private bool _isClosed;

    private DeviceStore(SqliteFile file, List<Scope> scopes)
    {
        _file = file;
        Scopes = scopes;
        Device = new DeviceState(file);
        Seen = new SeenPosition(file);
        Rows = new ClusterRows(file, scopes);
        Edits = new LocalEdits(file, Rows);
        Visible = new VisibleRows(file, Rows);
        Outbox = new Outbox(file, Edits);
        Uploads = new SentUploads(file, Device, Outbox, Edits, Rows);
    }

    /// <summary>The tables and key prefixes that the device replicates.</summary>
    public IReadOnlyList<Scope> Scopes { get; }

    /// <summary>The device's id, its upload counter, and the cluster history that it follows.</summary>
    public DeviceState Device { get; }

    /// <summary>The newest position in that history which the device has seen.</summary>
    public SeenPosition Seen { get; }

    /// <summary>How often the device has left a history since the file was opened.</summary>
    public int HistoriesLeft { get; private set; }

    /// <summary>The rows as they were downloaded.</summary>
    public ClusterRows Rows { get; }

    /// <summary>The local changes of rows, until they are rejected or come back in a download.</summary>
    public LocalEdits Edits { get; }

    /// <summary>What the app reads: the downloaded rows with the local edits on top.</summary>
    public VisibleRows Visible { get; }

    /// <summary>The queue of the device's writes.</summary>
    public Outbox Outbox { get; }

    /// <summary>Packs pending writes into uploads, and remembers the acknowledged ones.</summary>
    public SentUploads Uploads { get; }

    /// <summary>Called with the changed rows after their transaction, outside the lock.</summary>
    public Action<IReadOnlyList<ReplicaKey>>? Changed { get; set; }

    /// <summary>
    /// Takes ownership of a file. It drops the scopes that the app no longer lists, and the applied edits that no
    /// download will bring back any more.
    /// </summary>
    public static DeviceStore Open(SqliteFile file, List<Scope> scopes)
    {
        var store = new DeviceStore(file, scopes);
        try
        {
            store._file.InTransaction(() =>
            {
                store.Device.Initialize();
                if (store.Rows.DropUnlistedScopes())
                {
                    store.Edits.DropDownloaded(from: 0, next: long.MaxValue);
                }

                return true;
            });
            store.Reload();
            return store;
        }
        catch
        {
            store._file.Dispose();
            throw;
        }
    }

    /// <summary>Runs a function under the lock. Writes use this too.</summary>
    public async Task<T> ReadAsync<T>(Func<T> read, CancellationToken cancellation)
    {
        // Always continue on the thread pool: SQLite blocks, and the caller may be the thread of a user interface.
        await _gate.WaitAsync(cancellation).ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        try
        {
            ObjectDisposedException.ThrowIf(_isClosed, typeof(LocalReplica));
            return read();
        }
        finally
        {
            _gate.Release();
        }
    }

    public Task<T> WriteAsync<T>(Func<T> write, CancellationToken cancellation) =>
        WriteAsync(write, committed: null, cancellation);

    /// <summary>
    /// Runs a write transaction and, if it commits, calls <paramref name="committed"/> while still holding the lock.
    /// </summary>
    public async Task<T> WriteAsync<T>(Func<T> write, Action? committed, CancellationToken cancellation)
    {
        var (result, touched) = await ReadAsync(() => Commit(write, committed), cancellation).ConfigureAwait(false);
        if (touched.Length > 0)
        {
            Changed?.Invoke(touched);
        }

        return result;
    }

    public Task WriteAsync(Action write, CancellationToken cancellation) =>
        WriteAsync(
            () =>
            {
                write();
                return true;
            },
            cancellation
        );

    /// <summary>Stores a cluster's response, unless the device has left that history in the meantime.</summary>
    public Task WriteIfInHistoryAsync(string history, Action write, CancellationToken cancellation) =>
        WriteAsync(
            () =>
            {
                if (Device.History == history)
                {
                    write();
                }
            },
            cancellation
        );

    /// <summary>Notes a response's session token, unless the device has left that history meanwhile.</summary>
    public Task ObserveAsync(string history, string token, long revision, CancellationToken cancellation) =>
        ReadAsync(
            () =>
            {
                if (Device.History == history)
                {
                    Seen.Observe(history, token, revision);
                }

                return true;
            },
            cancellation
        );

    /// <summary>
    /// Leaves a history that the cluster no longer has. No revision that the device knows means anything now.
    /// </summary>
    public Task LeaveHistoryAsync(string history, CancellationToken cancellation) =>
        WriteIfInHistoryAsync(
            history,
            () =>
            {
                HistoriesLeft++;
                Device.LeaveHistory();
                Seen.Forget();
                Rows.ForgetRevisions();
                Edits.ForgetRevisions();
            },
            cancellation
        );

    public async ValueTask DisposeAsync()
    {
        await _gate.WaitAsync().ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        try
        {
            _isClosed = true;
            _file.Dispose();
        }
        finally
        {
            _gate.Release();
        }
    }

    /// <summary>Runs a write in a SQLite transaction, and returns its result and the rows that it changed.</summary>
    private (T Result, ReplicaKey[] Touched) Commit<T>(Func<T> write, Action? committed)
    {
        try
        {
            var result = _file.InTransaction(() =>
            {
                var written = write();
                Seen.Save();
                return written;
            });
            // Other threads see the new number of pending writes only once it is committed.
            Outbox.PublishCount();
            committed?.Invoke();
            return (result, [.. _file.Touched]);
        }
        catch
        {
            // The transaction was rolled back, but the cached state may still have its changes.
            Reload();
            throw;
        }
    }

    private void Reload()
    {
        Device.Load();
        Seen.Load();
        Rows.Load();
        Outbox.Count();
        Outbox.PublishCount();
    }
}
