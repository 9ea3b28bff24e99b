using System.Diagnostics;
using System.Text.Json.Serialization.Metadata;
using RaftCluster.Client;
using RaftCluster.Replica.Storage;
using RaftCluster.Replica.Sync;

namespace RaftCluster.Replica;

/// <summary>
/// Some of a cluster's rows in a SQLite file, with an outbox of the writes that were made here. Each write is applied
/// exactly once after any time offline, or is refused and kept. Any number of threads may use one replica.
/// </summary>
public sealed class LocalReplica : IAsyncDisposable
{
    private readonly DeviceStore _store;
    private readonly Synchronizer _sync;
    private readonly bool _wins;

    private LocalReplica(DeviceStore store, RaftClusterClient client, ReplicaOptions options)
    {
        (_store, _wins) = (store, options.Wins);
        _store.Changed = Tell;
        _sync = new Synchronizer(store, client, options.AutoSync);
    }

    /// <summary>
    /// Rows may read differently now, by a write here, a download or a refusal. It is raised on a thread of the pool,
    /// and syncing waits for it. What a handler throws is traced and dropped.
    /// </summary>
    public event EventHandler<ReplicaChangedEventArgs>? Changed;

    /// <summary>How many writes wait, when the device last had all rows, and why it waits.</summary>
    public ReplicaStatus Status => new(_store.Outbox.Pending, _store.Device.LastSync, _sync.Error);

    /// <summary>Opens a device's file, or makes it. That needs no network.</summary>
    /// <param name="path">The file. One replica has it open at a time.</param>
    /// <param name="client">The way to the cluster. It stays the caller's, and must outlive the replica.</param>
    /// <param name="options">Which rows to keep.</param>
    /// <param name="cancellation">Gives up.</param>
    /// <exception cref="ArgumentException">A scope is none, or there are more than 16.</exception>
    /// <exception cref="IOException">The file can't be opened, is in use, or is no replica of this version.</exception>
    public static async Task<LocalReplica> OpenAsync(
        string path, RaftClusterClient client, ReplicaOptions options, CancellationToken cancellation = default)
    {
        ArgumentException.ThrowIfNullOrEmpty(path);
        ArgumentNullException.ThrowIfNull(client);
        ArgumentNullException.ThrowIfNull(options);
        var scopes = Scope.ReadAll(options.Scopes);
        var store = await Task.Run(() => DeviceStore.Open(path, scopes), cancellation).ConfigureAwait(false);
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

    /// <summary>Changes several rows as one write, which the cluster applies whole or refuses whole.</summary>
    /// <exception cref="ArgumentException">A row is named twice, or there are more than 1,000 rows or 4
    /// MiB.</exception>
    public async Task WriteAsync(IEnumerable<ReplicaChange> changes, CancellationToken cancellation = default)
    {
        ArgumentNullException.ThrowIfNull(changes);
        var all = changes.Where(static change => !change.IsEmpty).ToList();
        if (all.DistinctBy(static change => (change.Table, change.Key)).Count() < all.Count)
        {
            throw new ArgumentException("A write names each row once.", nameof(changes));
        }

        if (all.Count > 0)
        {
            await _store.WriteAsync(() => Add(all), () => all.ForEach(NoteWritten), cancellation).ConfigureAwait(false);
            _sync.WakeUploads();
        }

        static void NoteWritten(ReplicaChange change) => change.Earlier?.Add(change);
    }

    /// <summary>
    /// Waits until all earlier writes are applied or refused, and the device has all that the cluster had acknowledged
    /// when this was called.
    /// </summary>
    /// <exception cref="RaftClusterException">
    /// The cluster can't be reached within the client's patience, or refuses the token, a scope or the whole upload.
    /// Nothing is lost, and the other scopes are synced.
    /// </exception>
    public Task SyncAsync(CancellationToken cancellation = default) =>
        Task.Run(() => _sync.SyncAsync(cancellation), cancellation);

    /// <summary>The writes that were refused, in the order in which they were made.</summary>
    public Task<IReadOnlyList<RefusedWrite>> RefusedAsync(CancellationToken cancellation = default) =>
        _store.ReadAsync<IReadOnlyList<RefusedWrite>>(
            () => _store.Outbox.Refused().ConvertAll(one => new RefusedWrite(this, one.Write, one.Why, one.Changes)),
            cancellation);

    /// <summary>Stops syncing and closes the file. Pending writes stay in it.</summary>
    public async ValueTask DisposeAsync()
    {
        await _sync.DisposeAsync().ConfigureAwait(false);
        await _store.DisposeAsync().ConfigureAwait(false);
    }

    internal async Task RetryAsync(long write, bool wins, CancellationToken cancellation)
    {
        await _store.WriteAsync(() => _store.Outbox.Retry(write, wins), cancellation).ConfigureAwait(false);
        _sync.WakeUploads();
    }

    internal Task DiscardAsync(long write, CancellationToken cancellation) =>
        _store.WriteAsync(() => _store.Outbox.Discard(write), cancellation);

    /// <returns>Whether there was anything to store.</returns>
    private bool Add(List<ReplicaChange> changes)
    {
        var all = changes.ConvertAll(one => one.Earlier?.Rebase(one, _store.Rows.ShapeOf(one.Table)) ?? one);
        all.RemoveAll(static change => change.IsEmpty);
        var rows = all.Count <= Outbox.MostRows ? ReplicaChange.ToJson(all) : null;
        if (rows is not { Length: <= Outbox.LongestWrite })
        {
            throw new ArgumentException(
                "A write has at most 1,000 rows and 4 MiB, bases included. Nothing was stored.", nameof(changes));
        }

        if (all.Count > 0)
        {
            _store.Outbox.Add(all, rows, _wins);
        }

        return all.Count > 0;
    }

    private void Tell(IReadOnlyList<ReplicaKey> keys)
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
                // The change is stored. A write that threw now would be made twice.
                Trace.TraceError($"A handler of LocalReplica.Changed failed: {failure}");
            }
        }
    }
}
