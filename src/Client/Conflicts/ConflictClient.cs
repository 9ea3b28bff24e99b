using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Net;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace RaftCluster.Client;

/// <summary>
/// Lists and resolves conflicts (<c>/v1/conflicts</c>). A conflict is a row with several versions that were written
/// concurrently. Only shared tables and tables without a leader can have them.
/// </summary>
public sealed class ConflictClient
{
    private const int MaxRows = 1000;

    private readonly Dispatcher _dispatcher;
    private readonly Requests _requests;

    internal ConflictClient(Dispatcher dispatcher, Requests requests)
    {
        _dispatcher = dispatcher;
        _requests = requests;
    }

    /// <summary>Lists the rows of a table that have concurrent or losing versions, in key order.</summary>
    /// <param name="table">The table's name.</param>
    /// <param name="start">The key to start at; empty starts at the first row.</param>
    /// <param name="limit">The maximum number of rows; null for no limit.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <exception cref="RaftClusterException">
    /// The table does not exist, or is an ordinary table, which can't have conflicts.
    /// </exception>
    public IAsyncEnumerable<RowConflict> ListAsync(
        string table,
        string start = "",
        int? limit = null,
        CancellationToken cancellation = default
    ) => ListWithPrefixAsync(table, "", start, limit, cancellation);

    /// <summary>
    /// Lists the conflicts whose keys have a prefix. A token that is limited to a prefix must use this method.
    /// </summary>
    /// <param name="table">The table's name.</param>
    /// <param name="prefix">The key prefix.</param>
    /// <param name="start">The key to start at; empty starts at the first row.</param>
    /// <param name="limit">The maximum number of rows; null for no limit.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <exception cref="RaftClusterException">
    /// The table does not exist, or is an ordinary table, which can't have conflicts.
    /// </exception>
    public async IAsyncEnumerable<RowConflict> ListWithPrefixAsync(
        string table,
        string prefix,
        string start = "",
        int? limit = null,
        [EnumeratorCancellation] CancellationToken cancellation = default
    )
    {
        ArgumentNullException.ThrowIfNull(table);
        ArgumentNullException.ThrowIfNull(prefix);
        var left = limit ?? int.MaxValue;
        var owner = _dispatcher.GetOwner();
        for (var next = start; next is not null && left > 0; )
        {
            var target =
                $"/v1/conflicts?table={Uri.EscapeDataString(table)}"
                + (prefix.Length == 0 ? "" : $"&prefix={Uri.EscapeDataString(prefix)}")
                + (next.Length == 0 ? "" : $"&start={Uri.EscapeDataString(next)}")
                + (left < MaxRows ? string.Create(CultureInfo.InvariantCulture, $"&limit={left}") : "");
            var response = await _dispatcher.SendAsync(
                _requests.Read("conflict.list", target, ReadOptions.Default) with
                {
                    Owner = owner,
                },
                cancellation
            );

            // The dispatcher returns a 404 instead of throwing. Here it means that the table does not exist.
            var page =
                response.Status is HttpStatusCode.NotFound
                    ? throw new RaftClusterException(response.Failure, endpoint: null)
                    : Requests.Body(response, ClientJson.Default.ConflictsBody);
            foreach (var found in page.Items ?? throw Requests.Malformed("a list of conflicts"))
            {
                yield return found;
                left--;
            }

            next = page.Next;
        }
    }

    /// <summary>
    /// Reads a row with all its concurrent versions, and the context needed to replace them. Returns null if the row
    /// does not exist.
    /// </summary>
    /// <param name="table">The table's name.</param>
    /// <param name="key">The row's key.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public async Task<RowConflict?> GetAsync(string table, string key, CancellationToken cancellation = default)
    {
        var response = await _dispatcher.SendAsync(
            _requests.Read("conflict.get", $"{PathOf(table, key)}?conflicts=true", ReadOptions.Default),
            cancellation
        );
        if (response.Status is HttpStatusCode.NotFound)
        {
            return response.Problem is { Code: "table-absent" }
                ? throw new RaftClusterException(response.Failure, endpoint: null)
                : null;
        }

        var body = Requests.Body(response, ClientJson.Default.VersionsBody);
        return new RowConflict(
            key,
            body.Context ?? throw Requests.Malformed("a context"),
            body.Versions ?? throw Requests.Malformed("versions")
        );
    }

