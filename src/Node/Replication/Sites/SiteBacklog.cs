using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// The part of this cluster's history that another site has not confirmed yet, and that must be retained for it.
/// </summary>
/// <param name="Revisions">How many revisions it has.</param>
/// <param name="Age">How old the oldest of them is.</param>
internal readonly record struct SiteBacklog(long Revisions, TimeSpan Age)
{
    /// <summary>The scan for the start of the backlog skips at most this many revisions, to stay short.</summary>
    private const int MaxSkipped = 1000;

    /// <summary>Measures the backlog of one site.</summary>
    /// <param name="rows">A read view.</param>
    /// <param name="shared">The tables that are shared with the site.</param>
    /// <param name="confirmed">The last revision that the site has.</param>
    /// <param name="now">The cluster's clock, in microseconds since 1970.</param>
    public static SiteBacklog Of(IRowReader rows, IReadOnlyList<Table> shared, long confirmed, long now)
    {
        if (NeededAfter(shared, confirmed) is not { } neededAfter || neededAfter >= rows.Position.Revision)
        {
            return default;
        }

        using var iterator = rows.Changes(new ChangePosition(Math.Max(neededAfter + 1, rows.OldestRevision)));
        iterator.ShowsRanges = true;
        for (var skipped = 0; iterator.NextTransaction(); skipped++)
        {
            // The backlog starts at the first revision that does more than write $sites. Revisions that only store a
            // link's position are not confirmed on their own, so an idle site would seem to lag.
            if (skipped == MaxSkipped || !StoresOnlyPosition(iterator))
            {
                return new SiteBacklog(
                    rows.Position.Revision - neededAfter - skipped,
                    TimeSpan.FromMicroseconds(Math.Max(0, now - iterator.Time))
                );
            }
        }

        return default;
    }

    /// <summary>The oldest revision that some site still needs; null when no table is shared with one.</summary>
    public static long? OldestNeeded(IRowReader rows)
    {
        var sites = SiteRow.ReadAll(rows).Others;
        var tables = sites.IsEmpty ? [] : SitePageBuilder.SharedTables(rows, new Definitions()).ToList();
        return sites.Min(site =>
            NeededAfter(tables.FindAll(table => table.Definition.Sites.Contains(site.Name)), site.Confirmed)
        );
    }

    private static bool StoresOnlyPosition(IChangeIterator transaction) =>
        transaction.NextChange() && transaction.Table.SequenceEqual("$sites"u8);

    // The revision after which a site needs the history: what it has confirmed, but nothing from before the first table
    // was shared.
    private static long? NeededAfter(IReadOnlyList<Table> shared, long confirmed) =>
        shared.Count == 0 ? null : Math.Max(confirmed, shared.Min(static table => table.Definition.Sharing.Since));
}
