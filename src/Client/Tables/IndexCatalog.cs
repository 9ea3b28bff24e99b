using System.Net;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using RaftCluster.Shared;

namespace RaftCluster.Client;

/// <summary>Creates, lists and drops the indexes of one table. <see cref="RangeQuery.Index"/> reads by one.</summary>
public class IndexCatalog
{
    private static readonly TimeSpan _firstPause = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan _maxPause = TimeSpan.FromMilliseconds(500);
    private static readonly ReadOptions _current = new() { Consistency = Consistency.Linearizable };

    private readonly string _path;
    private readonly Dispatcher _dispatcher;
    private readonly Requests _requests;

    /// <summary>Creates an instance for mocking. A test double must override the members that the test calls.</summary>
    protected IndexCatalog()
        : this("t", null!, null!) { }

    internal IndexCatalog(string table, Dispatcher dispatcher, Requests requests)
    {
        _path = $"/v1/tables/{KeyPath.Encode(table)}/indexes";
        _dispatcher = dispatcher;
        _requests = requests;
    }

    /// <summary>Creates a missing index, and waits until it is ready. Call it when a service starts.</summary>
    /// <param name="name">The index's name.</param>
    /// <param name="definition">Its columns.</param>
    /// <param name="cancellation">Ends the wait, but not the build.</param>
    /// <exception cref="RaftClusterException">The index has another definition, or its build has failed.</exception>
    public virtual async Task<IndexInfo> EnsureAsync(
        string name,
        IndexDefinition definition,
        CancellationToken cancellation = default
    )
    {
        using var scope = CallScope.Begin();
        ArgumentNullException.ThrowIfNull(definition);

        // Only an administrator may create an index, so a service without that role must find it first.
        var index = await GetAsync(name, _current, cancellation);
        if (
            index is null or { State: IndexState.Failed }
            || index.Unique != definition.Unique
            || !index.Columns.SequenceEqual(definition.Columns)
        )
        {
            index = await CreateAsync(name, definition, cancellation);
        }

        return index.State is IndexState.Ready ? index : await WaitUntilReadyAsync(name, progress: null, cancellation);
    }

    /// <summary>Creates an index, or builds a failed one again, and does not wait for the build.</summary>
    /// <param name="name">The index's name.</param>
    /// <param name="definition">Its columns.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <exception cref="RaftClusterException">An index of this name has another definition.</exception>
    public virtual async Task<IndexInfo> CreateAsync(
        string name,
        IndexDefinition definition,
        CancellationToken cancellation = default
    )
    {
        ArgumentNullException.ThrowIfNull(definition);
        var json = JsonSerializer.SerializeToUtf8Bytes(definition, ClientJson.Default.IndexDefinition);
        var options = new WriteOptions { ContentType = "application/json" };
        var call = _requests.Write("index.create", HttpMethod.Put, PathOf(name), json, options);
        return Body(await _dispatcher.SendAsync(call, cancellation), ClientJson.Default.IndexInfo, Outcome.Applied);
    }

    /// <summary>Waits for the build of an index, however long it takes.</summary>
    /// <param name="name">The index's name.</param>
    /// <param name="progress">Gets each state that is read, including the last.</param>
    /// <param name="cancellation">Ends the wait, but not the build.</param>
    /// <exception cref="RaftClusterException">There is no such index, or its build has failed.</exception>
    public virtual async Task<IndexInfo> WaitUntilReadyAsync(
        string name,
        Action<IndexInfo>? progress = null,
        CancellationToken cancellation = default
    )
    {
        using var scope = CallScope.Begin();
        for (var pauses = 0; ; pauses++)
        {
            var index = Body(await ReadAsync(name, _current, cancellation), ClientJson.Default.IndexInfo);
            _ = CallScope.Outside(() =>
            {
                progress?.Invoke(index);
                return index;
            });
            if (index.State is IndexState.Ready)
            {
                return index;
            }

            if (index.State is IndexState.Failed)
            {
                var keys = index.Duplicates is [var one, var other, ..] ? $" (the rows '{one}' and '{other}')" : "";
                var message = $"The index '{name}' has failed: {index.Error}{keys}.";
                throw new RaftClusterException(message, Outcome.NotApplied, endpoint: null, inner: null);
            }

            var pause = Backoff.Of(pauses, _firstPause, _maxPause, _dispatcher.Options.Jitter.NextDouble());
            await BlockingCalls.DelayAsync(pause, _dispatcher.Time, cancellation);
        }
    }

