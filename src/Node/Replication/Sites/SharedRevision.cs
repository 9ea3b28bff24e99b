using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// Finds the revision that a session must wait for at other sites: the last one that they may need. The newest would
/// not do, because a link stores no position for revisions that only store positions themselves.
/// </summary>
internal sealed class SharedRevision(IStateMachine store)
{
    /// <summary>How far a start looks back. A link's stored position is never further behind for long.</summary>
    public const int MaxSkipped = 1000;

    private volatile Found? _beforeOpening;

    /// <summary>That revision, for a session that has seen one which this node has applied.</summary>
    public long UpTo(long revision)
    {
        var known = store.SiteRevisions;
        if (known.Shared > 0)
        {
            return Math.Min(revision, known.Shared);
        }

        if (_beforeOpening is not { } found || found.Opened != known.Opened)
        {
            _beforeOpening = found = new Found(known.Opened, SkipPositions(known.Opened));
        }

        return Math.Min(revision, found.Revision);
    }

    private static bool OnlyStoresPositions(IRowReader rows, long revision)
    {
        using var changes = rows.Changes(new ChangePosition(revision));
        changes.ShowsRanges = true;
        var onlyPositions = changes.NextTransaction();
        while (onlyPositions && changes.NextChange())
        {
            onlyPositions =
                changes.Table.SequenceEqual("$sites"u8) && !SiteRevisions.IsShared(changes.Table, changes.Key);
        }

        return onlyPositions;
    }

    private long SkipPositions(long revision)
    {
        using var rows = store.Read();
        var oldest = Math.Max(Math.Max(1, rows.OldestRevision), revision - MaxSkipped);
        while (revision >= oldest && OnlyStoresPositions(rows, revision))
        {
            revision--;
        }

        return revision;
    }

    private sealed record Found(long Opened, long Revision);
}
