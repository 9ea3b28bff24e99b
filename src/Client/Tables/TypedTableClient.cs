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
    private readonly RowMapper<T> _mapper;

    /// <summary>Creates an instance for mocking. A test double must override the members that the test calls.</summary>
    protected TableClient()
    {
        Rows = null!;
        _mapper = null!;
    }

    internal TableClient(TableClient rows, JsonTypeInfo<T> type)
    {
        Rows = rows;
        _mapper = new(type);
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
        return new GetResult<T>(Typed(read.Row), read.Source) { Context = read.Context };
    }

    /// <summary>
    /// Writes a complete row. Columns that <typeparamref name="T"/> lacks, such as those added by a newer version of a
    /// service, lose their values. To preserve them in an existing row, use <see cref="PatchAsync"/>.
    /// </summary>
    /// <remarks>
    /// It stores <c>false</c>, 0 and required properties even if your serializer omits them. For an omitted null, id or
    /// time, the column gets its default, unless that value overrides the property's initializer.
    /// </remarks>
    /// <param name="key">The row's key.</param>
    /// <param name="value">The row's value.</param>
    /// <param name="options">The precondition, durability and expiry.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <exception cref="NotSupportedException">The value would not be read back as it is.</exception>
    public virtual Task<PutResult> PutAsync(
        string key,
        T value,
        WriteOptions? options = null,
        CancellationToken cancellation = default
    ) => _mapper.Write(value).SendAsync(json => Rows.PutAsync(key, json, options, cancellation));

    /// <summary>
    /// Reads a row, changes it, and writes it back, retrying if another client changed it in the meantime. The row
    /// keeps its lease, and the columns that <typeparamref name="T"/> lacks. A table without a leader rejects this.
    /// </summary>
    /// <remarks>
    /// A field that the row lacks stays absent, unless the function changes it, or the row would be read back with
    /// another value. A change to null or a default is stored even if the serializer omits it, but a null that the
    /// column forbids gets its default. A new row is written as in <see cref="PutAsync"/>.
    /// </remarks>
    /// <param name="key">The row's key.</param>
    /// <param name="change">
    /// Computes the new value from the current one, which is null if the row is absent. It may be called several times.
    /// </param>
    /// <param name="options">The fences and the expiry. A precondition or an idempotency key is not allowed.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>The row as it was written.</returns>
    /// <exception cref="InvalidOperationException">
    /// A changed list element would lose a field that its type lacks. Use <see cref="PatchAsync"/>, or give that type a
    /// <c>[JsonExtensionData]</c> property.
    /// </exception>
    /// <exception cref="NotSupportedException">The type can't read the stored or the new value as it is.</exception>
    public virtual async Task<Row<T>> UpdateAsync(
        string key,
        Func<T?, T> change,
        WriteOptions? options = null,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(change);
        return (
            await new TypedUpdate<T>(Rows, _mapper, change, mayDecline: false).RunAsync(key, options, cancellationToken)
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
        return new TypedUpdate<T>(Rows, _mapper, change, mayDecline: true).RunAsync(key, options, cancellationToken);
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
    public virtual Task<PutResult> PatchAsync(
        string key,
        Action<PatchBuilder<T>> changes,
        WriteOptions? options = null,
        CancellationToken cancellation = default
    ) => Rows.PatchAsync(key, _mapper.Patch(changes), options, cancellation);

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
    /// <remarks>The value is written as in <see cref="PutAsync"/>.</remarks>
    /// <param name="value">The row's value.</param>
    /// <param name="options">The fences and the durability, which is raised to at least quorum.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public virtual Task<InsertResult> InsertAsync(
        T value,
        WriteOptions? options = null,
        CancellationToken cancellation = default
    ) => _mapper.Write(value).SendAsync(json => Rows.InsertAsync(json, options, cancellation));

    /// <summary>Removes one row.</summary>
    /// <param name="key">The row's key.</param>
    /// <param name="options">The precondition and the durability.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public virtual Task<DeleteResult> DeleteAsync(
        string key,
        WriteOptions? options = null,
        CancellationToken cancellation = default
    ) => Rows.DeleteAsync(key, options, cancellation);

    /// <summary>Lists rows by key, column or index, page by page, all at the first page's revision.</summary>
    /// <param name="query">The rows to select. <c>KeysOnly</c> and <c>Columns</c> are not allowed.</param>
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
            yield return _mapper.Read(row);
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
        return new(page.Revision, [.. page.Rows.Select(row => _mapper.Read(row))], page.Next, page.Source)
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
        Rows[key].Put(_mapper.Write(value).Json, options);

    /// <summary>
    /// Creates the operation of a transaction that replaces or removes the named parts of a row. Its result is null if
    /// there is no such row.
    /// </summary>
    /// <param name="key">The row's key.</param>
    /// <param name="changes">Names the changes. It is called once.</param>
    public virtual Operation<WrittenRow?> PatchOperation(string key, Action<PatchBuilder<T>> changes) =>
        Rows[key].Patch(_mapper.Patch(changes));

    /// <summary>Creates the operation of a transaction that reads a row. Its result is null if there is none.</summary>
    /// <param name="key">The row's key.</param>
    public virtual Operation<Row<T>?> GetOperation(string key) => Rows[key].Get().Select(row => Typed(row));

    private static RangeQuery WithValues(RangeQuery query)
    {
        ArgumentNullException.ThrowIfNull(query);
        if (query.Separator is not null)
        {
            throw new ArgumentException(
                "A folder has no value to deserialize. To list with a separator, use the table's untyped Rows.",
                nameof(query)
            );
        }

        if (!query.Columns.IsDefaultOrEmpty)
        {
            throw new ArgumentException(
                $"A {typeof(T).Name} with only some columns would erase the others if it were written back. List the "
                    + "table's untyped Rows, and read each with As<T>() as a type that has just those columns.",
                nameof(query)
            );
        }

        return query.KeysOnly
            ? throw new ArgumentException(
                "Rows that are listed without their values can't be deserialized. To "
                    + "list only keys, use the table's untyped Rows.",
                nameof(query)
            )
            : query;
    }

    private Row<T>? Typed(Row? row) => row is null ? null : _mapper.Read(row);
}
