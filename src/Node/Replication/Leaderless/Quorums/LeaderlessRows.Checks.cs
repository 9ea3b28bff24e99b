using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Node.Replication.Leaderless;

/// <content>The reasons to reject a request. Each check returns the rejection, or null to continue.</content>
internal sealed partial class LeaderlessRows
{
    /// <summary>Checks what needs no other replica: the context, the table's state and the quorum sizes.</summary>
    private RowOutcome? CheckBeforeRead(Table table, in VersionedWrite write, RowOptions options)
    {
        var hasUndecodableContext = write.Request.Context is not null && write.ReplacedVersions is null;
        return hasUndecodableContext ? new RowOutcome.WrongContext() : services.CheckRequest(table, options);
    }

    /// <summary>
    /// Checks a write against what its read phase found. <paramref name="liveVersions"/> is the number of the row's
    /// versions that are neither deleted nor expired. A sloppy write that does not depend on the stored row may skip
    /// the read quorum, because stand-ins can take it.
    /// </summary>
    private RowOutcome? CheckAfterRead(
        Table table,
        in VersionedWrite write,
        QuorumRecords records,
        RowOptions options,
        RowVersions row,
        int liveVersions
    ) =>
        services.RejectIfDropped(table)
        ?? RejectSuperseded(records, options)
        ?? (write.MaySkipReadQuorum(records.Quorum) ? null : TooFewToWrite(records, options))
        ?? RejectIfDiskLow(write.Request)
        ?? RejectUnsafeAttempt(write, row, records)
        ?? CheckContext(write, row, liveVersions);

    /// <summary>
    /// Rejects an attempt of a write that is superseded: its client has retried the write, and this node or a replica
    /// has learned of that. If the old attempt continued, it could overwrite a write that followed the retry.
    /// </summary>
    private RowOutcome.Superseded? RejectSuperseded(QuorumRecords records, RowOptions options) =>
        records.IsSuperseded || (options.Attempt is { } attempt && services.Local.Attempts.IsSuperseded(attempt))
            ? new RowOutcome.Superseded()
            : null;

    /// <summary>
    /// Rejects a retry that could undo a later write, and reports whether such a write is known to have replaced the
    /// row.
    /// </summary>
    private RowOutcome.RetryRejected RejectRetry(TableDefinition table, RetryInfo retry, RowVersions row) =>
        new(table.Conflicts == ConflictRule.Newest && retry.IsCertainlyOvertaken(row, services.Clock.Now));

    /// <summary>A low disk accepts only deletes, which free space.</summary>
    private RowOutcome.DiskLow? RejectIfDiskLow(RequestedWrite requested) =>
        !requested.IsDelete && services.Options.IsDiskLow() ? new RowOutcome.DiskLow() : null;

    /// <summary>Rejects an abandoned attempt or a retry, if it could undo a later write.</summary>
    private RowOutcome.RetryRejected? RejectUnsafeAttempt(
        in VersionedWrite write,
        RowVersions row,
        QuorumRecords records
    )
    {
        // The client has stopped waiting, and may have retried on another node.
        if (write.Request.Abandoned.IsCancellationRequested)
        {
            return new RowOutcome.RetryRejected();
        }

        return MayUndo(write.Request, row, records.MergedRecord.Span)
            ? RejectRetry(write.Table, write.Request.Retry!, row)
            : null;
    }

    /// <summary>Rejects a write whose context (the versions that its client has read) is missing or unusable.</summary>
    private RowOutcome? CheckContext(in VersionedWrite write, RowVersions row, int liveVersions)
    {
        if (write.ReplacedVersions is not { } seen)
        {
            // Without a context, the write does not say which of several versions it replaces. A put may still add one
            // more version, unless the table's rule is "prompt".
            var needsContext =
                liveVersions > 1 && (write.Request.IsDelete || write.Table.Conflicts == ConflictRule.Prompt);

            // If this may be a retry, one of the versions may be its own earlier attempt. ConflictOpen would tell the
            // client that nothing was done, so the write continues instead, and is rejected later as a retry.
            return needsContext && !write.MayRepeatEarlierAttempt(exists: true, hasChanged: false)
                ? new RowOutcome.ConflictOpen(liveVersions)
                : null;
        }

        // A context from the far future would replace writes that have not happened yet. Latest is the time of the
        // newest write in a version vector. A time that the row itself has is accepted.
        var latest = Tombstones.Latest(seen);
        if (latest > Tombstones.Latest(row.Seen) && services.Clock.IsFarAhead(latest))
        {
            return new RowOutcome.WrongContext();
        }

        return IsBehindContext(row, write.ClientRead) ? new RowOutcome.BehindContext() : null;
    }

    /// <summary>
    /// Whether the client's context names writes that the replicas did not return now. This applies only to rows with
    /// merged columns. The timestamp floor is the latest time of a tombstone that was removed. Writes up to that time
    /// may belong to a deleted row, so their absence is no sign of a lagging replica.
    /// </summary>
    private bool IsBehindContext(RowVersions row, ReadContext? read) =>
        read is not null
        && !row.Seen.Covers(read.Seen)
        && Tombstones.Latest(read.Seen) > services.Gossip.State.TimestampFloor;

    /// <summary>
    /// Whether a retry could undo a write that followed its first attempt. It can't if the row already has the
    /// requested state.
    /// </summary>
    private bool MayUndo(RequestedWrite requested, RowVersions row, ReadOnlySpan<byte> record)
    {
        // A first attempt is safe, and so is a retry if no other write can have changed the row since that attempt.
        if (requested.Retry?.MayBeOvertaken(row, record, services.Clock, services.Gossip.State.TimestampFloor) != true)
        {
            return false;
        }

        var live = RowView.Live(row, services.Clock.Now);
        if (requested.Value is { } value)
        {
            var hasValueAlready = live is [var only] && only.Value.Span.SequenceEqual(value.Span);
            return !hasValueAlready;
        }

        var isDeletedAlready = requested.IsDelete && live.Count == 0;
        return !isDeletedAlready;
    }

    /// <summary>The error if too few replicas responded to a read; otherwise null.</summary>
    private static RowOutcome.TooFewReplicas? TooFewToRead(QuorumRecords records) =>
        records.MayContinue ? null : TooFew(records.Responded, records.Quorum);

    /// <summary>
    /// The error if too few replicas responded in a write's read phase; otherwise null. A write reads from at most a
    /// majority, but the error reports as many replicas as its w requires.
    /// </summary>
    private static RowOutcome.TooFewReplicas? TooFewToWrite(QuorumRecords records, RowOptions options) =>
        records.MayContinue
            ? null
            : TooFew(records.Responded, options.QuorumOf(records.Quorum.ReplicaSet, isWrite: true));

    private static RowOutcome.TooFewReplicas TooFew(int responded, Quorum quorum) =>
        new(responded, quorum.Needed, quorum.ReplicaSet.Replicas);
}
