using System.Diagnostics.CodeAnalysis;
using System.Net;
using System.Text.Json.Serialization.Metadata;

namespace RaftCluster.Client;

/// <summary>
/// A thread-safe client for one cluster. Create it once and share it. It tracks a session token, finds the leader, and
/// retries what is safe to retry: reads, writes that were certainly not applied, and writes with an unknown outcome,
/// which their idempotency keys protect.
/// </summary>
/// <remarks>
/// Every call may throw <see cref="ClusterUnavailableException"/> (no node served it in time),
/// <see cref="RaftClusterException"/> (rejected, with an error code) and, for a write,
/// <see cref="OutcomeUnknownException"/>. The outcome of a write that is cancelled after it was sent is also unknown.
/// </remarks>
public partial class RaftClusterClient : IDisposable
{
    private readonly Transport _transport;
    private readonly SessionTracker _session;
    private readonly Dispatcher _dispatcher;
    private readonly Requests _requests;
    private readonly RowCalls _kv;
    private readonly HistoryCalls _history;

    /// <summary>Creates a client with the given options.</summary>
    /// <param name="options">The endpoints, credentials and timeouts.</param>
    public RaftClusterClient(RaftClusterOptions options)
        : this(Validated(options), parent: null, new ClientSession()) { }

    /// <summary>Creates a client, or a view of <paramref name="parent"/>.</summary>
    private RaftClusterClient(RaftClusterOptions options, RaftClusterClient? parent, ClientSession session)
    {
        _session = session.Tracker;
        _transport = parent?._transport ?? new Transport(options);
        _dispatcher = new Dispatcher(options, parent?._dispatcher.Connection ?? new(options, _transport), _session);
        _requests = parent?._requests.For(session) ?? new Requests(options, _session);
        _kv = RowCalls.OfKv(_dispatcher, _requests);
        _history = new HistoryCalls("kv", _dispatcher, _requests);
        Tables = new TableCatalog(_dispatcher, _requests);
        Tokens = new TokenCatalog(_dispatcher, _requests);
        Sites = new SiteCatalog(_dispatcher, _requests);
        Conflicts = new ConflictClient(_dispatcher, _requests);
        Leases = new LeaseClient(_dispatcher, _requests);
        Locks = new LockClient(_dispatcher, _requests);
        Elections = new ElectionClient(_dispatcher, _requests);
    }

    /// <summary>Creates a client for the given nodes, with default options.</summary>
    /// <param name="endpoints">Base URLs of one or more nodes.</param>
    public RaftClusterClient(params ReadOnlySpan<Uri> endpoints)
        : this(new RaftClusterOptions { Endpoints = [.. endpoints] }) { }

    /// <summary>Creates an instance for mocking. A test double must override the members that the test calls.</summary>
    protected RaftClusterClient()
    {
        _session = new();
        _transport = null!;
        _dispatcher = null!;
        _requests = null!;
        _kv = null!;
        _history = null!;
        Tables = null!;
        Tokens = null!;
        Sites = null!;
        Conflicts = null!;
        Leases = null!;
        Locks = null!;
        Elections = null!;
    }

    /// <summary>
    /// The newest session token, which records what this client has written and read. Pass it to another client, and
    /// that client's reads with <see cref="Consistency.Session"/> see at least as much. If that client is at a linked
    /// site, its writes of shared tables and its other reads of them wait for that too, except for local reads.
    /// <para>
    /// A restored cluster rejects older tokens. The client then starts a new session automatically, but a token that
    /// was set here is rejected until a write succeeds or null is set. A program that serves many users gives each a
    /// <see cref="ClientSession"/> instead.
    /// </para>
    /// </summary>
    public virtual string? SessionToken
    {
        get => _session.Token;
        set => _session.Token = HeaderText.OrNone(value, "The session token");
    }

    /// <summary>The last known address of the leader.</summary>
    public virtual Uri? Leader => _dispatcher.Selector.Leader;

    internal ClusterConnection Connection => _dispatcher.Connection;

    /// <summary>Lists and changes the cluster's members.</summary>
    public ClusterMembers Members => new(_dispatcher);

    /// <summary>Manages table definitions.</summary>
    public virtual TableCatalog Tables { get; }

