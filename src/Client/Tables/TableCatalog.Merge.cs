using System.Net;
using System.Text;
using System.Text.Json.Nodes;

namespace RaftCluster.Client;

/// <content>
/// The part of the client's API for tables that adds to an existing definition instead of replacing it. A node only
/// replaces definitions, so the client reads the current one, merges, and writes the result back. <c>_requests</c>
/// builds a call, and <c>_dispatcher</c> sends it with retries.
/// </content>
public partial class TableCatalog
{
    /// <summary>The maximum number of attempts when other clients change the definition concurrently.</summary>
    private const int MaxTries = 20;

    /// <summary>
    /// Merges a definition into the table's, and retries if another client changes that meanwhile. With
    /// <paramref name="onlyAdds"/>, the table keeps the settings for which the caller has other values.
    /// </summary>
    private async Task<DefineResult> MergeAsync(
        string name,
        ReadOnlyMemory<byte> definition,
        WriteOptions? options,
        bool onlyAdds,
        CancellationToken cancellation
    )
    {
        using var scope = CallScope.Begin();
        options ??= WriteOptions.Default;

        // Merge only without a precondition, or with "exists". Any other one says which definition the caller expects,
        // so the new one is sent as it is. So is one that can't be parsed, for the node to report the error.
        var merges = options.When == Precondition.None || options.When == Precondition.Exists;
        if (!merges || DefinitionMerge.Read(definition.Span) is not { } requested)
        {
            return await ReplaceAsync(name, definition, options, cancellation);
        }

        // The request depends on the current definition, so the caller's idempotency key can't identify it. The merge
        // is idempotent anyway.
        var writeOptions = options.Idempotency.IsGiven ? options with { Idempotency = Idempotency.Automatic } : options;
        for (var tries = 1; ; tries++)
        {
            var (found, revision) = await ReadDefinitionAsync(name, options.Patience, cancellation);
            if (found is null && options.When == Precondition.Exists)
            {
                return new DefineResult.Refused(CurrentRevision: null);
            }

            // This is null if the table lacks nothing, so that no write is needed.
            var merged = found is null ? requested : DefinitionMerge.Of(found, requested, onlyAdds);

            // The settings that the table will keep although the caller has other values, for the result to report.
            var differing = DefinitionMerge.DifferingSettings(merged ?? found!, requested);
            if (merged is null)
            {
                return new DefineResult.Defined(revision ?? 0, Created: false) { Kept = differing };
            }

            if (found is not null && DefinitionMerge.OfMissingColumns(found, requested) is { } missing)
            {
                await ThrowIfDroppedAsync(name, missing, revision, options.Patience, cancellation);
            }

            // Write only if the definition is still the one that was read, or is still missing.
            var unchanged = revision is { } read ? Precondition.AtRevision(read) : Precondition.Absent;
            var json = Encoding.UTF8.GetBytes(merged.ToJsonString());
            var result = await ReplaceAsync(
                name,
                json,
                writeOptions with
                {
                    When = unchanged,
                },
                query: "",
                cancellation
            );
            if (result is DefineResult.Defined defined)
            {
                return defined with { Kept = [.. differing.Union(defined.Kept)] };
            }

            // The precondition has failed: another client has changed the definition since the read.
            if (tries == MaxTries)
            {
                return result;
            }
        }
    }

    /// <summary>
    /// Keeps an older build from undoing the drop of a column, as a whole definition would. Only the node knows the
    /// dropped columns, and an ensure rejects them.
    /// </summary>
    private async Task ThrowIfDroppedAsync(
        string name,
        byte[] columns,
        long? readAt,
        TimeSpan? timeout,
        CancellationToken cancellation
    )
    {
        try
        {
            var dryRun = new EnsureOptions { DryRun = true, Patience = timeout };
            _ = await EnsureSchemaAsync(name, columns, dryRun, cancellation);
        }
        catch (RaftClusterException conflict) when (conflict.Code == "table-conflict")
        {
            // Another client may have added one of them meanwhile. The write then fails its precondition.
            if ((await ReadDefinitionAsync(name, timeout, cancellation)).Revision == readAt)
            {
                throw;
            }
        }
    }

    /// <summary>
    /// Replaces a definition. A write that names a revision and omits <c>sites</c> is ambiguous for a shared table, so
    /// this states the sites. If the caller has read the current definition (at <paramref name="readAt"/>) and removed
    /// them, it sends an empty list, which stops the sharing. Otherwise it sends the table's sites.
    /// </summary>
    private async Task<DefineResult> ReplaceStatingSitesAsync(
        string name,
        ReadOnlyMemory<byte> definition,
        long? readAt,
        WriteOptions? options,
        CancellationToken cancellation
    )
    {
        using var scope = CallScope.Begin();

        // Skip a byte order mark. The definition is sent as it is unless it is the ambiguous case.
        var start = definition.Span.StartsWith(Encoding.UTF8.Preamble) ? Encoding.UTF8.Preamble.Length : 0;
        if (
            options is not { When.NamesRevision: true }
            || name == "kv"
            || DefinitionMerge.Read(definition.Span[start..]) is not { } requested
            || requested.ContainsKey("sites")
            || requested["leaderless"] is not null
            || await ReadDefinitionAsync(name, options.Patience, cancellation) is not ({ } stored, var revision)
            || stored["sites"] is null
        )
        {
            return await ReplaceAsync(name, definition, options, query: "", cancellation);
        }

        var endsSharing = readAt is not null && readAt == revision;
        if (endsSharing)
        {
            requested["sites"] = new JsonArray();
        }
        else
        {
            StatedSharing.Inherit(stored, requested);
        }

        var json = Encoding.UTF8.GetBytes(requested.ToJsonString());
        var result = await ReplaceAsync(name, json, options, query: "", cancellation);
        return result is DefineResult.Defined defined && !endsSharing ? StatedSharing.Report(defined) : result;
    }

    /// <summary>Reads a table's current definition and its revision. Both are null if there is no such table.</summary>
    private async Task<(JsonObject? Definition, long? Revision)> ReadDefinitionAsync(
        string name,
        TimeSpan? timeout,
        CancellationToken cancellation
    )
    {
        var options = new ReadOptions { Consistency = Consistency.Linearizable, Patience = timeout };
        var call = _requests.Read("table.get", $"{Path}/{KeyPath.Encode(name)}", options);
        var response = await _dispatcher.SendAsync(call, cancellation);
        if (response.Status is HttpStatusCode.NotFound)
        {
            return (null, null);
        }

        var found = JsonNode.Parse(response.Body) as JsonObject ?? throw Requests.Malformed("a table's definition");

        // The revision is normally the ETag. For kv it is only in the body, and is missing before its first quota.
        return (found, response.Headers.ETag ?? (long?)found["revision"]);
    }
}
