using System.Text;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Indexes;

namespace RaftCluster.Node.Api;

/// <summary>
/// From where a sort reads its rows. The result is the same with every plan, so each page may choose another one.
/// </summary>
/// <param name="Scan">The index to read through; null for the table itself.</param>
/// <param name="Ordered">That index, if it returns the rows in the order of the sorted column.</param>
/// <param name="ColumnAt">The place of that column in <paramref name="Ordered"/>.</param>
internal sealed record SortPlan(IndexScan? Scan, TableIndex? Ordered = null, int ColumnAt = 0)
{
    /// <summary>The maximum number of rows that one page reads, unless an index has them in order.</summary>
    public const int MaxRows = Transaction.MaximumRowsScanned;

    /// <summary>With more matches than this, an index that has the order is better than one that finds them.</summary>
    private const int MaxFewRows = 2000;

    /// <summary>How many rows of the table can be read in the time that one takes through an index.</summary>
    private const int RowsPerLookup = 4;

    private const int RowsPerStep = 1000;

    /// <summary>Chooses the cheapest plan, by counting keys and entries. It reads no row.</summary>
    /// <returns>Null if every plan would read more than <see cref="MaxRows"/> rows.</returns>
    public static async ValueTask<SortPlan?> ChooseAsync(
        RequestContext request,
        Pace pace,
        IRowReader view,
        long revision,
        RangeQuery query,
        RowFilter? filter
    )
    {
        var indexes = TableIndex
            .Of(view, query.Table, revision)
            .Where(static each => each.State == IndexState.Ready)
            .ToList();
        var ordered = indexes
            .Where(each => ColumnAtIn(each) >= 0)
            .OrderByDescending(ColumnAtIn)
            .ThenBy(static each => each.Columns.Length)
            .FirstOrDefault();

        // Costs are in lookups. With m matches, the ordered index fills a page after limit * rows / m of them.
        double rows = view.SizeOf(query.Table).Rows;
        var best = ordered is null ? null : new SortPlan(ScanOf(ordered), ordered, ColumnAtIn(ordered));
        var cost = best is null ? MaxRows + 1L : (long)Math.Min(MaxFewRows, Math.Sqrt(rows * (query.Limit ?? rows)));
        if (best is null || query.Range is not { Start.IsEmpty: true, End.IsEmpty: true })
        {
            var max = Math.Min(MaxRows, cost * RowsPerLookup);
            var inRange =
                view.CountFromIndex(query.Table, query.Range, revision)
                ?? await CountAsync(query.Table, [query.Range], max);
            if (inRange <= max)
            {
                (best, cost) = (new SortPlan(Scan: null), inRange / RowsPerLookup);
            }
        }

        foreach (var index in indexes.Where(each => each.Id != ordered?.Id && IsFiltered(each.Columns[0].Name)))
        {
            var scan = ScanOf(index);
            var entries = await CountAsync(scan.Table, scan.Ranges, cost);
            if (entries < cost)
            {
                (best, cost) = (new SortPlan(scan), entries);
            }
        }

        return best;

        bool IsFiltered(string column) => query.Filters.Any(where => where.Column == column);

        bool IsFixed(string column) =>
            query.Filters.Any(where => where.Column == column && where.Comparison == Comparison.Equal);

        // An index is in the order of a column if all columns before it have an eq filter.
        int ColumnAtIn(TableIndex index)
        {
            var at = index.Columns.TakeWhile(column => column.Name != query.Sort && IsFixed(column.Name)).Count();
            return at < index.Columns.Length && index.Columns[at].Name == query.Sort ? at : -1;
        }

        IndexScan ScanOf(TableIndex index)
        {
            var problem = IndexScan.Choose(view, revision, query with { Index = index.Name }, filter, out var scan);
            Expect.That(problem is null, "a ready index can be read");
            return scan!;
        }

        // Stops once the count exceeds the maximum.
        async ValueTask<long> CountAsync(string table, IEnumerable<KeyRange> ranges, long max)
        {
            var count = 0L;
            foreach (var range in ranges)
            {
                var (rest, hasRest) = (range, true);
                while (hasRest && count <= max)
                {
                    if (pace.IsLate)
                    {
                        await pace.YieldAsync(request.Aborted);
                    }

                    var wanted = (int)Math.Min(RowsPerStep, max + 1 - count);
                    var step = view.Count(table, ref rest, revision, wanted);
                    (count, hasRest) = (count + step, step == wanted);
                }
            }

            return count;
        }
    }

    /// <summary>
    /// Whether no row that is read after <paramref name="dropped"/> can come before <paramref name="last"/>. An index
    /// orders a long value only by its beginning, and equal values by its later columns. So the rows that it has under
    /// the same beginning must all be read.
    /// </summary>
    public bool HasPassed(SortPlace dropped, SortPlace last) =>
        Ordered is not null && (IsExactAt(dropped) || !dropped.Value.StartsWith(IndexValue.OrderedPart(last.Value)));

    /// <summary>Narrows the positions to those that can follow a row.</summary>
    /// <param name="row">The row's stored value.</param>
    public KeyRange After(KeyRange positions, SortPlace place, ReadOnlySpan<byte> row, bool descending)
    {
        if (Ordered is null)
        {
            return positions;
        }

        // If the filters allow only one value, the scan's positions are the keys of the rows.
        if (Scan!.TableOfPositions != Scan.Table)
        {
            return positions.Within(descending ? new KeyRange(default, place.Key) : new KeyRange(place.Key, default));
        }

        byte[] entry = [];
        foreach (var column in Ordered.Columns.Take(ColumnAt))
        {
            entry = [.. entry, .. column.ValueOf(row[RowFilter.Find(row, Encoding.UTF8.GetBytes(column.Name))])];
        }

        // The entries among which the row's own is.
        byte[] exact = [.. entry, .. place.Bytes];
        var near = IsExactAt(place)
            ? new KeyRange(exact, exact)
            : KeyRange.Prefix((byte[])[.. entry, .. IndexValue.OrderedPart(place.Value)]);
        return positions.Within(descending ? new KeyRange(default, near.End) : new KeyRange(near.Start, default));
    }

    /// <summary>Whether the index has the rows with this value in the order of the sort.</summary>
    private bool IsExactAt(SortPlace place) =>
        ColumnAt == Ordered!.Columns.Length - 1 && IndexValue.OrderedPart(place.Value).Length == place.ValueLength;
}
