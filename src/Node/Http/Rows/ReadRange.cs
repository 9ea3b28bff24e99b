using RaftCluster.Node.Api;
using RaftCluster.Node.Http.Leases;
using RaftCluster.Node.Platform.Budgets;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http;

/// <summary><c>GET</c> of a table's rows: streams the rows of a range, or counts them.</summary>
internal sealed class ReadRange(RangeQuery rangeQuery) : RowsRead
{
    /// <summary>Handles the request.</summary>
    public static ValueTask RespondAsync(Call call)
    {
        var problem = TablePath.Read(call, out var table);
        RangeQuery query = new();
        problem ??= RangeParameters.Read(in call.Query, table, call.Api.SessionHistory.Current, out query);
        problem ??= call.Options.Condition is { } header
            ? Problem.Malformed(header, $"{header} is about one row; a range has no entity tag")
            : null;
        return problem is not null
            ? call.RejectAsync(problem)
            : ReadPath.RunAsync(
                call,
                new ReadRange(query)
                {
                    Revision = query.After?.Revision ?? query.Revision,
                    RevisionField = query.After is null ? "rev" : "after",
                }
            );
    }

    /// <inheritdoc/>
    public override Problem? Authorize(RequestContext request, Caller caller) =>
        RequestAccess.CheckRead(request, rangeQuery.Table, rangeQuery.Range);

    /// <inheritdoc/>
    public override ValueTask WriteResponseAsync(Call call, IRowReader view)
    {
        if (RequestRouter.Leaderless(call.Api, rangeQuery.Table) is { } leaderless)
        {
            // The table was created without a leader while this request was on its way.
            view.Dispose();
            return ReplicaOptions.OfRead(call, leaderless, n: null, out var options) is { } error
                ? call.RejectAsync(error)
                : ReplicaScan.RunAsync(call, leaderless, rangeQuery, options);
        }

        var scan = new RangeScan(rangeQuery, this);
        if (scan.Begin(call, view) is { } rejected)
        {
            view.Dispose();
            return call.RejectAsync(rejected);
        }

        var revision = RevisionIn(view);
        call.SetHeaders(StatusCodes.Status200OK, view.Position.Revision);
        call.Response.Headers.XContentTypeOptions = "nosniff";
        if (rangeQuery.CountOnly)
        {
            return CountAsync(call, scan, view, revision);
        }

        var lines = call
            .Request.Headers.Accept.ToString()
            .Contains("application/x-ndjson", StringComparison.OrdinalIgnoreCase);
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
        if (lines && rangeQuery.Limit is { } limit)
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

        if (!rangeQuery.KeysOnly && call.RejectIfOverBudget(long.MaxValue) is { } overloaded)
        {
            view.Dispose();
            await call.RejectAsync(overloaded);
            return;
        }

        using var budget = new ResponseSlice(call.Api.Budgets.Responses, call.BudgetOwner);
        using var rows = new RangeWriter(call.Response.BodyWriter, lines, rangeQuery.KeysOnly, scan.Form, budget);
        rows.Begin(revision);
        var slice = scan.First;
        // Write slice by slice. Each has its own view at the same revision, so that a slow client keeps no view open.
        while (true)
        {
            using (view)
            {
                if (pace.IsLong || pace.IsLate)
                {
                    await pace.YieldAsync(call.Aborted);
                }

                slice = await scan.WriteSliceAsync(call, pace, rows, view, revision, slice);
            }

            if (rows.Leases is { } leases)
            {
                rows.WritePending(await ReadLeases.TimesAsync(call, leases, revision));
            }

            rows.Flush();
            if (slice.IsEnd)
            {
                break;
            }

            var canEndEarly = !lines && rangeQuery.Limit is not null && !slice.LastKey.IsEmpty;
            if (!await SlicedResponse.SendAsync(call, budget, canEndEarly))
            {
                return;
            }

            if (canEndEarly && SlicedResponse.HasOutlastedToken(call))
            {
                // The client requests the next page with a renewed token, and so makes progress.
                slice = slice with
                {
                    HasMore = true,
                };
                break;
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

        rows.End(slice.HasMore ? new PageToken(revision, rangeQuery.Hash, slice.LastKey).ToString() : null);
        await pace.EndAsync();
        await SlicedResponse.EndAsync(call, budget);
    }
}
