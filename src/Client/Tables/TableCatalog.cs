using System.Net;
using System.Text.Json;

namespace RaftCluster.Client;

/// <summary>Creates, changes, lists and drops tables (<c>/v1/tables</c>).</summary>
/// <remarks>
/// <c>EnsureSchemaAsync</c> adds what a table lacks, and <c>ReplaceAsync</c> replaces its definition. Most programs
/// need no more. <c>DefineAsync</c>, <c>EnsureAsync</c> and <c>ApplyAsync</c> merge in the client: they read the
/// definition, add columns and sites, and write it back. They know no indexes, and never bring a dropped column back.
/// </remarks>
public partial class TableCatalog
{
    private const string Path = "/v1/tables";

    private readonly Dispatcher _dispatcher;
    private readonly Requests _requests;

    /// <summary>Creates an instance for mocking. A test double must override the members that the test calls.</summary>
    protected TableCatalog()
    {
        _dispatcher = null!;
        _requests = null!;
    }

    internal TableCatalog(Dispatcher dispatcher, Requests requests)
    {
        _dispatcher = dispatcher;
        _requests = requests;
    }

    /// <summary>
    /// Creates a table, or adds what its definition lacks. Call it when a service starts: instances of different
    /// versions may start in any order, and none removes a column, or narrows one, that another has added.
    /// </summary>
    /// <remarks>
    /// An existing table keeps what an operator may have set: its quorums, replicas, homes and sites. A quota or a
    /// default time to live is raised, but never lowered. <see cref="DefineResult.Defined.Kept"/> lists the
    /// settings that differ, and <see cref="ApplyAsync"/> overrides them. A definition that was read from
    /// the cluster, or one written with <see cref="Precondition.AtRevision"/>, replaces the existing one, as
    /// <see cref="ReplaceAsync(string, TableDefinition, WriteOptions?, CancellationToken)"/> does. For <c>kv</c>, only
    /// <see cref="TableDefinition.MaxRows"/> and <see cref="TableDefinition.MaxBytes"/> can be defined.
    /// </remarks>
    /// <param name="name">The table's name.</param>
    /// <param name="definition">Its columns and keys.</param>
    /// <param name="options">
    /// The precondition on the current definition. <see cref="Precondition.Absent"/> only creates the table.
    /// </param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <exception cref="RaftClusterException">
    /// <c>table-conflict</c>: existing rows would not fit, or a column was dropped. The message names the column.
    /// </exception>
    public virtual Task<DefineResult> DefineAsync(
        string name,
        TableDefinition definition,
        WriteOptions? options = null,
        CancellationToken cancellation = default
    )
    {
        ArgumentNullException.ThrowIfNull(definition);

        // Only a definition that was read from the cluster has a revision. Its caller has seen all settings, so one
        // that it leaves out is meant to go.
        return definition.Revision is null
            ? DefineAsync(name, Json(definition), options, cancellation)
            : ReplaceAsync(name, definition, options, cancellation);
    }

