using System.Globalization;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Http.Leases;
using RaftCluster.Node.Platform.Budgets;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http;

/// <summary>
/// <c>GET</c> of a table's rows: streams the rows of a range, or counts them. The static <c>RespondAsync</c> parses the
/// query, and <c>ReadPath</c> calls <c>WriteResponseAsync</c> with a view (a snapshot of the rows) once this node is
/// fresh enough. Every path from there must dispose that view.
/// </summary>
internal sealed class ReadRange(RangeQuery rangeQuery, bool isBound) : RowsRead
{
    public static ValueTask RespondAsync(Call call)
    {
        var problem = TablePath.Read(call, out var table);
        var query = RangeQuery.Default;

        // A node on a new disk learns its history only while the read waits at the gate.
        var knowsHistory = call.Api.Consensus.SessionNonce is not null;
        problem ??= RangeParameters.Read(
            in call.Query,
            table,
            knowsHistory ? call.Api.SessionHistory.Current : null,
            out query
        );
        return problem is not null
            ? call.RejectAsync(problem)
            : ReadPath.RunAsync(
                call,
                new ReadRange(query, knowsHistory)
                {
                    // A later page is read at the revision of the first, which its page token ("after") carries.
                    Revision = query.After?.Revision ?? query.Revision,
                    RevisionField = query.After is null ? "rev" : "after",
                }
            );
    }

    public override Problem? Authorize(RequestContext request, Caller caller) =>
        RequestAccess.CheckRead(request, rangeQuery.Table, rangeQuery.Range);

    public override ValueTask WriteResponseAsync(Call call, IRowReader view)
    {
        if (!isBound && RangeParameters.Bind(ref rangeQuery, call.Api.SessionHistory.Current) is { } foreign)
        {
            view.Dispose();
            return call.RejectAsync(foreign);
        }

        // The table may have been created without a leader while this request was on its way.
        if (RequestRouter.Leaderless(call.Api, rangeQuery.Table) is { } leaderless)
        {
            view.Dispose();
            return call.Api.Leaderless!.ReadRangeAsync(call, leaderless, rangeQuery);
        }

        var scan = new RangeScan(rangeQuery);
        if (scan.Begin(call, this, view) is { } rejected)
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

        var isJsonLines = AcceptHeader.PrefersLines(call.Request);
        call.Response.ContentType = isJsonLines ? "application/x-ndjson" : "application/json";
        if (call.IsHead)
        {
            view.Dispose();
            return default;
        }

        return StreamAsync(call, scan, view, revision, isJsonLines);
    }

    private static async ValueTask CountAsync(Call call, RangeScan scan, IRowReader view, long revision)
    {
        var count = await scan.CountAsync(call, view, revision);
        ReportScanned(call, scan);
        await call.EndJsonAsync($"{{\"revision\":{revision},\"count\":{count}}}");
    }

    /// <summary>
    /// Reports how many rows a filter or an index has read, in a header. If the headers are already sent, it returns
    /// the number, for the end of the body. Otherwise it returns null.
    /// </summary>
    private static long? ReportScanned(Call call, RangeScan scan)
    {
        if (scan.Scanned is not { } rows || call.Response.HasStarted)
        {
            return scan.Scanned;
        }

        call.Response.Headers[HeaderNames.Scanned] = rows.ToString(CultureInfo.InvariantCulture);
        return null;
    }

    private async ValueTask StreamAsync(Call call, RangeScan scan, IRowReader view, long revision, bool isJsonLines)
    {
        // The pace gives a long read time slices on separate threads, so that it does not hold up other requests.
        var pace = call.BeginRead();
        // JSON lines can carry the next page's token only in a header, so it must be found before any row is sent.
        // If rows are known to be corrupt, the same pass reaches them while an error can still be sent.
        var isCorrupt = call.Api.Diagnosis.Metrics.Consensus.CorruptOnlyRows is not null;
        var rowsToCheck = rangeQuery.Limit switch
        {
            not null when isJsonLines => rangeQuery.Limit,
            _ when !isCorrupt => null,
            null => int.MaxValue,
            // Such a page can end early once it has a row.
            _ => 0,
        };
        using var sortMemory = rangeQuery.Sort is null ? null : call.Api.Budgets.Responses.Open(call.BudgetOwner);
        Problem? rejected;
        try
        {
            rejected = sortMemory is null ? null : await scan.SortAsync(call, pace, view, revision, sortMemory);
            if (rejected is null && rowsToCheck is { } limit)
            {
                var next = await scan.FindEndOfPageAsync(call, pace, view, revision, limit);
                if (isJsonLines)
                {
                    ReportScanned(call, scan);
                    if (next is not null && rangeQuery.Limit is not null)
                    {
                        call.Response.Headers[HeaderNames.Next] = next;
                    }
                }
            }

            rejected ??= rangeQuery.KeysOnly ? null : await call.AdmitListAsync();
        }
        catch
        {
            view.Dispose();
            throw;
        }

        if (rejected is not null)
        {
            view.Dispose();
            await pace.EndAsync();
            await call.RejectAsync(rejected);
            return;
        }

        using var budget = new ResponseSlice(call.Api.Budgets.Responses, call.BudgetOwner);
        using var rows = new RangeWriter(call.Response.BodyWriter, isJsonLines, rangeQuery.KeysOnly, scan.Form, budget)
        {
            Columns = ChosenColumns.Of(rangeQuery.Columns),
        };
        rows.Begin(revision);
        var slice = scan.First;
        scan.ResetScanned();
        // Write slice by slice. Each has its own view at the same revision, so that a slow client keeps no view open.
        while (true)
        {
            using (view)
            {
                // A read waits for its turn once it counts as long, or has used up its time.
                var needsTimeSlice = pace.IsLong || pace.IsLate;
                if (needsTimeSlice)
                {
                    await pace.YieldAsync(call.Aborted);
                }

                slice = await scan.WriteSliceAsync(call, pace, rows, view, revision, slice);
            }

            // Rows with leases were buffered, so that one query finds the remaining times of all their leases.
            if (rows.Leases is { } leases)
            {
                rows.WritePending(await ReadLeases.TimesAsync(call, leases, revision));
            }

            rows.Flush();
            if (slice.IsEnd)
            {
                break;
            }

            var canEndEarly = scan.CanEndEarly(rows, slice.LastKey);
            if (!await SlicedResponse.SendAsync(call, budget, canEndEarly))
            {
                return;
            }

            if (canEndEarly && SlicedResponse.HasOutlastedToken(call))
            {
                // The caller's access token has expired or lost its rights during the response. End the page here, so
                // that the client can request the next one with a renewed access token.
                slice = slice with
                {
                    HasMore = true,
                };
                break;
            }

            if (RangeScan.NextView(call, revision) is not { } nextView)
            {
                // The revision was compacted meanwhile, and part of the response was sent. Closing the connection
                // signals that.
                call.Abort();
                return;
            }

            view = nextView;
        }

        rows.End(slice.HasMore ? scan.TokenAfter(slice.LastKey) : null, ReportScanned(call, scan));
        await pace.EndAsync();
        await SlicedResponse.EndAsync(call, budget);
    }
}
