using System.ComponentModel;
using System.Runtime.CompilerServices;
using System.Text.Json.Serialization.Metadata;

namespace RaftCluster.Client;

/// <summary>The rows of one table, read and written as <typeparamref name="T"/>.</summary>
/// <example>
/// <code>
/// var users = client.Table&lt;User&gt;("users");
/// var made = await users.InsertAsync(new User("Ada", Logins: 0));
/// var query = new RangeQuery { Where = [Filter.Number("logins", Comparison.Less, 10)] };
/// await foreach (var row in users.ListAsync(query))
/// {
///     Console.WriteLine($"{row.Key}: {row.Value.Name}");
/// }
/// </code>
/// </example>
public class TableClient<T>
{
    private readonly JsonTypeInfo<T> _type;

    /// <summary>Creates an instance for mocking. A test double must override the members that the test calls.</summary>
    protected TableClient()
    {
        Rows = null!;
        _type = null!;
    }

    internal TableClient(TableClient rows, JsonTypeInfo<T> type)
    {
        ArgumentNullException.ThrowIfNull(type);
        Rows = rows;
        _type = type;
    }

    /// <summary>The same rows as JSON.</summary>
    public virtual TableClient Rows { get; }

    /// <inheritdoc cref="TableClient.Indexes"/>
    public virtual IndexCatalog Indexes => Rows.Indexes;

    /// <summary>Returns the address of a row, for the conditions and operations of a transaction.</summary>
    /// <param name="key">The row's key.</param>
    public virtual RowAddress this[string key] => Rows[key];