    /// <summary>Manages the tokens that clients authenticate with.</summary>
    public TokenCatalog Tokens { get; }

    /// <summary>Manages the sites: the clusters that share tables with this one.</summary>
    public SiteCatalog Sites { get; }

    /// <summary>Lists and resolves conflicts between concurrent writes.</summary>
    public ConflictClient Conflicts { get; }

    /// <summary>Manages leases, which delete their rows when they expire.</summary>
    public virtual LeaseClient Leases { get; }

    /// <summary>Acquires and inspects distributed locks.</summary>
    public virtual LockClient Locks { get; }

    /// <summary>Runs leader elections among application instances.</summary>
    public virtual ElectionClient Elections { get; }

    /// <summary>Returns a client for the rows of a table, as raw JSON.</summary>
    /// <param name="name">The table's name.</param>
    public virtual TableClient Table(string name) => new(name, _dispatcher, _requests);

    /// <summary>
    /// Returns a client for the rows of a table, read and written as a plain class or record. It uses .NET's web
    /// defaults for JSON, so a property <c>UnitPrice</c> is the column <c>unitPrice</c>. Public fields, and properties
    /// with a private setter or none, are columns too.
    /// </summary>
    /// <param name="name">The table's name.</param>
    /// <exception cref="NotSupportedException">
    /// Reflection is turned off for JSON, as with Native AOT. Use the overload that takes the type's metadata.
    /// </exception>
    [RequiresUnreferencedCode(WebJson.UsesReflection)]
    [RequiresDynamicCode(WebJson.UsesReflection)]
    public virtual TableClient<T> Table<T>(string name) => Table(name, WebJson.RowTypeOf<T>());

    /// <summary>
    /// Returns a client for the rows of a table, read and written as <typeparamref name="T"/>, without reflection.
    /// </summary>
    /// <param name="name">The table's name.</param>
    /// <param name="type">
    /// The JSON metadata for the type, from a <see cref="System.Text.Json.Serialization.JsonSerializerContext"/>.
    /// </param>
    public virtual TableClient<T> Table<T>(string name, JsonTypeInfo<T> type) => new(Table(name), type);

    /// <summary>Starts building a transaction over rows of any tables. Nothing is sent until it is committed.</summary>
    public virtual Transaction Transaction() => new(_dispatcher, _requests);

