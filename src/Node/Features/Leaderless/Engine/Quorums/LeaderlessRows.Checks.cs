using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Node.Features.Leaderless;

/// <content>
/// The class runs the requests for single rows of tables without a leader. A write first reads its row from a quorum
/// (the read phase), and then stores a new version. This part has the checks before and after that read:
/// <c>CheckBeforeRead</c> and <c>CheckAfterRead</c>. Each check returns its rejection, or null to continue.
/// <list type="bullet">
/// <item><c>records</c> has the responses of the read phase, and <c>row</c> is their merge.</item>
/// <item><c>row.Seen</c> is the row's version vector. <c>Tombstones.Latest</c> gives its newest write's time.</item>
/// <item>A context is a token from a read, by which a client's write names the versions that it replaces.</item>
/// <item>A sloppy request makes do with fewer replicas than its quorum if the others are unreachable.</item>
/// </list>
/// Several checks keep a retry from undoing a later write. For example, a client puts x=1, and the response is lost.
/// Another client puts x=2. Applying a retry of the first put, or its delayed first attempt, would bring x=1 back.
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
    /// versions that are neither deleted nor expired.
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
        ?? RejectIfReadQuorumIsMissing(write, records, options)
        ?? RejectIfCorrupt()
        ?? RejectIfDiskLow(write.Request)
        ?? RejectIfAbandoned(write.Request)
        ?? RejectUnsafeRetry(write, row, records)
        ?? CheckContext(write, row, liveVersions);

    /// <summary>
    /// Rejects a write whose read phase got too few responses. The exception is a sloppy write that does not depend on
    /// the stored row, in a table that only some members store. Other members (stand-ins) can keep it until the row's
    /// replicas are back.
    /// </summary>
    private static RowOutcome.TooFewReplicas? RejectIfReadQuorumIsMissing(
        in VersionedWrite write,
        QuorumRecords records,
        RowOptions options
    ) => write.MaySkipReadQuorum(records.Quorum) ? null : TooFewToWrite(records, options);

    /// <summary>
    /// Rejects an attempt of a write that is superseded: its client has retried the write, and this node or a replica
    /// has learned of that. If the old attempt continued, it could overwrite a write that followed the retry.
    /// </summary>
    private RowOutcome.Superseded? RejectSuperseded(QuorumRecords records, RowOptions options) =>
        records.IsSuperseded || (options.Attempt is { } attempt && services.Local.Attempts.IsSuperseded(attempt))
            ? new RowOutcome.Superseded()
            : null;

    /// <summary>
    /// Builds the rejection of a retry that could undo a later write. <c>IsOvertaken</c> tells the client that its
    /// write no longer matters: the table keeps only the newest write, and a newer one is certain to exist.
    /// </summary>
    private RowOutcome.RetryRejected RejectRetry(TableDefinition table, RetryInfo retry, RowVersions row) =>
        new(IsOvertaken: table.Conflicts == ConflictRule.Newest && retry.IsCertainlyOvertaken(row, services.Clock.Now));

    private RowOutcome.Corrupt? RejectIfCorrupt() => services.Options.Corruption() is { } why ? new(why) : null;

    /// <summary>
    /// Rejects a write that would wait for this node's stalled disk, if another node could take it. The node stays in
    /// service, because the disk of its other tables may work.
    /// </summary>
    private RowOutcome.DiskStalled? RejectIfDiskStalled(LocalReplica replica, Table table, RowOptions options)
    {
        // Other writes get their quorum from the other replicas.
        var needsDisk = table.Definition.Conflicts != ConflictRule.Newest || options.W == 1 || replica.IsBacklogged;
        return needsDisk && replica.IsStalled && services.Gossip.Voters.Nodes.Length > 1 ? new() : null;
    }

    /// <summary>A low disk accepts only deletes, which free space.</summary>
    private RowOutcome.DiskLow? RejectIfDiskLow(RequestedWrite requested) =>
        !requested.IsDelete && services.Options.IsDiskLow() ? new RowOutcome.DiskLow() : null;

    /// <summary>Rejects an attempt whose client has stopped waiting, and may have retried on another node.</summary>
    private static RowOutcome.RetryRejected? RejectIfAbandoned(RequestedWrite requested) =>
        requested.Abandoned.IsCancellationRequested ? new RowOutcome.RetryRejected() : null;

    /// <summary>Rejects a retry that could undo a later write.</summary>
    private RowOutcome.RetryRejected? RejectUnsafeRetry(
        in VersionedWrite write,
        RowVersions row,
        QuorumRecords records
    ) =>
        MayUndoLaterWrite(write.Request, row, records.MergedRecord.Span)
            ? RejectRetry(write.Table, write.Request.Retry!, row)
            : null;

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

        return IsBehindContext(row, write.MergedRowContext) ? new RowOutcome.BehindContext() : null;
    }

    /// <summary>
    /// Rejects a write without a context if the row has several versions, because it does not say which of them it
    /// replaces. A put may still add one more version, unless the table's conflict rule is "prompt".
    /// </summary>
    private static RowOutcome.ConflictOpen? RejectIfContextIsNeeded(in VersionedWrite write, int liveVersions)
    {
        var needsContext = liveVersions > 1 && (write.Request.IsDelete || write.Table.Conflicts == ConflictRule.Prompt);
        if (!needsContext)
        {
            return null;
        }

        // ConflictOpen promises that the write did nothing. But a browser may have resent this put, and one of these
        // versions may be from its first attempt. Such a put passes here, and VersionedWrite rejects it as a possible
        // retry.
        return MayBeResentPut(write) ? null : new RowOutcome.ConflictOpen(liveVersions);
    }

    /// <summary>For a write without a context to an existing row: whether it is a put that may be resent.</summary>
    private static bool MayBeResentPut(in VersionedWrite write) =>
        write.MayRepeatEarlierAttempt(exists: true, hasChanged: false);

    /// <summary>
    /// Whether the replicas that responded lag behind the client: its <paramref name="context"/> names writes
    /// that the row lacks. Only a table that merges concurrent writes column by column has this kind of context; for
    /// others it is null.
    /// </summary>
    /// <remarks>
    /// The writes are rightly missing if the row was deleted since, and its tombstone removed. That is possible if none
    /// of them is later than <c>TimestampFloor</c>, the time of the latest tombstone that was removed.
    /// </remarks>
    private bool IsBehindContext(RowVersions row, ReadContext? context) =>
        context is not null
        && !row.Seen.Covers(context.Seen)
        && Tombstones.Latest(context.Seen) > services.Gossip.State.TimestampFloor;

    /// <summary>
    /// Whether a retry could undo a write that followed its first attempt. That is harmless if the row already has the
    /// requested state. <paramref name="record"/> is <paramref name="row"/> in encoded form, which is compared with
    /// what the first attempt has read.
    /// </summary>
    private bool MayUndoLaterWrite(RequestedWrite requested, RowVersions row, ReadOnlySpan<byte> record)
    {
        if (requested.Retry is not { } retry)
        {
            // The client reports nothing about earlier attempts.
            return false;
        }

        var mayBeWrittenSince = retry.MayBeOvertaken(row, record, services.Clock, services.Gossip.State.TimestampFloor);
        return mayBeWrittenSince && !HasRequestedState(row, requested);
    }

    /// <summary>Whether the row already is what a put or a delete would make it. False for other writes.</summary>
    private bool HasRequestedState(RowVersions row, RequestedWrite requested)
    {
        var live = RowView.Live(row, services.Clock.Now);
        if (requested.Value is { } putValue)
        {
            return live is [var only] && only.Value.Span.SequenceEqual(putValue.Span);
        }

        return requested.IsDelete && live.Count == 0;
    }

    /// <summary>The error if too few replicas responded to a read; otherwise null.</summary>
    private static RowOutcome.TooFewReplicas? TooFewToRead(QuorumRecords records) =>
        records.HasQuorumOrSloppyResponse ? null : TooFew(records.Responded, records.Quorum);

    /// <summary>
    /// The error if too few replicas responded in a write's read phase; otherwise null. A write reads from at most a
    /// majority, but the error reports as many replicas as its w requires.
    /// </summary>
    private static RowOutcome.TooFewReplicas? TooFewToWrite(QuorumRecords records, RowOptions options) =>
        records.HasQuorumOrSloppyResponse
            ? null
            : TooFew(records.Responded, options.QuorumOf(records.Quorum.ReplicaSet, isWrite: true));

    private static RowOutcome.TooFewReplicas TooFew(int responded, Quorum quorum) =>
        new(responded, quorum.Needed, quorum.ReplicaSet.Replicas);
}
