using System.Buffers;
using System.Globalization;
using RaftCluster.Node.Api;
using RaftCluster.Node.Leaderless;
using RaftCluster.Node.Tables;

namespace RaftCluster.Node.Http.Leaderless;

/// <summary><c>GET</c>, <c>PUT</c> and <c>DELETE</c> of one row of a table without a leader.</summary>
internal static class CopiedRow
{
    /// <summary>Shows a row.</summary>
    public static async ValueTask GetAsync(Call call, Table table)
    {
        RowTerms terms = default;
        var all = false;
        var problem = Routes.ReadKey(call, out var key)
            ?? (call.Query.Take("rev") is null ? null : NoHistory())
            ?? CopyTerms.OfRead(call, table, out terms)
            ?? call.Query.TakeSwitch("conflicts", out all)
            ?? call.Query.RefuseRest("conflicts");
        if (problem is not null)
        {
            await call.RefuseAsync(problem);
            return;
        }

        using var deadline = Deadline.Start(call.Terms.Wait, call.Api.Time);
        var outcome = await call.Api.Leaderless!.Rows.ReadAsync(table, key, terms, deadline.Token);
        await (outcome is not RowOutcome.Found found ? RefuseAsync(call, outcome)
            : all ? CopiedVersions.Show(call, key, found).ShowAsync(call, table)
            : ShowAsync(call, table, found));
    }

    /// <summary>What a request for an earlier revision is refused with.</summary>
    public static Problem NoHistory() =>
        Problem.Malformed("rev", "rev is of tables with a leader: this one has no history, and keeps the newest version alone; leave rev out, or use a table with a leader");

    /// <summary>Writes a row: the body is its value.</summary>
    public static ValueTask PutAsync(Call call, Table table) =>
        Routes.ReadKey(call, out var key) is { } problem ? call.RefuseAsync(problem) : PutAsync(call, table, key, isNew: false);

    /// <summary>Writes a row under a key.</summary>
    /// <param name="call">The request.</param>
    /// <param name="table">The table.</param>
    /// <param name="key">The key.</param>
    /// <param name="isNew">Whether the key was made for it, and is to be told.</param>
    public static async ValueTask PutAsync(Call call, Table table, byte[] key, bool isNew)
    {
        RowTerms terms = default;
        var ttl = 0L;
        var problem = CopyTerms.OfWrite(call, table, out terms)
            ?? CopyTerms.ReadTtl(call, out ttl)
            ?? call.Query.RefuseRest("ttl");
        JsonRequest? request = null;
        if (problem is null)
        {
            (problem, request) = await JsonRequest.ReadAsync(call, call.Api.Options.MaxValue, JsonRequest.Types);
        }

        using (request)
        {
            byte[] row = [];
            if (problem is null && RowInput.Read(table.Definition, request!.Json, new Moment(call.Api.Time.GetUtcNow()), out row) is { } fault)
            {
                problem = Refusals.OfInput(fault);
            }

            await (problem is not null ? call.RefuseAsync(problem) : WriteAsync(call, table, key, row, ttl, terms, isNew));
        }
    }

    /// <summary>Removes a row.</summary>
    public static ValueTask DeleteAsync(Call call, Table table)
    {
        RowTerms terms = default;
        var problem = Routes.ReadKey(call, out var key)
            ?? CopyTerms.OfWrite(call, table, out terms)
            ?? call.Query.RefuseRest();
        return problem is not null ? call.RefuseAsync(problem) : WriteAsync(call, table, key, null, 0, terms);
    }

    /// <summary>Refuses to merge into a row.</summary>
    public static ValueTask PatchAsync(Call call, Table table) => call.RefuseAsync(Problem.Malformed(
        "method", $"PATCH needs a table with a leader: in {table.Name} two patches at once could undo each other; GET the row and PUT it whole"));

    private static async ValueTask WriteAsync(Call call, Table table, byte[] key, byte[]? row, long ttl, RowTerms terms, bool isNew = false)
    {
        using var deadline = Deadline.Start(call.Terms.Wait, call.Api.Time);
        var outcome = await call.Api.Leaderless!.Rows.WriteAsync(
            table, key, row is null ? null : (ReadOnlyMemory<byte>?)row, ttl, call.Terms.Copies?.Resolve, terms, deadline.Token);
        await (outcome switch
        {
            RowOutcome.Written written => ShowAsync(call, written, isNew ? (table.Name, System.Text.Encoding.ASCII.GetString(key)) : default),
            RowOutcome.Removed removed => ShowAsync(call, removed),
            _ => RefuseAsync(call, outcome),
        });
    }

    private static ValueTask ShowAsync(Call call, Table table, RowOutcome.Found found)
    {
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

    private static ValueTask ShowAsync(Call call, RowOutcome.Written written, (string Table, string Key) made)
    {
        var row = written.Row;
        SetHeaders(call, row.Version == 1 ? StatusCodes.Status201Created : StatusCodes.Status200OK, written.Copies, written.IsEnough);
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

        return call.EndJsonAsync($"{{\"revision\":{row.Revision},\"version\":{row.Version}{key},\"created\":{row.Created}{Expiry(row)}}}");
    }

    private static ValueTask ShowAsync(Call call, RowOutcome.Removed removed)
    {
        SetHeaders(call, StatusCodes.Status200OK, removed.Copies, removed.IsEnough);
        return call.EndJsonAsync($"{{\"revision\":{removed.Time},\"deleted\":true}}");
    }

    private static void SetHeaders(Call call, int status, CopyCount copies, bool isEnough)
    {
        call.SetHeaders(isEnough ? status : StatusCodes.Status202Accepted, call.Api.Store.Applied.Revision);
        call.Response.Headers[HeaderNames.Copies] = string.Create(CultureInfo.InvariantCulture, $"{copies.Having}/{copies.Of}");
    }

    private static string Expiry(ShownRow row) =>
        row.Expires is { } expires ? $",\"expires\":\"{Locks.Instant.Show(expires)}\"" : "";

    private static ValueTask RefuseAsync(Call call, RowOutcome outcome) => call.RefuseAsync(CopyRefusals.Of(outcome));
}
