using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using RaftCluster.Replica.Storage;

namespace RaftCluster.Replica;

/// <summary>
/// One table's rows on the device. No call needs the network, and a write is on the disk when it returns.
/// </summary>
/// <typeparam name="T">The app's type of the rows. Columns that it does not know stay as they are.</typeparam>
public sealed class ReplicaTable<T>
{
    private readonly LocalReplica _replica;
    private readonly DeviceStore _store;
    private readonly JsonTypeInfo<T> _type;

    internal ReplicaTable(LocalReplica replica, DeviceStore store, string name, JsonTypeInfo<T> type)
    {
        _replica = replica;
        _store = store;
        Name = name;
        _type = type;
    }

    /// <summary>The table's name.</summary>
    public string Name { get; }

    /// <summary>Reads a row.</summary>
    /// <returns>The row, or null if the device does not have it.</returns>
    /// <exception cref="JsonException">The row does not fit the app's type.</exception>
    public async Task<ReplicaRow<T>?> GetAsync(string key, CancellationToken cancellation = default)
    {
        ArgumentNullException.ThrowIfNull(key);
        var row = await _store.ReadAsync(() => _store.Visible.Find(Name, key), cancellation).ConfigureAwait(false);
        return row is null ? null : Typed(row);
    }

    /// <summary>Reads all rows as they are at one moment, in the order of their keys.</summary>
    public IAsyncEnumerable<ReplicaRow<T>> ListAsync(CancellationToken cancellation = default) =>
        ListAsync("", cancellation);

    /// <summary>Reads the rows whose keys begin with a prefix, as they are at one moment.</summary>
    public async IAsyncEnumerable<ReplicaRow<T>> ListAsync(
        string prefix,
        [EnumeratorCancellation] CancellationToken cancellation = default
    )
    {
        ArgumentNullException.ThrowIfNull(prefix);
        // Rows beyond the first page are copied to a side table, so that later changes don't affect them. That is why
        // a list needs write transactions. copyId names that copy, and is null if the first page has all rows.
        var (page, copyId) = await _store
            .WriteAsync(() => _store.Visible.BeginList(Name, prefix), cancellation)
            .ConfigureAwait(false);
        try
        {
            while (page.Count > 0)
            {
                foreach (var row in page)
                {
                    yield return Typed(row);
                }

                page = copyId is { } list
                    ? await _store.WriteAsync(() => _store.Visible.TakePage(list), cancellation).ConfigureAwait(false)
                    : [];
            }
        }
        finally
        {
            // The caller has stopped early, so delete the rest of the copy, even if the call was cancelled.
            if (copyId is { } list && page.Count > 0)
            {
                await _store.WriteAsync(() => _store.Visible.EndList(list), default).ConfigureAwait(false);
            }
        }
    }

    /// <summary>Inserts a row. If the cluster already has one with this key, the two are merged.</summary>
    /// <exception cref="ArgumentException">
    /// The key is invalid, or the row exceeds the size limit of an upload.
    /// </exception>
    public Task InsertAsync(string key, T value, CancellationToken cancellation = default) =>
        _replica.WriteAsync([Insert(key, value)], cancellation);

    /// <summary>Writes the columns in which a value differs from the row that was read.</summary>
    /// <exception cref="ArgumentException">The row exceeds the size limit of an upload.</exception>
    public Task PatchAsync(ReplicaRow<T> read, T value, CancellationToken cancellation = default) =>
        _replica.WriteAsync([Patch(read, value)], cancellation);

    /// <summary>Deletes a row, unless another writer has changed it since it was read.</summary>
    public Task DeleteAsync(ReplicaRow<T> read, CancellationToken cancellation = default) =>
        _replica.WriteAsync([Delete(read)], cancellation);

    /// <summary>Creates the change that <see cref="InsertAsync"/> makes, for use in a multi-row write.</summary>
    public ReplicaChange Insert(string key, T value) =>
        new(Name, ReplicaChange.Checked(key), seen: null, JsonOf(value));

    /// <summary>Creates the change that <see cref="PatchAsync"/> makes, for use in a multi-row write.</summary>
    public ReplicaChange Patch(ReplicaRow<T> read, T value)
    {
        // A change is uploaded as two rows: the base, which the app saw, and the value, which it wants. For example,
        // {name: "Ada", visits: 1, city: "Rome"} is stored, the app's type has no city, and the app sets visits to 2.
        // Only visits has changed. The base is the stored row, and the value is that row with visits 2 and its city.

        // 1. Find the changed columns. The stored row goes through the app's type, so that columns which the type drops
        // or formats differently don't count. read.Value won't do, because the app may have mutated it.
        var stored = RequireSameTable(read).Json;
        var before = new RowJson(JsonOf(ValueOf(stored)));
        var after = new RowJson(JsonOf(value));
        var changed = before.Differences(after);

        // 2. Build the base. The cluster compares a plain column with its own, so that keeps its stored JSON. But to a
        // merged column, such as a sum, it applies the difference between base and value. So a changed one is taken
        // as the app's type writes it, as it will be in the value.
        var shape = _store.Rows.ShapeOf(Name);
        var baseRow = new RowJson(stored).CopyColumns(changed.Where(column => shape?.IsMerged(column) == true), before);
        var baseJson = baseRow.ToBytes();

        // 3. The value is the base with the changed columns. CopyColumns overwrites them in baseRow itself.
        var valueJson = baseRow.CopyColumns(changed, after).ToBytes();

        // Earlier has what the app has already written from this same read, so that its writes don't conflict.
        return new ReplicaChange(Name, read.Key, baseJson, valueJson) { Earlier = read.Written };
    }

    /// <summary>Creates the change that <see cref="DeleteAsync"/> makes, for use in a multi-row write.</summary>
    public ReplicaChange Delete(ReplicaRow<T> read) =>
        new(Name, RequireSameTable(read).Key, read.Json, value: null) { Earlier = read.Written };

    private ReplicaRow<T> RequireSameTable(ReplicaRow<T> read)
    {
        ArgumentNullException.ThrowIfNull(read);
        return read.Table == Name
            ? read
            : throw new ArgumentException(
                $"The row was read from the table {read.Table}, so it can't be written to the table {Name}.",
                nameof(read)
            );
    }

    private ReplicaRow<T> Typed(VisibleRow row) => new(Name, row.Key, ValueOf(row.Value), row.IsPending, row.Value);

    private T ValueOf(byte[] json) => JsonSerializer.Deserialize(json, _type)!;

    private byte[] JsonOf(T value)
    {
        // Use this library's JSON writer, because the app's options may indent, or escape every non-ASCII letter.
        var json = RowJson.Write(writer => JsonSerializer.Serialize(writer, value, _type));
        return json is [(byte)'{', ..]
            ? json
            : throw new ArgumentException("A row must be a JSON object.", nameof(value));
    }
}
