using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Copies;
using RaftCluster.StateMachine.Storage.Copies;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>One page of a table's rows.</summary>
/// <param name="Rows">The live rows, in the requested order.</param>
/// <param name="Rest">The remaining key range; null when there is none.</param>
internal sealed record RowPage(IReadOnlyList<(byte[] Key, ShownRow Row)> Rows, KeyRange? Rest)
{
    /// <summary>The work spent on dead rows: one for each row, plus one for each KiB.</summary>
    public long Skipped { get; init; }
}

/// <summary>
/// Reads key ranges of a table without a leader, page by page. For a table that all voters store, it reads a local page
/// and has the rest of the quorum compare it with theirs, so only rows that differ are transferred.
/// <see cref="PlacedPage"/> reads placed tables. The pages are no snapshot of one moment.
/// </summary>
internal sealed class RowPages(CopyParts parts, CopyServer server)
{
    /// <summary>After this long, one more replica is queried.</summary>
    private static readonly TimeSpan _late = TimeSpan.FromMilliseconds(50);

    /// <summary>Reads a page.</summary>
    /// <param name="table">The table.</param>
    /// <param name="keys">The remaining key range.</param>
    /// <param name="descending">Whether to start at the end.</param>
    /// <param name="options">How many replicas must respond.</param>
    /// <param name="cancellation">Cancels the wait.</param>
    /// <returns>The page, or the error.</returns>
    public async ValueTask<(RowPage? Page, RowOutcome? Refusal)> ReadAsync(
        Table table, KeyRange keys, bool descending, RowOptions options, CancellationToken cancellation)
    {
        var range = new PlaceRange(
            CopyKey.Of(table.Created, keys.Start.Span), keys.End.IsEmpty ? PlaceRange.Of(table.Created).To : CopyKey.Of(table.Created, keys.End.Span), descending);
        var copy = await parts.OpenAsync(table, cancellation).ConfigureAwait(false);
        var length = Partitions.ArePlaced(table) ? CopyPage.MostBytes : CopyPage.LengthOf(copy, range);
        using var share = new RecordReservation(parts.Memory, table.Definition.Conflicts, length);
        while (await share.TakeAsync(cancellation).ConfigureAwait(false))
        {
            var (pages, refusal) = await AskAsync(table, range, options, share, cancellation).ConfigureAwait(false);
            if (!share.IsTooSmall)
            {
                return (pages is null ? null : Show(keys, range, Merge(pages)), refusal);
            }
        }

        return (null, new RowOutcome.Busy());
    }

    /// <summary>Merges the pages of several replicas, over the range that all of them cover.</summary>
    public static CopyPage Merge(List<CopyPage> pages)
    {
        var covered = pages[0].Range.Descending
            ? pages.MaxBy(page => page.Range.From, PlaceComparer.Instance)!.Range
            : pages.MinBy(page => page.Range.To, PlaceComparer.Instance)!.Range;
        var merged = new SortedDictionary<byte[], KeptRow>(PlaceComparer.Instance);
        foreach (var row in pages.SelectMany(page => page.Rows).Where(row => covered.Has(row.Place)))
        {
            merged[row.Place] = merged.TryGetValue(row.Place, out var other)
                ? row with { Record = CopyRecord.Merge(other.Record, row.Record).ToArray() }
                : row;
        }

        return new CopyPage(covered, [.. covered.Descending ? merged.Values.Reverse() : merged.Values]);
    }

