using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// The first step in letting a client read its own writes at another site: finds the revision to put into its session
/// token. That is the last one with a shared change, that is, a change of a shared row, a table's definition, or this
/// site's identity. In the second step, a read at another site waits until <see cref="SiteProgress"/> there shows that
/// this revision has arrived.
/// </summary>
/// <remarks>
/// Example: revision 100 writes a shared row. Revision 101 is mere bookkeeping: it stores how far this site has
/// replicated another one (a link's position). Other sites don't record that they have passed such a revision, so a
/// reader with 101 in its token would wait in vain. The token names 100.
/// </remarks>
internal sealed class SharedRevision(IStateMachine store)
{
    /// <summary>
    /// How many revisions the search of the log goes back at most. If it gives up, a token names a bookkeeping revision
    /// after all. So <see cref="PageApplier"/> never lets a stored position lag by more than this.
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

        // The store tracks shared changes only since it was opened, and has had none. So search the log before that
        // point. The result is cached until the store is opened again.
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

    /// <summary>Goes back from a revision to the last one that did more than store links' positions.</summary>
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
