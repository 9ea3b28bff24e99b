using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Storage.Replicas;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>The result of comparing this node's replica with another.</summary>
/// <param name="Rows">How many rows were compared, including tombstones.</param>
/// <param name="Fetched">How many were missing or older on this node.</param>
/// <param name="Sent">How many were missing or older on the other node.</param>
/// <param name="IsFinished">Whether it reached the end. The other node may have stopped responding.</param>
/// <param name="Completeness">The lowest completeness that the other replica reported meanwhile.</param>
internal readonly record struct ComparisonResult(
    long Rows,
    long Fetched,
    long Sent,
    bool IsFinished,
    Completeness Completeness
)
{
    /// <summary>
    /// Whether the other replica rejected the rows that it was sent, as it does when its disk is low. This node has
    /// still fetched all of the other's rows.
    /// </summary>
    public bool IsOneWay { get; init; }

    /// <summary>Adds another result's counts to this one's.</summary>
    public ComparisonResult With(ComparisonResult other) =>
        new(Rows + other.Rows, Fetched + other.Fetched, Sent + other.Sent, IsFinished && other.IsFinished, Completeness)
        {
            IsOneWay = IsOneWay || other.IsOneWay,
        };
}

/// <summary>
/// One anti-entropy run: compares this node's replica of a partition with another node's, and repairs both. It sends
/// one hash for each page of rows. If that differs, the other node returns the hash of each row, and the rows that
/// differ are exchanged. No hashes are stored, so writes pay nothing for this.
/// </summary>
/// <param name="services">This node's replica, and the connections to the others.</param>
/// <param name="node">The other node.</param>
/// <param name="rateLimit">The rate limit; null for full speed.</param>
internal sealed class ReplicaComparison(LeaderlessServices services, string node, TokenBucket? rateLimit)
{
    private ComparisonResult _total = new(0, 0, 0, IsFinished: false, Completeness.Complete);

    /// <summary>
    /// Whether this replica fetches rows that it does not have at all. A learner that only delivers its rows does not.
    /// </summary>
    public bool FetchesUnknownRows { get; init; } = true;

    /// <summary>The disk id that the other node must respond with; 0 for any.</summary>
    public ulong Disk { get; init; }

    /// <summary>
    /// If set, the comparison stops when the partition's owners change, so that <see cref="ReplicaSet.Version"/>
    /// differs from this value.
    /// </summary>
    public long? SetVersion { get; init; }

    /// <summary>
    /// Compares a partition page by page, and gives each replica the rows that it lacks. The result is unfinished if it
    /// has to stop early.
    /// </summary>
    public async Task<ComparisonResult> RunAsync(long partition, CancellationToken stop)
    {
        var replica = await services.Local.OpenAsync(StorageKeys.TableOf(partition)).ConfigureAwait(false);
        await services.Gossip.PersistAsync().ConfigureAwait(false);
        // First ping the other node, which makes it finish its pending writes. This node may have acknowledged one of
        // those on a disk that it has since lost, and the comparison must find that write there.
        ReplicaRequest[] ping = [ReplicaRequest.ForTable(ReplicaRequestKind.Ping, partition)];
        if (await RequestAsync(ping, stop).ConfigureAwait(false) is null)
        {
            return _total;
        }

        for (var remaining = StorageKeyRange.Of(partition); !remaining.IsEmpty; )
        {
            var haveOwnersChanged =
                SetVersion is { } setVersion && services.ReplicasOf(partition).Version != setVersion;
            if (haveOwnersChanged || services.Abandoned.Blocks(StorageKeys.TableOf(partition)))
            {
                return _total;
            }

            // Take the sweep generation before reading the page, and send it with the rows. If a row is deleted and its
            // tombstone removed while the page is in transit, the receiver rejects the row by that old generation.
            var generation = services.Gossip.State.Generation;
            if (!FetchesUnknownRows)
            {
                // Skip ahead to this replica's next row. The other's rows before it don't matter.
                remaining = remaining with
                {
                    From = replica.Read(remaining.From, remaining.To, 1, 0) is [var next]
                        ? next.StorageKey
                        : remaining.To,
                };
                if (remaining.IsEmpty)
                {
                    break;
                }
            }

            var page = ReplicaPage.Read(replica, remaining);
            if (await RequestAsync([page.ToCompareRequest()], stop).ConfigureAwait(false) is not [var response])
            {
                return _total;
            }

            var (covered, differing, lacking) = page.Diff(response);
            differing.RemoveAll(storageKey => !FetchesUnknownRows && replica.Find(storageKey).IsEmpty);
            LowerCompleteness(response.Completeness);
            var exchanged = await ExchangeAsync(replica, differing, lacking, generation, stop).ConfigureAwait(false);
            if (exchanged is not { } bytes)
            {
                return _total;
            }

            _total = _total with
            {
                Rows =
                    _total.Rows
                    + covered.Rows.Select(row => row.StorageKey).Union(differing, StorageKeyComparer.Instance).Count(),
            };
            remaining = remaining.After(covered.Range);
            await (rateLimit?.PaceAsync(page.Bytes + bytes, stop) ?? Task.CompletedTask).ConfigureAwait(false);
        }

        return _total with
        {
            IsFinished = true,
        };
    }