    /// <summary>Returns an index, or null if the table has none of this name.</summary>
    /// <param name="name">The index's name.</param>
    /// <param name="options">The consistency of the read.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public virtual async Task<IndexInfo?> GetAsync(
        string name,
        ReadOptions? options = null,
        CancellationToken cancellation = default
    )
    {
        var response = await ReadAsync(name, options ?? ReadOptions.Default, cancellation);
        return IsAbsent(response) ? null : Body(response, ClientJson.Default.IndexInfo);
    }

    /// <summary>Lists the table's indexes.</summary>
    /// <param name="options">The consistency of the read, or an earlier revision.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public virtual async Task<IReadOnlyList<IndexInfo>> ListAsync(
        ReadOptions? options = null,
        CancellationToken cancellation = default
    )
    {
        var query = options?.Revision is { } revision ? FormattableString.Invariant($"?rev={revision}") : "";
        var call = _requests.Read("index.list", _path + query, options ?? ReadOptions.Default);
        return Body(await _dispatcher.SendAsync(call, cancellation), ClientJson.Default.IndexesBody).Items
            ?? throw Requests.Malformed("a list of indexes");
    }

    /// <summary>Compares an index with all rows of the table, on the node that responds.</summary>
    /// <param name="name">The index's name.</param>
    /// <param name="options">The consistency of the read. A large table needs a longer timeout.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public virtual async Task<IndexVerification> VerifyAsync(
        string name,
        ReadOptions? options = null,
        CancellationToken cancellation = default
    )
    {
        // A verification may be slow. A call without the Raft-Wait header gives its node the whole timeout, and no
        // second copy of it is sent meanwhile.
        var call = _requests.Read("index.verify", $"{PathOf(name)}/verify", options ?? ReadOptions.Default) with
        {
            Method = HttpMethod.Post,
            SendsWaitHeader = false,
        };
        return Body(await _dispatcher.SendAsync(call, cancellation), ClientJson.Default.IndexVerification);
    }

    /// <summary>Returns about 1,000 keys of the rows that fail a unique index, grouped by equal values.</summary>
    /// <inheritdoc cref="VerifyAsync"/>
    public virtual async Task<IReadOnlyList<IReadOnlyList<string>>> FindDuplicatesAsync(
        string name,
        ReadOptions? options = null,
        CancellationToken cancellation = default
    )
    {
        var call = _requests.Read("index.duplicates", $"{PathOf(name)}?duplicates=true", options ?? _current);
        var response = await _dispatcher.SendAsync(call with { SendsWaitHeader = false }, cancellation);
        return Body(response, ClientJson.Default.DuplicatesBody).DuplicateGroups
            ?? throw Requests.Malformed("a list of duplicates");
    }

    /// <summary>Drops an index, and returns whether it existed. The rows stay.</summary>
    /// <param name="name">The index's name.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public virtual async Task<bool> DropAsync(string name, CancellationToken cancellation = default)
    {
        var call = _requests.Write("index.drop", HttpMethod.Delete, PathOf(name), body: default, WriteOptions.Default);
        var response = await _dispatcher.SendAsync(call, cancellation);
        return !IsAbsent(response) && Found(response).Status is HttpStatusCode.OK;
    }

    private Task<Attempt.Responded> ReadAsync(string name, ReadOptions options, CancellationToken cancellation) =>
        _dispatcher.SendAsync(_requests.Read("index.get", PathOf(name), options), cancellation);

    private string PathOf(string name) => $"{_path}/{KeyPath.Encode(name)}";

    private static bool IsAbsent(Attempt.Responded response) => response.Problem?.Code is "no-such-index";

    private static Attempt.Responded Found(Attempt.Responded response) =>
        response.Status is HttpStatusCode.NotFound
            ? throw new RaftClusterException(response.Failure with { Outcome = Outcome.NotApplied }, endpoint: null)
            : response;

    private static T Body<T>(Attempt.Responded response, JsonTypeInfo<T> type, Outcome outcome = Outcome.Unspecified) =>
        Requests.Body(Found(response), type, outcome);
}
