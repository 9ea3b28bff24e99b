using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Coordinates the reads and writes of single rows in tables without a leader, as in the ABD register algorithm. A
/// write first reads the row from a quorum, stamps the new version later than any that it found, and then writes it to
/// a quorum. A read queries a quorum, and if the replicas differ, writes the newest version back to a majority before
/// it responds. So with majority quorums each row is linearizable, whatever the clocks say.
/// </summary>
internal sealed partial class LeaderlessRows(LeaderlessServices services, Quorums quorums, VoteTransition transition)
{
    // A random id of this process, which OriginOf mixes into the origin after a possible rollback.
    private readonly ulong _processId = (ulong)services.Options.Environment.NextId();
    private readonly RetryAnnouncer _retries = new(services);

    /// <summary>The maximum number of concurrent versions that writes may give a row.</summary>
    public const int MaxVersions = 32;

    /// <summary>Reads a row from a quorum, and repairs the replicas that lack its newest version.</summary>
    public async ValueTask<RowOutcome> ReadAsync(
        Table table,
        byte[] key,
        RowOptions options,
        CancellationToken cancellation
    )
    {
        var storageKey = Partitions.StorageKeyOf(table, key);
        var replica = await services.OpenAsync(table, cancellation).ConfigureAwait(false);
        var all = services.Gossip.Membership;
        if (services.CheckRequest(table, options) is { } invalid)
        {
            return services.Metrics.CountOutcome(invalid);
        }

        // The table's defaults apply to what the request leaves open. With r=1, a voter normally reads only its own
        // replica. But one that is about to become a learner may stop getting writes before it learns of that change.
        // So it also reads a second replica, if one is reachable.
        options = options.WithDefaultsOf(table);
        if (options.R == 1 && !Partitions.ArePlaced(table) && IsLosingVote(all))
        {
            options = new RowOptions(R: 2, Sloppy: true);
        }

        using var reservation = new RecordReservation(
            services.Memory,
            table.Definition.Conflicts,
            replica.LengthOf(storageKey)
        );
        var records = await ReadQuorumAsync(replica, storageKey, options, isWrite: false, reservation, cancellation)
            .ConfigureAwait(false);
        if (records is null)
        {
            return services.Metrics.CountOutcome(new RowOutcome.Busy());
        }

        return services.Metrics.CountOutcome(
            services.RejectIfDropped(table)
                ?? TooFew(records)
                ?? await ReadRepairAsync(replica, storageKey, records, cancellation).ConfigureAwait(false)
                ?? ToResult(table, storageKey, records.Merged)
        );
    }

