using System.Buffers;
using System.Globalization;
using System.Text;
using System.Text.Json;
using Microsoft.AspNetCore.Http.Features;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Replication.Leaderless;

namespace RaftCluster.Node.Http.Leaderless;

/// <summary>
/// The HTTP handlers and responses for one row of a table without a leader. They parse the request, and call
/// <see cref="CopyRowRequests"/>.
/// </summary>
internal static class CopiedRow
{
    /// <summary>Reads a row.</summary>
    public static ValueTask GetAsync(Call call, Table table)
    {
        RowOptions options = default;
        var all = false;
        var problem = Routes.ReadKey(call, out var key)
            ?? (call.Query.Take("rev") is null ? null : CopyRefusals.NoHistory())
            ?? CopyOptions.OfRead(call, table, CopyParameters.TakeN(call), out options)
            ?? call.Query.TakeSwitch("conflicts", out all)
            ?? call.Query.RefuseRest("conflicts");
        return problem is not null
            ? call.RefuseAsync(problem)
            : CopyRowRequests.ReadAsync(call, table, key, options, all);
    }

    /// <summary>Writes a row: the body is its value.</summary>
    public static ValueTask PutAsync(Call call, Table table) =>
        Routes.ReadKey(call, out var key) is { } problem ? call.RefuseAsync(problem) : PutAsync(call, table, key);

    /// <summary>Writes a row under a key; if that is null, a key is generated.</summary>
    public static async ValueTask PutAsync(Call call, Table table, byte[]? key)
    {
        RowOptions options = default;
        long? ttl = null;
        var isImport = false;
        var problem = CopyOptions.OfWrite(call, table, CopyParameters.TakeN(call), out options)
            ?? CopyParameters.RefuseLease(call)
            ?? (key is null ? null : call.Query.TakeSwitch("import", out isImport))
            ?? CopyParameters.ReadTtl(call, out ttl)
            ?? call.Query.RefuseRest("ttl");
        JsonRequest? request = null;
        if (problem is null)
        {
            (problem, request) = await JsonRequest.ReadAsync(
                call, RowLimits.OfJsonBody(call, isImport), JsonRequest.Types);
            problem ??= RequestBody.TakeRoomForDefaults(call, table);
        }

        using (request)
        {
            if (problem is null && await HolderForwarding.TryAsync(call, table, key, request!.Body))
            {
                return;
            }

            await (problem is not null
                ? call.RefuseAsync(problem)
                : CopyRowRequests.PutAsync(
                    call, table, key, request!.Json, ttl, CopyParameters.RepetitionOf(call), options, isImport));
        }
    }

    /// <summary>Removes a row.</summary>
    public static async ValueTask DeleteAsync(Call call, Table table)
    {
        RowOptions options = default;
        var problem = Routes.ReadKey(call, out var key)
            ?? CopyOptions.OfWrite(call, table, CopyParameters.TakeN(call), out options)
            ?? call.Query.RefuseRest();
        if (problem is not null)
        {
            await call.RefuseAsync(problem);
        }
        else if (!await HolderForwarding.TryAsync(call, table, key, body: default))
        {
            await CopyRowRequests.DeleteAsync(call, table, key, CopyParameters.RepetitionOf(call), options);
        }
    }

