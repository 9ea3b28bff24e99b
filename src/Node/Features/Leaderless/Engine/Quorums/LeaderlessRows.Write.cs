using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Node.Features.Leaderless;

/// <content>
/// The class coordinates the requests for single rows of tables without a leader. This part runs a put, a delete, or
/// steps (changes of single columns, in a table that merges concurrent writes column by column). It reads the row from
/// a quorum, builds a version that is later than all that it found, and writes that to a quorum. For example, with the
/// replicas A, B and C, it finds the times 5 on A and 7 on B. It stamps its version later than 7, sends it to all
/// three, and responds once two have stored it. Without the read, a node whose clock shows 6 would acknowledge a write
/// that loses to the older one from time 7.
/// <para>
/// A record is the encoded form of a row. A context is a token from the client's last read, which names the versions
/// that its write replaces. A sloppy request makes do with fewer replicas than its quorum if the others are down. The
/// checks are in <c>LeaderlessRows.Checks.cs</c>, and the calls to the replicas in <c>LeaderlessRows.Phases.cs</c>.
/// </para>
/// </content>
internal sealed partial class LeaderlessRows
{
    /// <summary>Writes a row. Each check on the way returns an error, or null to continue.</summary>
    public async ValueTask<RowOutcome> WriteAsync(
        Table table,
        byte[] key,
        RequestedWrite requested,
        RowOptions options,
        CancellationToken cancellation
    )
    {
        // 1. Check the request. If it has queued on this node, it arrived before this call.
        var arrivedAt = requested.ArrivedAt ?? services.Time.GetTimestamp();
        var storageKey = Partitions.StorageKeyOf(table, key);
        var replica = await services.OpenAsync(table, cancellation);
        var write = PrepareWrite(table.Definition, requested, storageKey);
        if (CheckBeforeRead(table, write, options) is { } invalid)
        {
            return CountInMetrics(invalid);
        }

        options = options.WithDefaultsOf(table);
        if (RejectIfDiskStalled(replica, table, options) is { } stalled)
        {
            return CountInMetrics(stalled);
        }

        if (requested.Retry is { Kind: RetryKind.Repeat } retry)
        {
            // Make the replicas reject the earlier attempts of this write, and learn what those have done.
            var announced = await _retries.AnnounceIfRetryAsync(
                table.Name,
                storageKey,
                retry,
                options,
                arrivedAt,
                cancellation
            );
            write = write with { Request = requested with { Retry = announced } };
        }

        // 2. Read the row from a quorum, to learn the versions that this write must be later than.
        write = write with
        {
            StartedAt = services.Clock.Now,
        };
        using var reservation = ReservationForWrite(table, replica, storageKey, requested);
        var records = await ReadQuorumAsync(replica, storageKey, options, isWrite: true, reservation, cancellation);
        if (records is null)
        {
            // No memory for the records became free in time.
            return CountInMetrics(new RowOutcome.Busy());
        }

        // The merge of the records that were read. A damaged one counts as an empty row, so that a put or a delete can
        // replace it.
        var decoded = services.Metrics.DecodeOrCountUnreadable(records.MergedRecord);
        var isDamaged = decoded is null;
        var row = decoded ?? RowVersions.None;
        if (IsBehindContext(row, write.MergedRowContext) && records.HasQuorumOrSloppyResponse)
        {
            // The client has read writes that this quorum lacks. Another replica may have them.
            var fromAll = await ReadAllReplicasAsync(replica, storageKey, records, reservation, cancellation);
            row = fromAll ?? row;
        }

        // 3. Check the write against what was read. This also rejects an attempt that its client has since retried.
        var liveVersions = RowView.Live(row, services.Clock.Now).Count;
        if (CheckAfterRead(table, write, records, options, row, liveVersions) is { } rejection)
        {
            return CountInMetrics(rejection);
        }

        write = WithQuorumOfRead(write, records);

        // 4. End early for a delete of a row that is known to be absent, and for steps on a damaged row.
        var deletesAbsentRow =
            requested.IsDelete && liveVersions == 0 && !isDamaged && records.HasQuorumOrSloppyResponse;
        if (OutcomeIfNothingToStore(write, row, options, isDamaged, deletesAbsentRow) is { } outcome)
        {
            // End like a read: repair the replicas, so that no later read finds an older state than this one.
            var repairError = await ReadRepairAsync(replica, storageKey, records, cancellation);
            return CountInMetrics(repairError ?? outcome);
        }

        // 5. Build the new record.
        StampedWrite stamped;
        if (table.Definition.Conflicts == ConflictRule.Newest)
        {
            // The new version replaces the row. It must also be later than every tombstone that was cleaned up
            // (TimestampFloor), or it would lose on a replica that still has one. Origin is this node's writer id.
            stamped = write.Replace(row, replica.Origin, floor: services.Gossip.State.TimestampFloor);
        }
        else
        {
            // It is added next to the concurrent versions, or merged into the columns.
            stamped = await AddVersionAsync(replica, storageKey, records, row, write, options, cancellation);
        }

        if (stamped.Rejection is not null)
        {
            return CountInMetrics(stamped.Rejection);
        }

        // 6. Write it to a quorum. If the client has retried since step 3, it is too late for more than a warning.
        var written = await WriteQuorumAsync(table, storageKey, stamped.Record, records, options, cancellation);
        _retries.WarnIfSuperseded(table.Name, options.Attempt);
        return CountInMetrics(OutcomeOfWrite(requested, storageKey, stamped, written, deletesAbsentRow));
    }