    /// <summary>Reads the first page of a range from a quorum.</summary>
    /// <returns>
    /// A page for each replica that counts, without the records that equal the local ones; or the error.
    /// </returns>
    public async ValueTask<(List<CopyPage>? Pages, RowOutcome? Refusal)> AskAsync(
        Table table, PlaceRange range, RowOptions options, RecordReservation? share, CancellationToken cancellation)
    {
        var copy = await parts.OpenAsync(table, cancellation).ConfigureAwait(false);
        if (parts.Check(table, options) is { } beyond)
        {
            return (null, beyond);
        }

        if (Partitions.ArePlaced(table))
        {
            var page = new PlacedPage(parts, server, table, range, options.In(table));
            await page.GatherAsync(share, cancellation).ConfigureAwait(false);
            return (parts.RefuseDropped(table) ?? page.Lack(options.In(table))) is { } refusal
                ? (null, refusal)
                : (page.Pages, null);
        }

        while (true)
        {
            var all = parts.HoldersOf(table.Created);

            var quorum = options.In(table).QuorumOf(all, isWrite: false);
            var ownCounts = all.Own >= 0 && quorum.Trusts(copy.Tables.CompletenessOf(table.Created));
            var own = ownCounts ? CopyPage.Read(copy, range) : new CopyPage(range, []);
            var pages = await GatherAsync(quorum, own, ownCounts ? [own] : [], share, cancellation)
                .ConfigureAwait(false);
            if (parts.RefuseDropped(table) is { } dropped)
            {
                return (null, dropped);
            }

            if (parts.HoldersOf(table.Created).Step == all.Step)
            {
                return quorum.IsMetBy(pages.Count)
                    ? (pages, null)
                    : (null, new RowOutcome.TooFewCopies(pages.Count, quorum.Needed, all.Nodes.Length));
            }
        }
    }

    private async Task<List<CopyPage>> GatherAsync(
        Quorum quorum, CopyPage own, List<CopyPage> pages, RecordReservation? share, CancellationToken cancellation)
    {
        var others = new Queue<string>(parts.Peers.Order(quorum.All, PeerChannel.CopyReads).Select(at => quorum.All.Nodes[at]));
        var asked = new List<(string Node, Task<CopyPage?> Page)>();
        while (pages.Count < quorum.Needed && !cancellation.IsCancellationRequested)
        {
            if (others.TryDequeue(out var node))
            {
                asked.Add((node, FetchAsync(quorum, node, own)));
            }
            else if (asked.TrueForAll(one => quorum.IsMetBy(pages.Count) && parts.Peers.To(one.Node, PeerChannel.CopyReads).IsDown))
            {
                break;
            }

            Task any = Task.WhenAny(asked.Select(one => one.Page));
            await any.WaitAsync(_late, parts.Time, cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            foreach (var ended in asked.FindAll(one => one.Page.IsCompleted))
            {
                asked.Remove(ended);
                if (await ended.Page.ConfigureAwait(false) is { } page)
                {
                    if (share?.TryCover(page.Bytes) == false)
                    {
                        return [];
                    }

                    pages.Add(page);
                }
            }
        }

        return pages;
    }

    /// <summary>
    /// Fetches another replica's records that differ from a local page, as far as one response covers it; null if it
    /// does not respond.
    /// </summary>
    private async Task<CopyPage?> FetchAsync(Quorum quorum, string node, CopyPage own)
    {
        if (await parts.Peers.AskAsync(node, own.Compare(), PeerChannel.CopyReads).ConfigureAwait(false) is not { IsDone: true } answer || !quorum.Trusts(answer.Completeness))
        {
            return null;
        }

        var (covered, differing, _) = own.Against(answer);
        var records = await parts.Peers.AskAllAsync(node, differing.Select(place => CopyRequest.Read(place, default)), CancellationToken.None, PeerChannel.CopyReads)
            .ConfigureAwait(false);
        return records is null ? null : covered with { Rows = [.. differing.Select((place, at) => new KeptRow(place, records[at].Record.ToArray()))] };
    }

    private RowPage Show(KeyRange keys, PlaceRange range, CopyPage page)
    {
        var shown = new List<(byte[], ShownRow)>(page.Rows.Count);
var skipped = 0L;
var now = parts.Clock.Now;
        foreach (var (place, record) in page.Rows)
        {
            if (parts.Measures.Read(record) is { } read && ShownRow.Live(read, now) is [var row, ..])
            {
                // The page outlives its memory reservation, so it must not retain the other versions of a large record.
                var isLong = record.Length - row.Value.Length > RecordReservation.Short;
                shown.Add((place[CopyKey.TableLength..], isLong ? row with { Value = row.Value.ToArray() } : row));
            }
            else
            {
                skipped += 1 + (record.Length >> 10);
            }
        }

        var covered = page.Range;
        var rest = range.Descending ? keys with { End = covered.From.AsMemory(CopyKey.TableLength) } : keys with { Start = covered.To.AsMemory(CopyKey.TableLength) };
        return new RowPage(shown, range.Behind(covered).IsEmpty ? null : rest) { Skipped = skipped };
    }
}
