using RaftCluster.StateMachine.Storage.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <content>
/// The class compares this node's replica with another node's, page by page. The hashes only show which rows of a page
/// differ, not which side is newer. So this part, the second step, fetches those rows, merges them, and sends back what
/// the other node lacks. <c>RequestAsync</c> sends requests to the other node, and returns null if one fails.
/// <c>_total</c> is the comparison's result so far, and <c>LowerCompleteness</c> notes in it if the other replica
/// reports that it may itself lack rows.
/// <para>
/// For example, this replica has a version x of a row, and the other has a concurrent version y. This node fetches y,
/// and merges it with x. The merged record differs from y, so it is sent back, and both replicas end with the same.
/// </para>
/// </content>
internal sealed partial class ReplicaComparison
{
    /// <summary>
    /// Fetches the rows that differ, and merges them into this replica. Then it sends the other replica the rows that
    /// it lacks, and the merged records that are newer than its own.
    /// </summary>
    /// <param name="differing">The keys of the rows that differ, or that only the other replica has.</param>
    /// <param name="localOnly">The rows that only this replica has.</param>
    /// <param name="readAt">The state from before the page was read.</param>
    /// <returns>How many bytes were fetched; null if this replica did not get or accept all rows.</returns>
    private async Task<long?> ExchangeAsync(
        LocalReplica replica,
        List<byte[]> differing,
        List<StoredReplicaRow> localOnly,
        ReadPoint readAt,
        CancellationToken stop
    )
    {
        // Fetch. The lists local, remote and merged all have one element for each key in differing. A read names the
        // hash of the local record, so a record that is equal by now comes back as an empty response of the kind Same.
        var local = differing.ConvertAll(storageKey => replica.Find(storageKey));
        var reads = differing.Select((storageKey, at) => ReplicaRequest.Read(storageKey, local[at]));
        var remote = await RequestAsync(reads, stop);
        if (remote is null)
        {
            return null;
        }

        // Merge the fetched records into this replica. The write returns each row's resulting record.
        var merges = differing
            .Select(
                (storageKey, at) => services.PrepareMerge(ReplicaRequest.Write(storageKey, remote[at].Record, readAt))
            )
            .ToList();
        var merged = await replica.WriteAsync(merges.ConvertAll(merge => merge.Write));

        // Send the rows that only this replica has, and those whose merged record differs from the remote one.
        var writes = localOnly.ConvertAll(row => ReplicaRequest.Write(row.StorageKey, row.Record, readAt));
        var fetched = 0;
        for (var at = 0; at < merged.Length; at++)
        {
            LowerCompleteness(remote[at].Completeness);
            var hasChangedHere = !merged[at].Span.SequenceEqual(local[at].Span);
            fetched += hasChangedHere ? 1 : 0;
            var isRemoteUpToDate =
                remote[at].Kind == ReplicaResponseKind.Same || merged[at].Span.SequenceEqual(remote[at].Record.Span);
            if (!isRemoteUpToDate)
            {
                writes.Add(ReplicaRequest.Write(differing[at], merged[at], readAt));
            }
        }

        var responses = await RequestAsync(writes, stop);
        CountRepairs(fetched, sent: responses?.Length ?? 0, wasSendRejected: responses is null);

        // This replica rejects a fetched row if its generation is too old, or the disk is low.
        var areAllMerged = merges.TrueForAll(merge => merge.Response.IsAccepted);
        return areAllMerged ? remote.Sum(response => (long)response.Record.Length) : null;
    }

    /// <summary>
    /// Adds a page's repairs to the result. The other replica may not accept the rows that it is sent, as on a low
    /// disk. This one can still fetch what it lacks, so the comparison continues, and its result is marked as one way.
    /// </summary>
    private void CountRepairs(int fetched, int sent, bool wasSendRejected)
    {
        services.Metrics.ComparisonRepairs.Add(fetched + sent);
        lock (_gate)
        {
            _total = _total with
            {
                Fetched = _total.Fetched + fetched,
                Sent = _total.Sent + sent,
                IsOneWay = _total.IsOneWay || wasSendRejected,
            };
        }
    }
}