    /// <summary>Reads one row.</summary>
    /// <param name="key">The row's key.</param>
    /// <param name="options">The consistency of the read, and the revision to read at.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public virtual async Task<GetResult<T>> GetAsync(
        string key,
        ReadOptions? options = null,
        CancellationToken cancellation = default
    )
    {
        var read = await Rows.GetAsync(key, options, cancellation);
        return new GetResult<T>(read.Row?.Typed(_type), read.Source) { Context = read.Context };
    }

    /// <summary>
    /// Writes a complete row. Columns that <typeparamref name="T"/> lacks, such as those added by a newer version of a
    /// service, lose their values. To preserve them in an existing row, use
    /// <see cref="PatchAsync(string, Action{PatchBuilder{T}}, WriteOptions?, CancellationToken)"/>.
    /// </summary>
    /// <remarks>
    /// If your serializer omits a null, <c>false</c> or 0, the column gets its default. The client logs a warning if
    /// that is a different constant.
    /// </remarks>
    /// <param name="key">The row's key.</param>
    /// <param name="value">The row's value.</param>
    /// <param name="options">The precondition, durability and expiry.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public virtual Task<PutResult> PutAsync(
        string key,
        T value,
        WriteOptions? options = null,
        CancellationToken cancellation = default
    )
    {
        var json = Json(value);
        return WarnAfter(Rows.PutAsync(key, json, options, cancellation), value, json, options, cancellation);
    }

    /// <summary>
    /// Reads a row, changes it, and writes it back, retrying if another client changed it in the meantime. The row
    /// keeps its lease, and the columns that <typeparamref name="T"/> lacks. A table without a leader rejects this.
    /// </summary>
    /// <remarks>
    /// A field that the row lacks stays absent, unless the function changes it, or the row would be read back with
    /// another value. A change to null or a default is stored even if the serializer omits it. But the column's default
    /// applies in a new row, unless the property is required or overrides an initializer, and for a null that the
    /// column forbids. A changed list element is replaced: see <see cref="WriteOptions.ProtectUnknownFields"/>.
    /// </remarks>
    /// <param name="key">The row's key.</param>
    /// <param name="change">
    /// Computes the new value from the current one, which is null if the row is absent. It may be called several times.
    /// </param>
    /// <param name="options">The fences and the expiry. A precondition or an idempotency key is not allowed.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>The row as it was written.</returns>
    public virtual async Task<Row<T>> UpdateAsync(
        string key,
        Func<T?, T> change,
        WriteOptions? options = null,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(change);
        return (
            await new TypedUpdate<T>(Rows, _type, change, mayDecline: false).RunAsync(key, options, cancellationToken)
        )!;
    }

    /// <summary>
    /// Works like <see cref="UpdateAsync"/>, but writes nothing if the function returns null or an unchanged value.
    /// </summary>
    /// <returns>The row as it was written; null if nothing was written.</returns>
    /// <inheritdoc cref="UpdateAsync"/>
    public virtual Task<Row<T>?> TryUpdateAsync(
        string key,
        Func<T?, T?> change,
        WriteOptions? options = null,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(change);
        return new TypedUpdate<T>(Rows, _type, change, mayDecline: true).RunAsync(key, options, cancellationToken);
    }

    /// <summary>Atomically replaces or removes the named parts of a row.</summary>
    /// <param name="key">The row's key.</param>
    /// <param name="changes">Names the changes. It is called once.</param>
    /// <param name="options">The precondition and the durability.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <returns><see cref="PutResult.NotFound"/> when there is no such row.</returns>
    /// <example>
    /// <code>
    /// await users.PatchAsync(made.Key, p => p.Set(x => x.Name, "Ada L.").Set(x => x.Logins, 0));
    /// </code>
    /// </example>
    [OverloadResolutionPriority(-1)] // Otherwise PatchAsync(key, new(…)) would be ambiguous.
    public virtual Task<PutResult> PatchAsync(
        string key,
        Action<PatchBuilder<T>> changes,
        WriteOptions? options = null,
        CancellationToken cancellation = default
    ) => Rows.PatchAsync(key, new PatchBuilder<T>(_type).Build(changes), options, cancellation);

    /// <summary>
    /// Use <see cref="UpdateAsync"/> instead, or the patch that names its changes:
    /// <c>PatchAsync(key, p => p.Set(x => x.Name, name))</c>. This overload infers the changes to a row that was read
    /// earlier by comparing values, so it can miss a change, or overwrite that of another client.
    /// </summary>
    /// <remarks>
    /// A changed column with the merge rule <c>sum</c> or <c>set</c> is overwritten. Use <see cref="ChangeAsync"/> to
    /// keep what others have added to it since the read. A null in a dictionary is stored by compare-and-swap, which a
    /// leaderless table rejects. So is the null of a required property that is not a declared column: in such a
    /// table, or with your own idempotency key, it causes a <see cref="RaftClusterException"/> with status 400.
    /// </remarks>
    /// <param name="read">The row, as it was read.</param>
    /// <param name="changed">The new value: a copy, or the row's own object after changes in place.</param>
    /// <param name="options">
    /// The durability and the precondition. Use <see cref="Precondition.AtRevision"/> with the row's revision to
    /// require that it has not changed since the read.
    /// </param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <returns><see cref="PutResult.NotFound"/> when there is no such row any more.</returns>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public virtual Task<PutResult> PatchAsync(
        Row<T> read,
        T changed,
        WriteOptions? options = null,
        CancellationToken cancellation = default
    )
    {
        ArgumentNullException.ThrowIfNull(read);
        var baseline = read.Baseline.Value is { } known && known.IsOf(read.Value) ? known : null;

        // The original value is unknown if the caller has made the row and then changed it, so all columns are sent.
        if (baseline is null && ReferenceEquals(read.Value, changed))
        {
            Rows?.Telemetry?.WarnOfPatchInPlace(Rows.Name, typeof(T));
            return PatchAsync(read.Key, changed, options, cancellation);
        }

        return new TypedPatch<T>(Rows, TypedJson.WithRequired(_type), _type).SendAsync(
            read,
            baseline,
            changed,
            options ?? WriteOptions.Default,
            cancellation
        );
    }

    /// <summary>
    /// Use <c>PatchAsync(key, p => p.Set(x => x.Name, name))</c> instead, or <see cref="PutAsync"/> for a whole row.
    /// This overload writes every property of <typeparamref name="T"/> to an existing row, including those that you did
    /// not set. Other columns keep their values, and so do the properties of an object column that the new value lacks
    /// (RFC 7396).
    /// </summary>
    /// <param name="key">The row's key.</param>
    /// <param name="value">The row's value.</param>
    /// <param name="options">The precondition and the durability.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <returns><see cref="PutResult.NotFound"/> when there is no such row.</returns>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public virtual Task<PutResult> PatchAsync(
        string key,
        T value,
        WriteOptions? options = null,
        CancellationToken cancellation = default
    ) =>
        Rows.PatchAsync(
            key,
            MergePatch.Bytes(ReadBack.Checked(MergePatch.Full(value, _type), value, _type)),
            options,
            cancellation
        );

    /// <summary>
    /// Atomically changes sums and sets of a row in a merged table without a leader. Changes that add create a missing
    /// row from its defaults. No change is counted twice: if a response is lost, the call throws
    /// <see cref="OutcomeUnknownException"/>.
    /// </summary>
    /// <inheritdoc cref="TableClient.ChangeAsync"/>
    public virtual Task<PutResult> ChangeAsync(
        string key,
        IEnumerable<RowChange> changes,
        WriteOptions? options = null,
        CancellationToken cancellation = default
    ) => Rows.ChangeAsync(key, changes, options, cancellation);

    /// <summary>Changes the expiry of a row in an unshared table, and writes no value.</summary>
    /// <inheritdoc cref="TableClient.TouchAsync"/>
    public virtual Task<PutResult> TouchAsync(
        string key,
        TimeSpan? timeToLive = null,
        WriteOptions? options = null,
        CancellationToken cancellation = default
    ) => Rows.TouchAsync(key, timeToLive, options, cancellation);

    /// <summary>Inserts a row under a key that the cluster generates.</summary>
    /// <remarks>As in <see cref="PutAsync"/>, a column that your serializer omits gets its default.</remarks>
    /// <param name="value">The row's value.</param>
    /// <param name="options">The fences and the durability, which is raised to at least quorum.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public virtual Task<InsertResult> InsertAsync(
        T value,
        WriteOptions? options = null,
        CancellationToken cancellation = default
    )
    {
        var json = Json(value);
        return WarnAfter(Rows.InsertAsync(json, options, cancellation), value, json, options, cancellation);
    }

    /// <summary>Removes one row.</summary>
    /// <param name="key">The row's key.</param>
    /// <param name="options">The precondition and the durability.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public virtual Task<DeleteResult> DeleteAsync(
        string key,
        WriteOptions? options = null,
        CancellationToken cancellation = default
    ) => Rows.DeleteAsync(key, options, cancellation);

    /// <summary>Lists rows by key or by an index, page by page, all at the revision of the first page.</summary>
    /// <param name="query">The rows to select. <see cref="RangeQuery.KeysOnly"/> is not allowed.</param>
    /// <param name="options">The consistency of the read, and the revision to read at.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public virtual async IAsyncEnumerable<Row<T>> ListAsync(
        RangeQuery query,
        ReadOptions? options = null,
        [EnumeratorCancellation] CancellationToken cancellation = default
    )
    {
        await foreach (var row in Rows.ListAsync(WithValues(query), options, cancellation))
        {
            yield return row.Typed(_type);
        }
    }

    /// <inheritdoc cref="TableClient.ListPageAsync"/>
    public virtual async Task<RangePage<T>> ListPageAsync(
        RangeQuery query,
        string? after = null,
        ReadOptions? options = null,
        CancellationToken cancellation = default
    )
    {
        var page = await Rows.ListPageAsync(WithValues(query), after, options, cancellation);
        return new(page.Revision, [.. page.Rows.Select(row => row.Typed(_type))], page.Next, page.Source)
        {
            Scanned = page.Scanned,
        };
    }

    /// <inheritdoc cref="TableClient.CountAsync"/>
    public virtual Task<long> CountAsync(
        RangeQuery query,
        ReadOptions? options = null,
        CancellationToken cancellation = default
    ) => Rows.CountAsync(query, options, cancellation);

    /// <summary>Creates the operation of a transaction that writes a complete row.</summary>
    /// <param name="key">The row's key.</param>
    /// <param name="value">The row's value.</param>
    /// <param name="options">Only the time to live and the lease are used.</param>
    public virtual Operation<WrittenRow> PutOperation(string key, T value, WriteOptions? options = null) =>
        Rows[key].PutJson(value, _type, options);

    /// <summary>
    /// Creates the operation of a transaction that replaces or removes the named parts of a row. Its result is null if
    /// there is no such row.
    /// </summary>
    /// <param name="key">The row's key.</param>
    /// <param name="changes">Names the changes. It is called once.</param>
    public virtual Operation<WrittenRow?> PatchOperation(string key, Action<PatchBuilder<T>> changes) =>
        Rows[key].Patch(new PatchBuilder<T>(_type).Build(changes));

    /// <summary>Creates the operation of a transaction that reads a row. Its result is null if there is none.</summary>
    /// <param name="key">The row's key.</param>
    public virtual Operation<Row<T>?> GetOperation(string key) => Rows[key].Get().Select(row => row?.Typed(_type));

    private static RangeQuery WithValues(RangeQuery query)
    {
        ArgumentNullException.ThrowIfNull(query);
        return query.KeysOnly
            ? throw new ArgumentException(
                "Rows that are listed without their values can't be deserialized. To "
                    + "list only keys, use the table's untyped Rows.",
                nameof(query)
            )
            : query;
    }

    private Task<TResult> WarnAfter<TResult>(
        Task<TResult> write,
        T value,
        byte[] json,
        WriteOptions? options,
        CancellationToken cancellation
    )
    {
        return OmittedValues.Of(Rows.Name, value, _type, json) is { } omitted ? WarnAsync() : write;

        async Task<TResult> WarnAsync()
        {
            var result = await write;
            if (result is InsertResult or PutResult.Written or PutResult.Accepted)
            {
                await Rows.WarnOfDefaultsAsync(omitted, options, cancellation);
            }

            return result;
        }
    }

    private byte[] Json(T value) => ReadBack.Serialize(value, _type);
}
