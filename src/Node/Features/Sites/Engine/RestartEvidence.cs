using RaftCluster.Node.Core.Identity;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Step 1 of the protection against rolled-back disks: tells a starting node whether only it has restarted, or the
/// complete cluster. After a complete restart the disks may have been rolled back. So the first leader then chooses a
/// new origin (the writer id in this site's writes to shared tables), and writes wait for that choice. That is step 2,
/// <see cref="SpareOrigin"/>. Without step 1, every restart of a single node would cause that wait and another origin.
/// The origin is stored in the site's own row of <c>$sites</c>. Without evidence to the contrary, the node assumes a
/// complete restart.
/// </summary>
/// <remarks>
/// A timeline is the range of revisions that one leader has written in one <c>Term</c>, from the revision <c>First</c>
/// on. The <c>Id</c> 0 means that there is no timeline.
/// </remarks>
/// <param name="startTime">The cluster's clock when this node started.</param>
/// <param name="startRevision">The revision that it had applied then.</param>
internal sealed class RestartEvidence(long startTime, long startRevision)
{
    // No term reaches it.
    private const long NoLeaderSeen = long.MaxValue;

    private long _liveTerm = NoLeaderSeen;

    /// <summary>What shows that some leader has chosen the origin for the time since this node's start.</summary>
    public enum Kind
    {
        /// <summary>Nothing does, so the complete cluster may have restarted.</summary>
        None,

        /// <summary>
        /// A leader that this node has seen alive has written the site's own row. That serves an idle cluster.
        /// </summary>
        OwnRowOfLiveLeader,

        /// <summary>
        /// The node has applied a write that is newer than its own start. In a rolling restart that comes soon, because
        /// the leader goes on writing. After a complete restart, clients can't write before the leader has chosen.
        /// </summary>
        WriteSinceStart,
    }

    /// <summary>
    /// Records that a majority has confirmed a leader since this node's start. No complete restart can have followed a
    /// write of its term or a later one.
    /// </summary>
    public void OnLeaderConfirmed(long term) => Volatile.Write(ref _liveTerm, term);

    /// <summary>The site's run; null if it may have come from a copy of the disks.</summary>
    public ulong? LiveRunOf(OwnSite? self) => self?.RunTerm >= Volatile.Read(ref _liveTerm) ? self.Run : null;

    /// <param name="ledTerm">The term in which this node leads; 0 if it does not.</param>
    public Kind Find(IRowReader rows, long ledTerm)
    {
        var ownRowRevision = rows.Get(SystemTables.Sites, OwnSite.Key, rows.Position.Revision)?.Revision ?? 0;
        return IsOfLiveLeader(rows, ownRowRevision) ? Kind.OwnRowOfLiveLeader
            : IsAfterStart(rows, LastWriteThatCounts(rows, ownRowRevision, ledTerm)) ? Kind.WriteSinceStart
            : Kind.None;
    }

    /// <summary>Whether a leader that was alive after this node's start has written a revision.</summary>
    private bool IsOfLiveLeader(IRowReader rows, long revision)
    {
        var timeline = rows.Timelines.Listed.LastOrDefault(listed => listed.First <= revision);
        return timeline.Id != 0 && timeline.Term >= Volatile.Read(ref _liveTerm);
    }

    /// <summary>
    /// The newest revision that can serve as <see cref="Kind.WriteSinceStart"/>. Any write of another leader counts,
    /// because that leader sees to the origin itself.
    /// </summary>
    private static long LastWriteThatCounts(IRowReader rows, long ownRowRevision, long ledTerm)
    {
        if (rows.Timelines.Last is { Id: not 0 } own && own.Term == ledTerm)
        {
            // This node leads, and its background jobs may have written before it has chosen an origin. So of its own
            // writes, only one of the site's own row counts.
            var lastOfEarlierLeaders = own.First - 1;
            return Math.Max(lastOfEarlierLeaders, ownRowRevision);
        }

        return rows.Position.Revision;
    }

    /// <summary>
    /// Whether a revision was written after this node started. Its time is checked too, because a starting node still
    /// applies older entries from its log.
    /// </summary>
    private bool IsAfterStart(IRowReader rows, long revision) =>
        revision > startRevision && LinkPosition.Of(rows, revision)?.Time > startTime;
}
