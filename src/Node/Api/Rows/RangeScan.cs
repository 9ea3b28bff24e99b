using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Platform.Budgets;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Api;

/// <summary>
/// Scans the rows of a range, to count them or to write them into a response. The response is written in slices, each
/// from a new view of the store at the same revision.
/// </summary>
/// <remarks>
/// The caller starts with <see cref="Begin"/>. Then it either calls <see cref="CountAsync"/>, or it passes
/// <see cref="First"/> to <see cref="WriteSliceAsync"/>, and continues with the returned slice and a
/// <see cref="NextView"/> until <see cref="Slice.IsEnd"/>. A page is one response, which may have many slices. A
/// <c>Pace</c> makes a long scan yield its thread to other reads now and then. A list with a sort calls
/// <see cref="SortAsync"/> before it writes.
/// </remarks>
internal sealed class RangeScan(RangeQuery query)
{
    /// <summary>
    /// How many bytes are written from one view. A client may read slowly, and a view that stays open that long would
    /// keep the storage from cleaning up.
    /// </summary>
    public const long SliceBytes = 256 << 10;

    /// <summary>How many bytes are read from one view, when filters let few rows through.</summary>
    private const long SliceBytesRead = 4 << 20;

    /// <summary>How many rows are counted between checks of the clock.</summary>
    private const int RowsPerStep = 1000;

    // Page tokens are bound to the query as it came, whose range an index replaces.
    private readonly RangeQuery _requested = query;
    private RangeQuery _query = query;
    private RangeCursor _cursor = null!;

    // Reads in place of the cursor if the list is sorted by a column.
    private SortedScan? _sorted;

    // For page tokens: the revision that is read, with the id of the leader's term that made it (its timeline).
    private TimelinePosition _position;

    /// <summary>How many rows were read; null for a plain list, which reads what it returns.</summary>
    public long? Scanned => _sorted?.Scanned ?? (_cursor.IsPlainList ? null : _cursor.Scanned);

    public RowForm Form => _cursor.Form;

    /// <summary>
    /// The first slice. It covers <c>Rest</c>: the keys after the page token, or without one the entire range.
    /// </summary>
    public Slice First =>
        new(_query.Rest, _query.Limit ?? long.MaxValue, LastKey: default, HasMore: false, IsEnd: false);

    /// <summary>Starts the scan with a view that was taken after the read gate opened.</summary>
    /// <returns>Why the rows can't be read; null when they can.</returns>
    public Problem? Begin(RequestContext request, RowsQuery read, IRowReader view)
    {
        if (CheckPageToken(request) is { } lost)
        {
            return lost;
        }

        var revision = read.RevisionIn(view);
        _position = view.Timelines.At(revision);

        // The revision must be readable, the table must exist, and the memory for long reads must not be used up.
        var rejected =
            read.CheckHistory(view) ?? Bind(request, view, revision) ?? Rejections.OfWaitingRows(request.Node);
        if (rejected is not null)
        {
            return rejected;
        }

        // With an index, the query's range and its page tokens refer to the index's positions: the keys of either its
        // entries or its rows.
        if (_cursor.Index is { } index)
        {
            _query = _query with { Range = index.Positions };
        }

        // A page token has only the start of a very long key, so look up the complete key.
        if (_query.After is { IsShortened: true } page)
        {
            _query = _query with { After = page.Complete(view, _cursor.Index?.TableOfPositions ?? _query.Table) };
        }

        return null;
    }

    /// <inheritdoc cref="SortedScan.BeginAsync"/>
    public ValueTask<Problem?> SortAsync(
        RequestContext request,
        Pace pace,
        IRowReader view,
        long revision,
        Reservation memory
    ) => _sorted!.BeginAsync(request, pace, view, revision, memory);

    /// <summary>Forgets the rows that <see cref="FindEndOfPageAsync"/> has read, which are read again.</summary>
    public void ResetScanned() => _cursor.Scanned = 0;

    public string TokenAfter(ReadOnlyMemory<byte> key) =>
        new PageToken(_position.Revision, _requested.Hash, key, _position.Timeline).ToString();

