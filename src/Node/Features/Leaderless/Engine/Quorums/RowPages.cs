using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Storage.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>One page of a table's rows.</summary>
/// <param name="Rows">The live rows, in the requested order.</param>
/// <param name="Rest">The remaining key range; null when there is none.</param>
internal sealed record RowPage(IReadOnlyList<(byte[] Key, RowView Row)> Rows, KeyRange? Rest)
{
    /// <summary>
    /// The work spent on deleted, expired and unreadable rows, which the page leaves out: one for each row, plus one
    /// for each KiB. By it, a scan limits its work in a range with few live rows.
    /// </summary>
    public long Skipped { get; init; }
}

/// <summary>
/// Reads key ranges of a table without a leader, page by page. For a table that all voters store, it reads a local page
/// and has the rest of the quorum compare it with theirs, so only rows that differ are transferred.
/// <see cref="PlacedPage"/> reads a placed table, whose partitions are spread over the members. The pages are no
/// snapshot of one moment.
/// </summary>
/// <remarks>
/// A <see cref="ReplicaPage"/> has the records of one replica, with the key range that they cover. The pages of a
/// quorum are merged, and then decoded into a <see cref="RowPage"/> for the client.
/// </remarks>
internal sealed class RowPages(LeaderlessServices services, ReplicaServer server)
{
    private const int BytesPerKiB = 1024;

    /// <summary>If no replica has responded within this time, one more is queried.</summary>
    private static readonly TimeSpan _lateAfter = TimeSpan.FromMilliseconds(50);

    /// <summary>Reads a page.</summary>
    /// <param name="options">How many replicas must respond.</param>
    public async ValueTask<(RowPage? Page, RowOutcome? Refusal)> ReadAsync(
        Table table,
        KeyRange keys,
        bool descending,
        RowOptions options,
        CancellationToken cancellation
    )
    {
        var range = ToStorageRange(table, keys, descending);
        var replica = await services.OpenAsync(table, cancellation);
        // Reserve for the length of the local page. For a placed table there is none to go by, so assume a full page.
        var length = Partitions.IsPlaced(table) ? ReplicaPage.MaxBytes : ReplicaPage.LengthOf(replica, range);
        using var reservation = new RecordReservation(services.Memory, table.Definition.Conflicts, length);

        // If a replica's page is larger than the reservation, wait for more memory and read again.
        while (await reservation.AcquireAsync(cancellation))
        {
            var (pages, rejection) = await ReadFromQuorumAsync(table, range, options, reservation, cancellation);
            if (!reservation.IsTooSmall)
            {
                return (pages is null ? null : ToRowPage(keys, range, Merge(pages)), rejection);
            }
        }

        // The wait for memory was cancelled.
        return (null, new RowOutcome.Busy());
    }

    /// <summary>
    /// Merges the pages of several replicas. Each may end at another key, so the result covers only the range that all
    /// of them cover.
    /// </summary>
    /// <remarks>
    /// For example, one page ends at the key k, and another at m. The rows after k are left for the next page, because
    /// the first replica may have newer records of them.
    /// </remarks>
    public static ReplicaPage Merge(List<ReplicaPage> pages)
    {
        // All pages start at the same end of the range, so the shortest one is what all of them cover.
        var covered = pages[0].Range.Descending
            ? pages.MaxBy(page => page.Range.From, KeysByBytes.Instance)!.Range
            : pages.MinBy(page => page.Range.To, KeysByBytes.Instance)!.Range;
        var merged = new SortedDictionary<byte[], StoredReplicaRow>(KeysByBytes.Instance);
        foreach (var row in pages.SelectMany(page => page.Rows).Where(row => covered.Contains(row.StorageKey)))
        {
            merged[row.StorageKey] = merged.TryGetValue(row.StorageKey, out var other)
                ? row with
                {
                    Record = ReplicaRecord.Merge(other.Record, row.Record).ToArray(),
                }
                : row;
        }

        return new ReplicaPage(covered, [.. covered.Descending ? merged.Values.Reverse() : merged.Values]);
    }

