using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Step 3 of the protection against rolled-back disks. After a restart of all its nodes, a site writes under a
/// temporary origin (writer id, see <see cref="SpareOrigin"/>). Once it has caught up with the other sites, it returns
/// to its usual origin, and stores this record, which all sites keep. Without it, a site that is started twice from
/// different copies of its disks could lose writes unnoticed. Each such start is called a run.
/// </summary>
/// <remarks>
/// Example: site A writes the revisions 91 to 100 while it is cut off, and dies. A second run of A starts on a snapshot
/// of revision 90, finds nothing later at B, and returns to the usual origin. B stores that return, with 90 as
/// <c>Before</c>. A write counts as replacing all earlier writes of its row by the same origin. So the new writes of
/// the second run seem to replace the writes 91 to 100, which nobody has read. Those are now stranded: a merge would
/// discard them. If the disks with revision 100 start again, they learn that from the return that B has stored.
/// </remarks>
/// <param name="Before">The site's last position before that start. Its time is 0 if it was compacted.</param>
/// <param name="Time">When it returned, in microseconds since 1970.</param>
internal sealed record OriginReturn(ulong Origin, LinkPosition Before, long Time)
{
    /// <summary>
    /// The record to store if this site leaves its spare origin now. A timeline is the range of revisions that one
    /// leader has written, and has a random id. Other runs recognize <c>Before</c> by that id, so the result is null if
    /// that revision has no timeline.
    /// </summary>
    public static OriginReturn? Of(IRowReader rows, OwnSite self)
    {
        // Find the last revision before the restart. SpareSince is the last one before the switch to the spare origin.
        // But the leader that switched may have written other things first, so go back to just before its timeline.
        var switchRevision = self.SpareSince + 1;
        var timelineOfSwitch = rows.Timelines.Listed.LastOrDefault(listed => listed.First <= switchRevision);
        var (timeline, revision) = rows.Timelines.At(timelineOfSwitch.First - 1);
        if (timeline == 0)
        {
            return null;
        }

        var before = LinkPosition.Of(rows, revision) ?? new LinkPosition(revision, Time: 0, timeline);
        return new OriginReturn(self.UsualOrigin ?? self.Id, before, rows.Position.Time);
    }

    /// <summary>
    /// Whether this return, which another run of this site has made, strands writes of the present run. If so,
    /// <see cref="SiteRollbackDetector"/> suspends the links, so that an operator can save those rows.
    /// </summary>
    /// <param name="rows">This site's rows, caught up.</param>
    /// <param name="confirmed">The last revision that all other sites are known to have from this run.</param>
    /// <param name="mayHideEarlier">
    /// Whether <see cref="KnownReturns"/> may have dropped earlier returns. One of those may have started from any
    /// revision of this run.
    /// </param>
    public bool StrandsWrites(IRowReader rows, Definitions definitions, long confirmed, bool mayHideEarlier)
    {
        var hasStartedFromThisHistory = rows.Timelines.At(Before.Revision) == Before.OnTimeline;
        if (hasStartedFromThisHistory)
        {
            // The other run lacked the writes after Before. Those that all sites have confirmed are safe.
            return HasWritesAfter(rows, definitions, Math.Max(Before.Revision, confirmed), Before.Time);
        }

        // The other run started from a revision that this one does not have. But a dropped, earlier return may have
        // started from this history, so every unconfirmed write is then at risk.
        return mayHideEarlier
            && HasWritesAfter(rows, definitions, confirmed, LinkPosition.Of(rows, confirmed)?.Time ?? 0);
    }

    /// <summary>
    /// Whether any shared row has a write that <see cref="Origin"/> made after a revision. The log may be compacted, so
    /// it scans the rows' records in <c>$versions</c>. Their version vectors have the last write of each origin.
    /// </summary>
    /// <param name="time">The time of that revision, or an earlier one.</param>
    private bool HasWritesAfter(IRowReader rows, Definitions definitions, long revision, long time)
    {
        var isRetained = revision >= Math.Max(1, rows.OldestRevision);
        foreach (var table in definitions.Shared(rows))
        {
            // In each table, a site writes under a variant of its origin.
            var origin = SiteNames.OriginInSharing(Origin, table.Definition.Sharing.Base);
            var records = rows.Range(SystemTables.Versions, SharedRows.KeysOf(table.Name), rows.Position.Revision);
            foreach (var record in records.Where(record => record.Revision > revision))
            {
                // The record has changed since, but perhaps only by another site's write. The origin's write does not
                // count if it is older than the given time, or if the record already had it at that revision.
                var recentWrites = VectorOf(record).Where(write => write.Origin == origin && write.Time >= time);
                var recordThen = isRetained ? rows.Get(SystemTables.Versions, record.Key.Span, revision) : null;
                if (!VectorOf(recordThen).Covers(recentWrites))
                {
                    return true;
                }
            }
        }

        return false;

        static VersionVector VectorOf(Row? record) =>
            record is null ? VersionVector.Empty : SharedRecord.Read(record.Value).Versions.Seen;
    }
}
