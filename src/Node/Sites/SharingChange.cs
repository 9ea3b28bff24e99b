using RaftCluster.Node.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Node.Sites;

/// <summary>Decides what a client's new definition does to a table's sharing.</summary>
internal static class SharingChange
{
    /// <summary>Decides a change.</summary>
    /// <param name="rows">A read view.</param>
    /// <param name="known">The table so far; null for a new one.</param>
    /// <param name="isForced">Whether this site overrules one that is lost.</param>
    /// <param name="after">The wanted definition, and then the one to store.</param>
    /// <returns>Why it can't be; null when it can.</returns>
    public static Fault? Decide(IRowReader rows, Table? known, bool isForced, ref TableDefinition after)
    {
        if (after.Sites.IsEmpty)
        {
            return null;
        }

        var (own, before) = (OwnSite.Read(rows)?.Name, known?.Definition);
        if (own is null || !after.Sites.Contains(own))
        {
            return new Fault("sites", own is null ? "needs a name for this cluster: run 'raftctl site name NAME' first" : $"must name this site, {own}, too");
        }

        if (HomeDefinition.Decide(before, after, own, isForced, out var homes) is { } elsewhere)
        {
            return elsewhere;
        }

        if (before is not { Sites.IsEmpty: false })
        {
            after = after with { Homes = homes, Sharing = new TableSharing(1, rows.Position.Revision, SiteIds.New(own)) };
            var hasSums = MergeDefinition.RulesOf(after).Values.Contains(ColumnRule.Sum);
            return hasSums && after.Sites[0] != own && known is not null && rows.SizeOf(known.Name).Rows > 0
                ? new Fault("sites", $"names {after.Sites[0]} first, and the sums in the rows here would be added to those there: drop the table here, and it is copied")
                : null;
        }

        var isSame = SitesDefinition.IsSameShape(before, after) && before.Sites.SequenceEqual(after.Sites);
        after = after with { Homes = homes, Sharing = before.Sharing with { Edition = before.Sharing.Edition + (isSame ? 0 : 1) } };
        if (isSame || before.Sites[0] == own)
        {
            return null;
        }

        // The site that overrules takes the table over, so the others can tell when the first one went on changing it.
        after = after with { Sites = [own, .. after.Sites.Remove(own)] };
        return isForced ? null : new Fault(
            "sites", $"names {before.Sites[0]} first, where the table is defined: change it there, and the others follow. If that site is lost for good, add force=true");
    }
}