    /// <summary>
    /// Fetches the rows that differ, and merges them into this replica. Then it sends the other replica the rows that
    /// it lacks, and the merged records that are newer than its own.
    /// </summary>
    /// <returns>How many bytes were fetched; null if this replica did not get all rows.</returns>
    private async Task<long?> ExchangeAsync(
        LocalReplica replica,
        List<byte[]> differing,
        List<StoredReplicaRow> lacking,
        long generation,
        CancellationToken stop
    )
    {
        var before = differing.ConvertAll(storageKey => replica.Find(storageKey));
        var reads = differing.Select((storageKey, at) => ReplicaRequest.Read(storageKey, before[at]));
        var remote = await RequestAsync(reads, stop).ConfigureAwait(false);
        if (remote is null)
        {
            return null;
        }

        var merges = differing
            .Select(
                (storageKey, at) =>
                    services.PrepareMerge(ReplicaRequest.Write(storageKey, remote[at].Record, generation))
            )
            .ToList();
        var merged = await replica.WriteAsync(merges.ConvertAll(merge => merge.Write)).ConfigureAwait(false);
        var writes = lacking.ConvertAll(row => ReplicaRequest.Write(row.StorageKey, row.Record, generation));
        var fetched = 0;
        for (var at = 0; at < merged.Length; at++)
        {
            LowerCompleteness(remote[at].Completeness);
            fetched += merged[at].Span.SequenceEqual(before[at].Span) ? 0 : 1;
            if (remote[at].Kind != ReplicaResponseKind.Same && !merged[at].Span.SequenceEqual(remote[at].Record.Span))
            {
                writes.Add(ReplicaRequest.Write(differing[at], merged[at], generation));
            }
        }

        var sent = (await RequestAsync(writes, stop).ConfigureAwait(false))?.Length;
        services.Metrics.ComparisonRepairs.Add(fetched + (sent ?? 0));
        _total = _total with
        {
            Fetched = _total.Fetched + fetched,
            Sent = _total.Sent + (sent ?? 0),
            IsOneWay = _total.IsOneWay || sent is null,
        };
        return merges.TrueForAll(merge => merge.Response.IsAccepted)
            ? remote.Sum(response => (long)response.Record.Length)
            : null;
    }

    /// <summary>
    /// Sends requests to the other node; null if one fails, or another disk than the expected one responds.
    /// </summary>
    private async Task<ReplicaResponse[]?> RequestAsync(IEnumerable<ReplicaRequest> requests, CancellationToken stop) =>
        await services.Peers.RequestAllAsync(node, requests, stop).ConfigureAwait(false) is { } responses
        && (Disk == 0 || Array.TrueForAll(responses, response => response.Disk == Disk))
            ? responses
            : null;

    private void LowerCompleteness(Completeness completeness) =>
        _total = completeness < _total.Completeness ? _total with { Completeness = completeness } : _total;
}
