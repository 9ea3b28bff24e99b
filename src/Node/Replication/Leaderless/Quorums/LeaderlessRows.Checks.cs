using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Copies;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Node.Replication.Leaderless;

/// <content>The checks that reject a write after its read phase.</content>
internal sealed partial class LeaderlessRows
{
    private RowOutcome.Superseded? RejectSuperseded(QuorumRecords records, RowOptions options) =>
        records.IsSuperseded || (options.Attempt is { } attempt && services.Local.Attempts.IsSuperseded(attempt))
            ? new RowOutcome.Superseded()
            : null;

    private RowOutcome.NotRepeated RejectRetry(TableDefinition table, Repetition retry, RowVersions row) =>
        new(table.Conflicts == ConflictRule.Newest && retry.IsOvertaken(row, services.Clock.Now));

    private RowOutcome? CheckWrite(in VersionedWrite write, RowVersions row, QuorumRecords records, int live)
    {
        if (!write.Request.IsDelete && services.Options.IsDiskLow())
        {
            return new RowOutcome.DiskLow();
        }

        if (write.Request.Abandoned.IsCancellationRequested)
        {
            return new RowOutcome.NotRepeated();
        }

        if (MayUndo(write.Request, row, records.Merged.Span))
        {
            return RejectRetry(write.Table, write.Request.Retry!, row);
        }

        if (write.Replaced is not { } seen)
        {
            // One of the open versions may come from an earlier attempt of this write, and then "nothing was done"
            // would be wrong.
            return
                live > 1
                && (write.Request.IsDelete || write.Table.Conflicts == ConflictRule.Prompt)
                && !write.MayRepeatEarlierAttempt(exists: true, hasChanged: false)
                ? new RowOutcome.ConflictOpen(live)
                : null;
        }

        // A context from the far future would replace writes that have not happened yet.
        if (
            Tombstones.Latest(seen) is var latest
            && latest > Tombstones.Latest(row.Seen)
            && services.Clock.IsFarAhead(latest)
        )
        {
            return new RowOutcome.WrongContext();
        }

        return IsBehindContext(row, write.Read) ? new RowOutcome.BehindContext() : null;
    }

    /// <summary>
    /// Whether the client's context covers writes of a merged row that were not read now, and that are too recent to be
    /// forgotten tombstones.
    /// </summary>
    private bool IsBehindContext(RowVersions row, ReadContext? read) =>
        read is not null
        && !row.Seen.Covers(read.Seen)
        && Tombstones.Latest(read.Seen) > services.Gossip.State.TimestampFloor;

    /// <summary>
    /// Whether a retry could undo a write that followed its first attempt. It can't if the row already has the
    /// requested state.
    /// </summary>
    private bool MayUndo(WantedWrite requested, RowVersions row, ReadOnlySpan<byte> record)
    {
        if (requested.Retry?.MayBeOvertaken(row, record, services.Clock, services.Gossip.State.TimestampFloor) != true)
        {
            return false;
        }

        var live = ShownRow.Live(row, services.Clock.Now);
        return requested.Value is { } value
            ? live is not [var only] || !only.Value.Span.SequenceEqual(value.Span)
            : !requested.IsDelete || live.Count > 0;
    }
}