    /// <summary>
    /// Writes a row: checks the request, reads the row from a quorum, builds the new version from what it found, and
    /// writes that to a quorum.
    /// </summary>
    /// <param name="table">Its table.</param>
    /// <param name="key">Its key.</param>
    /// <param name="requested">The requested change.</param>
    /// <param name="options">The quorum options.</param>
    /// <param name="cancellation">Cancels the wait.</param>
    public async ValueTask<RowOutcome> WriteAsync(
        Table table,
        byte[] key,
        RequestedWrite requested,
        RowOptions options,
        CancellationToken cancellation
    )
    {
        var arrivedAt = requested.ArrivedAt ?? services.Time.GetTimestamp();
        var storageKey = Partitions.StorageKeyOf(table, key);
        var replica = await services.OpenAsync(table, cancellation).ConfigureAwait(false);
        var write = PrepareWrite(table.Definition, requested, storageKey);
        var hasInvalidContext = requested.Context is not null && write.Replaced is null;
        var invalid = hasInvalidContext ? new RowOutcome.WrongContext() : services.CheckRequest(table, options);
        if (invalid is not null)
        {
            return services.Metrics.CountOutcome(invalid);
        }

        options = options.WithDefaultsOf(table);
        if (requested.Retry is { Kind: RetryKind.Repeat } retry)
        {
            // Make the replicas reject the earlier attempts of this write, and learn what those have done.
            var known = await _retries
                .AnnounceIfRetryAsync(table.Name, storageKey, retry, options, arrivedAt, cancellation)
                .ConfigureAwait(false);
            write = write with { Request = requested with { Retry = known } };
        }

        // Record the start time. If the write stalls from here on, VersionedWrite.Replace stamps it with this time, so
        // that it loses to the writes that overtake it.
        write = write with
        {
            StartedAt = services.Clock.Now,
        };
        var addedLength = table.Definition.Conflicts == ConflictRule.Merge ? requested.EstimatedMergedLength : 0;
        using var reservation = new RecordReservation(
            services.Memory,
            table.Definition.Conflicts,
            replica.LengthOf(storageKey) + addedLength
        );
        // Phase 1: read the row from a quorum, to learn the versions that this write must supersede.
        var records = await ReadQuorumAsync(replica, storageKey, options, isWrite: true, reservation, cancellation)
            .ConfigureAwait(false);
        if (records is null)
        {
            return services.Metrics.CountOutcome(new RowOutcome.Busy());
        }

        var decoded = services.Metrics.DecodeOrCountUnreadable(records.Merged);
        var row = decoded ?? RowVersions.None;
        if (IsBehindContext(row, write.Read) && records.IsEnough)
        {
            // The client has seen writes that this quorum lacks. Another replica may have them.
            row =
                await ReadAllReplicasAsync(replica, storageKey, records, reservation, cancellation)
                    .ConfigureAwait(false)
                ?? row;
        }

        var live = RowView.Live(row, services.Clock.Now).Count;
        var rejection =
            services.RejectIfDropped(table)
            ?? RejectSuperseded(records, options)
            ?? (write.MaySkipReadQuorum(records.Quorum) ? null : TooFewToWrite(records, options))
            ?? CheckWrite(write, row, records, live);
        if (rejection is not null)
        {
            return services.Metrics.CountOutcome(rejection);
        }

        if (decoded is null && requested.Steps is not null)
        {
            // The stored record is unreadable, and steps (changes of single columns) need it. Starting from defaults
            // instead would silently reset its sums.
            var tooFew = await ReadRepairAsync(replica, storageKey, records, cancellation).ConfigureAwait(false);
            return services.Metrics.CountOutcome(tooFew ?? new RowOutcome.Unreadable());
        }

        write = write with
        {
            HasMajority = Math.Min(records.Responded, records.Quorum.Needed) >= records.Quorum.ReplicaSet.Majority,
            IsStandIn = records.Quorum.ReplicaSet is { IsPlaced: true, LocalIndex: < 0 },
        };
        var isAbsent = requested.IsDelete && live == 0 && decoded is not null && records.IsEnough;
        var isPlainDelete = requested.Context is null && options.W is null;
        if (isAbsent && isPlainDelete && write.HasMajority && NeedsNoTombstone(table, row))
        {
            // The row is already deleted, so write no new tombstone, and finish like a read: repair the replicas, so
            // that no later read finds the row. The conditions above exclude the cases that do need a tombstone: a
            // replica that was not read or an abandoned disk may have the row, or the row has only expired by this
            // node's clock, which may be fast.
            return services.Metrics.CountOutcome(
                await ReadRepairAsync(replica, storageKey, records, cancellation).ConfigureAwait(false)
                    ?? new RowOutcome.Absent()
            );
        }

        // Build the new record. Where the newest version wins, it replaces the row; otherwise it joins the concurrent
        // versions.
        var stamped =
            table.Definition.Conflicts == ConflictRule.Newest
                ? write.Replace(row, replica.Origin, services.Gossip.State.TimestampFloor)
                : await AddVersionAsync(replica, storageKey, records, row, write, options).ConfigureAwait(false);
        if (stamped.Rejection is not null)
        {
            return services.Metrics.CountOutcome(stamped.Rejection);
        }

        // Phase 2: write the new record to a quorum.
        var (unconfirmed, replicas, isEnough) = await WriteQuorumAsync(
                table,
                storageKey,
                stamped.Record,
                records,
                options,
                cancellation
            )
            .ConfigureAwait(false);
        _retries.WarnIfSuperseded(table.Name, options.Attempt);
        if (unconfirmed is not null || isAbsent)
        {
            return services.Metrics.CountOutcome(unconfirmed ?? new RowOutcome.Absent());
        }

        var context = stamped.SoleVersionContext is { } all ? ContextToken.Write(all, storageKey) : null;
        return services.Metrics.CountOutcome(
            requested.IsDelete
                ? new RowOutcome.Removed(stamped.Version!.Stamp.Time, replicas, isEnough, stamped.OtherVersions)
                : new RowOutcome.Written(ToResult(stamped), replicas, isEnough, context) { Sums = stamped.Sums }
        );
    }

