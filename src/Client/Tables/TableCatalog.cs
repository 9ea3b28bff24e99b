using System.Net;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace RaftCluster.Client;

/// <summary>The tables of the cluster: <c>/v1/tables</c>.</summary>
public partial class TableCatalog
{
    private const string Path = "/v1/tables";

    /// <summary>So many others may define the table meanwhile.</summary>
    private const int MostTries = 20;

    private readonly Dispatcher _dispatcher;
    private readonly Requests _requests;

    /// <summary>For a substitute in tests, which overrides what they call.</summary>
    protected TableCatalog() => (_dispatcher, _requests) = (null!, null!);

    internal TableCatalog(Dispatcher dispatcher, Requests requests) => (_dispatcher, _requests) = (dispatcher, requests);

    /// <summary>
    /// Makes a table, or adds to its definition what it lacks of this one. A service calls it at its start: instances of several versions may
    /// start in any order, and none takes away a column, or what a column may hold, that another has added.
    /// </summary>
    /// <remarks>
    /// The quotas and the terms of <see cref="TableDefinition.Leaderless"/> that the definition states are applied.
    /// A table that is there keeps the others, its homes and its sites: <see cref="DefineResult.Defined.Kept"/> names
    /// them. <see cref="EnsureAsync"/> never overrules an operator's setting.
    /// A definition that was read from the cluster, and one that is written on <see cref="Precondition.AtRevision"/>,
    /// take the place of the one that is there, as by <see cref="ReplaceAsync(string, TableDefinition, WriteOptions?, CancellationToken)"/>. Of <c>kv</c>
    /// <see cref="TableDefinition.MaxRows"/> and <see cref="TableDefinition.MaxBytes"/> can be defined, and nothing else.
    /// </remarks>
    /// <param name="name">The table's name.</param>
    /// <param name="definition">Its columns and keys.</param>
    /// <param name="options">On which condition on the definition: <see cref="Precondition.Absent"/> only makes it.</param>
    /// <param name="cancellation">Gives up.</param>
    /// <exception cref="RaftClusterException"><c>table-conflict</c>: rows that are there would not fit; the column is named.</exception>
    /// <example>
    /// <code>
    /// await client.Tables.DefineAsync("users", new TableDefinition
    /// {
    ///     Columns =
    ///     [
    ///         new Column("name", ColumnType.Text),
    ///         new Column("email", ColumnType.Text).OrNull(),
    ///         new Column("logins", ColumnType.Number).WithDefault("0"),
    ///         new Column("since", ColumnType.Text).WithDefault("\"now\""),
    ///     ],
    /// });
    /// </code>
    /// </example>
    public virtual Task<DefineResult> DefineAsync(
        string name, TableDefinition definition, WriteOptions? options = null, CancellationToken cancellation = default)
    {
        ArgumentNullException.ThrowIfNull(definition);
        return definition.Revision is null
            ? DefineAsync(name, Json(definition), options, cancellation)
            : ReplaceAsync(name, definition, options, cancellation);
    }

    /// <summary>As the other, with the definition as the node reads it.</summary>
    /// <param name="name">The table's name.</param>
    /// <param name="definition">Its definition: JSON.</param>
    /// <param name="options">On which condition on the definition.</param>
    /// <param name="cancellation">Gives up.</param>
    public virtual Task<DefineResult> DefineAsync(
        string name, ReadOnlyMemory<byte> definition, WriteOptions? options = null, CancellationToken cancellation = default) =>
        MergeAsync(name, definition, options, onlyAdds: false, cancellation);

    /// <summary>
    /// Makes a table, or adds the columns, sites and quotas that it lacks. A table that is there keeps all of
    /// <see cref="TableDefinition.Leaderless"/>, and a quota may rise but never falls. So the definition has the first
    /// values, and an operator may change them. <see cref="DefineResult.Defined.Kept"/> names those that differ.
    /// </summary>
    /// <param name="name">The table's name.</param>
    /// <param name="definition">Its columns and keys.</param>
    /// <param name="cancellation">Gives up.</param>
    /// <exception cref="RaftClusterException"><c>table-conflict</c>: rows that are there would not fit.</exception>
    public virtual Task<DefineResult> EnsureAsync(
        string name, TableDefinition definition, CancellationToken cancellation = default)
    {
        ArgumentNullException.ThrowIfNull(definition);
        return MergeAsync(name, Json(definition), options: null, onlyAdds: true, cancellation);
    }

    /// <summary>
    /// Makes a table, or defines it anew as stated: columns that the definition lacks go, with their values, whoever added them. Rows that are
    /// there stay readable, or the change is refused.
    /// </summary>
    /// <param name="name">The table's name.</param>
    /// <param name="definition">Its columns and keys.</param>
    /// <param name="options">On which condition on the definition.</param>
    /// <param name="cancellation">Gives up.</param>
    /// <exception cref="RaftClusterException"><c>table-conflict</c>: rows that are there would not fit; the column is named.</exception>
    public virtual Task<DefineResult> ReplaceAsync(
        string name, TableDefinition definition, WriteOptions? options = null, CancellationToken cancellation = default)
    {
        ArgumentNullException.ThrowIfNull(definition);
        return ReplaceAsync(name, Json(definition), options, cancellation);
    }

