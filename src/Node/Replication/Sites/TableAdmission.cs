using System.Text;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// Blocks a newly shared table from joining another site's table of the same name, if that could bring deleted rows
/// back. The other sites accept nothing from such a table until it has joined theirs. An operator can override the
/// block with <c>raftctl table join</c>. It decides by the tables' <see cref="TableLineage"/>s, which list the sharings
/// that a table has merged with or left; a new table has merged with none.
/// <para>
/// Example: us stops sharing <c>orders</c>, and keeps its rows. Then eu deletes a row. If us shared its table again,
/// its copy of that row would look like a new row, and return at eu. So the join is blocked.
/// </para>
/// </summary>
/// <param name="local">This cluster.</param>
internal sealed class TableAdmission(LocalSite local)
{
    /// <summary>Why the local table may not join the other one now; null if it may.</summary>
    /// <param name="pair">The two tables.</param>
    /// <param name="self">This site's name.</param>
    public string? Reject(TablePair pair, string self)
    {
        // Only a table's first join is checked.
        if (!pair.Here.IsNew || pair.Here.IsSameTable(pair.There))
        {
            return null;
        }

        // If the other site has already copied the local table, the two are joined, and blocking would come too late.
        var isCopiedThere = pair.Advertised.Follows != 0 && pair.Advertised.Follows == pair.Here.Base;
        return isCopiedThere ? null : RejectOldRows(pair, self) ?? RejectIfPossiblyDropped(pair, self);
    }

    // Whether an origin belongs to a site. The upper 32 bits of an origin are the hash of its site's name.
    private static bool IsOfSite(ulong origin, string site) =>
        SiteNames.AreOfOneSite(origin, SiteNames.HashOf(site) << 32);

    /// <summary>
    /// Blocks a table that has rows from an earlier sharing. Unsharing discards the stamps and tombstones. So an old
    /// row can't be told from a new one, and would return where it was deleted since. The values of sum columns would
    /// be added to those that the other sites have already counted.
    /// </summary>
    private string? RejectOldRows(TablePair pair, string self)
    {
        // A site without the table only copies the other one.
        if (pair.Mine is not { Sites.IsEmpty: false } mine)
        {
            return null;
        }

        var here = pair.Here;
        var there = pair.There;
        var hasSums = MergeDefinition.HasSums(mine);
        // An operator can accept that deleted rows return (MayJoin), but not that sums count twice.
        if (HasOldRows(here, self, there) && (hasSums || !here.MayJoin))
        {
            return ShareAdvice.OfOldRows(pair.Advertised.Name, hasSums);
        }

        // The mirror case: both tables are new, and the other one has old rows. Wait until that site has joined. Under
        // version 1 of the merge rules (Rules is null) no lineage is stored, so a table that was only copied would look
        // new forever. There is no waiting then.
        var isUndecidedThere = there.IsNew && !here.MayJoin && HasOldRows(there, pair.RemoteSite, here);
        return isUndecidedThere && local.Rules is not null
            ? ShareAdvice.OfNewcomer(pair.Advertised.Name, pair.RemoteSite)
            : null;
    }

    /// <summary>
    /// Whether a table may have rows from an earlier sharing: it had rows when its current sharing started, and its
    /// site has shared a table of that name before, according to its own lineage or the other one.
    /// </summary>
    private static bool HasOldRows(TableLineage table, string site, TableLineage other)
    {
        var knownToOther = other.Merged.Concat(other.Left.Select(static left => left.Base));
        return SiteIds.StartedWithRows(table.Base)
            && (!table.Left.IsEmpty || knownToOther.Any(origin => IsOfSite(origin, site)));
    }

    /// <summary>
    /// Blocks the join if the offered table may be a stale one, which the table's other sites have dropped. For
    /// example, eu offers <c>orders</c> to us, and lists asia among its sites. If asia advertises a different
    /// <c>orders</c>, us can't tell which one is current, and joins neither. If asia has not responded yet, us waits
    /// for it only if us replaces a lost cluster.
    /// </summary>
    private string? RejectIfPossiblyDropped(TablePair pair, string self)
    {
        var table = pair.Advertised.Name;
        // The other table has merged with a site of this name, yet this cluster has no record of having left it. So
        // that site was an earlier cluster, which this one replaces.
        var replacesLostSite = pair.Here.Left.IsEmpty && pair.There.Merged.Any(origin => IsOfSite(origin, self));
        foreach (var site in pair.Theirs.Sites.Where(site => site != self && site != pair.RemoteSite))
        {
            if (local.AdvertisedBy(site) is not { } tables)
            {
                if (replacesLostSite && !pair.Here.MayJoin)
                {
                    return ShareAdvice.OfUnreachedSite(table, site);
                }
            }
            else if (
                tables.FirstOrDefault(advertised => advertised.Name == table) is { } other
                && IsCompetingTable(pair, other)
            )
            {
                return ShareAdvice.OfTwoTables(table, site);
            }
        }

        return null;
    }

    // Whether a third site advertises a different table of that name, which this site could join instead.
    private static bool IsCompetingTable(TablePair pair, ToldTable advertised)
    {
        var sharing = StoredDefinition.Read(Encoding.UTF8.GetBytes(advertised.Definition)).Sharing;
        var other = TableLineage.Of(advertised.Lineage, sharing);
        if (other.IsSameTable(pair.There) || pair.Here.HasLeft(other, advertised.Follows))
        {
            return false;
        }

        // A table that has merged with others competes. A new one normally does not, or two new tables that are about
        // to join would wait for each other. The exception: this site has no such table, and the third site has left
        // the offered table, so its new one may be the replacement.
        return !other.IsNew || (pair.Mine is null && other.WasPartOf(pair.There));
    }
}

/// <summary>A local table, and the table of the same name that another site shares.</summary>
/// <param name="RemoteSite">The other site.</param>
/// <param name="Advertised">What it advertises about its table.</param>
/// <param name="Mine">The definition here; null for none.</param>
/// <param name="Theirs">The definition there.</param>
/// <param name="Here">The lineage here.</param>
/// <param name="There">The lineage there.</param>
internal sealed record TablePair(
    string RemoteSite,
    ToldTable Advertised,
    TableDefinition? Mine,
    TableDefinition Theirs,
    TableLineage Here,
    TableLineage There
);
