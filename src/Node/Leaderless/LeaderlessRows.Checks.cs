using RaftCluster.Node.Tables;
using RaftCluster.StateMachine.Copies;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Node.Leaderless;

/// <content>Why a write is not made, once the copies have told the row.</content>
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
            // One of the open versions may be this write's own, and then "nothing was done" would be wrong.
            return live > 1 && (write.Wanted.IsDelete || write.Table.Conflicts == ConflictRule.Prompt)
                && !write.MayFollowItself(isThere: true, hasChanged: false)
                ? new RowOutcome.ConflictOpen(live)
                : null;
        }

        // Such a context would replace writes that are yet to come.
        if (Tombstones.Latest(seen) is var latest && latest > Tombstones.Latest(row.Seen)
            && parts.Clock.IsFarAhead(latest))
        {
            return new RowOutcome.WrongContext();
        }

        return IsBehind(row, write.Read) ? new RowOutcome.BehindContext() : null;
    }

    /// <summary>
    /// Whether a reader was shown writes of a merged row that are not here, and that can't be forgotten ones.
    /// </summary>
    private bool IsBehind(RowVersions row, ReadContext? read) => read is not null && !row.Seen.Covers(read.Seen)
        && Tombstones.Latest(read.Seen) > parts.Gossip.Facts.Floor;

    /// <summary>
    /// Whether a repeat could undo a write that followed its first attempt. It can't if the row is as it wants it.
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
