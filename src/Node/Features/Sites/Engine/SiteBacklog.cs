using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// The part of this cluster's history that another site has not confirmed yet, and that must be retained for it.
/// </summary>
/// <param name="Revisions">How many revisions it has.</param>
/// <param name="Age">How old the oldest of them is.</param>
internal readonly record struct SiteBacklog(long Revisions, TimeSpan Age)
{
    /// <summary>The scan for the start of the backlog skips at most this many revisions, to stay short.</summary>
    private const int MaxSkipped = 1000;

    /// <summary>Measures the backlog of one site; 0 revisions and no age if it has none.</summary>
    /// <remarks>
    /// Revisions at its start don't count if they only store a link's position, that is, how far this site has
    /// replicated another one. The other site does not confirm them on their own, or two idle sites would keep storing
    /// each other's positions. So counting them would make an idle site seem to lag. For example, a site has confirmed
    /// 100, the revisions 101 and 102 store positions, and 103 to 105 write rows. The backlog is 3 revisions, and as
    /// old as 103.
    /// </remarks>
    /// <param name="shared">The tables that are shared with the site.</param>
    /// <param name="confirmed">The last revision that the site has.</param>
    /// <param name="now">The cluster's clock, in microseconds since 1970.</param>
    public static SiteBacklog Of(IRowReader rows, IReadOnlyList<Table> shared, long confirmed, long now)
    {
        if (NeededAfter(shared, confirmed) is not { } neededAfter || neededAfter >= rows.Position.Revision)
        {
            return default;
        }

        // For a site that is away too long, the start of its backlog may be compacted already.
        using var iterator = rows.Changes(new ChangePosition(Math.Max(neededAfter + 1, rows.OldestRevision)));

        // Only the table of a change matters, so a range that was removed at once need not be expanded into its rows.
        iterator.ShowsRanges = true;
        for (var skipped = 0; iterator.NextTransaction(); skipped++)
        {
            if (skipped == MaxSkipped || !StoresOnlyPosition(iterator))
            {
                return new SiteBacklog(
                    Revisions: rows.Gaps.Count(neededAfter, rows.Position.Revision) - skipped,
                    Age: TimeSpan.FromMicroseconds(Math.Max(0, now - iterator.Time))
                );
            }
        }

        return default;
    }

    /// <summary>
    /// The revision after which some site still needs the history, so that compaction must keep it; null when no table
    /// is shared with any site.
    /// </summary>
    public static long? OldestNeeded(IRowReader rows)
    {
        var sites = SiteRow.ReadAll(rows).Others;
        var tables = sites.IsEmpty ? [] : new Definitions().Shared(rows).ToList();
        return sites.Min(site =>
            NeededAfter(tables.FindAll(table => table.Definition.Sites.Contains(site.Name)), site.Confirmed)
        );
    }

    /// <summary>
    /// Positions are stored in <c>$sites</c>. A link writes its position after the rows that it merges, so a
    /// transaction that starts with that table has no such rows.
    /// </summary>
    private static bool StoresOnlyPosition(IChangeIterator transaction) =>
        transaction.NextChange() && transaction.Table.SequenceEqual("$sites"u8);

    /// <summary>
    /// The revision after which a site needs the history; null if it shares no table. That is the one which it has
    /// confirmed, unless the first table was shared later (<c>Since</c>): the initial copy brings the earlier rows.
    /// </summary>
    private static long? NeededAfter(IReadOnlyList<Table> shared, long confirmed) =>
        shared.Count == 0 ? null : Math.Max(confirmed, shared.Min(static table => table.Definition.Sharing.Since));
}
