using RaftCluster.StateMachine;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// Tells a starting node whether the site's origin is already settled, or whether its first leader must still decide on
/// a <see cref="SpareOrigin"/>. Without evidence, the node assumes that the complete cluster has restarted.
/// </summary>
/// <remarks>
/// In a rolling restart, the leader goes on writing, and the restarted node soon applies a write that is newer than its
/// own start. After a complete restart there is no such write, until the first leader has decided. A write's age is
/// judged by the cluster's clock, which stamps the entries too.
/// </remarks>
internal sealed class RestartEvidence(LocalSite local)
{
    // The cluster's clock and the applied revision when this node started.
    private readonly long _startTime = local.Now;
    private readonly long _startRevision = local.Store.Applied.Revision;

    /// <summary>
    /// A term whose leader this node has seen alive since its start, so that the cluster has not restarted in or after
    /// it; the maximum while none is known.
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
        return IsRowOfLiveTerm(rows, ownRowRevision) || IsAfterStart(rows, LastWriteAfterChoice(rows, ownRowRevision));
    }

    /// <summary>A leader that was alive after this node's start has written the row, so its choice holds.</summary>
    private bool IsRowOfLiveTerm(IRowReader rows, long revision)
    {
        var timeline = rows.Timelines.Listed.LastOrDefault(listed => listed.First <= revision);
        return timeline.Id != 0 && timeline.Term >= Volatile.Read(ref _liveTerm);
    }

    /// <summary>
    /// The last revision that counts as evidence. Another leader decides for itself, so any of its writes counts. If
    /// this node leads, the decision is its own, and its background jobs may have written before it. So of its own
    /// writes only that of the site's row counts.
    /// </summary>
    private long LastWriteAfterChoice(IRowReader rows, long ownRowRevision) =>
        rows.Timelines.Last is { Id: not 0 } last && last.Term == local.Consensus.LedTerm
            ? Math.Max(last.First - 1, ownRowRevision)
            : rows.Position.Revision;

    /// <summary>The revision alone is not enough, because a starting node still applies entries from before.</summary>
    private bool IsAfterStart(IRowReader rows, long revision) =>
        revision > _startRevision && LinkPosition.Of(rows, revision)?.Time > _startTime;
}
