using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Replication.Leaderless;

/// <content>The path of a request that changes only a row's TTL.</content>
internal sealed partial class LeaderlessRows
{
    /// <summary>
    /// Changes when a row expires, without writing a value. Like any write, it reads the row from a quorum, and then
    /// writes the changed record to a quorum.
    /// </summary>
    /// <param name="table">Its table.</param>
    /// <param name="key">Its key.</param>
    /// <param name="ttlMs">The new TTL, from now; 0 for no expiry.</param>
    /// <param name="options">The quorum options.</param>
    /// <param name="retry">What the client reports about earlier attempts; null if it reports nothing.</param>
    /// <param name="cancellation">Cancels the wait.</param>
    /// <returns>The outcome, which <c>Counted</c> has added to the metrics.</returns>
    public async ValueTask<RowOutcome> MoveExpiryAsync(
        Table table,
        byte[] key,
        long ttlMs,
        RowOptions options,
        RetryInfo? retry,
        CancellationToken cancellation
    )
    {
        var arrivedAt = services.Time.GetTimestamp();
        var storageKey = Partitions.StorageKeyOf(table, key);
        var replica = await services.OpenAsync(table, cancellation).ConfigureAwait(false);
        var invalid =
            services.CheckRequest(table, options) ?? (services.Options.IsDiskLow() ? new RowOutcome.DiskLow() : null);
        if (invalid is not null)
        {
            return Counted(invalid);
        }

        options = options.WithDefaultsOf(table);
        // If this is a retry, make the replicas reject its earlier attempts, and learn what those have done.
        retry = await _retries
            .AnnounceIfRetryAsync(table.Name, storageKey, retry, options, arrivedAt, cancellation)
            .ConfigureAwait(false);

        // Phase 1: read the row from a quorum.
        using var reservation = new RecordReservation(
            services.Memory,
            table.Definition.Conflicts,
            replica.LengthOf(storageKey)
        );
        var records = await ReadQuorumAsync(replica, storageKey, options, isWrite: true, reservation, cancellation)
            .ConfigureAwait(false);
        if (records is null)
        {
            // The wait for memory for the row's records has timed out.
            return Counted(new RowOutcome.Busy());
        }

        // The row is null if its record can't be decoded.
        var row = services.Metrics.DecodeOrCountUnreadable(records.MergedRecord);
        var now = services.Clock.Now;
        var rejection = services.RejectIfDropped(table) ?? RejectSuperseded(records, options);
        rejection ??= TooFewToWrite(records, options);
        if (rejection is not null)
        {
            return Counted(rejection);
        }

        if (row is null || RowView.Live(row, now).Count == 0)
        {
            // There is no row to change. Finish like a read, so that no later read can find an older version.
            // The repair returns an error if too few replicas have stored the record, and otherwise null.
            var missing = row is null ? (RowOutcome)new RowOutcome.Unreadable() : new RowOutcome.Absent();
            return Counted(
                await ReadRepairAsync(replica, storageKey, records, cancellation).ConfigureAwait(false) ?? missing
            );
        }

        // A retry must not undo a write that followed its first attempt.
        if (
            retry is not null
            && retry.MayBeOvertaken(
                row,
                records.MergedRecord.Span,
                services.Clock,
                services.Gossip.State.TimestampFloor
            )
        )
        {
            return Counted(RejectRetry(table.Definition, retry, row));
        }

        // Phase 2: write the same versions, with their new expiry, to a quorum.
        var record = ExpiryMove.BuildRecord(table.Definition.Conflicts, row, ttlMs, services.Clock, now);
        var written = await WriteQuorumAsync(table, storageKey, record, records, options, cancellation)
            .ConfigureAwait(false);

        // The response shows the newest live version. Unconfirmed is the error if too few replicas have stored it.
        var changed = RowView.Live(ReplicaRecord.Read(record), now)[0];
        return Counted(
            written.Unconfirmed
                ?? new RowOutcome.Written(changed, written.Replicas, written.HadFullQuorums, Context: null)
                {
                    IsExpiryChange = true,
                }
        );
    }
}
