using System.Buffers;
using System.Globalization;
using System.Text;
using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Http;
using RaftCluster.Node.Http.Locks;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// The HTTP handlers and responses for one row of a table without a leader. They parse the request, and call
/// <see cref="ReplicaRowRequests"/>.
/// </summary>
/// <remarks>
/// Each step of a <c>??</c> chain parses one part of the request, and returns its error or null. <c>TakeN</c> reads the
/// number of replicas that the client expects the table to have. <c>ReserveForDefaults</c> reserves memory for the
/// column defaults that a write may add.
/// <para>
/// In a placed table, a write may have to go through a member that stores the row. <c>OwnerForwarding.TryAsync</c>
/// returns true if it has handed the request to one, and has sent the response. The API layer passes every other
/// successful result back to one of the <c>WriteResponseAsync</c> methods.
/// </para>
/// </remarks>
internal static class LeaderlessRowEndpoint
{
    public static ValueTask GetAsync(Call call, Table table)
    {
        RowOptions options = default;
        var allVersions = false;
        var problem =
            Routes.ReadKey(call, out var key)
            ?? (call.Query.Take("rev") is null ? null : TableChecks.NoHistory())
            ?? RequestedQuorums.OfRead(call, table, ReplicaParameters.TakeN(call), out options)
            ?? call.Query.TakeFlag("conflicts", out allVersions)
            ?? call.Query.RejectUnknown("conflicts");
        return problem is not null
            ? call.RejectAsync(problem)
            : ReplicaRowRequests.ReadAsync(call, table, key, options, allVersions);
    }

    /// <summary>Writes a row: the body is its value.</summary>
    public static ValueTask PutAsync(Call call, Table table) =>
        Routes.ReadKey(call, out var key) is { } problem ? call.RejectAsync(problem) : PutAsync(call, table, key);

    /// <summary>Writes a row under a key; if that is null, a key is generated.</summary>
    public static async ValueTask PutAsync(Call call, Table table, byte[]? key)
    {
        RowOptions options = default;
        long? ttl = null;
        var isImport = false;
        var problem =
            RequestedQuorums.OfWrite(call, table, ReplicaParameters.TakeN(call), out options)
            ?? ReplicaParameters.RejectLease(call)
            // An import writes back exported rows, which have their keys.
            ?? (key is null ? null : call.Query.TakeFlag("import", out isImport))
            ?? ReplicaParameters.ReadTtl(call, out ttl)
            ?? call.Query.RejectUnknown("ttl");
        using var request = await JsonRequest.ReadOrRejectAsync(call, problem, RowLimits.MaxJsonBody(call, isImport));
        if (request is null)
        {
            return;
        }

        if (RequestBody.ReserveForDefaults(call, table) is { } overloaded)
        {
            await call.RejectAsync(overloaded);
        }
        else if (!await OwnerForwarding.TryAsync(call, table, key, request.Body))
        {
            var retry = ReplicaParameters.RetryInfoOf(call);
            await ReplicaRowRequests.PutAsync(call, table, key, request.Json, ttl, retry, options, isImport);
        }
    }

    public static async ValueTask DeleteAsync(Call call, Table table)
    {
        RowOptions options = default;
        var problem =
            Routes.ReadKey(call, out var key)
            ?? RequestedQuorums.OfWrite(call, table, ReplicaParameters.TakeN(call), out options)
            ?? call.Query.RejectUnknown();
        if (problem is not null)
        {
            await call.RejectAsync(problem);
        }
        else if (!await OwnerForwarding.TryAsync(call, table, key, body: default))
        {
            await ReplicaRowRequests.DeleteAsync(call, table, key, ReplicaParameters.RetryInfoOf(call), options);
        }
    }

    /// <summary>
    /// Changes parts of a row in a table with <c>"conflicts":"merge"</c>. Without a body, or with a TTL and an empty
    /// object, it only changes the expiry, in any table.
    /// </summary>
    public static async ValueTask PatchAsync(Call call, Table table)
    {
        RowOptions options = default;
        long? ttl = null;
        var problem =
            Routes.ReadKey(call, out var key)
            ?? RequestedQuorums.OfWrite(call, table, ReplicaParameters.TakeN(call), out options)
            ?? ReplicaParameters.ReadTtl(call, out ttl)
            ?? call.Query.RejectUnknown("ttl");
        if (problem is null && !RequestBody.IsIn(call))
        {
            await ReplicaRowRequests.MoveExpiryAsync(
                call,
                table,
                key,
                ttl,
                ReplicaParameters.RetryInfoOf(call),
                options
            );
            return;
        }

        using var request = await JsonRequest.ReadOrRejectAsync(
            call,
            problem,
            call.Api.Options.MaxValue,
            JsonRequest.PatchTypes,
            requiresType: true
        );
        if (request is null)
        {
            return;
        }

        if (RequestBody.ReserveForDefaults(call, table) is { } overloaded)
        {
            await call.RejectAsync(overloaded);
        }
        else if (ttl is not null && IsEmptyObject(request.Json))
        {
            var retry = ReplicaParameters.RetryInfoOf(call);
            await ReplicaRowRequests.MoveExpiryAsync(call, table, key, ttl, retry, options);
        }
        else if (!await OwnerForwarding.TryAsync(call, table, key, request.Body))
        {
            var retry = ReplicaParameters.RetryInfoOf(call);
            await ReplicaRowRequests.PatchAsync(call, table, key, request.Json, ttl, retry, options);
        }
    }