    private static RowView ToResult(in StampedWrite stamped) =>
        stamped.OtherVersions == 0
            ? RowView.Of(stamped.Version!)
            : RowView.Of(stamped.Version!) with
            {
                Conflicts = stamped.OtherVersions,
            };

    /// <summary>
    /// Decodes the client's context (the token for the versions that it has read). An invalid one leaves
    /// <see cref="VersionedWrite.Replaced"/> null.
    /// </summary>
    private VersionedWrite PrepareWrite(TableDefinition table, RequestedWrite requested, byte[] storageKey)
    {
        var write = new VersionedWrite(table, requested, services.Clock, RecordReservation.MaxItems(services.Memory));
        if (requested.Context is not { } context)
        {
            return write;
        }

        var read = table.Conflicts == ConflictRule.Merge ? ReadContext.Read(context, storageKey) : null;
        return write with
        {
            Read = read,
            Replaced = table.Conflicts == ConflictRule.Merge ? read?.Seen : ContextToken.Read(context, storageKey),
        };
    }

    /// <summary>
    /// Reads the row from a quorum, once there is memory for its records; null if the wait for memory times out.
    /// </summary>
    private async ValueTask<QuorumRecords?> ReadQuorumAsync(
        LocalReplica replica,
        byte[] storageKey,
        RowOptions options,
        bool isWrite,
        RecordReservation reservation,
        CancellationToken cancellation
    )
    {
        // If a replica's record is larger than the reservation, wait for more memory and read again.
        while (await reservation.AcquireAsync(cancellation).ConfigureAwait(false))
        {
            var records = await quorums
                .ReadAsync(replica, storageKey, options, isWrite, reservation, cancellation)
                .ConfigureAwait(false);
            if (!reservation.IsTooSmall && reservation.TryCover(records.Merged.Length))
            {
                return records;
            }
        }

        return null;
    }

    /// <summary>Reads the row from all reachable replicas; null if the merged record is unreadable.</summary>
    private async ValueTask<RowVersions?> ReadAllReplicasAsync(
        LocalReplica replica,
        byte[] storageKey,
        QuorumRecords records,
        RecordReservation reservation,
        CancellationToken cancellation
    )
    {
        var all = await quorums
            .ReadAsync(
                replica,
                storageKey,
                new RowOptions(R: RowOptions.All, Sloppy: true),
                isWrite: false,
                reservation,
                cancellation
            )
            .ConfigureAwait(false);
        return ReplicaRecord.TryRead(ReplicaRecord.Merge(records.Merged, all.Merged));
    }

