using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Node.Replication.Leaderless;

/// <content>The checks that reject a request, or spare a write, after its read phase.</content>
internal sealed partial class LeaderlessRows
{
    /// <summary>
    /// Rejects an attempt of a write if this node or a replica has learned of a later attempt; otherwise null.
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
        new(table.Conflicts == ConflictRule.Newest && retry.IsOvertaken(row, services.Clock.Now));

    /// <summary>
    /// Returns the reason why a write must not be applied to the row that was read; null if it may.
    /// <paramref name="live"/> is the number of the row's versions that are neither deleted nor expired.
    /// </summary>
    private RowOutcome? CheckWrite(in VersionedWrite write, RowVersions row, QuorumRecords records, int live)
    {
        if (!write.Request.IsDelete && services.Options.IsDiskLow())
        {
            return new RowOutcome.DiskLow();
        }

        // The client has stopped waiting, and may have retried on another node.
        if (write.Request.Abandoned.IsCancellationRequested)
        {
            return new RowOutcome.RetryRejected();
        }

        if (MayUndo(write.Request, row, records.Merged.Span))
        {
            return RejectRetry(write.Table, write.Request.Retry!, row);
        }

        if (write.Replaced is not { } seen)
        {
            // Without a context, the write does not say which of several versions it replaces.
            var needsContext = live > 1 && (write.Request.IsDelete || write.Table.Conflicts == ConflictRule.Prompt);

            // If this may be a retry, one of the versions may be its own earlier attempt. ConflictOpen would tell the
            // client that nothing was done, so the write continues instead, and is rejected later as a retry.
            return needsContext && !write.MayRepeatEarlierAttempt(exists: true, hasChanged: false)
                ? new RowOutcome.ConflictOpen(live)
                : null;
        }

        // A context from the far future would replace writes that have not happened yet.
        var latest = Tombstones.Latest(seen);
        if (latest > Tombstones.Latest(row.Seen) && services.Clock.IsFarAhead(latest))
        {
            return new RowOutcome.WrongContext();
        }

        return IsBehindContext(row, write.Read) ? new RowOutcome.BehindContext() : null;
    }

    /// <summary>
    /// Whether the client's context names writes that the replicas did not return now. This applies only to rows with
    /// merged columns. If all its writes are no later than the timestamp floor, they may belong to a deleted row whose
    /// tombstone was removed, so their absence is no sign of a lagging replica.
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

    /// <summary>Whether this node is a voter that the leader is about to make a learner.</summary>
    private bool IsLosingVote(ReplicaNodes members) => members.LocalIndex >= 0 && transition.IsPending(members);

    /// <summary>
    /// Whether a delete can skip writing a tombstone, because the row has no version other than deletes. The exception
    /// is a table in which the newest version wins, while an abandoned disk may still return. That disk may have a
    /// version of the row, and only a new tombstone would win over it.
    /// </summary>
    private bool NeedsNoTombstone(Table table, RowVersions row) =>
        row.Versions.All(static one => one.IsDelete)
        && !(table.Definition.Conflicts == ConflictRule.Newest && services.Gossip.State.MayRowsReturn);

    private static RowOutcome.TooFewReplicas? TooFew(QuorumRecords records) =>
        records.IsEnough ? null : TooFew(records.Responded, records.Quorum);

    /// <summary>
    /// The error if too few replicas responded in a write's read phase; otherwise null. A write reads from at most a
    /// majority, but the error reports as many replicas as its w requires.
    /// </summary>
    private static RowOutcome.TooFewReplicas? TooFewToWrite(QuorumRecords records, RowOptions options) =>
        records.IsEnough ? null : TooFew(records.Responded, options.QuorumOf(records.Quorum.ReplicaSet, isWrite: true));

    private static RowOutcome.TooFewReplicas TooFew(int responded, Quorum quorum) =>
        new(responded, quorum.Needed, quorum.ReplicaSet.Replicas);
}