    /// <summary>Changes parts of a merged row. Without changes it moves the expiry of any row.</summary>
    public static async ValueTask PatchAsync(Call call, Table table)
    {
        RowOptions options = default;
        long? ttl = null;
        var problem = Routes.ReadKey(call, out var key)
            ?? CopyOptions.OfWrite(call, table, CopyParameters.TakeN(call), out options)
            ?? CopyParameters.ReadTtl(call, out ttl)
            ?? call.Query.RefuseRest("ttl");
        JsonRequest? request = null;
        if (problem is null && HasBody(call))
        {
            (problem, request) = await JsonRequest.ReadAsync(
                call, call.Api.Options.MaxValue, JsonRequest.PatchTypes, mustState: true);
            problem ??= RequestBody.TakeRoomForDefaults(call, table);
        }

        using (request)
        {
            if (problem is not null)
            {
                await call.RefuseAsync(problem);
            }
            else if (request is null
                || (ttl is not null && request.Json is { ValueKind: JsonValueKind.Object } json
                    && json.GetPropertyCount() == 0))
            {
                await CopyRowRequests.MoveExpiryAsync(
                    call, table, key, ttl, CopyParameters.RepetitionOf(call), options);
            }
            else if (!await HolderForwarding.TryAsync(call, table, key, request.Body))
            {
                await CopyRowRequests.PatchAsync(
                    call, table, key, request.Json, ttl, CopyParameters.RepetitionOf(call), options);
            }
        }
    }

    public static ValueTask ShowAsync(Call call, Result.CopyFound result)
    {
        var (table, found) = result;
        var row = found.Row;
        if (Conditional.SetHeaders(
            call,
            row.Revision,
            row.Version,
            call.Api.Store.Applied.Revision,
            // Concurrent writes may have the same time, and a merge may add what is older than the last write.
            mayBeUnchanged: false))
        {
            return default;
        }

        var value = new RowShape(table.Definition).Apply(row.Value);
        var headers = call.Response.Headers;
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
        headers.XContentTypeOptions = "nosniff";
        headers.ContentSecurityPolicy = "sandbox";
        if (!call.IsHead)
        {
            call.Response.BodyWriter.Write(value.Span);
        }

        return default;
    }

    public static ValueTask ShowAsync(Call call, Result.CopyWritten made)
    {
        var written = made.Outcome;
        var row = written.Row;
        var status = row.Version == 1 && !written.IsMove ? StatusCodes.Status201Created : StatusCodes.Status200OK;
        SetHeaders(call, status, written.Copies, written.IsEnough);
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

        var key = "";
        if (made.Key is not null)
        {
            // A UUID: nothing in it needs an escape.
            call.Response.Headers.Location = $"/v1/tables/{made.Table}/rows/{made.Key}";
            key = $",\"key\":\"{made.Key}\"";
        }

        return call.EndJsonAsync(
            $"{{\"revision\":{row.Revision},\"version\":{row.Version}{key},\"created\":{row.Created}{Expiry(row)}{Sums(written)}}}");
    }

    public static ValueTask ShowAsync(Call call, Result.CopyRemoved result)
    {
        var removed = result.Outcome;
        SetHeaders(call, StatusCodes.Status200OK, removed.Copies, removed.IsEnough);
        return call.EndJsonAsync(
            $"{{\"revision\":{removed.Time},\"deleted\":{(removed.Left == 0 ? "true" : "false")}}}");
    }

    private static bool HasBody(Call call) =>
        call.Request.ContentLength != 0
            && call.Request.HttpContext.Features.Get<IHttpRequestBodyDetectionFeature>()?.CanHaveBody != false;

    private static string Sums(RowOutcome.Written written) =>
        written.Sums?.Where(static sum => !sum.IsEmpty).Select(
            static sum => Encoding.ASCII.GetString(sum.Span)).ToList() is [_, ..] sums
            ? $",\"sums\":[{string.Join(',', sums)}]"
            : "";

    private static void SetHeaders(Call call, int status, CopyCount copies, bool isEnough)
    {
        call.SetHeaders(isEnough ? status : StatusCodes.Status202Accepted, call.Api.Store.Applied.Revision);
        call.Response.Headers[HeaderNames.Copies] = string.Create(CultureInfo.InvariantCulture, $"{copies.Having}/{copies.Of}");
        if (copies.StandIns > 0 && !isEnough)
        {
            call.Response.Headers[HeaderNames.StandIns] = copies.StandIns.ToString(CultureInfo.InvariantCulture);
        }
    }

    private static string Expiry(ShownRow row) =>
        row.Expires is { } expires ? $",\"expires\":\"{Locks.Instant.Show(expires)}\"" : "";
}