    /// <summary>
    /// Rejects a page token whose revision was lost in a rollback, and now stands for other rows. The read has already
    /// waited for this node to reach that revision.
    /// </summary>
    private Problem? CheckPageToken(RequestContext request) =>
        _query.After is { } page
        && request.Node.SessionHistory.Check(new(page.Timeline, page.Revision), isCaughtUp: false) is { } error
            ? Problem.Malformed("after", $"after {error}; start again with the first page")
            : null;

    /// <summary>Counts the rows, and disposes of the view.</summary>
    public async ValueTask<long> CountAsync(RequestContext request, IRowReader view, long revision)
    {
        var pace = request.BeginRead();
        var count = 0L;
        using (view)
        {
            // Use the cheapest of three ways:
            // 1. Without a filter, ask the store's own index of row counts, if it has one for this table.
            // 2. If every key or index entry in the range matches, count those in steps, without reading values.
            // 3. Read each row, and apply the filter.
            if (_cursor.IsPlainList && view.CountFromIndex(_query.Table, _query.Range, revision) is { } all)
            {
                count = all;
            }
            else if (_cursor.MatchesAll)
            {
                foreach (var range in _cursor.Index?.Ranges ?? [_query.Range])
                {
                    var rest = range;
                    long step;
                    do
                    {
                        // The read has used up its time on this thread.
                        if (pace.IsLate)
                        {
                            await pace.YieldAsync(request.Aborted);
                        }

                        step = view.Count(_cursor.Index?.Table ?? _query.Table, ref rest, revision, RowsPerStep);
                        _cursor.Scanned = count += step;
                    } while (step == RowsPerStep);
                }
            }
            else
            {
                foreach (var candidate in _cursor.Read(view, _query.Table, _query.Range, revision, descending: false))
                {
                    if (pace.ShouldYield)
                    {
                        await pace.YieldAsync(candidate.Size, request.Aborted);
                    }

                    count += candidate.IsMatch ? 1 : 0;
                }
            }
        }

        await pace.EndAsync();
        return count;
    }

    /// <summary>
    /// Finds the token of the next page before this page is written. A response of JSON lines can carry it only in a
    /// header, which is sent first.
    /// </summary>
    /// <returns>The token; null if no row follows this page.</returns>
    public async ValueTask<string?> FindEndOfPageAsync(
        RequestContext request,
        Pace pace,
        IRowReader view,
        long revision,
        int limit
    )
    {
        if (_sorted is not null)
        {
            return _sorted.HasMore ? TokenAfter(_sorted.LastKey) : null;
        }

        var last = ReadOnlyMemory<byte>.Empty;
        foreach (var candidate in _cursor.Read(view, _query.Table, _query.Rest, revision, _query.Descending))
        {
            if (pace.ShouldYield)
            {
                await pace.YieldAsync(candidate.Size, request.Aborted);
            }

            if (!candidate.IsMatch)
            {
                continue;
            }

            if (limit-- == 0)
            {
                return TokenAfter(last);
            }

            last = candidate.Position;
        }

        return null;
    }

    /// <summary>Writes one slice of rows from a view, and returns where the next slice starts.</summary>
    public async ValueTask<Slice> WriteSliceAsync(
        RequestContext request,
        Pace pace,
        RangeWriter rows,
        IRowReader view,
        long revision,
        Slice slice
    )
    {
        if (_sorted is not null)
        {
            return await _sorted.WriteSliceAsync(request, pace, rows, view, revision, slice);
        }

        var maxWritten = rows.Written + SliceBytes;
        var rowsLeft = slice.Left;
        var lastKey = slice.LastKey;
        var bytesRead = 0L;
        try
        {
            foreach (var candidate in _cursor.Read(view, _query.Table, slice.Range, revision, _query.Descending))
            {
                if (pace.ShouldYield)
                {
                    await pace.YieldAsync(candidate.Size, request.Aborted);
                }

                if (candidate.IsMatch)
                {
                    if (rowsLeft == 0)
                    {
                        // The page is full, and this row shows that another page follows.
                        return slice with { LastKey = lastKey.ToArray(), HasMore = true, IsEnd = true };
                    }

                    if (!rows.Write(candidate.Row))
                    {
                        // The row does not fit into the slice's memory budget, so the next slice starts with it.
                        return Unfinished(StartingAt(slice.Range, candidate.Position), rowsLeft, lastKey);
                    }

                    lastKey = candidate.Position;
                    rowsLeft--;
                }

                bytesRead += candidate.BytesRead;

                // This view has been used enough, so the next slice starts after this row.
                if (rows.Written >= maxWritten || bytesRead >= SliceBytesRead)
                {
                    return Unfinished(_query.Continue(candidate.Position.ToArray()), rowsLeft, lastKey);
                }
            }
        }
        catch (StorageException corrupt) when (CanEndEarly(rows, lastKey) && request.Node.Consensus.TryContain(corrupt))
        {
            // The client gets the intact rows, and the error when it asks for the next page.
            return slice with { LastKey = lastKey.ToArray(), HasMore = true, IsEnd = true };
        }

        return slice with
        {
            IsEnd = true,
        };
    }