    /// <summary>
    /// Replaces exactly the versions that were read with a new value. A version written since then remains, as a new
    /// conflict.
    /// </summary>
    /// <remarks>
    /// The row keeps the expiry of the version whose value it takes, or else the latest expiry of all versions.
    /// </remarks>
    /// <param name="table">The table's name.</param>
    /// <param name="read">The row with its versions.</param>
    /// <param name="value">The new value as JSON; null deletes the row.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public async Task ResolveAsync(
        string table,
        RowConflict read,
        ReadOnlyMemory<byte>? value,
        CancellationToken cancellation = default
    )
    {
        using var scope = CallScope.Begin();
        ArgumentNullException.ThrowIfNull(read);
        var write = WriteOptions.Default with { ContentType = value is null ? null : "application/json" };
        var target = PathOf(table, read.Key);
        target += value is { } row ? await ExpiryQueryAsync(table, read.Key, row, cancellation) : "";
        var call = _requests.Write(
            "conflict.resolve",
            value is null ? HttpMethod.Delete : HttpMethod.Put,
            target,
            value ?? default,
            write
        );
        // A last-write-wins table has no context to send.
        call =
            read.Context.Length == 0 ? call : call with { Headers = [.. call.Headers, ("Raft-Resolve", read.Context)] };
        var response = await _dispatcher.SendAsync(call, cancellation);

        // For a delete, a 404 is no error: the row is gone already.
        if (response.Status is HttpStatusCode.NotFound && value is not null)
        {
            throw new RaftClusterException(response.Failure with { Outcome = Outcome.NotApplied }, endpoint: null);
        }
    }

    /// <summary>Merges all concurrent versions of a row into one, with .NET's web defaults for JSON.</summary>
    /// <typeparam name="T">The row type.</typeparam>
    /// <param name="table">The table's name.</param>
    /// <param name="key">The row's key.</param>
    /// <param name="merge">Merges the versions, given newest first, into one value. Deletions are not included.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <returns>Whether there was anything to resolve.</returns>
    /// <remarks>Columns that the type lacks come from the version that was taken, or else from the newest.</remarks>
    /// <exception cref="InvalidOperationException">
    /// A changed list element would lose a field that its type lacks.
    /// </exception>
    /// <example>
    /// <code>
    /// await foreach (var conflict in client.Conflicts.ListAsync("carts"))
    /// {
    ///     await client.Conflicts.ResolveAsync&lt;Cart&gt;(
    ///         "carts", conflict.Key,
    ///         carts => new Cart([.. carts.SelectMany(cart => cart.Items).Distinct()]));
    /// }
    /// </code>
    /// </example>
    [RequiresUnreferencedCode(WebJson.UsesReflection)]
    [RequiresDynamicCode(WebJson.UsesReflection)]
    public Task<bool> ResolveAsync<T>(
        string table,
        string key,
        Func<IReadOnlyList<T>, T> merge,
        CancellationToken cancellation = default
    ) => ResolveAsync(table, key, WebJson.RowTypeOf<T>(), merge, cancellation);

    /// <summary>Merges all concurrent versions of a row into one.</summary>
    /// <typeparam name="T">The row type.</typeparam>
    /// <param name="table">The table's name.</param>
    /// <param name="key">The row's key.</param>
    /// <param name="type">
    /// The JSON metadata for the type, from a <see cref="System.Text.Json.Serialization.JsonSerializerContext"/>.
    /// </param>
    /// <param name="merge">Merges the versions, given newest first, into one value. Deletions are not included.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <returns>Whether there was anything to resolve.</returns>
    /// <remarks>Columns that the type lacks come from the version that was taken, or else from the newest.</remarks>
    /// <exception cref="InvalidOperationException">
    /// A changed list element would lose a field that its type lacks.
    /// </exception>
    public async Task<bool> ResolveAsync<T>(
        string table,
        string key,
        JsonTypeInfo<T> type,
        Func<IReadOnlyList<T>, T> merge,
        CancellationToken cancellation = default
    )
    {
        using var scope = CallScope.Begin();
        var mapper = new RowMapper<T>(type);
        ArgumentNullException.ThrowIfNull(merge);
        if (await GetAsync(table, key, cancellation) is not { IsOpen: true } read)
        {
            return false;
        }

        var versions = read.Versions.Where(static version => !version.Deleted).Select(static one => one.Value);
        var merged = CallScope.Outside(() => VersionMerge.Of(key, versions, mapper, merge));
        return await merged.SendAsync(async json =>
        {
            await ResolveAsync(table, read, json, cancellation);
            return true;
        });
    }

    /// <summary>
    /// Returns the query string that preserves the row's expiry, which a put would otherwise reset. For example, the
    /// versions have 10 s and 60 s left. Taking the first one's value keeps 10 s, and a new value gets 60 s.
    /// </summary>
    private async Task<string> ExpiryQueryAsync(
        string table,
        string key,
        ReadOnlyMemory<byte> value,
        CancellationToken cancellation
    )
    {
        // Read again, because time has passed while the caller chose a value.
        var versions = (await GetAsync(table, key, cancellation))?.Versions ?? [];

        // No version expires, or the table is shared: there the node reports no TTL, and keeps the expiry itself.
        if (versions.All(static version => version.TtlMs is null))
        {
            return "";
        }

        // The versions that equal the new value decide, or else all versions. The latest expiry among them wins.
        var matching = versions.Where(version => IsSame(version.Value, value)).ToList();
        var ttls = (matching.Count > 0 ? matching : versions).Select(static version => version.TtlMs).ToList();

        // Null is a version that never expires, in a table without a default TTL. A plain put does the same.
        if (ttls.Contains(null))
        {
            return "";
        }

        // 0 is a version that never expires, in a table with a default TTL. Nodes reject a TTL below 100 ms.
        return ttls.Contains(0)
            ? "?ttl=never"
            : string.Create(CultureInfo.InvariantCulture, $"?ttl={Math.Max(100, ttls.Max()!.Value)}ms");
    }

    private static bool IsSame(JsonElement version, ReadOnlyMemory<byte> value)
    {
        try
        {
            using var parsed = JsonDocument.Parse(value);
            return JsonElement.DeepEquals(version, parsed.RootElement);
        }
        catch (Exception unread) when (unread is JsonException or ArgumentOutOfRangeException)
        {
            // The node will report what is wrong with the value. DeepEquals throws for exponents beyond 32 bits.
            return false;
        }
    }

    private static string PathOf(string table, string key) =>
        $"/v1/tables/{KeyPath.Encode(table)}/rows/{KeyPath.Encode(key)}";
}
