using System.Diagnostics;
using System.Text.Json.Serialization.Metadata;
using RaftCluster.Client;
using RaftCluster.Replica.Storage;
using RaftCluster.Replica.Sync;

namespace RaftCluster.Replica;

/// <summary>
/// An offline-capable replica of some of a cluster's rows, stored in a SQLite file with an outbox of local writes.
/// However long the device is offline, each write is either applied exactly once, or rejected and kept. Thread-safe.
/// </summary>
/// <remarks>
/// The file belongs to the user of the first JWT that the replica sees. While that user is signed out, the replica
/// pauses, and local writes throw <see cref="RaftClusterException"/> with the code <c>unauthenticated</c>.
/// </remarks>
public sealed class LocalReplica : IAsyncDisposable
{
    private readonly DeviceStore _store;
    private readonly ReplicaUser _user;
    private readonly Synchronizer _sync;

    // Whether new writes also replace values that this device has not seen, instead of being rejected.
    private readonly bool _wins;

    private LocalReplica(DeviceStore store, RaftClusterClient client, ReplicaOptions options)
    {
        _store = store;
        _wins = options.Wins;
        _store.Changed = RaiseChanged;
        _user = new ReplicaUser(client, store);
        _sync = new Synchronizer(store, _user, client.Options.Time, options.AutoSync);
    }

    /// <summary>
    /// Raised when rows may have changed because of a local write, a download or a rejection. Handlers run on a
    /// thread-pool thread, and syncing waits for them. Their exceptions are traced and ignored.
    /// </summary>
    public event EventHandler<ReplicaChangedEventArgs>? Changed;

    /// <summary>The number of pending writes, the time of the last complete sync, and the current error.</summary>
    public ReplicaStatus Status => new(_store.Outbox.Pending, _store.Device.LastSync, _user.Absence ?? _sync.Error);

    /// <summary>Opens or creates a device's file. This needs no network.</summary>
    /// <param name="path">The file. One replica has it open at a time.</param>
    /// <param name="client">
    /// The client for the cluster. The caller keeps ownership, and it must outlive the replica.
    /// </param>
    /// <param name="options">Which rows to keep.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <exception cref="ArgumentException">A scope is invalid, or there are more than 16.</exception>
    /// <exception cref="IOException">
    /// The file can't be opened, is in use, or is not a replica of this version.
    /// </exception>
    public static async Task<LocalReplica> OpenAsync(
        string path,
        RaftClusterClient client,
        ReplicaOptions options,
        CancellationToken cancellation = default
    )
    {
        ArgumentException.ThrowIfNullOrEmpty(path);
        ArgumentNullException.ThrowIfNull(client);
        ArgumentNullException.ThrowIfNull(options);
        var scopes = Scope.ReadAll(options.Scopes);
        var store = await Task.Run(() => DeviceStore.Open(SqliteFile.Open(path), scopes), cancellation)
            .ConfigureAwait(false);
        return new LocalReplica(store, client, options);
    }

    /// <summary>The rows of one table.</summary>
    /// <typeparam name="T">The app's type of the rows.</typeparam>
    /// <param name="name">The table's name.</param>
    /// <param name="type">How rows are read and written, from a <c>JsonSerializerContext</c>.</param>
    public ReplicaTable<T> Table<T>(string name, JsonTypeInfo<T> type)
    {
        ArgumentNullException.ThrowIfNull(type);
        return new ReplicaTable<T>(this, _store, Scope.CheckedTable(name), type);
    }

    /// <inheritdoc cref="WriteAsync(IEnumerable{ReplicaChange}, CancellationToken)"/>
    public Task WriteAsync(params ReplicaChange[] changes) => WriteAsync(changes, CancellationToken.None);

