using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.StateMachine.Sites;

// RowMerge merges another site's record of one row into the local record. This part is for tables whose rows are merged
// column by column. MergedRow.Merge combines the values. The rest of the file keeps the writes that lose in it, so that
// users can still read them: Losses stores them in $conflicts.
//
// Example: sites A and B concurrently set the same column of a row, and A's write is the later one. The merged row has
// A's value. B's complete row, as it was before the merge, is stored as a lost version under the stamp of B's write.
//
// A stamp is a write's time and origin (writer id), and Seen is a row's version vector.
internal readonly partial struct RowMerge
{
    /// <summary>Merges a row column by column, and stores the concurrent writes that lose.</summary>
    private RowVersions MergeColumns(
        SharedRecord stored,
        SharedRecord received,
        IReadOnlyDictionary<string, ColumnRule> columns,
        ref Expiries expiries
    )
    {
        // A write may have expired at one site while a client at the other has kept it alive. The first site gets it
        // back now, or the merge would take it for removed.
        var local = shared.Rules.RevivesExpiredWrites ? ExpiredWrites.Revive(stored, received) : stored.Versions;
        var remote = shared.Rules.RevivesExpiredWrites ? ExpiredWrites.Revive(received, stored) : received.Versions;
        var localRow = SharedRows.ToMergedRow(local, columns);
        var remoteRow = SharedRows.ToMergedRow(remote, columns);
        var areConcurrent = !localRow.Seen.Covers(remoteRow.Seen) && !remoteRow.Seen.Covers(localRow.Seen);
        if (areConcurrent)
        {
            var localLosses = LostBy(localRow, remoteRow, expiries);
            var remoteLosses = LostBy(remoteRow, localRow, expiries);
            if (shared.Rules.TracksWinners)
            {
                DropEarlierLosses(local, received with { Versions = remote }, remoteLosses);
            }

            StoreLosses(localRow, localLosses);
            StoreLosses(remoteRow, remoteLosses);
        }

        var merged = localRow.Merge(remoteRow);
        return RowVersions.Of(shared.Rules.ErasesLate ? WithoutDeletedAmounts(merged, localRow, ref expiries) : merged);
    }

    /// <summary>
    /// Removes from <c>$conflicts</c> the lost versions of earlier merges that are no longer worth keeping.
    /// </summary>
    /// <remarks>
    /// Example: B's write b1 has lost here to a1. Now b2 arrives, which B wrote before it knew of a1.
    /// <c>DropReplaced</c> drops b1 in two cases. Either b2 has overwritten all of b1, so B has itself given b1 up. Or
    /// b2 loses too (<c>losesAgain</c>), and is stored with B's complete row, which has what is left of b1.
    /// </remarks>
    private void DropEarlierLosses(
        RowVersions local,
        SharedRecord remote,
        List<(Stamp Lost, Stamp Winner)> remoteLosses
    ) =>
        Losses.DropReplaced(
            local,
            remote,
            losesAgain: earlier =>
                remoteLosses.Exists(loss => loss.Lost.Origin == earlier.Origin && loss.Lost > earlier)
        );

    /// <summary>The writes of one side that lose against the other side, each with its winner.</summary>
    private List<(Stamp Lost, Stamp Winner)> LostBy(MergedRow side, MergedRow otherSide, Expiries expiries)
    {
        // A row that has expired looks deleted, but its last write (Last) has an expiry. No client has written that
        // delete, so it is not worth storing.
        var hasExpired = !side.Exists && !expiries.Of(side.Last).IsNever;

        // A row that was created after the tombstone was forgotten lacks the delete's origin, if that has ended.
        var wasCreatedAgain =
            !side.Exists && shared.Rules.ErasesLate && EndedOrigins.MayHaveSeen(otherSide.Seen, side.Last);
        if (hasExpired || wasCreatedAgain)
        {
            return [];
        }

        // A lost version holds the complete row, so it suffices to store the latest loss of each origin.
        var losses = ColumnConflicts.LostBy(side, otherSide);
        return shared.Rules.TracksWinners
            ? [.. losses.OrderByDescending(static loss => loss.Lost).DistinctBy(static loss => loss.Lost.Origin)]
            : [.. losses];
    }

    /// <summary>Stores one side's row, as it was before the merge, under the stamp of each write that lost.</summary>
    private void StoreLosses(MergedRow side, List<(Stamp Lost, Stamp Winner)> losses)
    {
        foreach (var (lost, winner) in losses)
        {
            // The winner is recorded for DropReplaced. One of the loser's own origin is left out, so that loss stays.
            var winners = VersionVector.Empty.With(winner).Without(lost.Origin);
            Losses.Store(side.Version with { Stamp = lost }, winners);
        }
    }
}
