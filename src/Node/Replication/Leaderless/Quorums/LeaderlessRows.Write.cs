using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Node.Replication.Leaderless;

/// <content>The path of a put, a delete, or steps (changes of single columns).</content>
internal sealed partial class LeaderlessRows
{
    /// <summary>
    /// Writes a row: checks the request, reads the row from a quorum, builds the new version from what it found, and
    /// writes that to a quorum.
    /// </summary>
    /// <remarks>
    /// Every outcome passes through <c>Counted</c>, which records it in the metrics. The checks and
    /// <c>ReadRepairAsync</c> return an error, or null to continue.
    /// </remarks>
    public async ValueTask<RowOutcome> WriteAsync(
        Table table,
        byte[] key,
        RequestedWrite requested,
        RowOptions options,
        CancellationToken cancellation
    )
    {
        // The write may have queued on this node before this call. That wait adds to the age of a retry.
        var arrivedAt = requested.ArrivedAt ?? services.Time.GetTimestamp();
        var storageKey = Partitions.StorageKeyOf(table, key);
        var replica = await services.OpenAsync(table, cancellation).ConfigureAwait(false);
        var write = PrepareWrite(table.Definition, requested, storageKey);
        if (CheckBeforeRead(table, write, options) is { } invalid)
        {
            return Counted(invalid);
        }

        options = options.WithDefaultsOf(table);
        if (requested.Retry is { Kind: RetryKind.Repeat } retry)
        {
            // Make the replicas reject the earlier attempts of this write, and learn what those have done.
            var announced = await _retries
                .AnnounceIfRetryAsync(table.Name, storageKey, retry, options, arrivedAt, cancellation)
                .ConfigureAwait(false);
            write = write with { Request = requested with { Retry = announced } };
        }

        // Phase 1: read the row from a quorum, to learn the versions that this write must be later than.
        write = write with
        {
            StartedAt = services.Clock.Now,
        };
        using var reservation = ReservationForWrite(table, replica, storageKey, requested);
        var records = await ReadQuorumAsync(replica, storageKey, options, isWrite: true, reservation, cancellation)
            .ConfigureAwait(false);
        if (records is null)
        {
            // No memory for the records became free in time.
            return Counted(new RowOutcome.Busy());
        }

        // A damaged record decodes to null, and is treated as an empty row, so that a put or a delete can replace it.
        var decoded = services.Metrics.DecodeOrCountUnreadable(records.MergedRecord);
        var isReadable = decoded is not null;
        var row = decoded ?? RowVersions.None;

        // ClientRead is the decoded context of a row with merged columns, and otherwise null. MayContinue means that
        // the read has its quorum, or enough responses for a sloppy request.
        if (IsBehindContext(row, write.ClientRead) && records.MayContinue)
        {
            // The client has seen writes that this quorum lacks. Another replica may have them.
            var fromAll = await ReadAllReplicasAsync(replica, storageKey, records, reservation, cancellation)
                .ConfigureAwait(false);
            row = fromAll ?? row;
        }

        // Reject the write if too few replicas responded, it is an unsafe retry, or its context does not fit the row.
        var liveVersions = RowView.Live(row, services.Clock.Now).Count;
        if (CheckAfterRead(table, write, records, options, row, liveVersions) is { } rejection)
        {
            return Counted(rejection);
        }

        if (!isReadable && requested.Steps is not null)
        {
            // Steps need the stored row: treating it as empty would silently reset its sums. So nothing new is written,
            // and this ends as a read of the damaged row would.
            var tooFew = await ReadRepairAsync(replica, storageKey, records, cancellation).ConfigureAwait(false);
            return Counted(tooFew ?? new RowOutcome.Unreadable());
        }

        write = WithQuorumOfRead(write, records);
        var isKnownAbsent = isReadable && records.MayContinue && liveVersions == 0;
        var deletesAbsentRow = requested.IsDelete && isKnownAbsent;
        if (deletesAbsentRow && !NeedsTombstone(write, row, options))
        {
            // Finish like a read: repair the replicas, so that no later read finds the row.
            var tooFew = await ReadRepairAsync(replica, storageKey, records, cancellation).ConfigureAwait(false);
            return Counted(tooFew ?? new RowOutcome.Absent());
        }

        // Build the new record. Where the newest version wins, it replaces the row; otherwise it joins the concurrent
        // versions.
        var stamped =
            table.Definition.Conflicts == ConflictRule.Newest
                ? write.Replace(row, replica.Origin, services.Gossip.State.TimestampFloor)
                : await AddVersionAsync(replica, storageKey, records, row, write, options).ConfigureAwait(false);
        if (stamped.Rejection is not null)
        {
            return Counted(stamped.Rejection);
        }

        // Phase 2: write the new record to a quorum.
        var written = await WriteQuorumAsync(table, storageKey, stamped.Record, records, options, cancellation)
            .ConfigureAwait(false);

        // The client's retry may have been announced after the checks above, too late to stop this attempt.
        _retries.WarnIfSuperseded(table.Name, options.Attempt);

        // Too few replicas have acknowledged the write, so its outcome is unknown.
        if (written.Unconfirmed is not null)
        {
            return Counted(written.Unconfirmed);
        }

        // A delete that found no row reports that, although it has written a tombstone as a precaution.
        return Counted(
            deletesAbsentRow ? new RowOutcome.Absent() : OutcomeOfWrite(requested, storageKey, stamped, written)
        );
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

        // The context of a merged row has a format of its own, which contains the version vector (Seen).
        var read = table.Conflicts == ConflictRule.Merge ? ReadContext.Read(context, storageKey) : null;
        return write with
        {
            ClientRead = read,
            ReplacedVersions =
                table.Conflicts == ConflictRule.Merge ? read?.Seen : ContextToken.Read(context, storageKey),
        };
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

    /// <summary>Adds to a write whether its read phase had a majority, and whether this node is a stand-in.</summary>
    private static VersionedWrite WithQuorumOfRead(in VersionedWrite write, QuorumRecords records)
    {
        // The quorum must also have required a majority. For a smaller one, Quorums counts the local replica even if it
        // has lost writes.
        var majority = records.Quorum.ReplicaSet.Majority;
        return write with
        {
            HasMajority = records.Responded >= majority && records.Quorum.Needed >= majority,
            // A negative index means that this node is not among the row's replicas.
            IsStandIn = records.Quorum.ReplicaSet is { IsPlaced: true, LocalIndex: < 0 },
        };
    }

    /// <summary>Whether a delete must write a tombstone although the read phase found no live version.</summary>
    private bool NeedsTombstone(in VersionedWrite delete, RowVersions row, RowOptions options)
    {
        // The context may name a version that the read phase did not find.
        if (delete.Request.Context is not null)
        {
            return true;
        }

        // A replica that was not read may have the row. That is ruled out only if a majority was read, and w is left at
        // a majority (null). With w=1, for example, an acknowledged put may be on just the replica that was not read.
        if (options.W is not null || !delete.HasMajority)
        {
            return true;
        }

        // The row has only expired by this node's clock, which may be fast. Other nodes may still return it.
        if (!row.Versions.All(static version => version.IsDelete))
        {
            return true;
        }

        // After a recovery or --accept-loss, a missing disk may return with a version that no replica knows. Where the
        // newest version wins, a new tombstone defeats it. Under other rules it would be concurrent, and survive.
        return delete.Table.Conflicts == ConflictRule.Newest && services.Gossip.State.MayRowsReturn;
    }

    /// <summary>Builds the response to a write that enough replicas have stored.</summary>
    private static RowOutcome OutcomeOfWrite(
        RequestedWrite requested,
        byte[] storageKey,
        in StampedWrite stamped,
        in WritePhaseResult written
    )
    {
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