    /// <summary>Changes several rows in one write, which the cluster applies or rejects atomically.</summary>
    /// <exception cref="ArgumentException">
    /// A row is named twice, or there are more than 1,000 rows or 4 MiB.
    /// </exception>
    public async Task WriteAsync(IEnumerable<ReplicaChange> changes, CancellationToken cancellation = default)
    {
        ArgumentNullException.ThrowIfNull(changes);
        // An empty change is a patch that changes no column.
        var all = changes.Where(static change => !change.IsEmpty).ToList();
        if (all.DistinctBy(static change => (change.Table, change.Key)).Count() < all.Count)
        {
            throw new ArgumentException("A write must not change the same row twice.", nameof(changes));
        }

        if (all.Count > 0)
        {
            await _user.CheckWriterAsync(cancellation).ConfigureAwait(false);
            await _store
                .WriteAsync(() => Add(all), committed: () => all.ForEach(RecordWritten), cancellation)
                .ConfigureAwait(false);
            _sync.WakeUploads();
        }

        // Remember each stored change with the row that the app had read (Earlier; null for an insert). Add needs that
        // if the app writes again from the same read.
        static void RecordWritten(ReplicaChange change) => change.Earlier?.Add(change);
    }

    /// <summary>
    /// Waits until all earlier writes are applied or rejected, and the device has all that the cluster had acknowledged
    /// when this was called.
    /// </summary>
    /// <exception cref="RaftClusterException">
    /// The cluster can't be reached within the client's timeout, or rejects the token, a scope or the entire upload.
    /// Nothing is lost, and the other scopes are synced.
    /// </exception>
    public Task SyncAsync(CancellationToken cancellation = default) =>
        Task.Run(() => _sync.SyncAsync(cancellation), cancellation);

    /// <summary>The writes that were rejected, in the order in which they were made.</summary>
    public Task<IReadOnlyList<RefusedWrite>> RefusedAsync(CancellationToken cancellation = default) =>
        _store.ReadAsync<IReadOnlyList<RefusedWrite>>(
            () => _store.Outbox.Rejected().ConvertAll(one => new RefusedWrite(this, one.Write, one.Why, one.Changes)),
            cancellation
        );

    /// <summary>Stops syncing and closes the file. Pending writes stay in it.</summary>
    public async ValueTask DisposeAsync()
    {
        await _sync.DisposeAsync().ConfigureAwait(false);
        await _store.DisposeAsync().ConfigureAwait(false);
    }

    /// <summary>
    /// Puts a rejected write, given by its number, back into the outbox. With <paramref name="wins"/>, it also replaces
    /// values that this device has not seen.
    /// </summary>
    internal async Task RetryAsync(long write, bool wins, CancellationToken cancellation)
    {
        await _user.CheckWriterAsync(cancellation).ConfigureAwait(false);
        await _store.WriteAsync(() => _store.Outbox.Retry(write, wins), cancellation).ConfigureAwait(false);
        _sync.WakeUploads();
    }

    internal async Task DiscardAsync(long write, CancellationToken cancellation)
    {
        await _user.CheckWriterAsync(cancellation).ConfigureAwait(false);
        await _store.WriteAsync(() => _store.Outbox.Discard(write), cancellation).ConfigureAwait(false);
    }

    /// <summary>Stores the changes in the outbox as one write.</summary>
    /// <returns>Whether any change remained to be stored after rebasing.</returns>
    private bool Add(List<ReplicaChange> changes)
    {
        // A change has a base, the row as the app read it. If the app has written from that read before, rebasing puts
        // those values into the base. Otherwise the second write would conflict with the first.
        var all = changes.ConvertAll(one => one.Earlier?.Rebase(one, _store.Rows.ShapeOf(one.Table)) ?? one);
        all.RemoveAll(static change => change.IsEmpty);
        var rows = all.Count <= Outbox.MaxRows ? ReplicaChange.ToJson(all) : null;
        if (rows is not { Length: <= Outbox.MaxWriteLength })
        {
            throw new ArgumentException(
                "A write must not exceed 1,000 rows or 4 MiB, including the earlier values "
                    + "that its changes are based on. Nothing was stored.",
                nameof(changes)
            );
        }

        if (all.Count > 0)
        {
            _store.Outbox.Add(all, rows, _wins);
        }

        return all.Count > 0;
    }

    private void RaiseChanged(IReadOnlyList<ReplicaKey> keys)
    {
        var changed = new ReplicaChangedEventArgs(keys);
        foreach (var handler in Delegate.EnumerateInvocationList(Changed))
        {
            try
            {
                handler(this, changed);
            }
            catch (Exception failure)
            {
                // The change is already stored. If the write threw now, the caller would repeat it.
                Trace.TraceError($"A handler of LocalReplica.Changed failed: {failure}");
            }
        }
    }
}
