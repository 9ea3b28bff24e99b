using RaftCluster.Node.Consistency;
using RaftCluster.Node.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http;

/// <summary><c>GET</c> of a table's rows: those of a range, streamed.</summary>
internal sealed class ReadRange(RangeQuery asked) : RowsRead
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

    /// <summary>Answers the request.</summary>
    public static ValueTask AnswerAsync(Call call)
    {
        var problem = TablePath.Read(call, out var table);
        RangeQuery query = new();
        problem ??= RangeQuery.Read(in call.Query, table, call.Api.History, out query);
        problem ??= DeleteRange.Conditions(call.Terms) is { } header
            ? Problem.Malformed(header, $"{header} is about one row; a range has no entity tag")
            : null;
        return problem is not null
            ? call.RefuseAsync(problem)
            : Reads.AnswerAsync(call, new ReadRange(query)
            {
                Revision = query.After?.Revision ?? query.Revision,
                RevisionField = query.After is null ? "rev" : "after",
            });
    }

    /// <inheritdoc/>
    public override ValueTask ShowAsync(Call call, IRowReader view)
    {
        if (call.Api.Leaderless?.Tables.FindLeaderless(_query.Table) is { } made)
        {
            // It was made while this request came here.
            view.Dispose();
            return Leaderless.CopiedRows.ListAsync(call, made, _query, terms: default);
        }

        if ((CheckHistory(view) ?? Bind(call, view)) is { } refused)
        {
            view.Dispose();
            return call.RefuseAsync(refused);
        }

        var revision = In(view);
        if (_query.After is { IsShortened: true } page)
        {
            _query = _query with { After = page.Complete(view, _query.Table) };
        }

        call.SetHeaders(StatusCodes.Status200OK, view.Position.Revision);
        call.Response.Headers.XContentTypeOptions = "nosniff";
        if (_query.CountOnly)
        {
            return CountAsync(call, view, revision);
        }

        var lines = call.Request.Headers.Accept.ToString().Contains("application/x-ndjson", StringComparison.OrdinalIgnoreCase);
        call.Response.ContentType = lines ? "application/x-ndjson" : "application/json";
        if (call.IsHead)
        {
            view.Dispose();
            return default;
        }

        return StreamAsync(call, view, revision, lines);
    }

    /// <summary>Finds the table, and what the filters mean in it.</summary>
    private Problem? Bind(Call call, IRowReader view)
    {
        if (call.Api.Definitions.Find(view, _query.Table, In(view)) is not { } table)
        {
            return TablePath.Absent(_query.Table) with { Revision = view.Position.Revision };
        }

        _form = new RowForm(table);
        if (_query.Filters.IsEmpty)
        {
            return null;
        }

        var fault = RowFilter.Bind(_query.Filters, table.Definition, out var filter);
        _filter = filter;
        return fault is null ? null : Problem.Malformed("where", $"where: {fault.Place} {fault.Detail}");
    }

    private bool IsMeant(Row row) => _filter is null || _filter.Accepts(_form.ValueOf(row));

    private async ValueTask CountAsync(Call call, IRowReader view, long revision)
    {
        var (pace, count) = (new Pace(call.Api.LongReads), 0L);
        using (view)
        {
            if (_filter is null && _query.Range is { Start.IsEmpty: true, End.IsEmpty: true } && SizeIn(view, _query.Table) is { } size)
            {
                count = size.Rows;
            }
            else if (_filter is null)
            {
                var rest = _query.Range;
                long step;
                do
                {
                    if (pace.IsLate)
                    {
                        await pace.GoOnAsync(call.Aborted);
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
                        await pace.GoOnAsync(call.Aborted);
                    }

                    count += IsMeant(row) ? 1 : 0;
                }
            }
        }

        await pace.EndAsync();
        await call.EndJsonAsync($"{{\"revision\":{revision},\"count\":{count}}}");
    }

    /// <summary>
    /// The token of the next page, found before the page is written: lines have no place for it but a header, and a
    /// header goes out first.
    /// </summary>
    private async ValueTask<string?> FindEndOfPageAsync(Call call, Pace pace, IRowReader view, long revision, int limit)
    {
        var last = ReadOnlyMemory<byte>.Empty;
        foreach (var row in view.Range(_query.Table, _query.Rest, revision, _query.Descending))
        {
            if (pace.IsOver)
            {
                await pace.GoOnAsync(call.Aborted);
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

    private async ValueTask StreamAsync(Call call, IRowReader view, long revision, bool lines)
    {
        var pace = new Pace(call.Api.LongReads);
        if (lines && _query.Limit is { } limit)
        {
            string? next = null;
            try
            {
                next = await FindEndOfPageAsync(call, pace, view, revision, limit);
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

        var body = call.Response.BodyWriter;
        using var rows = new RangeWriter(body, lines, _query.KeysOnly, _form);
        rows.Begin(revision);
        var slice = new Slice(_query.Rest, _query.Limit ?? long.MaxValue, LastKey: default, HasMore: false, IsEnd: false);
        while (true)
        {
            using (view)
            {
                if (pace.IsLong || pace.IsLate)
                {
                    await pace.GoOnAsync(call.Aborted);
                }

                slice = await WriteSliceAsync(call, pace, rows, view, revision, slice);
            }

            if (slice.IsEnd)
            {
                break;
            }

            rows.Flush();
            if ((await body.FlushAsync(call.Aborted)).IsCompleted)
            {
                return;
            }

            view = call.Api.Store.Read();
            if (revision < view.OldestRevision)
            {
                // The rest is gone, and what is out can't be taken back.
                view.Dispose();
                call.Abort();
                return;
            }
        }

        rows.End(slice.HasMore ? new PageToken(revision, _query.Hash, slice.LastKey).ToString() : null);
        await pace.EndAsync();
    }

    private async ValueTask<Slice> WriteSliceAsync(Call call, Pace pace, RangeWriter rows, IRowReader view, long revision, Slice slice)
    {
        var end = rows.Written + SliceBytes;
        var (left, last, read) = (slice.Left, slice.LastKey, 0L);
        foreach (var row in view.Range(_query.Table, slice.Range, revision, _query.Descending))
        {
            if (pace.IsOver)
            {
                await pace.GoOnAsync(call.Aborted);
            }

            read += row.Key.Length + row.Value.Length;
            var isMeant = IsMeant(row);
            if (isMeant && left == 0)
            {
                return slice with { LastKey = last.ToArray(), HasMore = true, IsEnd = true };
            }

            if (isMeant)
            {
                rows.Write(row);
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

    /// <summary>How far the answer has come.</summary>
    private readonly record struct Slice(KeyRange Range, long Left, ReadOnlyMemory<byte> LastKey, bool HasMore, bool IsEnd);
}
