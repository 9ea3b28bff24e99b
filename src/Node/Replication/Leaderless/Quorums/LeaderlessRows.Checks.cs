using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Node.Replication.Leaderless;

/// <content>
/// The reasons to reject a request. Each check returns the rejection, or null to continue. <c>records</c> has the
/// responses of the read phase, and <c>row</c> is their merge, with its version vector in <c>Seen</c>.
/// <para>
/// Several checks keep a retry from undoing a later write. For example, a client puts x=1, and the response is lost.
/// Another client puts x=2. Applying a retry of the first put, or its delayed first attempt, would bring x=1 back.
/// </para>
/// </content>
internal sealed partial class LeaderlessRows
{
    /// <summary>Checks what needs no other replica: the context, the table's state and the quorum sizes.</summary>
    private RowOutcome? CheckBeforeRead(Table table, in VersionedWrite write, RowOptions options)
    {
        // ReplacedVersions is the decoded context: the versions that the client has read, and wants to replace.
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
    /// Rejects a retry that could undo a later write. If that write is certain, and the newest write wins in the table,
    /// the client is told that its own was overtaken: it would be replaced by now, even if it was applied.
    /// </summary>
    private RowOutcome.RetryRejected RejectRetry(TableDefinition table, RetryInfo retry, RowVersions row) =>
        new(IsOvertaken: table.Conflicts == ConflictRule.Newest && retry.IsCertainlyOvertaken(row, services.Clock.Now));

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
            return RejectIfContextIsNeeded(write, liveVersions);
        }

        // A context from the far future would replace writes that have not happened yet. But if the row itself has such
        // a time, as from a wrong clock, the client has really read it.
        var newestTimeInContext = Tombstones.Latest(seen);
        var isLaterThanRow = newestTimeInContext > Tombstones.Latest(row.Seen);
        if (isLaterThanRow && services.Clock.IsFarAhead(newestTimeInContext))
        {
            return new RowOutcome.WrongContext();
        }

        return IsBehindContext(row, write.ClientRead) ? new RowOutcome.BehindContext() : null;
    }

    /// <summary>
    /// Rejects a write without a context if the row has several versions, because it does not say which of them it
    /// replaces. A put may still add one more version, unless the table's conflict rule is "prompt".
    /// </summary>
    private static RowOutcome.ConflictOpen? RejectIfContextIsNeeded(in VersionedWrite write, int liveVersions)
    {
        var needsContext = liveVersions > 1 && (write.Request.IsDelete || write.Table.Conflicts == ConflictRule.Prompt);

        // If a put may be a retry, one of the versions may be its own earlier attempt. ConflictOpen would tell the
        // client that nothing was done. So it passes here, and VersionedWrite.Add rejects it as a retry. The arguments
        // say that the row exists, and that no change is known, because there is no context to compare it with.
        return needsContext && !write.MayRepeatEarlierAttempt(exists: true, hasChanged: false)
            ? new RowOutcome.ConflictOpen(liveVersions)
            : null;
    }

    /// <summary>
    /// Whether the replicas that responded lag behind the client: its context (<paramref name="read"/>) names writes
    /// that the row lacks. Only a row with merged columns has this kind of context; for others it is null.
    /// </summary>
    /// <remarks>
    /// The timestamp floor is the latest time of a tombstone that was removed. A context that is no later than that may
    /// be of a row which was deleted and forgotten since, so its writes are rightly missing.
    /// </remarks>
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
        // Retry is null if the client reports nothing about earlier attempts.
        var mayBeOvertaken =
            requested.Retry?.MayBeOvertaken(row, record, services.Clock, services.Gossip.State.TimestampFloor) == true;
        if (!mayBeOvertaken)
        {
            return false;
        }

        // Only a put has a value.
        var live = RowView.Live(row, services.Clock.Now);
        if (requested.Value is { } value)
        {
            var hasValueAlready = live is [var only] && only.Value.Span.SequenceEqual(value.Span);
            return !hasValueAlready;
        }

        // What remains is a delete, or changes of single columns. The latter always count as unsafe.
        var isDeletedAlready = requested.IsDelete && live.Count == 0;
        return !isDeletedAlready;
    }

    /// <summary>
    /// The error if too few replicas responded to a read; otherwise null. <c>MayContinue</c> means that it has its
    /// quorum, or the one response that a sloppy request needs.
    /// </summary>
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