    /// <summary>Like the other overload, with the definition as raw JSON.</summary>
    /// <param name="name">The table's name.</param>
    /// <param name="definition">Its definition: JSON.</param>
    /// <param name="options">The precondition on the current definition.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public virtual Task<DefineResult> DefineAsync(
        string name,
        ReadOnlyMemory<byte> definition,
        WriteOptions? options = null,
        CancellationToken cancellation = default
    ) => MergeAsync(name, definition, options, onlyAdds: true, cancellation);

    /// <summary>
    /// Creates a table, or adds the columns, sites and quotas that it lacks. An existing table keeps its quorums and
    /// replicas, and a quota or a default time to live may be raised but never lowered. So the
    /// definition supplies initial values, which an operator may change. <see cref="DefineResult.Defined.Kept"/> lists
    /// those that differ.
    /// </summary>
    /// <param name="name">The table's name.</param>
    /// <param name="definition">Its columns and keys.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <exception cref="RaftClusterException"><c>table-conflict</c>: existing rows would not fit.</exception>
    public virtual Task<DefineResult> EnsureAsync(
        string name,
        TableDefinition definition,
        CancellationToken cancellation = default
    )
    {
        ArgumentNullException.ThrowIfNull(definition);
        return MergeAsync(name, Json(definition), options: null, onlyAdds: true, cancellation);
    }

    /// <summary>
    /// Creates a table, or adds the columns and sites that it lacks and applies the quotas and
    /// <see cref="TableDefinition.Leaderless"/> settings that the definition specifies, even if an operator has set
    /// others. <see cref="DefineResult.Defined.Kept"/> lists the settings that still differ.
    /// </summary>
    /// <remarks>
    /// The table keeps its homes, and also its quotas if it has columns that the definition lacks. If the definition
    /// specifies both quorums, the table is sloppy only if the definition says so.
    /// </remarks>
    /// <param name="name">The table's name.</param>
    /// <param name="definition">Its columns, keys and settings.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <exception cref="RaftClusterException"><c>table-conflict</c>: existing rows would not fit.</exception>
    public virtual Task<DefineResult> ApplyAsync(
        string name,
        TableDefinition definition,
        CancellationToken cancellation = default
    )
    {
        ArgumentNullException.ThrowIfNull(definition);
        return MergeAsync(name, Json(definition), options: null, onlyAdds: false, cancellation);
    }

    /// <summary>
    /// Creates a table, or replaces its definition exactly. It drops the columns that the definition lacks, or narrows
    /// columns, only with <see cref="Precondition.AtRevision"/>, and only if existing rows remain readable.
    /// </summary>
    /// <remarks>
    /// A definition without <see cref="TableDefinition.Sites"/> keeps a table shared. An empty list ends the sharing.
    /// So does a definition that was read from the cluster, has lost its sites, and is written with
    /// <see cref="Precondition.AtRevision"/>.
    /// </remarks>
    /// <param name="name">The table's name.</param>
    /// <param name="definition">Its columns and keys.</param>
    /// <param name="options">The precondition on the current definition.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <exception cref="RaftClusterException">
    /// <c>table-conflict</c>: existing rows would not fit the definition. The message names the column.
    /// </exception>
    public virtual Task<DefineResult> ReplaceAsync(
        string name,
        TableDefinition definition,
        WriteOptions? options = null,
        CancellationToken cancellation = default
    )
    {
        ArgumentNullException.ThrowIfNull(definition);
        return definition is { Revision: { } readAt, Sites: null } && options is { When.NamesRevision: true }
            ? ReplaceStatingSitesAsync(name, Json(definition), readAt, options, cancellation)
            : ReplaceAsync(name, Json(definition), options, cancellation);
    }

    /// <summary>Like the other overload, with the definition as raw JSON.</summary>
    /// <param name="name">The table's name.</param>
    /// <param name="definition">Its definition: JSON.</param>
    /// <param name="options">The precondition on the current definition.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public virtual Task<DefineResult> ReplaceAsync(
        string name,
        ReadOnlyMemory<byte> definition,
        WriteOptions? options = null,
        CancellationToken cancellation = default
    ) => ReplaceStatingSitesAsync(name, definition, readAt: null, options, cancellation);

    /// <summary>
    /// Replaces a definition. <paramref name="force"/> allows a change that normally only another site may make, for
    /// when that site is permanently lost.
    /// </summary>
    internal Task<DefineResult> ReplaceAsync(
        string name,
        TableDefinition definition,
        WriteOptions options,
        bool force,
        CancellationToken cancellation
    ) => ReplaceAsync(name, Json(definition), options, force ? "?force=true" : "", cancellation);

    private Task<DefineResult> ReplaceAsync(
        string name,
        ReadOnlyMemory<byte> definition,
        WriteOptions? options,
        string query,
        CancellationToken cancellation
    )
    {
        options = (options ?? WriteOptions.Default).AtLeastQuorum() with { ContentType = "application/json" };
        return ChangeAsync(
            _requests.Write(
                "table.define",
                HttpMethod.Put,
                $"{Path}/{KeyPath.Encode(name)}{query}",
                definition,
                options
            ),
            cancellation
        );
    }

    private async Task<DefineResult> ChangeAsync(Call call, CancellationToken cancellation)
    {
        var response = await _dispatcher.SendAsync(call, cancellation);
        // Replayed means that this is the stored response to an earlier attempt. The ETag is the definition's revision.
        var replayed = response.Headers.Replayed;
        return response.Status switch
        {
            HttpStatusCode.PreconditionFailed => new DefineResult.Refused(response.Headers.ETag)
            {
                Replayed = replayed,
            },
            HttpStatusCode.NotFound => throw new RaftClusterException(response.Failure, endpoint: null),
            // If the body can't be parsed, the exception still reports the write as applied.
            _ => Defined(Requests.Body(response, ClientJson.Default.DefinedBody, outcome: Outcome.Applied)),
        };

        DefineResult.Defined Defined(DefinedBody body) =>
            new(
                response.Headers.ETag ?? body.Revision,
                Created: response.Status is HttpStatusCode.Created && call.Name == "table.define"
            )
            {
                Replayed = replayed,
                Kept = body.Kept ?? [],
                Warnings = body.Warnings ?? (response.Headers.Warning is { } warning ? [warning] : []),
            };
    }

    /// <summary>Returns a table's definition, or null if the table does not exist.</summary>
    /// <param name="name">The table's name.</param>
    /// <param name="options">The consistency of the read.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public virtual Task<TableDefinition?> GetAsync(
        string name,
        ReadOptions? options = null,
        CancellationToken cancellation = default
    ) => ReadAsync(name, query: "", options, cancellation);

    /// <summary>Returns a table's definition as of a revision, or null if the table did not exist then.</summary>
    /// <param name="name">The table's name.</param>
    /// <param name="revision">A revision that the history still has.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public virtual Task<TableDefinition?> GetAtAsync(
        string name,
        long revision,
        CancellationToken cancellation = default
    ) => ReadAsync(name, FormattableString.Invariant($"?rev={revision}"), options: null, cancellation);

    private async Task<TableDefinition?> ReadAsync(
        string name,
        string query,
        ReadOptions? options,
        CancellationToken cancellation
    )
    {
        var response = await _dispatcher.SendAsync(
            _requests.Read("table.get", $"{Path}/{KeyPath.Encode(name)}{query}", options ?? ReadOptions.Default),
            cancellation
        );
        if (response.Status is HttpStatusCode.NotFound)
        {
            return null;
        }

        var definition = Requests.Body(response, ClientJson.Default.TableDefinition);
        return definition with
        {
            Name = definition.Name ?? name,
            Revision = definition.Revision ?? response.Headers.ETag,
        };
    }

    /// <summary>Lists all tables, including <c>kv</c>.</summary>
    /// <param name="options">The consistency of the read.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public virtual async Task<IReadOnlyList<TableDefinition>> ListAsync(
        ReadOptions? options = null,
        CancellationToken cancellation = default
    )
    {
        var response = await _dispatcher.SendAsync(
            _requests.Read("table.list", Path, options ?? ReadOptions.Default),
            cancellation
        );
        return Requests.Body(response, ClientJson.Default.TablesBody).Items
            ?? throw Requests.Malformed("a list of tables");
    }

    /// <summary>Returns the last revision up to a time, for <see cref="ReadOptions.Revision"/>.</summary>
    /// <param name="time">The time, by the leader's clock.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <exception cref="RaftClusterException">The history does not reach back so far (<c>compacted</c>).</exception>
    public virtual async Task<long> GetRevisionAtAsync(DateTimeOffset time, CancellationToken cancellation = default)
    {
        var response = await _dispatcher.SendAsync(
            _requests.Read(
                "table.list",
                $"{Path}?at={time.UtcDateTime.ToString("O", System.Globalization.CultureInfo.InvariantCulture)}",
                new ReadOptions { Consistency = Consistency.Linearizable }
            ),
            cancellation
        );
        return Requests.Body(response, ClientJson.Default.TablesBody).Revision
            ?? throw Requests.Malformed("a list of tables");
    }

    /// <summary>Returns the state of each replica of a table without a leader.</summary>
    /// <param name="name">The table's name.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <exception cref="RaftClusterException">There is no such table, or it has a leader.</exception>
    public async Task<TableCopies> GetCopiesAsync(string name, CancellationToken cancellation = default)
    {
        var response = await _dispatcher.SendAsync(
            _requests.Read("table.copies", $"{Path}/{KeyPath.Encode(name)}/copies", ReadOptions.Default),
            cancellation
        );
        return response.Status is HttpStatusCode.NotFound
            ? throw new RaftClusterException(response.Failure, endpoint: null)
            : Requests.Body(response, ClientJson.Default.TableCopies);
    }

    /// <summary>
    /// Compares one node's replica of a table without a leader with the others, and repairs the differences.
    /// </summary>
    /// <param name="name">The table's name.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <exception cref="RaftClusterException">There is no such table, or it has a leader.</exception>
    public Task<ComparedCopies> CompareAsync(string name, CancellationToken cancellation = default) =>
        CompareAsync(name, query: "", cancellation);

    /// <summary>
    /// Synchronizes the reachable replicas and declares them complete. Use this when a table serves no reads because a
    /// majority of its disks were lost. Writes that only those disks had are gone.
    /// </summary>
    /// <inheritdoc cref="CompareAsync(string, CancellationToken)"/>
    public Task<ComparedCopies> AcceptLossAsync(string name, CancellationToken cancellation = default) =>
        CompareAsync(name, "?accept-loss=true", cancellation);

    private async Task<ComparedCopies> CompareAsync(string name, string query, CancellationToken cancellation)
    {
        var response = await _dispatcher.SendAsync(
            _requests.Write(
                "table.compare",
                HttpMethod.Post,
                $"{Path}/{KeyPath.Encode(name)}/copies{query}",
                body: default,
                new WriteOptions { Idempotency = Idempotency.None }
            ),
            cancellation
        );
        return response.Status is HttpStatusCode.NotFound
            ? throw new RaftClusterException(response.Failure, endpoint: null)
            : Requests.Body(response, ClientJson.Default.ComparedCopies);
    }

    /// <summary>Drops a table with all its rows, in one transaction.</summary>
    /// <param name="name">The table's name.</param>
    /// <param name="options">The precondition on the current definition.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public virtual async Task<DeleteResult> DropAsync(
        string name,
        WriteOptions? options = null,
        CancellationToken cancellation = default
    )
    {
        var response = await _dispatcher.SendAsync(
            _requests.Write(
                "table.drop",
                HttpMethod.Delete,
                $"{Path}/{KeyPath.Encode(name)}",
                body: default,
                (options ?? WriteOptions.Default).AtLeastQuorum()
            ),
            cancellation
        );
        var replayed = response.Headers.Replayed;
        if (response.Status is HttpStatusCode.NotFound)
        {
            return new DeleteResult.NotFound { Replayed = replayed };
        }

        if (response.Status is HttpStatusCode.PreconditionFailed)
        {
            return new DeleteResult.Refused(response.Headers.ETag) { Replayed = replayed };
        }

        var body = Requests.Body(response, ClientJson.Default.DeleteBody, outcome: Outcome.Applied);
        return new DeleteResult.Deleted(body.Revision, body.Count) { Replayed = replayed };
    }

    /// <summary>
    /// Serializes a definition without the status that a node reports. The default key source is omitted, which kv
    /// requires.
    /// </summary>
    private static byte[] Json(TableDefinition definition) =>
        JsonSerializer.SerializeToUtf8Bytes(
            definition with
            {
                Name = null,
                Revision = null,
                Rows = null,
                Ensured = null,
                Bytes = null,
                Key = definition.Key is KeySource.Given ? null : definition.Key,
            },
            ClientJson.Default.TableDefinition
        );
}
