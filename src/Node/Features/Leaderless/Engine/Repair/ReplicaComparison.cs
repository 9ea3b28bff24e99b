using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// One anti-entropy run: compares this node's replica of a partition with another node's, and repairs both. It finds
/// the missed writes that no read or hint has repaired. It sends one hash for each page of rows. If that differs, the
/// other node returns the hash of each row, and the rows that differ are exchanged. No hashes are stored, so writes pay
/// nothing for this.
/// </summary>
/// <remarks>
/// For example, this replica has the rows a, b and c, and the other has a, a newer b, and d. Then b and d are
/// "differing", and c is "local only". This file finds such rows, and ReplicaComparison.Exchange.cs copies them.
/// <para>
/// <see cref="RunAsync"/> compares one partition of any size, normally one page after the other. On a long link (a
/// connection with a long round trip), several pages are in flight, as many as the <see cref="PageWindow"/> allows.
/// <see cref="RunSmallAsync"/> compares several small partitions in a single page.
/// </para>
/// <para>
/// Before it reads a page, it notes the generation: the counter of tombstone sweeps. A row that is deleted and swept
/// while its copy is in transit is then rejected for its old generation, and does not come back.
/// </para>
/// </remarks>
/// <param name="rateLimit">The rate limit; null for full speed.</param>
internal sealed partial class ReplicaComparison(LeaderlessServices services, string node, TokenBucket? rateLimit)
{
    private const ulong AnyDisk = 0;

    private readonly PageWindow _window = services.Peers.WindowTo(node);

    // Guards the changes of _total by pages that overlap.
    private readonly Lock _gate = new();

    /// <summary>The result so far. It is unfinished, so returning it early reports a comparison that stopped.</summary>
    private ComparisonResult _total = new(Rows: 0, Fetched: 0, Sent: 0, IsFinished: false, Completeness.Complete);

    /// <summary>
    /// Whether this replica fetches rows that it does not have at all. A learner that only delivers its rows does not.
    /// </summary>
    public bool FetchesUnknownRows { get; init; } = true;

    /// <summary>
    /// The disk id that the other node must respond with, or <see cref="AnyDisk"/>. A node that has lost its disk has
    /// another id, and its empty replica must not pass for the owner's.
    /// </summary>
    public ulong Disk { get; init; }

    /// <summary>
    /// If set, the comparison stops when the partition's owners change, so that <see cref="ReplicaSet.Version"/>
    /// differs from this value.
    /// </summary>
    public long? ReplicaSetVersion { get; init; }