    /// <summary>
    /// Reads the first page of a range from a quorum. Without a <paramref name="reservation"/>, as for a backup, memory
    /// is not limited. If the reservation ends up too small, the caller must discard the result, even an error.
    /// </summary>
    /// <returns>
    /// The error, or a page for each replica that counts. Those of other replicas may omit the records that the local
    /// page has, so only their <see cref="Merge"/> is complete.
    /// </returns>
    public async ValueTask<(List<ReplicaPage>? Pages, RowOutcome? Refusal)> ReadFromQuorumAsync(
        Table table,
        StorageKeyRange range,
        RowOptions options,
        RecordReservation? reservation,
        CancellationToken cancellation
    )
    {
        var replica = await services.OpenAsync(table, cancellation);
        if (services.CheckRequest(table, options) is { } invalid)
        {
            return (null, invalid);
        }

        if (Partitions.IsPlaced(table))
        {
            var page = new PlacedPage(services, server, table, range, options.WithDefaultsOf(table));
            await page.ReadAsync(reservation, cancellation);
            var rejection = services.RejectIfDropped(table) ?? page.CheckQuorums(options.WithDefaultsOf(table));
            return rejection is not null ? (null, rejection) : (page.Pages, null);
        }

        // All voters store the table. Start over if they change while the page is read.
        while (true)
        {
            var replicaSet = services.ReplicasOf(table.Created);
            var quorum = options.WithDefaultsOf(table).QuorumOf(replicaSet, isWrite: false);
            // The local replica counts if this node is a voter, and its replica is complete enough for this quorum.
            var localCounts =
                replicaSet.IncludesThisNode && quorum.Trusts(replica.Tables.CompletenessOf(table.Created));

            // If the local replica does not count, the others compare with an empty page, and so send all their rows.
            var localPage = localCounts ? ReplicaPage.Read(replica, range) : new ReplicaPage(range, []);
            var pages = await GatherAsync(quorum, localPage, localCounts ? [localPage] : [], reservation, cancellation);

            // The responses may have reported a drop of the table, or a change of the voters.
            if (services.RejectIfDropped(table) is { } dropped)
            {
                return (null, dropped);
            }

            var haveVotersChanged = services.ReplicasOf(table.Created).Version != replicaSet.Version;
            if (haveVotersChanged)
            {
                continue;
            }

            // This requires the quorum. A sloppy read, which accepts fewer replicas, needs only one page.
            return quorum.MayContinueWith(pages.Count)
                ? (pages, null)
                : (null, new RowOutcome.TooFewReplicas(pages.Count, quorum.Needed, replicaSet.Nodes.Length));
        }
    }

    /// <summary>Converts a range of row keys to storage keys, which start with the table's id.</summary>
    private static StorageKeyRange ToStorageRange(Table table, KeyRange keys, bool descending)
    {
        var tableId = table.Created;
        var from = StorageKeys.Of(tableId, keys.Start.Span);

        // An empty end means the end of the table.
        var to = keys.End.IsEmpty ? StorageKeyRange.Of(tableId).To : StorageKeys.Of(tableId, keys.End.Span);
        return new StorageKeyRange(from, to, descending);
    }

    /// <summary>
    /// Adds the pages of other replicas to <paramref name="pages"/> until the quorum is reached. It queries one more
    /// replica after each response or short delay. If a page does not fit the memory reservation, it returns no pages,
    /// and <see cref="ReadAsync"/> reads again with a larger one.
    /// </summary>
    private async Task<List<ReplicaPage>> GatherAsync(
        Quorum quorum,
        ReplicaPage localPage,
        List<ReplicaPage> pages,
        RecordReservation? reservation,
        CancellationToken cancellation
    )
    {
        var notYetQueried = new Queue<string>(
            services
                .Peers.OrderByPreference(quorum.ReplicaSet, PeerChannel.CopyReads)
                .Select(index => quorum.ReplicaSet.Nodes[index])
        );
        var pending = new List<(string Node, Task<ReplicaPage?> Page)>();
        while (pages.Count < quorum.Needed && !cancellation.IsCancellationRequested)
        {
            var skipsDown = quorum.SkipsDown && pages.Count > 0;
            if (notYetQueried.TryDequeue(out var node))
            {
                pending.Add((node, FetchAsync(quorum, node, localPage)));
                if (skipsDown && IsDown(node))
                {
                    continue;
                }
            }
            else if (pending.Count == 0)
            {
                // No replica is left to query or to wait for.
                break;
            }
            else if (
                (skipsDown || quorum.MayContinueWith(pages.Count)) && pending.TrueForAll(fetch => IsDown(fetch.Node))
            )
            {
                // The read has a page, and the remaining replicas seem down.
                break;
            }

            // Wait for a response. A timeout or a cancellation only ends the wait, and the loop decides what follows.
            Task any = Task.WhenAny(pending.Select(fetch => fetch.Page));
            await any.WaitAsync(_lateAfter, services.Time, cancellation)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            foreach (var ended in pending.FindAll(fetch => fetch.Page.IsCompleted))
            {
                pending.Remove(ended);
                if (await ended.Page is not { } page)
                {
                    // That replica has failed, or does not count for this quorum.
                    continue;
                }

                if (reservation?.TryCover(page.Bytes) == false)
                {
                    return [];
                }

                pages.Add(page);
            }
        }

        return pages;
    }

