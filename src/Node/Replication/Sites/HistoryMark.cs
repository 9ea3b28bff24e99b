using RaftCluster.StateMachine;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// Identifies a transaction in a site's history, to detect a rollback. A site whose folders were rolled back reuses its
/// revisions, but with other times.
/// <para>
/// Example: site B has read revision 100 of A, written at 10:00. Then A is rolled back to revision 90, and writes a new
/// revision 100 at 11:00. The two marks have the same revision and different times.
/// </para>
/// </summary>
/// <param name="Revision">Its revision.</param>
/// <param name="Time">Its time, in microseconds since 1970.</param>
internal sealed record HistoryMark(long Revision, long Time)
{
    /// <summary>
    /// Returns the mark of the transaction at a revision; null when the history does not have that revision.
    /// </summary>
    public static HistoryMark? Of(IRowReader rows, long revision)
    {
        if (revision < Math.Max(1, rows.OldestRevision) || revision > rows.Position.Revision)
        {
            return null;
        }

        using var iterator = rows.Changes(new ChangePosition(revision));
        // Only the time is needed, so a range that was removed at once need not be expanded into its rows.
        iterator.ShowsRanges = true;
        return iterator.NextTransaction() && iterator.Revision == revision
            ? new HistoryMark(revision, iterator.Time)
            : null;
    }

    /// <summary>Whether two marks have the same revision but are different transactions.</summary>
    public static bool Differ(HistoryMark? one, HistoryMark? other) =>
        one is not null && one.Revision == other?.Revision && one.Time != other.Time;
}
