using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// A start after which a site returned to its usual origin. Its stamps from then on claim every earlier write of that
/// origin, so the site has vouched that it made none after <paramref name="Before"/>.
/// </summary>
/// <remarks>
/// Example: site A writes the revisions 91 to 100 while it is cut off, and dies. It starts on a snapshot of revision
/// 90, finds nothing later at B, and returns to its origin. If its newer disk starts again, a merge would take 91 to
/// 100 for replaced. B shows it the return from 90, which is in its history, and which it has not made itself.
/// </remarks>
/// <param name="Before">The site's last position before that start. Its time is 0 if it was compacted.</param>
/// <param name="Time">When it returned, in microseconds since 1970.</param>
internal sealed record OriginReturn(ulong Origin, LinkPosition Before, long Time)
{
    /// <summary>The return that a site makes if it leaves its spare origin now; null without timelines.</summary>
    public static OriginReturn? Of(IRowReader rows, OwnSite self)
    {
        // A job of the leader may have written before the switch, so the start is where that timeline begins.
        var started = rows.Timelines.Listed.LastOrDefault(timeline => timeline.First <= self.SpareSince + 1);
        var (timeline, revision) = rows.Timelines.At(started.First - 1);
        if (timeline == 0)
        {
            return null;
        }

        var before = LinkPosition.Of(rows, revision) ?? new LinkPosition(revision, Time: 0, timeline);
        return new OriginReturn(self.UsualOrigin ?? self.Id, before, rows.Position.Time);
    }

    /// <summary>Whether this return of another run has claimed writes that only this run has.</summary>
    /// <param name="rows">This site's rows, caught up.</param>
    /// <param name="definitions">Finds tables.</param>
    /// <param name="confirmed">The last revision that all other sites are known to have from this run.</param>
    /// <param name="mayHideEarlier">
    /// Whether earlier returns are no longer listed. The other run may then have left this history anywhere.
    /// </param>
    public bool StrandsWrites(IRowReader rows, Definitions definitions, long confirmed, bool mayHideEarlier)
    {
        if (rows.Timelines.At(Before.Revision) == Before.OnTimeline)
        {
            return HasWritesAfter(rows, definitions, Math.Max(Before.Revision, confirmed), Before.Time);
        }

        return mayHideEarlier
            && HasWritesAfter(rows, definitions, confirmed, LinkPosition.Of(rows, confirmed)?.Time ?? 0);
    }

    /// <summary>
    /// Reads the rows, because the history may be compacted. A record that was rewritten for another reason can still
    /// name an earlier write of the origin.
    /// </summary>
    private bool HasWritesAfter(IRowReader rows, Definitions definitions, long revision, long time)
    {
        var isRetained = revision >= Math.Max(1, rows.OldestRevision);
        foreach (var table in SitePageBuilder.SharedTables(rows, definitions))
        {
            var origin = SiteNames.OriginInSharing(Origin, table.Definition.Sharing.Base);
            var records = rows.Range(SystemTables.Versions, SharedRows.KeysOf(table.Name), rows.Position.Revision);
            foreach (var record in records.Where(record => record.Revision > revision))
            {
                var later = SeenIn(record).Where(write => write.Origin == origin && write.Time >= time);
                var earlier = isRetained ? rows.Get(SystemTables.Versions, record.Key.Span, revision) : null;
                if (!SeenIn(earlier).Covers(later))
                {
                    return true;
                }
            }
        }

        return false;

        static VersionVector SeenIn(Row? record) =>
            record is null ? VersionVector.Empty : SharedRecord.Read(record.Value).Versions.Seen;
    }
}