    /// <summary>
    /// Decodes the client's context (the token for the versions that it has read). An invalid one leaves
    /// <see cref="VersionedWrite.ReplacedVersions"/> null, for which <c>CheckBeforeRead</c> rejects the write.
    /// </summary>
    private VersionedWrite PrepareWrite(TableDefinition table, RequestedWrite requested, byte[] storageKey)
    {
        var write = new VersionedWrite(table, requested, services.Clock, RecordReservation.MaxItems(services.Memory));
        if (requested.Context is not { } context)
        {
            return write;
        }

        if (table.Conflicts != ConflictRule.Merge)
        {
            return write with { ReplacedVersions = ContextToken.Read(context, storageKey) };
        }

        // A row with merged columns has a richer context, of which the version vector (Seen) is one part.
        var clientRead = ReadContext.Read(context, storageKey);
        return write with { MergedRowContext = clientRead, ReplacedVersions = clientRead?.Seen };
    }

    /// <summary>Creates the memory reservation for the row's records, and for what the write adds to them.</summary>
    private RecordReservation ReservationForWrite(
        Table table,
        LocalReplica replica,
        byte[] storageKey,
        RequestedWrite requested
    )
    {
        var rule = table.Definition.Conflicts;

        // A row with merged columns stores a stamp with each element, so it grows by more than the request's length.
        var addedLength = rule == ConflictRule.Merge ? requested.EstimatedMergedLength : 0;
        return new RecordReservation(services.Memory, rule, replica.LengthOf(storageKey) + addedLength);
    }

    /// <summary>
    /// Adds to a write whether its read phase had a majority, and whether this node is a stand-in: the table is placed
    /// on only some members, and this node is none of those that store the row.
    /// </summary>
    private static VersionedWrite WithQuorumOfRead(in VersionedWrite write, QuorumRecords records)
    {
        // A read of a majority finds every write that a majority has stored. The request must also have required a
        // majority. Otherwise its responses may include a local replica that has lost writes.
        var replicaSet = records.Quorum.ReplicaSet;
        return write with
        {
            HasMajority = records.Responded >= replicaSet.Majority && records.Quorum.Needed >= replicaSet.Majority,
            IsStandIn = replicaSet.IsPlaced && !replicaSet.IncludesThisNode,
        };
    }

    /// <summary>The outcome of a write that stores no new record; null if it must store one.</summary>
    private RowOutcome? OutcomeIfNothingToStore(
        in VersionedWrite write,
        RowVersions row,
        RowOptions options,
        bool isDamaged,
        bool deletesAbsentRow
    )
    {
        // Steps need the stored row. Applying them to an empty one would silently reset its sums.
        if (isDamaged && write.Request.Steps is not null)
        {
            return new RowOutcome.Unreadable();
        }

        return deletesAbsentRow && !NeedsTombstone(write, row, options) ? new RowOutcome.Absent() : null;
    }

    /// <summary>Whether a delete must write a tombstone although the read phase found no live version.</summary>
    private bool NeedsTombstone(in VersionedWrite delete, RowVersions row, RowOptions options)
    {
        // The context may name a version that the read phase did not find.
        if (delete.Request.Context is not null)
        {
            return true;
        }

        // A replica that was not read may have the row. With w=1, for example, an acknowledged put may be on just that
        // one. So the read is trusted only if it had a majority, and neither the request nor the table sets w.
        if (options.W is not null || !delete.HasMajority)
        {
            return true;
        }

        // The row has only expired by this node's clock, which may be fast. Other nodes may still return it.
        if (!row.Versions.All(static version => version.IsDelete))
        {
            return true;
        }

        // An operator has let the cluster continue without some disk, which may return with a version of this row.
        // Where the newest version wins, a tombstone written now keeps that version from reappearing. Other tables
        // would keep it as a concurrent version, so a tombstone would not help.
        return delete.Table.Conflicts == ConflictRule.Newest && services.Gossip.State.MayRowsReturn;
    }

    /// <summary>Builds the response to a write whose record was sent to the replicas.</summary>
    private static RowOutcome OutcomeOfWrite(
        RequestedWrite requested,
        byte[] storageKey,
        in StampedWrite stamped,
        in WritePhaseResult written,
        bool deletesAbsentRow
    )
    {
        // Too few replicas have acknowledged the write, so its outcome is unknown.
        if (written.Unconfirmed is not null)
        {
            return written.Unconfirmed;
        }

        // A delete that found no row reports that, although it has written a tombstone as a precaution.
        if (deletesAbsentRow)
        {
            return new RowOutcome.Absent();
        }

        // The client gets a context for its next write only if the row has no other live version.
        var context = stamped.SoleVersionContext is { } seen ? ContextToken.Write(seen, storageKey) : null;
        var version = stamped.Version!;
        if (requested.IsDelete)
        {
            return new RowOutcome.Removed(
                version.Stamp.Time,
                written.Replicas,
                written.HadFullQuorums,
                stamped.OtherVersions
            );
        }

        var view = RowView.Of(version);
        if (stamped.OtherVersions != 0)
        {
            view = view with { Conflicts = stamped.OtherVersions };
        }

        return new RowOutcome.Written(view, written.Replicas, written.HadFullQuorums, context) { Sums = stamped.Sums };
    }
}
