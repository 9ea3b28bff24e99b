namespace RaftCluster.Client;

/// <summary>Reads and writes the rows of one table as raw JSON objects (<c>/v1/tables/{name}/rows</c>).</summary>
public class TableClient
{
    private readonly RowCalls _rows;
    private readonly HistoryCalls _history;

    /// <summary>Creates an instance for mocking. A test double must override the members that the test calls.</summary>
    protected TableClient()
    {
        Name = null!;
        Indexes = null!;
        _rows = null!;
        _history = null!;
    }

    internal TableClient(string name, Dispatcher dispatcher, Requests requests)
    {
        Name = name;
        Indexes = new IndexCatalog(name, dispatcher, requests);
        _rows = new RowCalls(name: "rows", $"/v1/tables/{KeyPath.Encode(name)}/rows", dispatcher, requests);
        _history = new HistoryCalls(name, dispatcher, requests);
    }

    /// <summary>The table's name.</summary>
    public virtual string Name { get; }

    /// <summary>The table's indexes.</summary>
    public virtual IndexCatalog Indexes { get; }

    /// <summary>Reads one row.</summary>
    /// <param name="key">The row's key.</param>
    /// <param name="options">The consistency of the read, and the revision to read at.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public virtual Task<GetResult> GetAsync(
        string key,
        ReadOptions? options = null,
        CancellationToken cancellation = default
    ) => _rows.GetAsync(key, options, cancellation);

    /// <summary>Writes a complete row.</summary>
    /// <param name="key">The row's key.</param>
    /// <param name="json">A JSON object of the table's columns.</param>
    /// <param name="options">The precondition, durability and expiry.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public virtual Task<PutResult> PutAsync(
        string key,
        ReadOnlyMemory<byte> json,
        WriteOptions? options = null,
        CancellationToken cancellation = default
    ) => _rows.PutAsync(key, json, AsJson(options), cancellation);

    /// <summary>
    /// Reads a row, changes it and writes it back, retrying if another client changed it in the meantime. The row keeps
    /// its lease, unless the options specify another. A table without a leader rejects this.
    /// </summary>
    /// <param name="key">The row's key.</param>
    /// <param name="change">
    /// Computes the new value from the current one, which is null if the row is absent. It may be called several times.
    /// </param>
    /// <param name="options">The fences and the expiry. A precondition or an idempotency key is not allowed.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>The row as it was written.</returns>
    public virtual Task<Row> UpdateAsync(
        string key,
        Func<Row?, ReadOnlyMemory<byte>> change,
        WriteOptions? options = null,
        CancellationToken cancellationToken = default
    ) => RowUpdate.RunAsync(GetAsync, PutAsync, key, change, options, cancellationToken);

    /// <summary>
    /// Changes some columns of a row with a JSON merge patch (RFC 7396): a value replaces, null removes, and columns
    /// that are not named stay.
    /// </summary>
    /// <param name="key">The row's key.</param>
    /// <param name="patch">A JSON object.</param>
    /// <param name="options">The precondition and the durability.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <returns><see cref="PutResult.NotFound"/> when there is no such row.</returns>
    public virtual Task<PutResult> PatchAsync(
        string key,
        ReadOnlyMemory<byte> patch,
        WriteOptions? options = null,
        CancellationToken cancellation = default
    ) => _rows.PatchAsync(key, patch, options, cancellation);

    /// <summary>
    /// Atomically changes sums and sets of a row in a merged table without a leader. Changes that add create a missing
    /// row from its defaults. No change is counted twice: if a response is lost, the call throws
    /// <see cref="OutcomeUnknownException"/>.
    /// </summary>
    /// <param name="key">The row's key.</param>
    /// <param name="changes">The changes.</param>
    /// <param name="options">The quorum and the expiry. Without a time to live, the row keeps its expiry.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <returns><see cref="PutResult.NotFound"/> when there is no such row, and none can be made.</returns>
    public virtual Task<PutResult> ChangeAsync(
        string key,
        IEnumerable<RowChange> changes,
        WriteOptions? options = null,
        CancellationToken cancellation = default
    )
    {
        ArgumentNullException.ThrowIfNull(changes);

        // Without an idempotency key, the client never resends a write whose outcome is unknown, which could add to a
        // sum twice.
        options = (options ?? WriteOptions.Default) with
        {
            Idempotency = Idempotency.None,
        };
        return _rows.PatchAsync(key, RowChange.ToJson(changes), options, cancellation);
    }

    /// <summary>
    /// Changes the expiry of a row in <c>kv</c> or an unshared table. It sends no value, so it can't resurrect one that
    /// was deleted or replaced.
    /// </summary>
    /// <param name="key">The row's key.</param>
    /// <param name="timeToLive">
    /// The new time to live: <see cref="Timeout.InfiniteTimeSpan"/> for no expiry, or null for the default of a
    /// table without a leader.
    /// </param>
    /// <param name="options">The quorum.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <returns><see cref="PutResult.NotFound"/> when there is no such row, or no longer.</returns>
    public virtual Task<PutResult> TouchAsync(
        string key,
        TimeSpan? timeToLive = null,
        WriteOptions? options = null,
        CancellationToken cancellation = default
    ) =>
        _rows.PatchAsync(
            key,
            patch: default,
            (options ?? WriteOptions.Default) with
            {
                TimeToLive = timeToLive ?? options?.TimeToLive,
            },
            cancellation
        );

    /// <summary>Inserts a row under a key that the cluster generates.</summary>
    /// <param name="json">A JSON object of the table's columns.</param>
    /// <param name="options">The fences and the durability, which is raised to at least quorum.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public virtual Task<InsertResult> InsertAsync(
        ReadOnlyMemory<byte> json,
        WriteOptions? options = null,
        CancellationToken cancellation = default
    ) => _rows.InsertAsync(json, AsJson(options), cancellation);

    /// <summary>Removes one row.</summary>
    /// <param name="key">The row's key.</param>
    /// <param name="options">The precondition and the durability.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public virtual Task<DeleteResult> DeleteAsync(
        string key,
        WriteOptions? options = null,
        CancellationToken cancellation = default
    ) => _rows.DeleteAsync(key, options, cancellation);

    /// <summary>Removes all rows with a key prefix, in one transaction.</summary>
    /// <param name="prefix">The key prefix. An empty one throws: use <see cref="DeleteAllAsync"/> for that.</param>
    /// <param name="options">The durability and the fences.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public virtual Task<DeleteResult> DeletePrefixAsync(
        string prefix,
        WriteOptions? options = null,
        CancellationToken cancellation = default
    ) => _rows.DeletePrefixAsync(prefix, options, cancellation);

    /// <summary>Deletes every row of the table, in one transaction.</summary>
    /// <param name="options">The durability and the fences.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public virtual Task<DeleteResult> DeleteAllAsync(
        WriteOptions? options = null,
        CancellationToken cancellation = default
    ) => _rows.DeleteAllAsync(options, cancellation);

    /// <summary>Lists rows by key or by an index, page by page, all at the revision of the first page.</summary>
    /// <param name="query">The rows to select.</param>
    /// <param name="options">The consistency of the read, and the revision to read at.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public virtual IAsyncEnumerable<Row> ListAsync(
        RangeQuery query,
        ReadOptions? options = null,
        CancellationToken cancellation = default
    ) => _rows.ListAsync(query, options, cancellation);

    /// <summary>Returns one page of a listing.</summary>
    /// <param name="query">The rows to select. Must be the same for all pages.</param>
    /// <param name="after">The previous page's <see cref="RangePage.Next"/>; null for the first page.</param>
    /// <param name="options">The consistency of the read, and the revision to read at.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public virtual Task<RangePage> ListPageAsync(
        RangeQuery query,
        string? after = null,
        ReadOptions? options = null,
        CancellationToken cancellation = default
    ) => _rows.ListPageAsync(query, after, options, cancellation);

    /// <summary>Lists the versions and deletes of a row, newest first, as far back as the history is kept.</summary>
    /// <param name="key">The row's key.</param>
    /// <param name="options">The consistency of the read, and the revision to begin at.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public virtual IAsyncEnumerable<HistoryItem> HistoryAsync(
        string key,
        ReadOptions? options = null,
        CancellationToken cancellation = default
    ) => _history.ListAsync(key, options, cancellation);

    /// <summary>Returns one page of the history of a row, and the revision at which the kept history ends.</summary>
    /// <param name="key">The row's key.</param>
    /// <param name="options">The consistency of the read, and the revision to begin at.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public virtual Task<HistoryPage> HistoryPageAsync(
        string key,
        ReadOptions? options = null,
        CancellationToken cancellation = default
    ) => _history.ReadPageAsync(key, options, owner: null, cancellation);

    /// <summary>Counts the rows that match a query.</summary>
    /// <param name="query">The rows to select.</param>
    /// <param name="options">The consistency of the read, and the revision to read at.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public virtual Task<long> CountAsync(
        RangeQuery query,
        ReadOptions? options = null,
        CancellationToken cancellation = default
    ) => _rows.CountAsync(query, options, cancellation);

    /// <summary>Returns the address of a row of this table, for use in a transaction.</summary>
    /// <param name="key">The row's key.</param>
    public virtual RowAddress this[string key] => RowAddress.In(Name, key);

    private static WriteOptions AsJson(WriteOptions? options) =>
        (options ?? WriteOptions.Default) with
        {
            ContentType = "application/json",
        };
}