    /// <summary>
    /// Compares a partition page by page, and gives each replica the rows that it lacks. On a long link the pages
    /// overlap. The result is unfinished if it has to stop early.
    /// </summary>
    public async Task<ComparisonResult> RunAsync(long partition, CancellationToken stop)
    {
        var replica = await services.Local.OpenAsync(StorageKeys.TableOf(partition));
        if (!await FinishPendingWritesAsync(partition, stop) || MustStop(partition, ReplicaSetVersion))
        {
            return _total;
        }

        // What is left to do: the key ranges that are not started, and the pages in flight. Starting a range compares
        // only its first page, and the rest of it comes back to the queue of ranges.
        var ranges = new Queue<StorageKeyRange>([StorageKeyRange.Of(partition)]);
        var pages = new Queue<Task<ComparedPage?>>();
        try
        {
            while (ranges.Count + pages.Count > 0)
            {
                if (MayStartAnother(pages) && ranges.Count > 0)
                {
                    var range = NarrowToWork(replica, ranges.Dequeue());
                    if (!range.IsEmpty)
                    {
                        var beganAt = await _window.BeginAsync(stop);
                        pages.Enqueue(ComparePageAsync(replica, range, ranges, beganAt, stop));
                    }

                    continue;
                }

                // Wait for the oldest page, which is null if the comparison has to stop.
                if (await pages.Dequeue() is not { } page)
                {
                    return _total;
                }

                page.Remaining.ForEach(ranges.Enqueue);
                await PaceAsync(page.Bytes, stop);
            }
        }
        finally
        {
            // No page may write to the replica after the comparison has ended.
            await ((Task)Task.WhenAll(pages)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        return _total with
        {
            IsFinished = true,
        };
    }

    /// <summary>A page may start if none is in flight, or on a long link while the oldest is still running.</summary>
    private bool MayStartAnother(Queue<Task<ComparedPage?>> pages) =>
        !pages.TryPeek(out var oldest) || (!oldest.IsCompleted && _window.IsLinkLong);

    /// <summary>
    /// Compares the first page of a range, and exchanges the rows that differ. The caller has taken a place in the
    /// window of pages in flight, which this method frees.
    /// </summary>
    /// <param name="ranges">
    /// The caller's queue, which has no lock, so this method adds to it only before the first await.
    /// </param>
    /// <param name="beganAt">The result of <see cref="PageWindow.BeginAsync"/>.</param>
    /// <returns>Null if the comparison has to stop.</returns>
    private async Task<ComparedPage?> ComparePageAsync(
        LocalReplica replica,
        StorageKeyRange range,
        Queue<StorageKeyRange> ranges,
        long beganAt,
        CancellationToken stop
    )
    {
        try
        {
            var readAt = services.BeginRead();
            var page = ReplicaPage.Read(replica, range);
            var isLinkLong = _window.IsLinkLong;
            if (isLinkLong)
            {
                // Give the rest of the range back now, so that its first page overlaps with this one.
                ranges.Enqueue(range.After(page.Range));
                range = page.Range;
            }

            var responses = await RequestAsync([page.ToCompareRequest()], stop);
            if (responses is not [var response] || MustStop(StorageKeys.PartitionOf(range.From), ReplicaSetVersion))
            {
                return null;
            }

            // Covered is the part of the page that the response describes: less than all if the other node has many
            // more rows in this range. Differing has the keys whose records differ, or exist only on the other node.
            var (covered, differing, localOnly) = page.Diff(response);
            if (!FetchesUnknownRows)
            {
                differing.RemoveAll(storageKey => replica.Find(storageKey).IsEmpty);
            }

            // The other node may have many more pages in the rest of the range, as when this replica is empty. On a
            // long link those should be fetched concurrently. So ask it now at which keys they end (a split request),
            // and await the response after the exchange.
            var rest = range.After(covered.Range);
            var shouldSplit = isLinkLong && FetchesUnknownRows && !rest.IsEmpty;
            var splitting = RequestAsync(shouldSplit ? [ReplicaPage.ToSplitRequest(rest)] : [], stop);
            LowerCompleteness(response.Completeness);
            var exchanged = await ExchangeAsync(replica, differing, localOnly, readAt, stop);
            if (exchanged is not { } fetchedBytes)
            {
                return null;
            }

            CountRows(covered, differing);

            // Without a request to split it, or without a response, the rest stays one range.
            return new ComparedPage(
                page.Bytes + fetchedBytes,
                await splitting is [var ends] ? ReplicaPage.Split(rest, ends) : [rest]
            );
        }
        finally
        {
            _window.End(beganAt);
        }
    }

    /// <summary>
    /// Compares as many small partitions of a placed table (one with many partitions) as fit into one page, so that an
    /// empty or small table takes one request. The properties <c>FetchesUnknownRows</c> and <c>ReplicaSetVersion</c>
    /// apply only to <c>RunAsync</c>.
    /// </summary>
    /// <remarks>
    /// It checks the owners only at its start. That is enough, because the caller records the result under the
    /// <see cref="ReplicaSet.Version"/> that it passed. If the owners change meanwhile, that record no longer counts.
    /// </remarks>
    /// <param name="partitions">
    /// The partitions in ascending order, each with the <see cref="ReplicaSet.Version"/> that it must still have.
    /// </param>
    /// <returns>
    /// How many of the first partitions are finished, and their common result. The count is 0 if the first is too
    /// large, or the comparison has to stop.
    /// </returns>
    public async Task<(int Count, ComparisonResult Result)> RunSmallAsync(
        IReadOnlyList<(long Partition, long ReplicaSetVersion)> partitions,
        CancellationToken stop
    )
    {
        var first = partitions[0].Partition;
        var replica = await services.Local.OpenAsync(StorageKeys.TableOf(first));
        if (!await FinishPendingWritesAsync(first, stop))
        {
            return (0, _total);
        }

        if (partitions.Any(entry => MustStop(entry.Partition, entry.ReplicaSetVersion)))
        {
            return (0, _total);
        }

        // Read one page, from the start of the first partition toward the end of the last.
        var readAt = services.BeginRead();
        var range = StorageKeyRange.Of(first) with { To = StorageKeyRange.Of(partitions[^1].Partition).To };
        var page = ReplicaPage.Read(replica, range);
        if (await RequestAsync([page.ToCompareRequest()], stop) is not [var response])
        {
            return (0, _total);
        }

        // Only the requested partitions that the page covers completely count. For example, of the partitions 2, 5 and
        // 9, a page that ends within 9 finishes 2 and 5. The rows of 9, and of 3 and 4 in between, are left alone.
        var (covered, differing, localOnly) = page.Diff(response);
        var firstUncovered = StorageKeys.PartitionOf(covered.Range.To);
        var compared = partitions.Select(entry => entry.Partition).Where(id => id < firstUncovered).ToHashSet();
        differing.RemoveAll(storageKey => !IsCompared(storageKey));
        localOnly.RemoveAll(row => !IsCompared(row.StorageKey));
        var exchanged = await ExchangeAsync(replica, differing, localOnly, readAt, stop);
        if (exchanged is not { } fetchedBytes)
        {
            return (0, _total);
        }

        CountRows(covered with { Rows = [.. covered.Rows.Where(row => IsCompared(row.StorageKey))] }, differing);
        await PaceAsync(page.Bytes + fetchedBytes, stop);
        return (compared.Count, _total with { IsFinished = compared.Count > 0 });

        bool IsCompared(byte[] storageKey) => compared.Contains(StorageKeys.PartitionOf(storageKey));
    }

    /// <summary>Makes both replicas finish their pending writes; false if the other does not respond.</summary>
    private async Task<bool> FinishPendingWritesAsync(long partition, CancellationToken stop)
    {
        // A finished comparison must cover each write from before the last change of the cluster's members, but such a
        // write may still be queued for this disk. PersistAsync stores the new members through the same queue, and so
        // returns only after those writes.
        await services.Gossip.PersistAsync();

        // A ping makes the other node finish its queued writes. This node may have acknowledged one of them too, and
        // then lost its disk. The comparison must find that write on the other node.
        ReplicaRequest[] ping = [ReplicaRequest.ForTable(ReplicaRequestKind.Ping, partition)];
        return await RequestAsync(ping, stop) is not null;
    }

    /// <summary>
    /// Whether the partition's owners have changed, or its table has continued without this node's disk
    /// (<c>--accept-loss</c>), whose rows must then not spread.
    /// </summary>
    private bool MustStop(long partition, long? replicaSetVersion)
    {
        var haveOwnersChanged =
            replicaSetVersion is not null && services.ReplicasOf(partition).Version != replicaSetVersion;
        return haveOwnersChanged || services.Abandoned.Blocks(StorageKeys.TableOf(partition));
    }

    private Task PaceAsync(long bytes, CancellationToken stop) =>
        rateLimit?.PaceAsync(bytes, stop) ?? Task.CompletedTask;

    /// <summary>
    /// If only this replica's own rows matter, skips ahead to the next of them in a range. The result is empty if there
    /// is none.
    /// </summary>
    private StorageKeyRange NarrowToWork(LocalReplica replica, StorageKeyRange range)
    {
        if (FetchesUnknownRows || range.IsEmpty)
        {
            return range;
        }

        var rows = replica.Read(range.From, range.To, max: 1, maxBytes: 0);
        return range with { From = rows is [var next] ? next.StorageKey : range.To };
    }

    /// <summary>Counts the compared rows: the local ones, and those that only the other replica has.</summary>
    private void CountRows(ReplicaPage covered, List<byte[]> differing)
    {
        var keys = covered.Rows.Select(row => row.StorageKey).Union(differing, KeysByBytes.Instance).Count();
        lock (_gate)
        {
            _total = _total with { Rows = _total.Rows + keys };
        }
    }

    /// <summary>
    /// Sends requests to the other node; null if one fails, or another disk than the expected one responds.
    /// </summary>
    private async Task<ReplicaResponse[]?> RequestAsync(IEnumerable<ReplicaRequest> requests, CancellationToken stop)
    {
        if (await services.Peers.RequestAllAsync(node, requests, stop) is not { } responses)
        {
            return null;
        }

        var isExpectedDisk = Disk == AnyDisk || Array.TrueForAll(responses, response => response.Disk == Disk);
        return isExpectedDisk ? responses : null;
    }

    /// <summary>
    /// Each response says whether the other replica is complete, that is, certain to have all its writes. This keeps
    /// the worst such report: if the other became complete only midway, the earlier pages may have lacked rows. A
    /// placed table always reports that it is complete.
    /// </summary>
    private void LowerCompleteness(Completeness completeness)
    {
        lock (_gate)
        {
            _total = completeness < _total.Completeness ? _total with { Completeness = completeness } : _total;
        }
    }

    /// <summary>A page's cost for the rate limit, and the uncovered ranges that the caller has yet to queue.</summary>
    private sealed record ComparedPage(long Bytes, List<StorageKeyRange> Remaining);
}
