using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Platform.Budgets;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Indexes;

namespace RaftCluster.Node.Api;

/// <summary>
/// The part of a <see cref="RangeScan"/> that sorts by a column. It first selects the rows of the page, and then reads
/// them by key while it writes them. An index only decides how many rows the selection must read.
/// </summary>
/// <remarks>
/// Rows are ordered by <see cref="IndexValue.ForSort"/>, and then by key. A page token has only the last row's key, as
/// in any list. That row still has its value at the token's revision, so the token does not grow with the value.
/// </remarks>
internal sealed class SortedScan(RangeQuery query, RowField sorted, RowForm form, RowFilter? filter)
{
    private SortPlan _plan = null!;
    private RangeCursor _cursor = null!;
    private Reservation _memory = null!;

    // The selected rows that are not written yet, and the last one of the selection.
    private Stack<SortPlace> _selected = [];
    private SortPlace _last;
    private bool _lacksMemory;

    public long Scanned => _cursor.Scanned;

    /// <summary>Whether rows follow those that are selected.</summary>
    public bool HasMore { get; private set; }

    public ReadOnlyMemory<byte> LastKey => _last.Key;

    /// <summary>Selects the rows of the page, before anything of the response is sent.</summary>
    /// <param name="memory">An empty reservation, which the caller releases after the response.</param>
    /// <returns>Why the rows can't be sorted; null when they can.</returns>
    public async ValueTask<Problem?> BeginAsync(
        RequestContext request,
        Pace pace,
        IRowReader view,
        long revision,
        Reservation memory
    )
    {
        if (await SortPlan.ChooseAsync(request, pace, view, revision, query, filter) is not { } plan)
        {
            return new Problem(
                ProblemCode.TooLarge,
                $"sorting by '{query.Sort}' would read more than {SortPlan.MaxRows} rows of the table {query.Table}: "
                    + "create an index on that column, or select fewer rows with prefix or with a filter on an "
                    + "indexed column",
                "sort"
            );
        }

        (_plan, _memory, _cursor) = (plan, memory, new RangeCursor(form, filter, plan.Scan));
        if (!await TrySelectAsync(request, pace, view, revision, query.After?.Key ?? default))
        {
            return Problem.Malformed("after", "after names no row of this list; start again with the first page");
        }

        // Without an index, each further selection would read all rows again.
        if (!HasMore || query.Limit is not null || plan.Ordered is not null)
        {
            return null;
        }

        if (_lacksMemory)
        {
            return new Problem(
                ProblemCode.Overloaded,
                "the memory for sorting rows is used up; try again, or set limit"
            )
            {
                Retryable = true,
            };
        }

        return new Problem(
            ProblemCode.TooLarge,
            $"the rows are too many to sort by '{query.Sort}' in one response: set limit and read them in pages, or "
                + "create an index on that column",
            "sort"
        );
    }

    /// <inheritdoc cref="RangeScan.WriteSliceAsync"/>
    public async ValueTask<RangeScan.Slice> WriteSliceAsync(
        RequestContext request,
        Pace pace,
        RangeWriter rows,
        IRowReader view,
        long revision,
        RangeScan.Slice slice
    )
    {
        // Without a limit there is no next page, so the response itself continues with another selection.
        var continues = HasMore && query.Limit is null;
        if (continues && _selected.Count == 0)
        {
            // The selection fails only if the revision was just compacted, which the caller finds with its next view.
            _ = await TrySelectAsync(request, pace, view, revision, LastKey);
            continues = HasMore;
        }

        var maxWritten = rows.Written + RangeScan.SliceBytes;
        while (_selected.TryPeek(out var place))
        {
            if (pace.ShouldYield)
            {
                await pace.YieldAsync(request.Aborted);
            }

            // A row that has expired since the selection is left out.
            if (
                rows.Written >= maxWritten
                || (view.Get(query.Table, place.Key.Span, revision) is { } row && !rows.Write(row))
            )
            {
                return slice;
            }

            slice = slice with { LastKey = _selected.Pop().Key };
        }

        return slice with
        {
            HasMore = HasMore && !continues,
            IsEnd = !continues,
        };
    }

    /// <summary>Selects the first rows after a row, or of all.</summary>
    /// <param name="after">That row's key; empty for none.</param>
    /// <returns>False if there is no such row.</returns>
    private async ValueTask<bool> TrySelectAsync(
        RequestContext request,
        Pace pace,
        IRowReader view,
        long revision,
        ReadOnlyMemory<byte> after
    )
    {
        var positions = _plan.Scan?.Positions ?? query.Range;
        byte[]? start = null;
        if (!after.IsEmpty)
        {
            if (FindEvenIfExpired(request, after, revision) is not { } previous)
            {
                return false;
            }

            var previousPlace = PlaceOf(previous);
            start = previousPlace.Bytes;
            positions = _plan.After(positions, previousPlace, previous.Value.Span, query.Descending);
        }

        var page = new SortedPage(query.Limit ?? long.MaxValue, query.Descending, _memory);
        var readsBackwards = query.Descending && _plan.Ordered is not null;
        foreach (var candidate in _cursor.Read(view, query.Table, positions, revision, readsBackwards))
        {
            if (pace.ShouldYield)
            {
                await pace.YieldAsync(candidate.Size, request.Aborted);
            }

            if (!candidate.IsMatch)
            {
                continue;
            }

            var place = PlaceOf(candidate.Row);
            var follows = start is null || SortedPage.Compare(place.Bytes, start, query.Descending) > 0;
            if (follows && !page.Offer(place) && _plan.HasPassed(place, page.Last))
            {
                break;
            }
        }

        (HasMore, _last, _lacksMemory) = (page.HasMore, page.Last, page.LacksMemory);
        _selected = page.Drain();
        return true;
    }

    /// <summary>The views of responses hide expired rows, but the last row of a page may expire at any time.</summary>
    private Row? FindEvenIfExpired(RequestContext request, ReadOnlyMemory<byte> key, long revision)
    {
        using var all = request.ReadRows();
        return revision >= all.OldestRevision ? all.Get(query.Table, key.Span, revision) : null;
    }

    private SortPlace PlaceOf(Row row)
    {
        // An order by a password's hash would reveal it.
        var value = IndexValue.ForSort(sorted.ValueIn((form.HidesPasswords ? form.ValueOf(row) : row.Value).Span));
        return new SortPlace([.. value, .. row.Key.Span], value.Length);
    }
}
