using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Scans a key range of a table without a leader. The code that writes the response alternates between
/// <see cref="FetchAsync"/>, which reads a page from the replicas, and <see cref="ConsumePage"/>, which consumes it.
/// </summary>
internal sealed class ReplicaScan(
    RequestContext request,
    Table table,
    RangeQuery query,
    RowOptions options,
    RowFilter? filter
)
{
    /// <summary>After skipping this many deleted and expired rows, the response ends before its limit.</summary>
    private const long MaxSkipped = 10_000;

    private RowPage? _page;
    private byte[]? _lastKey;
    private long _skipped;

    /// <summary>How many rows were consumed so far.</summary>
    public long Count { get; private set; }

    /// <summary>The token with which the client requests the following rows; null if there are none.</summary>
    public string? Next { get; private set; }

    /// <summary>Set by the code that writes the response, if its format can carry <see cref="Next"/>.</summary>
    public bool CanResume { get; set; }

    /// <summary>Whether the client expects pages, and this one has a row to continue after.</summary>
    public bool CanEndEarly => ExpectsPages && _lastKey is not null;

    /// <summary>Whether the client has set a limit, and can be given a token to continue.</summary>
    private bool ExpectsPages => CanResume && query.Limit is not null;

    /// <summary>Fetches the first page, and responds with the scan.</summary>
    public static async ValueTask RunAsync(RequestContext request, Table table, RangeQuery query, RowOptions options)
    {
        RowFilter? filter = null;
        var problem =
            RequestAccess.CheckRead(request, table.Name, query.Range)
            ?? RejectUnsupportedOptions(query)
            ?? query.CheckColumns(table.Definition)
            ?? BindFilter(query, table, out filter);
        var scan = new ReplicaScan(request, table, query, options, filter);
        problem ??= await scan.FetchAsync();
        await (
            problem is not null
                ? request.RejectAsync(problem)
                : request.RespondAsync(new ReplicaRange(table, query, scan))
        );
    }

    /// <summary>Reads the next page from the replicas.</summary>
    /// <returns>The error; null on success.</returns>
    public async ValueTask<Problem?> FetchAsync()
    {
        using var deadline = request.StartDeadline();

        // Rest is the key range that is left: after the previous page, or at first after the client's token.
        var remaining = _page?.Rest ?? query.Rest;
        var pages = request.Node.Get<LeaderlessNode>().Pages;
        (_page, var rejection) = await OverlappingRead.RunAsync(
            request,
            table,
            options,
            (quorum, stop) => pages.ReadAsync(table, remaining, query.Descending, quorum, stop),
            static read => read.Refusal,
            // If too few replicas respond for the requested consistency, OverlappingRead may use fewer. It then sets
            // Covers, a response header that warns of missing writes. Headers go out with the first page, so a later
            // page may fall back only if Covers is set already.
            mayWeaken: _page is null || request.Covers is not null,
            deadline
        );
        request.ChargeRows(rejection is null ? BytesOf(_page!) : 0, rewritten: 0);
        request.CountScanned(rejection is null ? _page!.Rows.Count + _page.Skipped : 0);
        return rejection is null ? null : ReplicaRejections.Of(rejection);
    }

    /// <summary>Counts the page's rows that match the filter, and writes them if there is an output.</summary>
    /// <param name="output">Where the rows go; null if the request only counts them.</param>
    /// <param name="revision">Only goes into the token. The table has no history to read at.</param>
    /// <returns>Whether another page must be fetched.</returns>
    public bool ConsumePage(RangeWriter? output, long revision)
    {
        // No memory budget covers the page, so it must not be retained while the client reads.
        var rows = _page!.Rows;
        _page = _page with { Rows = [] };
        foreach (var (key, row) in rows)
        {
            var isInListedFolder = query.Level?.AreInOneFolder(_lastKey, key) == true;
            if (isInListedFolder || (filter is not null && !filter.Accepts(row.Value.Span)))
            {
                continue;
            }

            // A further row matches after the limit, so the client gets a token to continue.
            if (Count == query.Limit)
            {
                EndEarly(revision);
                return false;
            }

            var responseRow = new Row(key, row.Value, SystemTables.ContentType, row.Revision, row.Created, row.Version);
            if (output?.Write(query.Level?.ItemOf(responseRow) ?? responseRow, row.TtlMs, row.Conflicts) == false)
            {
                // The output has no space for this row. After it was sent, the next page starts with this row again.
                _page = _page with
                {
                    Rest = RangeFrom(key),
                };
                return true;
            }

            Count++;
            _lastKey = key;
        }

        _skipped += _page.Skipped;
        // A scan over many deleted rows ends early, if the client expects pages and can be given a token.
        if (_page.Rest is { } rest && _skipped >= MaxSkipped && ExpectsPages)
        {
            // A token names the last key that was scanned. In descending order, that key is the rest's exclusive end.
            // In ascending order, the rest starts at that key plus a zero byte, which is cut off again.
            var scanned = query.Descending ? rest.End : rest.Start[..^1];

            // A token in a folder would skip it, although it may not be listed yet.
            if (query.Level?.FolderOf(scanned) is not { IsEmpty: false })
            {
                Next = new PageToken(revision, query.Hash, scanned).ToString();
                return false;
            }
        }

        // The next page begins after the folder that was listed last.
        if (_page.Rest is { } unread && query.Level?.After(_lastKey, unread, query.Descending) is { } after)
        {
            _page = _page with { Rest = after.Contains(after.Start.Span) ? after : null };
        }

        return _page.Rest is not null;
    }

    /// <summary>Ends the response after the last row that was consumed, with a token for the following ones.</summary>
    public void EndEarly(long revision) => Next = new PageToken(revision, query.Hash, _lastKey).ToString();

    /// <summary>The part of the query's range that is left, including this key.</summary>
    private KeyRange RangeFrom(byte[] key)
    {
        if (!query.Descending)
        {
            return query.Rest with { Start = key };
        }

        // The end is exclusive, and appending a zero byte gives the next possible key.
        return query.Rest with
        {
            End = (byte[])[.. key, 0],
        };
    }

    /// <summary>What a page costs of the caller's read limit. Each deleted or expired row counts as one key.</summary>
    private static long BytesOf(RowPage page)
    {
        var bytes = (long)page.Skipped * IRowMeter.BytesPerKey;
        foreach (var (key, row) in page.Rows)
        {
            bytes += key.Length + row.Value.Length;
        }

        return bytes;
    }

    /// <summary>Rejects a read at an earlier revision, a sort, and a read by an index.</summary>
    private static Problem? RejectUnsupportedOptions(RangeQuery query)
    {
        if (query.Revision is not null)
        {
            return TableChecks.NoHistory();
        }

        if (query.Sort is not null)
        {
            return Problem.Malformed(
                "sort",
                $"sort applies only to tables with a leader: the table {query.Table} is leaderless, and has no "
                    + "revision at which all pages could be read; list it by key, and sort the rows in your program"
            );
        }

        return query.Index is { } index ? IndexChecks.Absent(query.Table, index) : null;
    }

    /// <summary>Builds the filter from the query's <c>where</c> clauses; returns their error, or null.</summary>
    private static Problem? BindFilter(RangeQuery query, Table table, out RowFilter? filter)
    {
        filter = null;
        if (query.Filters.IsEmpty)
        {
            return null;
        }

        if (RowFilter.Bind(query.Filters, table.Definition, out filter) is { } fault)
        {
            return Problem.Malformed("where", $"where: {fault.Path} {fault.Detail}");
        }

        return null;
    }
}
