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
/// <param name="Revision">The transaction's revision.</param>
/// <param name="Time">Its time, in microseconds since 1970.</param>
internal sealed record HistoryMark(long Revision, long Time)
{
    /// <summary>
    /// Returns the mark of the transaction at a revision; null when the history does not have that revision.
    /// </summary>
    public static HistoryMark? Of(IRowReader rows, long revision)
    {
        // Revision 0 is the empty store, and has no transaction. Those below OldestRevision are compacted.
        var oldest = Math.Max(1, rows.OldestRevision);
        var newest = rows.Position.Revision;
        if (revision < oldest || revision > newest)
        {
            return null;
        }

        // Read the change log from that revision on. By default the iterator expands the delete of a key range into one
        // change for each row. ShowsRanges saves that work, because only the time is needed.
        using var iterator = rows.Changes(new ChangePosition(revision));
        iterator.ShowsRanges = true;

        // If the change log lacks this revision, the iterator finds a later one, or none.
        return iterator.NextTransaction() && iterator.Revision == revision
            ? new HistoryMark(revision, iterator.Time)
            : null;
    }

    /// <summary>
    /// Whether two marks prove a rollback: they have the same revision, but different times. A missing mark, or marks
    /// of different revisions, prove nothing.
    /// </summary>
    public static bool Differ(HistoryMark? one, HistoryMark? other) =>
        one is not null && one.Revision == other?.Revision && one.Time != other.Time;
}