    /// <summary>Writes a row's new record to the replicas.</summary>
    /// <returns>The error if too few stored it; how many stored it; and whether that is the full quorum.</returns>
    private async ValueTask<(RowOutcome? Unconfirmed, ReplicaCount Replicas, bool IsEnough)> WriteQuorumAsync(
        Table table,
        byte[] storageKey,
        ReadOnlyMemory<byte> record,
        QuorumRecords records,
        RowOptions options,
        CancellationToken cancellation
    )
    {
        var replica = services.Local.Open();
        var request = ReplicaRequest.Write(storageKey, record, records.Generation);
        var result = await quorums
            .WriteAsync(replica, request, options, read: null, cancellation)
            .ConfigureAwait(false);
        var quorum = result.Quorum;
        // This disk may be the only one with the write, and its node is about to lose its vote.
        if (
            result.Acknowledged == 1
            && quorum.ReplicaSet is { LocalIndex: >= 0, IsPlaced: false }
            && transition.IsPending(services.Gossip.Membership)
        )
        {
            var acknowledged = await WriteToSecondReplicaAsync(replica, request, cancellation).ConfigureAwait(false);
            result = new QuorumWriteResult(quorum, acknowledged, acknowledged >= quorum.Needed);
        }

        if (result.Acknowledged < quorum.ReplicaSet.Majority && services.Tables.IsDropped(table.Created))
        {
            // The table is dropped, and no majority has the write. The drop may have come first, and the replicas that
            // accepted the write may not have known of it yet. So report the write as unconfirmed.
            result = new QuorumWriteResult(quorum, 0, IsReached: false);
        }

        var replicas = new ReplicaCount(
            Math.Min(result.Acknowledged + result.StandIns, quorum.ReplicaSet.Replicas),
            quorum.ReplicaSet.Replicas
        )
        {
            StandIns = result.StandIns,
        };
        var isEnough = result.IsReached && records.Responded >= records.Quorum.Needed;
        return (
            result.IsMet ? null : new RowOutcome.Unconfirmed(result.Acknowledged, quorum.Needed, replicas.Total),
            replicas,
            isEnough
        );
    }

    /// <summary>
    /// Adds a version to a row that keeps concurrent versions or merges its columns. The version is stamped with this
    /// replica's origin (its writer id), and is stored here before it is sent. The reason is that a version vector with
    /// one write of an origin also covers all its earlier writes. If this replica lacked one of its own earlier writes,
    /// the new record would claim to have replaced it. For the same reason, even a learner keeps the rows that it
    /// writes.
    /// </summary>
    private async ValueTask<StampedWrite> AddVersionAsync(
        LocalReplica replica,
        byte[] storageKey,
        QuorumRecords records,
        RowVersions known,
        VersionedWrite write,
        RowOptions options
    )
    {
        // This error remains if the records are outdated by the time that the writer thread runs the change.
        var stamped = new StampedWrite(TooFew(0, options.QuorumOf(records.Quorum.ReplicaSet, isWrite: true)));
        var received = write.Read is null || known.Merged is null ? records.Merged : ReplicaRecord.Encode(known);
        await replica
            .WriteAsync([
                new ReplicaWrite(
                    storageKey,
                    stored =>
                    {
                        if (RejectSuperseded(records, options) is { } superseded)
                        {
                            stamped = new StampedWrite(superseded);
                        }
                        else if (!services.Gossip.IsOutdated(records.Generation))
                        {
                            // Another write may have changed the local record since it was read.
                            var row = stored.Span.SequenceEqual(records.Merged.Span)
                                ? known
                                : ReplicaRecord.TryRead(ReplicaRecord.Merge(stored, received)) ?? RowVersions.None;
                            stamped = write.Add(
                                row,
                                OriginOf(replica, storageKey),
                                services.Gossip.State.TimestampFloor
                            );
                        }

                        return stamped.Rejection is null ? stamped.Record : stored;
                    }
                ),
            ])
            .ConfigureAwait(false);
        return stamped;
    }

    /// <summary>
    /// Returns the origin (writer id) for a new stamp. That is normally the replica's own. But until all witnesses have
    /// responded after a start, the folder may have been rolled back unnoticed. A stamp with the usual origin would
    /// then claim to have seen that origin's lost writes. So the origin is XORed with a random id of this process,
    /// which gives a new one. Reading a majority does not rule a rollback out, because this replica is part of that
    /// majority. No other case here gets a new origin, because each origin stays in the row's version vector.
    /// </summary>
    private ulong OriginOf(LocalReplica replica, byte[] storageKey) =>
        replica.OriginOf(StorageKeys.PartitionOf(storageKey)) ^ (services.Witnesses.MayBeRolledBack ? _processId : 0);

