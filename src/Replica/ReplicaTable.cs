using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization.Metadata;
using RaftCluster.Client;
using RaftCluster.Replica.Storage;

namespace RaftCluster.Replica;

/// <summary>
/// One table's rows on the device. No call needs the network, and a write is on the disk when it returns.
/// </summary>
/// <typeparam name="T">The app's type of the rows. Fields that it does not know stay as they are.</typeparam>
public sealed class ReplicaTable<T>
{
    private readonly LocalReplica _replica;
    private readonly DeviceStore _store;
    private readonly RowMapper<T> _mapper;

    internal ReplicaTable(LocalReplica replica, DeviceStore store, string name, JsonTypeInfo<T> type)
    {
        _replica = replica;
        _store = store;
        Name = name;
        _mapper = new(type);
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
    /// <exception cref="NotSupportedException">The value would not be read back as it is.</exception>
    public Task InsertAsync(string key, T value, CancellationToken cancellation = default) =>
        _replica.WriteAsync([Insert(key, value)], cancellation);

    /// <summary>Writes the columns in which a value differs from the row that was read.</summary>
    /// <remarks>
    /// You may change the read object in place and save it several times: each call writes what has changed since the
    /// last. Copies that change different columns keep each other's changes.
    /// </remarks>
    /// <exception cref="ArgumentException">The row exceeds the size limit of an upload.</exception>
    /// <exception cref="InvalidOperationException">
    /// A changed list element would lose a field that its type lacks. Or the value may be meant to undo an earlier
    /// write from the same read, or to keep it: then read the row again.
    /// </exception>
    /// <exception cref="NotSupportedException">The type can't read the stored or the new value as it is.</exception>
    public Task PatchAsync(ReplicaRow<T> read, T value, CancellationToken cancellation = default) =>
        _replica.WriteAsync([Patch(read, value)], cancellation);

    /// <summary>Deletes a row, unless another writer has changed it since it was read.</summary>
    public Task DeleteAsync(ReplicaRow<T> read, CancellationToken cancellation = default) =>
        _replica.WriteAsync([Delete(read)], cancellation);

    /// <summary>Creates the change that <see cref="InsertAsync"/> makes, for use in a multi-row write.</summary>
    public ReplicaChange Insert(string key, T value)
    {
        _ = ReplicaChange.Checked(key);
        var draft = _mapper.Write(value);
        return draft.Json is [(byte)'{', ..]
            ? new(Name, key, seen: null, ColumnsOf(draft, _store.Rows.ShapeOf(Name)).ToBytes())
            : throw new ArgumentException("A row must be a JSON object.", nameof(value));
    }

    /// <summary>Creates the change that <see cref="PatchAsync"/> makes, for use in a multi-row write.</summary>
    public ReplicaChange Patch(ReplicaRow<T> read, T value)
    {
        // A change is uploaded as two rows: the base, which the app saw, and the value, which it wants. For example,
        // {name: "Ada", visits: 1, city: "Rome"} is stored, the app's type has no city, and the app sets visits to 2.
        // Only visits has changed. The base is the stored row, and the value is that row with visits 2 and its city.

        // 1. Find the changed columns. The row is read again, because the app may have mutated read.Value.
        ArgumentNullException.ThrowIfNull(value);
        var earlier = RequireSameTable(read).Written;
        var (seen, shape) = (earlier.Seen, _store.Rows.ShapeOf(Name));
        var (origin, after) = (_mapper.ReadBase(seen, read.Key), _mapper.Columns(value));
        var merged = ColumnsOf(_mapper.Merge(origin, value, after), shape);
        var changed = RowJson.Respelled(seen).Differences(merged);

        // 2. Build the base. The cluster compares a plain column with its own, so that keeps its stored JSON. But to a
        // sum it adds the difference between base and value. So a changed one is taken as the app's type writes it.
        var sums = changed.Where(column => shape?.IsMerged(column) == true && origin.Before[column] is JsonValue);
        var baseRow = new RowJson(seen).CopyColumns(sums, new RowJson(TypedJson.Bytes(origin.Before)));
        var baseJson = baseRow.ToBytes();

        // 3. The value is the base with the changed columns. CopyColumns overwrites them in baseRow itself.
        var valueJson = baseRow.CopyColumns(changed, merged).ToBytes();

        // Earlier has what the app has already written from this same read, so that its writes don't conflict.
        var edit = earlier.Begin(
            copied: Differences(read.Value, after),
            changedSinceRead: Differences(_mapper.Read(read.Json, read.Key), after)
        );
        return new ReplicaChange(Name, read.Key, baseJson, valueJson) { Earlier = earlier, Edit = edit };
    }

    /// <summary>Creates the change that <see cref="DeleteAsync"/> makes, for use in a multi-row write.</summary>
    public ReplicaChange Delete(ReplicaRow<T> read) =>
        new(Name, RequireSameTable(read).Key, read.Json, value: null) { Earlier = read.Written };

    /// <summary>A draft's columns, without the optional ones that the cluster would reject.</summary>
    private static RowJson ColumnsOf(RowDraft draft, TableShape? shape)
    {
        var row = RowJson.Respelled(draft.Json);
        foreach (var column in row.Names.Where(name => shape?.Forbids(name, row[name]) == true).ToList())
        {
            row[column] = draft.TryOmit(column) ? null : row[column];
        }

        return row;
    }

    /// <summary>Ignores letter case, because a row may spell a column in another case than its type does.</summary>
    private HashSet<string> Differences(T value, JsonObject other)
    {
        var columns = _mapper.Columns(value);
        return columns
            .Concat(other)
            .Select(static column => column.Key)
            .Where(name => !JsonNode.DeepEquals(columns[name], other[name]))
            .ToHashSet(StringComparer.OrdinalIgnoreCase);
    }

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

    private ReplicaRow<T> Typed(VisibleRow row) =>
        new(Name, row.Key, _mapper.Read(row.Value, row.Key), row.IsPending, row.Value);
}