    /// <summary>Sends a transaction as the JSON that the node reads: <c>{"if":[…],"then":[…],"else":[…]}</c>.</summary>
    /// <param name="json">The transaction.</param>
    /// <param name="options">The durability, the fences and the idempotency key.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public virtual Task<TransactionResult> CommitAsync(
        ReadOnlyMemory<byte> json,
        WriteOptions? options = null,
        CancellationToken cancellation = default
    ) => Client.Transaction.SendAsync(_dispatcher, _requests, json, then: [], otherwise: [], options, cancellation);

    /// <summary>Reads one row.</summary>
    /// <param name="key">
    /// The row's key, at least one byte long. See <see cref="KeyText"/> for keys that are not UTF-8.
    /// </param>
    /// <param name="options">The consistency of the read, and the revision to read at.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public virtual Task<GetResult> GetAsync(
        string key,
        ReadOptions? options = null,
        CancellationToken cancellation = default
    ) => _kv.GetAsync(key, options, cancellation);

    /// <summary>Writes one row.</summary>
    /// <param name="key">
    /// The row's key, at least one byte long. See <see cref="KeyText"/> for keys that are not UTF-8.
    /// </param>
    /// <param name="value">Its bytes; the node sets the limit, 1 MiB by default.</param>
    /// <param name="options">The precondition, durability, expiry and content type.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public virtual Task<PutResult> PutAsync(
        string key,
        ReadOnlyMemory<byte> value,
        WriteOptions? options = null,
        CancellationToken cancellation = default
    ) => _kv.PutAsync(key, value, options, cancellation);

    /// <summary>
    /// Reads a row, changes it and writes it back, retrying if another client changed it in the meantime. The row keeps
    /// its lease and content type, unless the options specify others.
    /// </summary>
    /// <param name="key">Its key.</param>
    /// <param name="change">
    /// Computes the new value from the current row, which is null if absent. It may be called several times.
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

    /// <summary>Atomically adds to a row that holds a number as text. An absent row counts as 0.</summary>
    /// <param name="key">
    /// The row's key, at least one byte long. See <see cref="KeyText"/> for keys that are not UTF-8.
    /// </param>
    /// <param name="by">The amount to add, which may be negative.</param>
    /// <param name="options">
    /// The durability, the fences, and the time to live of a new row. For a condition, use a
    /// <see cref="Transaction()"/>.
    /// </param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <exception cref="RaftClusterException">
    /// The row does not hold a number, or the sum does not fit. Nothing was changed.
    /// </exception>
    public virtual Task<AddResult> AddAsync(
        string key,
        decimal by,
        WriteOptions? options = null,
        CancellationToken cancellation = default
    ) =>
        Transaction()
            .AddAsync(
                RowAddress.Kv(key).Addition(by, column: null, options?.TimeToLive),
                options is null ? null : options with { TimeToLive = null },
                cancellation
            );

    /// <summary>Atomically appends bytes to a row's value, creating the row if it is absent.</summary>
    /// <param name="key">
    /// The row's key, at least one byte long. See <see cref="KeyText"/> for keys that are not UTF-8.
    /// </param>
    /// <param name="value">The bytes.</param>
    /// <param name="options">
    /// The durability, the fences, and the content type of a new row. For a condition, use a
    /// <see cref="Transaction()"/>.
    /// </param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <exception cref="RaftClusterException">
    /// The value would be longer than the cluster allows: nothing changed.
    /// </exception>
    public virtual async Task<PutResult> AppendAsync(
        string key,
        ReadOnlyMemory<byte> value,
        WriteOptions? options = null,
        CancellationToken cancellation = default
    )
    {
        var append = RowAddress.Kv(key).Append(value, options?.ContentType);
        var result = await Transaction().Then(append).CommitAsync(options, cancellation);
        // With Durability.Leader the response comes before the transaction is evaluated, so it has no results.
        if (result.Accepted)
        {
            return new PutResult.Accepted();
        }

        var version = result.Of(append).Version;
        return new PutResult.Written(result.Revision, version, Created: version == 1) { Replayed = result.Replayed };
    }

    /// <summary>Removes one row.</summary>
    /// <param name="key">
    /// The row's key, at least one byte long. See <see cref="KeyText"/> for keys that are not UTF-8.
    /// </param>
    /// <param name="options">The precondition and the durability.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public virtual Task<DeleteResult> DeleteAsync(
        string key,
        WriteOptions? options = null,
        CancellationToken cancellation = default
    ) => _kv.DeleteAsync(key, options, cancellation);

    /// <summary>Deletes all rows with a key prefix, in one transaction.</summary>
    /// <param name="prefix">The key prefix. An empty one throws: use <see cref="DeleteAllAsync"/> for that.</param>
    /// <param name="options">The durability. The node rejects a precondition.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public virtual Task<DeleteResult> DeletePrefixAsync(
        string prefix,
        WriteOptions? options = null,
        CancellationToken cancellation = default
    ) => _kv.DeletePrefixAsync(prefix, options, cancellation);

    /// <summary>Deletes every row of <c>kv</c>, in one transaction.</summary>
    /// <param name="options">The durability and the fences.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public virtual Task<DeleteResult> DeleteAllAsync(
        WriteOptions? options = null,
        CancellationToken cancellation = default
    ) => _kv.DeleteAllAsync(options, cancellation);

    /// <summary>Lists rows in key order, page by page, all at the revision of the first page.</summary>
    /// <param name="query">The rows to select.</param>
    /// <param name="options">The consistency of the read, and the revision to read at.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public virtual IAsyncEnumerable<Row> ListAsync(
        RangeQuery query,
        ReadOptions? options = null,
        CancellationToken cancellation = default
    ) => _kv.ListAsync(query, options, cancellation);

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
    ) => _kv.ListPageAsync(query, after, options, cancellation);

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
    ) => _kv.CountAsync(query, options, cancellation);

    /// <summary>Creates a feed of the cluster's changes, transaction by transaction.</summary>
    /// <param name="query">The changes to deliver, and where to start.</param>
    /// <returns>The feed, which connects when it is enumerated.</returns>
    /// <example>
    /// <code>
    /// var feed = client.Follow(new FeedQuery { Cursor = saved, Prefix = "config/", WithProgress = true });
    /// await foreach (var change in feed.WithCancellation(stopping))
    /// {
    ///     await ApplyAsync(change, feed.Cursor); // Store its text, which FeedCursor.Parse reads.
    /// }
    /// </code>
    /// </example>
    public virtual ChangeFeed Follow(FeedQuery query)
    {
        ArgumentNullException.ThrowIfNull(query);
        return new ChangeFeed(_dispatcher, query);
    }

    internal RaftClusterOptions Options => _dispatcher.Options;

    /// <summary>The application's logger factory; null if there is none, or if this client is a mock.</summary>
    internal Microsoft.Extensions.Logging.ILoggerFactory? LoggerFactory => _dispatcher?.Options.LoggerFactory;

    /// <summary>
    /// Returns the cluster's status from the first node that responds, trying the known leader first.
    /// </summary>
    /// <param name="cancellation">Cancels the call.</param>
    public virtual async Task<ClusterStatus> GetStatusAsync(CancellationToken cancellation = default)
    {
        var response = await _dispatcher.SendAsync(ClusterCall.View, cancellation);
        return ReadStatus(response);
    }

    /// <summary>Returns one node's view of the cluster, without retries.</summary>
    /// <param name="endpoint">The node.</param>
    /// <param name="patience">The timeout.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public async Task<ClusterStatus> GetNodeStatusAsync(
        Uri endpoint,
        TimeSpan patience,
        CancellationToken cancellation = default
    ) => ReadStatus(await SendOnceAsync(ClusterCall.View, endpoint, patience, cancellation));

    /// <summary>Returns whether one node is ready to serve, without retries.</summary>
    /// <param name="endpoint">The node.</param>
    /// <param name="patience">The timeout.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public async Task<NodeHealth> GetHealthAsync(
        Uri endpoint,
        TimeSpan patience,
        CancellationToken cancellation = default
    )
    {
        ArgumentNullException.ThrowIfNull(endpoint);
        var call = new Call(HttpMethod.Get, "/readyz?verbose") { Timeout = patience };
        var response = await _dispatcher.SendOnceAsync(call, endpoint, cancellation);
        return new NodeHealth(
            endpoint,
            response.Status is HttpStatusCode.OK,
            System.Text.Encoding.UTF8.GetString(response.Body)
        );
    }

    /// <inheritdoc/>
    public virtual void Dispose()
    {
        // A mock has no connections, and a view only borrows them.
        if (_dispatcher is { IsView: false })
        {
            _transport.Dispose();
        }

        GC.SuppressFinalize(this);
    }

    private static RaftClusterOptions Validated(RaftClusterOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        if (options.Endpoints.IsDefaultOrEmpty)
        {
            throw new ArgumentException("At least one endpoint is needed.", nameof(options));
        }

        foreach (var endpoint in options.Endpoints)
        {
            if (!endpoint.IsAbsoluteUri || endpoint.Scheme is not ("http" or "https"))
            {
                throw new ArgumentException(
                    $"An endpoint must be an http or https address: {endpoint}",
                    nameof(options)
                );
            }
        }

        if (options.ReadFrom is { } from && !Enum.IsDefined(from))
        {
            throw new ArgumentException($"ReadFrom must be Leader, Nearest or Listed, not {from}.", nameof(options));
        }

        // Validate the token up front: a line break in it would truncate requests.
        options = options with
        {
            Token = HeaderText.OrNone(options.Token, "The token"),
        };
        if (Timeouts.Of(options.SilenceTimeout) <= TimeSpan.Zero)
        {
            throw new ArgumentException("SilenceTimeout must be greater than zero.", nameof(options));
        }

        return options;
    }

    /// <summary>Parses a node's view of the cluster, and remembers its members for routing later calls.</summary>
    private ClusterStatus ReadStatus(Attempt.Responded response)
    {
        var status = ClusterCall.Read(response) ?? throw Requests.Malformed("a view of the cluster");
        _dispatcher.Selector.LearnStatus(response, status);
        return status;
    }
}
