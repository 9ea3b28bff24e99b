using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Copies;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Node.Replication.Leaderless;

/// <content>The checks that reject a write after its read phase.</content>
internal sealed partial class LeaderlessRows
{
    private RowOutcome.Superseded? RefuseSuperseded(QuorumRecords gathered, RowOptions options) =>
        gathered.IsSuperseded || (options.Attempt is { } attempt && parts.Own.Attempts.IsSuperseded(attempt))
            ? new RowOutcome.Superseded()
            : null;

    private RowOutcome.NotRepeated RefuseRepeat(TableDefinition table, Repetition repetition, RowVersions row) =>
        new(table.Conflicts == ConflictRule.Newest && repetition.IsOvertaken(row, parts.Clock.Now));

    private RowOutcome? Refuse(in VersionedWrite write, RowVersions row, QuorumRecords gathered, int live)
    {
        if (!write.Wanted.IsDelete && parts.Options.IsDiskLow())
        {
            return new RowOutcome.DiskLow();
        }

        if (write.Wanted.Abandoned.IsCancellationRequested)
        {
            return new RowOutcome.NotRepeated();
        }

        if (MayUndo(write.Wanted, row, gathered.Merged.Span))
        {
            return RefuseRepeat(write.Table, write.Wanted.Repetition!, row);
        }

        if (write.Replaced is not { } seen)
        {
            // One of the open versions may come from an earlier attempt of this write, and then "nothing was done"
            // would be wrong.
            return live > 1 && (write.Wanted.IsDelete || write.Table.Conflicts == ConflictRule.Prompt)
                && !write.MayFollowItself(isThere: true, hasChanged: false)
                ? new RowOutcome.ConflictOpen(live)
                : null;
        }

        // A context from the far future would replace writes that have not happened yet.
        if (Tombstones.Latest(seen) is var latest && latest > Tombstones.Latest(row.Seen)
            && parts.Clock.IsFarAhead(latest))
        {
            return new RowOutcome.WrongContext();
        }

        return IsBehind(row, write.Read) ? new RowOutcome.BehindContext() : null;
    }

    /// <summary>
    /// Whether the client's context covers writes of a merged row that were not read now, and that are too recent to be
    /// forgotten tombstones.
    /// </summary>
    private bool IsBehind(RowVersions row, ReadContext? read) => read is not null && !row.Seen.Covers(read.Seen)
        && Tombstones.Latest(read.Seen) > parts.Gossip.Facts.Floor;

    /// <summary>
    /// Whether a retry could undo a write that followed its first attempt. It can't if the row already has the
    /// requested state.
    /// </summary>
    private bool MayUndo(WantedWrite wanted, RowVersions row, ReadOnlySpan<byte> record)
    {
        if (wanted.Repetition?.MayBeOvertaken(row, record, parts.Clock, parts.Gossip.Facts.Floor) != true)
        {
            return false;
        }

        var live = ShownRow.Live(row, parts.Clock.Now);
        return wanted.Value is { } value
            ? live is not [var only] || !only.Value.Span.SequenceEqual(value.Span)
            : !wanted.IsDelete || live.Count > 0;
    }
}