    /// <summary>As the other, with the definition as the node reads it.</summary>
    /// <param name="name">The table's name.</param>
    /// <param name="definition">Its definition: JSON.</param>
    /// <param name="options">On which condition on the definition.</param>
    /// <param name="cancellation">Gives up.</param>
    public virtual Task<DefineResult> ReplaceAsync(
        string name, ReadOnlyMemory<byte> definition, WriteOptions? options = null, CancellationToken cancellation = default) =>
        ReplaceAsync(name, definition, options, "", cancellation);

    /// <summary>As the others; with <paramref name="force"/> rows are taken from a cluster that is lost.</summary>
    internal Task<DefineResult> ReplaceAsync(string name, TableDefinition definition, WriteOptions options, bool force, CancellationToken cancellation) =>
        ReplaceAsync(name, Json(definition), options, force ? "?force=true" : "", cancellation);

    private async Task<DefineResult> ReplaceAsync(
        string name, ReadOnlyMemory<byte> definition, WriteOptions? options, string query, CancellationToken cancellation)
    {
        options = (options ?? WriteOptions.Default) with { ContentType = "application/json" };
        var answer = await _dispatcher.SendAsync(
            _requests.Write("table.define", HttpMethod.Put, $"{Path}/{KeyPath.Encode(name)}{query}", definition, options), cancellation);
        var replayed = answer.Headers.Replayed;
        return answer.Status switch
        {
            HttpStatusCode.PreconditionFailed => new DefineResult.Refused(answer.Headers.ETag) { Replayed = replayed },
            HttpStatusCode.NotFound => throw new RaftClusterException(answer.Failure, endpoint: null),
            _ => Defined(Requests.Body(answer, ClientJson.Default.DefinedBody, Outcome.Applied)),
        };

        DefineResult.Defined Defined(DefinedBody body) =>
            new(answer.Headers.ETag ?? body.Revision, Created: answer.Status is HttpStatusCode.Created)
            {
                Replayed = replayed,
                Kept = body.Kept ?? [],
                Warnings = body.Warnings ?? [],
            };
    }

    /// <summary>A table's definition; null when there is no such table.</summary>
    /// <param name="name">The table's name.</param>
    /// <param name="options">How fresh.</param>
    /// <param name="cancellation">Gives up.</param>
    public virtual async Task<TableDefinition?> GetAsync(
        string name, ReadOptions? options = null, CancellationToken cancellation = default)
    {
        var answer = await _dispatcher.SendAsync(
            _requests.Read("table.get", $"{Path}/{KeyPath.Encode(name)}", options ?? ReadOptions.Default), cancellation);
        if (answer.Status is HttpStatusCode.NotFound)
        {
            return null;
        }

        var definition = Requests.Body(answer, ClientJson.Default.TableDefinition);
        return definition with { Name = definition.Name ?? name, Revision = definition.Revision ?? answer.Headers.ETag };
    }

    /// <summary>All tables, <c>kv</c> among them.</summary>
    /// <param name="options">How fresh.</param>
    /// <param name="cancellation">Gives up.</param>
    public virtual async Task<IReadOnlyList<TableDefinition>> ListAsync(
        ReadOptions? options = null, CancellationToken cancellation = default)
    {
        var answer = await _dispatcher.SendAsync(_requests.Read("table.list", Path, options ?? ReadOptions.Default), cancellation);
        return Requests.Body(answer, ClientJson.Default.TablesBody).Items ?? throw Requests.Malformed("a list of tables");
    }

    /// <summary>What each node has of a table without a leader.</summary>
    /// <param name="name">The table's name.</param>
    /// <param name="cancellation">Gives up.</param>
    /// <exception cref="RaftClusterException">There is no such table, or it has a leader.</exception>
    public async Task<TableCopies> GetCopiesAsync(string name, CancellationToken cancellation = default)
    {
        var answer = await _dispatcher.SendAsync(
            _requests.Read("table.copies", $"{Path}/{KeyPath.Encode(name)}/copies", ReadOptions.Default), cancellation);
        return answer.Status is HttpStatusCode.NotFound
            ? throw new RaftClusterException(answer.Failure, endpoint: null)
            : Requests.Body(answer, ClientJson.Default.TableCopies);
    }

    /// <summary>Compares one node's copy of a table without a leader with the others, and has each get what it lacks.</summary>
    /// <param name="name">The table's name.</param>
    /// <param name="cancellation">Gives up.</param>
    /// <exception cref="RaftClusterException">There is no such table, or it has a leader.</exception>
    public Task<ComparedCopies> CompareAsync(string name, CancellationToken cancellation = default) => CompareAsync(name, "", cancellation);

