using System.Text;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// Blocks a newly shared table from joining another site's table of the same name, if that could bring deleted rows
/// back. The other sites accept nothing from such a table until it has joined theirs. An operator can override the
/// block with <c>raftctl table join</c>. It decides by the tables' <see cref="TableLineage"/>s, which list the sharings
/// that a table has merged with or left; a new table has merged with none.
/// </summary>
/// <param name="local">This cluster.</param>
internal sealed class TableAdmission(LocalSite local)
{
    /// <summary>Why the local table may not join the other one now; null if it may.</summary>
    /// <param name="pair">The two tables.</param>
    /// <param name="self">This site's name.</param>
    public string? Reject(TablePair pair, string self)
    {
        if (!pair.Here.IsNew || pair.Here.IsSameTable(pair.There))
        {
            return null;
        }

        // If the other site has already copied the local table, the two are joined, and blocking would come too late.
        var isCopiedThere = pair.Advertised.Follows != 0 && pair.Advertised.Follows == pair.Here.Base;
        return isCopiedThere ? null : RejectOldRows(pair, self) ?? RejectIfPossiblyDropped(pair, self);
    }

    private static bool IsOfSite(ulong origin, string site) =>
        SiteNames.AreOfOneSite(origin, SiteNames.HashOf(site) << 32);

    /// <summary>
    /// Blocks a table that has rows from an earlier sharing. An unshared table has no tombstones and no stamps. So its
    /// rows can't be told from those that were deleted since, nor its sums from those that the others have already
    /// counted.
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
        if (HasOldRows(here, self, there) && (hasSums || !here.MayJoin))
        {
            return ShareAdvice.OfOldRows(pair.Advertised.Name, hasSums);
        }

        // If both tables are new and the other one has old rows, wait until that site has decided. This needs version 2
        // of the merge rules, because under the first a site can't record that its table is a mere copy.
        var isUndecidedThere = there.IsNew && !here.MayJoin && HasOldRows(there, pair.RemoteSite, here);
        return isUndecidedThere && local.Rules is not null
            ? ShareAdvice.OfNewcomer(pair.Advertised.Name, pair.RemoteSite)
            : null;
    }

    /// <summary>
    /// Whether a table's sharing started with rows, at a site that either lineage shows as a former member.
    /// </summary>
    private static bool HasOldRows(TableLineage table, string site, TableLineage other)
    {
        var knownToOther = other.Merged.Concat(other.Left.Select(static left => left.Base));
        return SiteIds.StartedWithRows(table.Base)
            && (!table.Left.IsEmpty || knownToOther.Any(origin => IsOfSite(origin, site)));
    }

    /// <summary>
    /// Blocks the join if the other table may be one that its third sites have dropped: such a site has another table
    /// of that name, or it has not responded yet and this cluster replaces a lost one. A site that knows neither of two
    /// tables can't tell which one was dropped.
    /// </summary>
    private string? RejectIfPossiblyDropped(TablePair pair, string self)
    {
        var table = pair.Advertised.Name;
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

        // Two new tables that are both about to join must not wait for each other.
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
