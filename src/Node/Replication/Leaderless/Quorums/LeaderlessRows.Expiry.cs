using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Replication.Leaderless;

/// <content>Moving a row's expiry.</content>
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
        var invalid = services.CheckRequest(table, options);
        if (invalid is null && services.Options.IsDiskLow())
        {
            invalid = new RowOutcome.DiskLow();
        }

        if (invalid is not null)
        {
            return services.Metrics.CountOutcome(invalid);
        }

        options = options.WithDefaultsOf(table);
        // If this is a retry, make the replicas reject its earlier attempts, and learn what those have done.
        retry = await _retries
            .AnnounceIfRetryAsync(table.Name, storageKey, retry, options, arrivedAt, cancellation)
            .ConfigureAwait(false);
        using var reservation = new RecordReservation(
            services.Memory,
            table.Definition.Conflicts,
            replica.LengthOf(storageKey)
        );
        var records = await ReadQuorumAsync(replica, storageKey, options, isWrite: true, reservation, cancellation)
            .ConfigureAwait(false);
        if (records is null)
        {
            return services.Metrics.CountOutcome(new RowOutcome.Busy());
        }

        var row = services.Metrics.DecodeOrCountUnreadable(records.Merged);
        var now = services.Clock.Now;
        var rejection = services.RejectIfDropped(table) ?? RejectSuperseded(records, options);
        rejection ??= TooFewToWrite(records, options);
        if (rejection is not null)
        {
            return services.Metrics.CountOutcome(rejection);
        }

        if (row is null || RowView.Live(row, now).Count == 0)
        {
            // There is no row to change. Finish like a read, so that no later read can find an older version.
            var missing = row is null ? (RowOutcome)new RowOutcome.Unreadable() : new RowOutcome.Absent();
            return services.Metrics.CountOutcome(
                await ReadRepairAsync(replica, storageKey, records, cancellation).ConfigureAwait(false) ?? missing
            );
        }

        // A retry must not undo a write that followed its first attempt.
        if (
            retry?.MayBeOvertaken(row, records.Merged.Span, services.Clock, services.Gossip.State.TimestampFloor)
            == true
        )
        {
            return services.Metrics.CountOutcome(RejectRetry(table.Definition, retry, row));
        }

        var record = ExpiryMove.BuildRecord(table.Definition.Conflicts, row, ttlMs, services.Clock, now);
        var (unconfirmed, replicas, isEnough) = await WriteQuorumAsync(
                table,
                storageKey,
                record,
                records,
                options,
                cancellation
            )
            .ConfigureAwait(false);
        var moved = RowView.Live(ReplicaRecord.Read(record), now)[0];
        return services.Metrics.CountOutcome(
            unconfirmed ?? new RowOutcome.Written(moved, replicas, isEnough, Context: null) { IsExpiryChange = true }
        );
    }
}