    private bool IsDown(string node) => services.Peers.QueueTo(node, PeerChannel.CopyReads).IsDown;

    /// <summary>
    /// Fetches another replica's records that differ from a local page, as far as one response covers it; null if it
    /// does not respond, or may lack writes and so does not count for this quorum.
    /// </summary>
    private async Task<ReplicaPage?> FetchAsync(Quorum quorum, string node, ReplicaPage localPage)
    {
        var reply = await services.Peers.RequestAsync(node, localPage.ToCompareRequest(), PeerChannel.CopyReads);
        if (reply is not { IsAccepted: true } response || !quorum.Trusts(response.Completeness))
        {
            return null;
        }

        // The response has only keys and hashes, and may cover less than the local page. Fetch the records that differ
        // from the local ones. Rows that the other replica lacks need nothing, because the local page has them.
        var (covered, differing, _) = localPage.Diff(response);
        var records = await services.Peers.RequestAllAsync(
            node,
            differing.Select(storageKey => ReplicaRequest.Read(storageKey, known: default)),
            CancellationToken.None,
            PeerChannel.CopyReads
        );
        if (records is null)
        {
            return null;
        }

        var rows = differing.Select(
            (storageKey, index) => new StoredReplicaRow(storageKey, records[index].Record.ToArray())
        );
        return covered with { Rows = [.. rows] };
    }

    /// <summary>Decodes the live rows of a merged page, and computes the key range that remains after it.</summary>
    private RowPage ToRowPage(KeyRange keys, StorageKeyRange range, ReplicaPage page)
    {
        var live = new List<(byte[], RowView)>(page.Rows.Count);
        var skipped = 0L;
        var now = services.Clock.Now;
        foreach (var (storageKey, record) in page.Rows)
        {
            var decoded = services.Metrics.DecodeOrCountUnreadable(record);
            // Of several live versions, the page shows the newest, which comes first.
            if (decoded is not null && RowView.Live(decoded, now) is [var row, ..])
            {
                // The value is a slice of the record, and keeps all of it in memory after the reservation has ended. So
                // copy the value if the record has much else, such as other versions.
                var hasLargeRemainder = record.Length - row.Value.Length > RecordReservation.SmallRecordBytes;
                var retained = hasLargeRemainder ? row with { Value = row.Value.ToArray() } : row;
                live.Add((storageKey[StorageKeys.PrefixLength..], retained));
            }
            else
            {
                skipped += 1 + (record.Length / BytesPerKiB);
            }
        }

        return new RowPage(live, RemainingKeys(keys, range, covered: page.Range)) { Skipped = skipped };
    }

    /// <summary>
    /// The row keys that are left to scan after a page; null after the last one. <paramref name="range"/> is
    /// <paramref name="keys"/> as storage keys, and <paramref name="covered"/> is the page's part of it.
    /// </summary>
    private static KeyRange? RemainingKeys(KeyRange keys, StorageKeyRange range, StorageKeyRange covered)
    {
        // The rest starts where the page ended. Cutting off the table's id turns that storage key into a row key.
        var rest = range.Descending
            ? keys with
            {
                End = covered.From.AsMemory(StorageKeys.PrefixLength),
            }
            : keys with
            {
                Start = covered.To.AsMemory(StorageKeys.PrefixLength),
            };
        var isLastPage = range.After(covered).IsEmpty;
        return isLastPage ? null : rest;
    }
}
