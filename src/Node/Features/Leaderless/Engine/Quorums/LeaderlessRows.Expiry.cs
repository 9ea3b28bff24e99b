using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Features.Leaderless;

/// <content>
/// The class coordinates the requests for single rows of tables without a leader. This part runs a request that changes
/// only a row's TTL. A put could do that too, but would write the value again, and so could undo a concurrent write.
/// This keeps the row's versions, and changes only their expiry. The phases that it calls are in
/// <c>LeaderlessRows.Phases.cs</c>, and the checks in <c>LeaderlessRows.Checks.cs</c>. A record is the stored form of a
/// row.
/// </content>
internal sealed partial class LeaderlessRows
{
    /// <summary>
    /// Changes when a row expires, without writing a value. Like any write, it reads the row from a quorum, and then
    /// writes the changed record to a quorum.
    /// </summary>
    /// <param name="ttlMs">The new TTL, from now; 0 for no expiry.</param>
    /// <param name="options">How many replicas must respond.</param>
    /// <param name="retry">What the client reports about earlier attempts; null if it reports nothing.</param>
    public async ValueTask<RowOutcome> MoveExpiryAsync(
        Table table,
        byte[] key,
        long ttlMs,
        RowOptions options,
        RetryInfo? retry,
        CancellationToken cancellation
    )
    {
        // 1. Check the request. It writes a record, and a low disk accepts only deletes.
        var arrivedAt = services.Time.GetTimestamp();
        var storageKey = Partitions.StorageKeyOf(table, key);
        var replica = await services.OpenAsync(table, cancellation);
        if (services.CheckRequest(table, options) is { } invalid)
        {
            return CountInMetrics(invalid);
        }

        if (services.Options.IsDiskLow())
        {
            return CountInMetrics(new RowOutcome.DiskLow());
        }

        options = options.WithDefaultsOf(table);
        if (RejectIfDiskStalled(replica, table, options) is { } stalled)
        {
            return CountInMetrics(stalled);
        }

        // If this is a retry, make the replicas reject its earlier attempts, and learn what those have read.
        retry = await _retries.AnnounceIfRetryAsync(table.Name, storageKey, retry, options, arrivedAt, cancellation);

        // 2. Read the row from a quorum, with memory for records as long as the local one.
        using var reservation = new RecordReservation(
            services.Memory,
            table.Definition.Conflicts,
            replica.LengthOf(storageKey)
        );
        var records = await ReadQuorumAsync(replica, storageKey, options, isWrite: true, reservation, cancellation);
        if (records is null)
        {
            // The wait for memory for the row's records has timed out.
            return CountInMetrics(new RowOutcome.Busy());
        }

        // The row is null if its record can't be decoded.
        var row = services.Metrics.DecodeOrCountUnreadable(records.MergedRecord);
        var now = services.Clock.Now;

        // 3. Decide from what was read whether the row may be changed. Each check returns its error, or null.
        var rejection = services.RejectIfDropped(table) ?? RejectSuperseded(records, options);
        rejection ??= TooFewToWrite(records, options);
        if (rejection is not null)
        {
            return CountInMetrics(rejection);
        }

        if (row is null || RowView.Live(row, now).Count == 0)
        {
            // The row is damaged, deleted or expired. End like a read, by repairing the replicas. Otherwise a delete
            // that only one replica has could be reported now, and a later read of the others could still find the row.
            var missing = row is null ? (RowOutcome)new RowOutcome.Unreadable() : new RowOutcome.Absent();
            var repairError = await ReadRepairAsync(replica, storageKey, records, cancellation);
            return CountInMetrics(repairError ?? missing);
        }

        // A retry must not undo a write that followed its first attempt, such as a put with another TTL.
        if (retry is not null && MayBeWrittenSinceFirstAttempt(retry, row, records))
        {
            return CountInMetrics(RejectRetry(table.Definition, retry, row));
        }

        // 4. Write the same versions, with their new expiry, to a quorum.
        var record = ExpiryMove.BuildRecord(table.Definition.Conflicts, row, ttlMs, services.Clock, now);
        var written = await WriteQuorumAsync(table, storageKey, record, records, options, cancellation);
        return CountInMetrics(OutcomeOfExpiryChange(record, now, written));
    }

    private static RowOutcome OutcomeOfExpiryChange(byte[] record, long now, in WritePhaseResult written)
    {
        var newestLive = RowView.Live(ReplicaRecord.Read(record), now)[0];
        if (written.Unconfirmed is not null)
        {
            // Too few replicas have acknowledged the record, so the outcome is unknown.
            return written.Unconfirmed;
        }

        return new RowOutcome.Written(newestLive, written.Replicas, written.HadFullQuorums, Context: null)
        {
            IsExpiryChange = true,
        };
    }

    private bool MayBeWrittenSinceFirstAttempt(RetryInfo retry, RowVersions row, QuorumRecords records) =>
        retry.MayBeOvertaken(row, records.MergedRecord.Span, services.Clock, services.Gossip.State.TimestampFloor);
}
