using RaftCluster.StateMachine;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// Step 1 of the protection against rolled-back disks: tells a starting node whether only it has restarted, or the
/// complete cluster. After a complete restart the disks may have been rolled back. So the first leader then chooses a
/// new origin (the writer id in this site's writes to shared tables), and writes wait for that choice. That is step 2,
/// <see cref="SpareOrigin"/>. Without step 1, every restart of a single node would cause that wait and another origin.
/// The origin is stored in the site's own row of <c>$sites</c>. Without evidence to the contrary, the node assumes a
/// complete restart.
/// </summary>
/// <remarks>
/// Either of two things shows that the origin is chosen already:
/// <list type="number">
/// <item>A leader that this node has seen alive has written the site's own row. That serves an idle cluster.</item>
/// <item>The node has applied a write that is newer than its own start. In a rolling restart that comes soon, because
/// the leader goes on writing. After a complete restart, clients can't write before the leader has chosen.</item>
/// </list>
/// A timeline is the range of revisions that one leader has written in one <c>Term</c>, from the revision <c>First</c>
/// on. The <c>Id</c> 0 means that there is no timeline.
/// </remarks>
internal sealed class RestartEvidence(LocalSite local)
{
    // The cluster's clock and the applied revision when this node started.
    private readonly long _startTime = local.Now;
    private readonly long _startRevision = local.Store.Applied.Revision;

    /// <summary>
    /// A term whose leader this node has seen alive since its start. No complete restart can have followed a write of
    /// this term or a later one. Until a leader is seen, it is <c>long.MaxValue</c>, which no term reaches.
    /// </summary>
    private long _liveTerm = long.MaxValue;

    /// <summary>Waits until a leader is confirmed, and records its term as evidence.</summary>
    public async Task FindLiveLeaderAsync(CancellationToken stop)
    {
        if (await local.Consensus.ConfirmLeadershipAsync(stop) is not null)
        {
            Volatile.Write(ref _liveTerm, local.Consensus.Leadership.Term);
        }
    }

    /// <summary>Whether some leader has already chosen the origin for the time since this node's start.</summary>
    public bool HasClusterContinued(IRowReader rows)
    {
        var ownRowRevision = rows.Get(SystemTables.Sites, OwnSite.Key, rows.Position.Revision)?.Revision ?? 0;
        return IsOfLiveLeader(rows, ownRowRevision) || IsAfterStart(rows, LastWriteThatCounts(rows, ownRowRevision));
    }

    /// <summary>Whether a leader that was alive after this node's start has written a revision.</summary>
    private bool IsOfLiveLeader(IRowReader rows, long revision)
    {
        var timeline = rows.Timelines.Listed.LastOrDefault(listed => listed.First <= revision);
        return timeline.Id != 0 && timeline.Term >= Volatile.Read(ref _liveTerm);
    }

    /// <summary>
    /// The newest revision that can serve as evidence of the second kind. Any write of another leader counts, because
    /// that leader sees to the origin itself.
    /// </summary>
    private long LastWriteThatCounts(IRowReader rows, long ownRowRevision)
    {
        if (rows.Timelines.Last is { Id: not 0 } own && own.Term == local.Consensus.LedTerm)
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
        revision > _startRevision && LinkPosition.Of(rows, revision)?.Time > _startTime;
}
