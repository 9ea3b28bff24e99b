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
    /// <summary>Handles the request.</summary>
    public static ValueTask AnswerAsync(Call call)
    {
        var problem = TablePath.Read(call, out var table);
        byte[] key = [];
        long? revision = null;
        problem ??= Routes.ReadKey(call, out key);
        problem ??= ReadRevision(in call.Query, out revision);
        problem ??= call.Query.RefuseRest("rev");
        return problem is not null
            ? call.RefuseAsync(problem)
            : ReadPath.RunAsync(call, new ReadRow(table, key) { Revision = revision });
    }

    /// <inheritdoc/>
    public override Problem? Authorize(RequestContext request, Caller caller) =>
        RequestAccess.HidesPasswords(request, table)
            ? null
            : RequestAccess.OfKeys(request, TouchedKeys.Row(table, key, writes: false));

    /// <inheritdoc/>
    public override ValueTask ShowAsync(Call call, IRowReader view)
    {
        using (view)
        {
            var (problem, found, row, conflicts) = FoundRow.Read(call, this, view, table, key);
            if (problem is not null)
            {
                var refusal = call.RefuseAsync(problem);
                SetConflicts(call, row is null ? conflicts : 0);
                return refusal;
            }

            if (row is null)
            {
                return Leaderless.CopiedRow.GetAsync(call, found!);
            }

            if (call.RefuseLongAnswer(row.Value.Length) is { } overloaded)
            {
                return call.RefuseAsync(overloaded);
            }

            SetConflicts(call, conflicts);
            if (row.Lease > 0)
            {
                return ShowLeasedAsync(call, row, found!, view.Position.Revision);
            }

            Show(call, row, found!, view.Position.Revision);
            return default;
        }
    }

    private static async ValueTask ShowLeasedAsync(Call call, Row row, Table table, long revision)
    {
        var times = await ReadLeases.TimesAsync(call, [row.Lease], row.Revision);
        call.Response.Headers[HeaderNames.Lease] = row.Lease.ToString(CultureInfo.InvariantCulture);
        if (times.TryGetValue(row.Lease, out var left))
        {
            call.Response.Headers[HeaderNames.Ttl] = left.ToString(CultureInfo.InvariantCulture);
        }

        Show(call, row, table, revision);
    }

    private static void SetConflicts(Call call, int count)
    {
        if (count > 0)
        {
            call.Response.Headers[HeaderNames.Conflicts] = count.ToString(CultureInfo.InvariantCulture);
        }
    }

    private static void Show(Call call, Row row, Table table, long revision)
    {
        // Rows are formatted by their table's newest definition, so a client's copy from before that may differ.
        var isUnchanged = Conditional.SetHeaders(call, row.Revision, row.Version, revision, mayBeUnchanged: table.IsOpaque || table.Revision <= row.Revision);
        if (isUnchanged)
        {
            return;
        }

        var value = new RowForm(table) { HidesPasswords = RequestAccess.HidesPasswords(call, table.Name) }.ValueOf(row);
        var headers = call.Response.Headers;
        headers.ContentType = row.ContentType is { } type && MediaTypes.Check(type) is null ? type : "application/octet-stream";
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
