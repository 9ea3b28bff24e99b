using System.Buffers;
using System.Globalization;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Http.Leases;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http;

/// <summary>
/// <c>GET</c> and <c>HEAD</c> of one row: returns its value as it was stored, or formatted by its table's definition.
/// </summary>
internal sealed class ReadRow(string table, byte[] key) : RowsRead
{
    public static ValueTask RespondAsync(Call call)
    {
        var problem = TablePath.Read(call, out var table);
        byte[] key = [];
        long? revision = null;
        problem ??= Routes.ReadKey(call, out key);
        problem ??= ReadRevision(in call.Query, out revision);
        problem ??= call.Query.RejectUnknown("rev");
        return problem is not null
            ? call.RejectAsync(problem)
            : ReadPath.RunAsync(call, new ReadRow(table, key) { Revision = revision });
    }

    /// <summary>
    /// Checks that the caller may read the row. The table of tokens is a special case, because it has the hashes of
    /// passwords, and the usual check would reject an ordinary reader. A reader without scopes may read it here,
    /// because the response leaves those hashes out (<c>HidesPasswords</c>).
    /// </summary>
    public override Problem? Authorize(RequestContext request, Caller caller) =>
        RequestAccess.HidesPasswords(request, table)
            ? null
            : RequestAccess.CheckKeys(request, TouchedKeys.Row(table, key, writes: false));

    public override ValueTask WriteResponseAsync(Call call, IRowReader view)
    {
        using (view)
        {
            var (problem, found, row, conflicts) = FoundRow.Read(call, this, view, table, key);
            if (problem is not null)
            {
                var rejection = call.RejectAsync(problem);
                // A shared row that reads as absent may still have concurrent versions, which the 404 reports.
                SetConflicts(call, row is null ? conflicts : 0);
                return rejection;
            }

            // Neither a row nor an error: the table has no leader, so its replicas must be queried.
            if (row is null)
            {
                return call.Api.LeaderlessRows.ServeRowsAsync(call, found!);
            }

            // There is no memory for the response now: wait for it, and then read the row again.
            if (call.ReserveResponseOrReject(row.Value.Length) is { } overloaded)
            {
                return ReadAgainWithMemoryAsync(call, row.Value.Length, overloaded);
            }

            SetConflicts(call, conflicts);
            if (row.Lease > 0)
            {
                return WriteLeasedAsync(call, row, found!, view.Position.Revision);
            }

            WriteResponse(call, row, found!, view.Position.Revision);
            return default;
        }
    }

    /// <summary>
    /// Waits for memory, and then repeats the read. The row is not kept meanwhile, so a burst of waiting reads holds
    /// almost no memory.
    /// </summary>
    private async ValueTask ReadAgainWithMemoryAsync(Call call, int length, Problem overloaded) =>
        await (
            await call.WaitForResponseMemoryAsync(length, heldBytes: 0, call.MemoryWait)
                ? WriteResponseAsync(call, call.ReadLiveRows())
                : call.RejectAsync(overloaded)
        );

    /// <summary>Responds with a row that is on a lease, and adds the lease's id and remaining milliseconds.</summary>
    private static async ValueTask WriteLeasedAsync(Call call, Row row, Table table, long revision)
    {
        var times = await ReadLeases.TimesAsync(call, [row.Lease], row.Revision);
        call.Response.Headers[HeaderNames.Lease] = row.Lease.ToString(CultureInfo.InvariantCulture);
        if (times.TryGetValue(row.Lease, out var left))
        {
            call.Response.Headers[HeaderNames.Ttl] = left.ToString(CultureInfo.InvariantCulture);
        }

        WriteResponse(call, row, table, revision);
    }

    private static void SetConflicts(Call call, int count)
    {
        if (count > 0)
        {
            call.Response.Headers[HeaderNames.Conflicts] = count.ToString(CultureInfo.InvariantCulture);
        }
    }

    private static void WriteResponse(Call call, Row row, Table table, long revision)
    {
        // If the client has this revision of the row already, the status is 304, without a body. But rows are formatted
        // by their table's newest definition, so that must not happen if the definition is newer than the row. An
        // opaque table (kv) has no formatting.
        var isUnchanged = Conditional.SetHeaders(
            call,
            row.Revision,
            row.Version,
            revision,
            mayBeUnchanged: table.IsOpaque || table.Revision <= row.Revision
        );
        if (isUnchanged)
        {
            return;
        }

        var value = new RowForm(table) { HidesPasswords = RequestAccess.HidesPasswords(call, table.Name) }.ValueOf(row);
        var headers = call.Response.Headers;
        // Check returns an error for a stored type that is not valid in a header.
        headers.ContentType =
            row.ContentType is { } type && MediaTypes.Check(type) is null ? type : "application/octet-stream";
        headers.ContentLength = value.Length;
        // The value is arbitrary content from a client: a browser must neither guess its type nor run it in our origin.
        headers.XContentTypeOptions = "nosniff";
        headers.ContentSecurityPolicy = "sandbox";
        if (!call.IsHead)
        {
            call.Response.BodyWriter.Write(value.Span);
        }
    }
}