    /// <summary>A page may end before its limit if its body can get a page token, which needs a last key.</summary>
    public bool CanEndEarly(RangeWriter rows, ReadOnlyMemory<byte> lastKey) =>
        !rows.IsLines && _query.Limit is not null && !lastKey.IsEmpty;

    /// <summary>Takes the view for the next slice; null when the revision was compacted meanwhile.</summary>
    public static IRowReader? NextView(RequestContext request, long revision)
    {
        var view = request.ReadLiveRows();
        if (revision >= view.OldestRevision)
        {
            return view;
        }

        view.Dispose();
        return null;
    }

    /// <summary>Finds the table, binds the filters to its columns, and chooses an index.</summary>
    private Problem? Bind(RequestContext request, IRowReader view, long revision)
    {
        if (request.Node.Definitions.Find(view, _query.Table, revision) is not { } table)
        {
            return TableChecks.Absent(_query.Table) with { Revision = view.Position.Revision };
        }

        if (table.Definition.Leaderless is not null && _query.Revision is not null)
        {
            return TableChecks.NoHistory();
        }

        var form = new RowForm(table) { HidesPasswords = RequestAccess.HidesPasswords(request, table.Name) };
        RowFilter? filter = null;
        if (!_query.Filters.IsEmpty && RowFilter.Bind(_query.Filters, table.Definition, out filter) is { } fault)
        {
            return Problem.Malformed("where", $"where: {fault.Path} {fault.Detail}");
        }

        if (_query.CheckColumns(table.Definition) is { } unknown)
        {
            return unknown;
        }

        // A count is the same in any order.
        if (_query is { Sort: { } sort, CountOnly: false })
        {
            _sorted = new SortedScan(_query, RowField.Locate(sort, table.Definition)!, form, filter);
            _cursor = new RangeCursor(form, filter, index: null);
            return null;
        }

        var problem = IndexScan.Choose(view, revision, _query, filter, out var index);
        _cursor = new RangeCursor(form, filter, index) { Level = _query.Level };
        return problem;
    }

    /// <summary>The slice with which an unfinished response continues.</summary>
    private static Slice Unfinished(KeyRange rest, long rowsLeft, ReadOnlyMemory<byte> lastKey) =>
        new(rest, rowsLeft, lastKey.ToArray(), HasMore: false, IsEnd: false);

    /// <summary>The part of a range from a key on, in the query's order, including that key.</summary>
    private KeyRange StartingAt(KeyRange range, ReadOnlyMemory<byte> key)
    {
        if (_query.Descending)
        {
            // End is exclusive, and a key followed by a zero byte is the next possible key.
            return range with { End = (byte[])[.. key.Span, 0] };
        }

        return range with
        {
            Start = key.ToArray(),
        };
    }

    /// <summary>The progress of the response.</summary>
    /// <param name="Left">How many more rows may be written.</param>
    /// <param name="LastKey">The key of the last row that was written, after which the next page starts.</param>
    /// <param name="HasMore">Whether the limit ended the response, and another page follows.</param>
    public readonly record struct Slice(
        KeyRange Range,
        long Left,
        ReadOnlyMemory<byte> LastKey,
        bool HasMore,
        bool IsEnd
    );
}
