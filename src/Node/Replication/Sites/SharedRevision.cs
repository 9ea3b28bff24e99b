using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// Finds the revision of this site that a session token names for other sites: that of the last shared change. A read
/// at another site waits until the link there has stored that position.
/// </summary>
/// <remarks>
/// Example: revision 100 writes a shared row, and 101 only stores a link's position. No link stores a new position just
/// for 101, so a token with 101 would keep its reader waiting. It names 100.
/// </remarks>
internal sealed class SharedRevision(IStateMachine store)
{
    /// <summary>
    /// How many revisions the search after a start goes back at most. <see cref="PageApplier"/> stores a position that
    /// is further behind, so that a token from a search which has given up is reached too.
    /// </summary>
    public const int MaxSkipped = 1000;

    private volatile Search? _lastSearch;

    /// <summary>The revision for a session that has seen <paramref name="revision"/>, which is applied here.</summary>
    public long UpTo(long revision)
    {
        var known = store.SiteRevisions;
        if (known.Shared > 0)
        {
            return Math.Min(revision, known.Shared);
        }

        // The store knows of no shared change since it was opened, so search the log before that, once for each
        // opening.
        if (_lastSearch is not { } search || search.Opened != known.Opened)
        {
            _lastSearch = search = new Search(known.Opened, SkipBackOverPositions(known.Opened));
        }

        return Math.Min(revision, search.Revision);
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

    private long SkipBackOverPositions(long revision)
    {
        using var rows = store.Read();
        var oldest = Math.Max(Math.Max(1, rows.OldestRevision), revision - MaxSkipped);
        while (revision >= oldest && OnlyStoresPositions(rows, revision))
        {
            revision--;
        }

        return revision;
    }

    /// <summary>The revision at which the store was opened, and the one that the search from there has found.</summary>
    private sealed record Search(long Opened, long Revision);
}
