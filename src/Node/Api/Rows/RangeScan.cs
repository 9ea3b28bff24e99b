using RaftCluster.Node.Consistency;
using RaftCluster.Node.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>Goes through the rows of a range: counts them, or writes them in slices.</summary>
internal sealed class RangeScan(RangeQuery asked, RowsQuery read)
{
    /// <summary>
    /// How much is written under one view. A reader may take its time, and a view that is held for that long
    /// would keep the storage from cleaning up: so it gets a new one for each slice, at the same revision.
    /// </summary>
    private const long SliceBytes = 256 << 10;

    /// <summary>How much is read under one view, when filters let little of it out.</summary>
    private const long SliceBytesRead = 4 << 20;

    /// <summary>How many rows are counted before the clock is looked at.</summary>
    private const int RowsAtOnce = 1000;

    private RangeQuery _query = asked;
    private RowForm _form = null!;
    private RowFilter? _filter;

    /// <summary>How the rows are shown.</summary>
    public RowForm Form => _form;

    /// <summary>Where the rows begin.</summary>
    public Slice First => new(_query.Rest, _query.Limit ?? long.MaxValue, LastKey: default, HasMore: false, IsEnd: false);

    /// <summary>Begins with a view that was taken after the read gate opened.</summary>
    /// <returns>Why the rows can't be read; null when they can.</returns>
    public Problem? Begin(RequestContext request, IRowReader view)
    {
        if ((read.CheckHistory(view) ?? Bind(request, view) ?? Refusals.OfWaitingRows(request.Node)) is { } refused)
        {
            return refused;
        }

        if (_query.After is { IsShortened: true } page)
        {
            _query = _query with { After = page.Complete(view, _query.Table) };
        }

        return null;
    }

    /// <summary>Counts the rows, and disposes of the view.</summary>
    public async ValueTask<long> CountAsync(RequestContext request, IRowReader view, long revision)
    {
        var (pace, count) = (request.BeginRead(), 0L);
        using (view)
        {
            if (_filter is null && view.CountAtOnce(_query.Table, _query.Range, revision) is { } all)
            {
                count = all;
            }
            else if (_filter is null)
            {
                var rest = _query.Range;
                long step;
                do
                {
                    if (pace.IsLate)
                    {
                        await pace.GoOnAsync(request.Aborted);
                    }

                    step = view.Count(_query.Table, ref rest, revision, RowsAtOnce);
                    count += step;
                }
                while (step == RowsAtOnce);
            }
            else
            {
                foreach (var row in view.Range(_query.Table, _query.Range, revision))
                {
                    if (pace.IsOver)
                    {
                        await pace.GoOnAsync(row.Key.Length + row.Value.Length, request.Aborted);
                    }

                    count += IsMeant(row) ? 1 : 0;
                }
            }
        }

        await pace.EndAsync();
        return count;
    }

    /// <summary>
    /// The token of the next page, found before the page is written: lines have no place for it but a header, and a
    /// header goes out first.
    /// </summary>
    public async ValueTask<string?> FindEndOfPageAsync(RequestContext request, Pace pace, IRowReader view, long revision, int limit)
    {
        var last = ReadOnlyMemory<byte>.Empty;
        foreach (var row in view.Range(_query.Table, _query.Rest, revision, _query.Descending))
        {
            if (pace.IsOver)
            {
                await pace.GoOnAsync(row.Key.Length + row.Value.Length, request.Aborted);
            }

            if (!IsMeant(row))
            {
                continue;
            }

            if (limit-- == 0)
            {
                return new PageToken(revision, _query.Hash, last).ToString();
            }

            last = row.Key;
        }

        return null;
    }

    /// <summary>Writes as many rows as one view is held for.</summary>
    public async ValueTask<Slice> WriteSliceAsync(RequestContext request, Pace pace, RangeWriter rows, IRowReader view, long revision, Slice slice)
    {
        var end = rows.Written + SliceBytes;
        var (left, last, read) = (slice.Left, slice.LastKey, 0L);
        foreach (var row in view.Range(_query.Table, slice.Range, revision, _query.Descending))
        {
            if (pace.IsOver)
            {
                await pace.GoOnAsync(row.Key.Length + row.Value.Length, request.Aborted);
            }

            read += row.Key.Length + row.Value.Length;
            var isMeant = IsMeant(row);
            if (isMeant && left == 0)
            {
                return slice with { LastKey = last.ToArray(), HasMore = true, IsEnd = true };
            }

            if (isMeant && !rows.Write(row))
            {
                var rest = _query.Descending
                    ? slice.Range with { End = (byte[])[.. row.Key.Span, 0] }
                    : slice.Range with { Start = row.Key.ToArray() };
                return new Slice(rest, left, last.ToArray(), HasMore: false, IsEnd: false);
            }

            if (isMeant)
            {
                last = row.Key;
                left--;
            }

            if (rows.Written >= end || read >= SliceBytesRead)
            {
                return new Slice(_query.Continue(row.Key.ToArray()), left, last.ToArray(), HasMore: false, IsEnd: false);
            }
        }

        return slice with { IsEnd = true };
    }

    /// <summary>Takes the view for the next slice; null when the revision was compacted meanwhile.</summary>
    public static IRowReader? NextView(RequestContext request, long revision)
    {
        var view = request.Node.Store.Read();
        if (revision >= view.OldestRevision)
        {
            return view;
        }

        view.Dispose();
        return null;
    }

    /// <summary>Finds the table, and what the filters mean in it.</summary>
    private Problem? Bind(RequestContext request, IRowReader view)
    {
        if (request.Node.Definitions.Find(view, _query.Table, read.In(view)) is not { } table)
        {
            return TableChecks.Absent(_query.Table) with { Revision = view.Position.Revision };
        }

        if (table.Definition.Leaderless is not null && _query.Revision is not null)
        {
            return CopyRefusals.NoHistory();
        }

        _form = new RowForm(table) { HidesPasswords = RequestAccess.HidesPasswords(request, table.Name) };
        if (_query.Filters.IsEmpty)
        {
            return null;
        }

        var fault = RowFilter.Bind(_query.Filters, table.Definition, out var filter);
        _filter = filter;
        return fault is null ? null : Problem.Malformed("where", $"where: {fault.Place} {fault.Detail}");
    }

    private bool IsMeant(Row row) => _filter is null || _filter.Accepts(_form.ValueOf(row));

    /// <summary>How far the answer has come.</summary>
    public readonly record struct Slice(KeyRange Range, long Left, ReadOnlyMemory<byte> LastKey, bool HasMore, bool IsEnd);
}
