using RaftCluster.Node.Api;
using RaftCluster.Node.Http.Leases;
using RaftCluster.Node.Platform.Budgets;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http;

/// <summary><c>GET</c> of a table's rows: streams the rows of a range, or counts them.</summary>
internal sealed class ReadRange(RangeQuery asked) : RowsRead
{
    /// <summary>Handles the request.</summary>
    public static ValueTask AnswerAsync(Call call)
    {
        var problem = TablePath.Read(call, out var table);
        RangeQuery query = new();
        problem ??= RangeParameters.Read(in call.Query, table, call.Api.SessionHistory.Current, out query);
        problem ??= call.Options.Condition is { } header
            ? Problem.Malformed(header, $"{header} is about one row; a range has no entity tag")
            : null;
        return problem is not null
            ? call.RefuseAsync(problem)
            : ReadPath.RunAsync(call, new ReadRange(query)
            {
                Revision = query.After?.Revision ?? query.Revision,
                RevisionField = query.After is null ? "rev" : "after",
            });
    }

    /// <inheritdoc/>
    public override Problem? Authorize(RequestContext request, Caller caller) =>
        RequestAccess.OfRead(request, asked.Table, asked.Range);

    /// <inheritdoc/>
    public override ValueTask ShowAsync(Call call, IRowReader view)
    {
        if (RequestRouter.Leaderless(call.Api, asked.Table) is { } made)
        {
            // The table was created without a leader while this request was on its way.
            view.Dispose();
            return CopyOptions.OfRead(call, made, n: null, out var options) is { } wrong
                ? call.RefuseAsync(wrong)
                : CopyScan.RunAsync(call, made, asked, options);
        }

        var scan = new RangeScan(asked, this);
        if (scan.Begin(call, view) is { } refused)
        {
            view.Dispose();
            return call.RefuseAsync(refused);
        }

        var revision = In(view);
        call.SetHeaders(StatusCodes.Status200OK, view.Position.Revision);
        call.Response.Headers.XContentTypeOptions = "nosniff";
        if (asked.CountOnly)
        {
            return CountAsync(call, scan, view, revision);
        }

        var lines = call.Request.Headers.Accept.ToString().Contains("application/x-ndjson", StringComparison.OrdinalIgnoreCase);
        call.Response.ContentType = lines ? "application/x-ndjson" : "application/json";
        if (call.IsHead)
        {
            view.Dispose();
            return default;
        }

        return StreamAsync(call, scan, view, revision, lines);
    }

    private static async ValueTask CountAsync(Call call, RangeScan scan, IRowReader view, long revision)
    {
        var count = await scan.CountAsync(call, view, revision);
        await call.EndJsonAsync($"{{\"revision\":{revision},\"count\":{count}}}");
    }

    private async ValueTask StreamAsync(Call call, RangeScan scan, IRowReader view, long revision, bool lines)
    {
        var pace = call.BeginRead();
        if (lines && asked.Limit is { } limit)
        {
            string? next = null;
            try
            {
                next = await scan.FindEndOfPageAsync(call, pace, view, revision, limit);
            }
            catch
            {
                view.Dispose();
                throw;
            }

            if (next is not null)
            {
                call.Response.Headers[HeaderNames.Next] = next;
            }
        }

        if (!asked.KeysOnly && call.RefuseWithoutRoom(long.MaxValue) is { } overloaded)
        {
            view.Dispose();
            await call.RefuseAsync(overloaded);
            return;
        }

        using var share = new ResponseSlice(call.Api.Budgets.Responses, call.BudgetOwner);
        using var rows = new RangeWriter(call.Response.BodyWriter, lines, asked.KeysOnly, scan.Form, share);
        rows.Begin(revision);
        var slice = scan.First;
        while (true)
        {
            using (view)
            {
                if (pace.IsLong || pace.IsLate)
                {
                    await pace.GoOnAsync(call.Aborted);
                }

                slice = await scan.WriteSliceAsync(call, pace, rows, view, revision, slice);
            }

            if (rows.Leases is { } leases)
            {
                rows.Release(await ReadLeases.TimesAsync(call, leases, revision));
            }

            rows.Flush();
            if (slice.IsEnd)
            {
                break;
            }

            if (!await SlicedAnswer.SendAsync(call, share))
            {
                return;
            }

            if (RangeScan.NextView(call, revision) is not { } newer)
            {
                // The revision was compacted meanwhile, and part of the response was sent. Closing the connection
                // signals that.
                call.Abort();
                return;
            }

            view = newer;
        }

        rows.End(slice.HasMore ? new PageToken(revision, asked.Hash, slice.LastKey).ToString() : null);
        await pace.EndAsync();
        await SlicedAnswer.EndAsync(call, share);
    }
}