    public static ValueTask WriteResponseAsync(Call call, ReplicaRowFound result)
    {
        var (table, found) = result;
        var row = found.Row;

        // This sets the status and the entity tag, which is the time of the last write. It never responds with 304:
        // concurrent writes may have the same time, and a merge may add what is older than the last write.
        var revision = call.Api.Store.Applied.Revision;
        var hasNoBody = Conditional.SetHeaders(call, row.Revision, row.Version, revision, mayBeUnchanged: false);
        if (hasNoBody)
        {
            return default;
        }

        // Present the row with the columns that the table has now.
        var value = new RowShape(table.Definition).Apply(row.Value);
        var headers = call.Response.Headers;
        // The context is a token that a later write sends back, to replace the versions that were read. With concurrent
        // versions it is withheld, because the response shows only one of them.
        if (found.Versions.Count > 1)
        {
            headers[HeaderNames.Conflicts] = (found.Versions.Count - 1).ToString(CultureInfo.InvariantCulture);
        }
        else if (found.Context.Length > 0)
        {
            headers[HeaderNames.Context] = found.Context;
        }

        if (row.TtlMs is { } left)
        {
            headers[HeaderNames.Ttl] = left.ToString(CultureInfo.InvariantCulture);
        }

        headers.ContentType = "application/json";
        headers.ContentLength = value.Length;
        // The value comes from a client, so a browser must not run it as a page of this node.
        headers.XContentTypeOptions = "nosniff";
        headers.ContentSecurityPolicy = "sandbox";
        if (!call.IsHead)
        {
            call.Response.BodyWriter.Write(value.Span);
        }

        return default;
    }

    public static ValueTask WriteResponseAsync(Call call, ReplicaRowWritten result)
    {
        var written = result.Outcome;
        var row = written.Row;
        var isNewRow = row.Version == 1 && !written.IsExpiryChange;
        var status = isNewRow ? StatusCodes.Status201Created : StatusCodes.Status200OK;
        SetHeaders(call, status, written.Replicas, written.HadFullQuorums);
        if (row.Conflicts > 0)
        {
            call.Response.Headers[HeaderNames.Conflicts] = row.Conflicts.ToString(CultureInfo.InvariantCulture);
        }

        call.Response.Headers.ETag = Call.ETag(row.Revision);
        call.Response.Headers[HeaderNames.Version] = row.Version.ToString(CultureInfo.InvariantCulture);
        if (written.Context is { } context)
        {
            call.Response.Headers[HeaderNames.Context] = context;
        }

        // Key is set only if this node has generated it.
        var keyJson = "";
        if (result.Key is not null)
        {
            // A UUID: nothing in it needs an escape.
            call.Response.Headers.Location = $"/v1/tables/{result.Table}/rows/{result.Key}";
            keyJson = $",\"key\":\"{result.Key}\"";
        }

        return call.EndJsonAsync(
            $"{{\"revision\":{row.Revision},\"version\":{row.Version}{keyJson},\"created\":{row.Created}"
                + $"{ExpiryJson(row)}{SumsJson(written)}}}"
        );
    }

    public static ValueTask WriteResponseAsync(Call call, ReplicaRowRemoved result)
    {
        // A delete removes only the versions that its context covers. If others remain, so does the row.
        var removed = result.Outcome;
        SetHeaders(call, StatusCodes.Status200OK, removed.Replicas, removed.HadFullQuorums);
        return call.EndJsonAsync(
            $"{{\"revision\":{removed.Time},\"deleted\":{(removed.RemainingVersions == 0 ? "true" : "false")}}}"
        );
    }

    private static bool IsEmptyObject(JsonElement json) =>
        json.ValueKind == JsonValueKind.Object && json.GetPropertyCount() == 0;

    // The member "sums": the new totals of the sums that a patch added to. Its other steps have empty entries.
    private static string SumsJson(RowOutcome.Written written)
    {
        var sums = written
            .Sums?.Where(static sum => !sum.IsEmpty)
            .Select(static sum => Encoding.ASCII.GetString(sum.Span))
            .ToList();
        return sums is { Count: > 0 } ? $",\"sums\":[{string.Join(',', sums)}]" : "";
    }

    private static void SetHeaders(Call call, int status, ReplicaCount replicas, bool hadFullQuorums)
    {
        // A sloppy write may succeed with fewer replicas than its quorum, and then gets 202. Stand-ins are members that
        // took the write in place of unreachable replicas.
        call.SetHeaders(hadFullQuorums ? status : StatusCodes.Status202Accepted, call.Api.Store.Applied.Revision);
        call.Response.Headers[HeaderNames.Copies] = string.Create(
            CultureInfo.InvariantCulture,
            $"{replicas.Acknowledged}/{replicas.Total}"
        );
        if (replicas.StandIns > 0 && !hadFullQuorums)
        {
            call.Response.Headers[HeaderNames.StandIns] = replicas.StandIns.ToString(CultureInfo.InvariantCulture);
        }
    }

    private static string ExpiryJson(RowView row) =>
        row.Expires is { } expires ? $",\"expires\":\"{Instant.Format(expires)}\"" : "";
}