    /// <summary>
    /// Makes the copies that answer equal, and declares them complete. This is for a table that answers no reads because a majority of its
    /// disks were lost: writes that only those had are gone.
    /// </summary>
    /// <inheritdoc cref="CompareAsync(string, CancellationToken)"/>
    public Task<ComparedCopies> AcceptLossAsync(string name, CancellationToken cancellation = default) => CompareAsync(name, "?accept-loss=true", cancellation);

    private async Task<ComparedCopies> CompareAsync(string name, string query, CancellationToken cancellation)
    {
        var answer = await _dispatcher.SendAsync(
            _requests.Write("table.compare", HttpMethod.Post, $"{Path}/{KeyPath.Encode(name)}/copies{query}", default, new WriteOptions { Idempotency = Idempotency.None }), cancellation);
        return answer.Status is HttpStatusCode.NotFound
            ? throw new RaftClusterException(answer.Failure, endpoint: null)
            : Requests.Body(answer, ClientJson.Default.ComparedCopies);
    }

    /// <summary>Drops a table with all its rows, in one transaction.</summary>
    /// <param name="name">The table's name.</param>
    /// <param name="options">On which condition on the definition.</param>
    /// <param name="cancellation">Gives up.</param>
    public virtual async Task<DeleteResult> DropAsync(
        string name, WriteOptions? options = null, CancellationToken cancellation = default)
    {
        var answer = await _dispatcher.SendAsync(
            _requests.Write("table.drop", HttpMethod.Delete, $"{Path}/{KeyPath.Encode(name)}", default, options ?? WriteOptions.Default),
            cancellation);
        var replayed = answer.Headers.Replayed;
        if (answer.Status is HttpStatusCode.NotFound)
        {
            return new DeleteResult.NotFound { Replayed = replayed };
        }

        if (answer.Status is HttpStatusCode.PreconditionFailed)
        {
            return new DeleteResult.Refused(answer.Headers.ETag) { Replayed = replayed };
        }

        var body = Requests.Body(answer, ClientJson.Default.DeleteBody, Outcome.Applied);
        return new DeleteResult.Deleted(body.Revision, body.Count) { Replayed = replayed };
    }

    /// <summary>Reads the definition, and writes it with what is missing if it is still what was read; otherwise once more.</summary>
    private async Task<DefineResult> MergeAsync(
        string name, ReadOnlyMemory<byte> definition, WriteOptions? options, bool onlyAdds, CancellationToken cancellation)
    {
        options ??= WriteOptions.Default;
        var merges = options.When == Precondition.None || options.When == Precondition.Exists;
        if (!merges || DefinitionMerge.Read(definition.Span) is not { } wanted)
        {
            return await ReplaceAsync(name, definition, options, cancellation);
        }

        var read = new ReadOptions { Consistency = Consistency.Linearizable, Patience = options.Patience };
        // What is written depends on what is there, so no key of the caller's stands for it. Doing it again is safe without one.
        var unchanged = options.Idempotency.IsGiven ? options with { Idempotency = Idempotency.Automatic } : options;
        for (var tries = 1; ; tries++)
        {
            var answer = await _dispatcher.SendAsync(_requests.Read("table.get", $"{Path}/{KeyPath.Encode(name)}", read), cancellation);
            var isThere = answer.Status is not HttpStatusCode.NotFound;
            if (!isThere && options.When == Precondition.Exists)
            {
                return new DefineResult.Refused(CurrentRevision: null);
            }

            var found = isThere
                ? JsonNode.Parse(answer.Body) as JsonObject ?? throw Requests.Malformed("a table's definition")
                : null;
            // kv has no ETag, and no revision before its first quota.
            var revision = answer.Headers.ETag ?? (long?)found?["revision"];
            var missing = found is null ? wanted : DefinitionMerge.Of(found, wanted, onlyAdds);
            var kept = DefinitionMerge.Kept(missing ?? found!, wanted);
            if (missing is null)
            {
                return new DefineResult.Defined(revision ?? 0, Created: false) { Kept = kept };
            }

            unchanged = unchanged with
            {
                When = isThere && revision is { } at ? Precondition.AtRevision(at) : Precondition.Absent,
            };
            var result = await ReplaceAsync(name, Encoding.UTF8.GetBytes(missing.ToJsonString()), unchanged, cancellation);
            if (result is DefineResult.Defined defined)
            {
                return defined with { Kept = [.. kept.Union(defined.Kept)] };
            }

            if (tries == MostTries)
            {
                return result;
            }
        }
    }

    /// <summary>What a node says of a table beside its definition is no part of one; given keys are what it takes unsaid, and for kv must be.</summary>
    private static byte[] Json(TableDefinition definition) => JsonSerializer.SerializeToUtf8Bytes(
        definition with { Name = null, Revision = null, Rows = null, Bytes = null, Key = definition.Key is KeySource.Given ? null : definition.Key },
        ClientJson.Default.TableDefinition);
}