    /// <summary>
    /// Sends a write to a second replica, and returns how many have it. This node is about to lose its vote, so the
    /// write must not stay only on its disk.
    /// </summary>
    private async ValueTask<int> WriteToSecondReplicaAsync(
        LocalReplica replica,
        ReplicaRequest request,
        CancellationToken cancellation
    )
    {
        var (_, acknowledged, _, _) = await quorums
            .WriteAsync(replica, request, new RowOptions(W: 2, Sloppy: true), read: null, cancellation)
            .ConfigureAwait(false);
        if (acknowledged < 2)
        {
            // The node must deliver its rows once more before it may lose its vote.
            transition.Reset();
        }

        return Math.Max(acknowledged, 1);
    }

    /// <summary>
    /// Read repair: writes the merged record to the replicas that lack it. A majority read waits for that, so that no
    /// later read can return an older value.
    /// </summary>
    private async ValueTask<RowOutcome?> ReadRepairAsync(
        LocalReplica replica,
        byte[] storageKey,
        QuorumRecords records,
        CancellationToken cancellation
    )
    {
        if (records.AreEqual)
        {
            return null;
        }

        services.Metrics.ReadRepairs.Add();
#if CHAOS
        if (StateMachine.Mutant.Is(StateMachine.Mutant.ReadWithoutWriteBack))
        {
            return null;
        }

#endif
        var mustWait = records.Quorum.Needed >= records.Quorum.ReplicaSet.Majority && !records.HasStandInRecord;
        var write = ReplicaRequest.Write(storageKey, records.Merged, records.Generation);
        var options = new RowOptions(Sloppy: records.Quorum.IsSloppy);
        // A cancelled token ends only the wait, so the repair then continues in the background.
        var result = await quorums
            .WriteAsync(
                replica,
                write,
                options,
                records,
                mustWait ? cancellation : new CancellationToken(canceled: true)
            )
            .ConfigureAwait(false);
        if (mustWait && !result.IsMet && !cancellation.IsCancellationRequested)
        {
            // A replica with a low disk rejects repairs, unless it is told that a read waits for them.
            result = await quorums
                .WriteAsync(replica, write.AwaitedByRead(), options, records, cancellation)
                .ConfigureAwait(false);
        }

        return mustWait && !result.IsMet ? TooFew(result.Acknowledged, result.Quorum) : null;
    }

    /// <summary>
    /// Decodes a merged record into the result of a read, with the context that a later write sends back.
    /// </summary>
    private RowOutcome ToResult(Table table, byte[] storageKey, ReadOnlyMemory<byte> record)
    {
        if (services.Metrics.DecodeOrCountUnreadable(record) is not { } row)
        {
            return new RowOutcome.Unreadable();
        }

        var now = services.Clock.Now;
        var live = RowView.Live(row, now);
        var latest = Tombstones.Latest(row.Seen);
        if (table.Definition.Conflicts == ConflictRule.Merge)
        {
            var context = ReadContext
                .Of(MergedRowExpiry.At(row.Merged ?? MergedRow.None, now), table.Definition.Forms)
                .Write(storageKey);
            return live.Count == 0
                ? new RowOutcome.Absent(context) { Revision = latest }
                : new RowOutcome.Found(live[0], live, context);
        }

        if (live.Count == 0)
        {
            return new RowOutcome.Absent { Revision = latest };
        }

        var token = table.Definition.Conflicts.KeepsConcurrentVersions()
            ? ContextToken.Write(row.Seen, storageKey)
            : "";
        return new RowOutcome.Found(live[0], live, token);
    }
}
