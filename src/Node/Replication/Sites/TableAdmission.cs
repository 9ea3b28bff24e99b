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
/// Example: site B stops sharing <c>orders</c>, and keeps its rows. Then A deletes a row. If B shared its table again,
/// its copy of that row would look like a new row, and return at A. So the join is blocked.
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
        // Only a table's first join is checked. IsSameTable means that the two already have a sharing in common.
        if (!pair.LocalLineage.IsNew || pair.LocalLineage.IsSameTable(pair.RemoteLineage))
        {
            return null;
        }

        // Follows is the id of the local sharing that the other site has copied; 0 for none. If it is the current one
        // (Base), the two tables are joined already, and blocking would come too late.
        var isAlreadyCopied = pair.Advertised.Follows != 0 && pair.Advertised.Follows == pair.LocalLineage.Base;
        return isAlreadyCopied ? null : RejectOldRows(pair, self) ?? RejectIfPossiblyDropped(pair, self);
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
        // A site that has no shared table of this name only copies the other one, and brings no rows.
        if (pair.LocalDefinition is not { Sites.IsEmpty: false } localDefinition)
        {
            return null;
        }

        var localLineage = pair.LocalLineage;
        var remoteLineage = pair.RemoteLineage;
        var hasSums = MergeDefinition.HasSums(localDefinition);
        // An operator can accept that deleted rows return (MayJoin), but not that sums count twice.
        if (HasOldRows(localLineage, self, remoteLineage) && (hasSums || !localLineage.MayJoin))
        {
            return ShareAdvice.OfOldRows(pair.Advertised.Name, hasSums);
        }

        // The mirror case: both tables are new, and the other one has old rows. Wait until that site has joined. The
        // exception is version 1 of the merge rules (Rules is null). It stores no lineage, so a table that was only
        // copied would look new for ever, and the wait would never end.
        var isRemoteBlocked =
            remoteLineage.IsNew && !localLineage.MayJoin && HasOldRows(remoteLineage, pair.RemoteSite, localLineage);
        return isRemoteBlocked && local.Rules is not null
            ? ShareAdvice.OfNewcomer(pair.Advertised.Name, pair.RemoteSite)
            : null;
    }

    /// <summary>
    /// Whether a table may have rows from an earlier sharing: it had rows when its current sharing started, and its
    /// site has shared a table of that name before, according to its own lineage or the other one.
    /// </summary>
    private static bool HasOldRows(TableLineage table, string site, TableLineage other)
    {
        // Merged and Left list sharings by their ids. An id shows which site started that sharing, and whether its
        // table had rows then.
        var knownToOther = other.Merged.Concat(other.Left.Select(static left => left.Base));
        return SiteIds.StartedWithRows(table.Base)
            && (!table.Left.IsEmpty || knownToOther.Any(origin => IsOfSite(origin, site)));
    }

    /// <summary>
    /// Blocks the join if the offered table may be a stale one, which the table's other sites have dropped. For
    /// example, site A offers <c>orders</c> to this site, and lists C among its sites. If C advertises a different
    /// <c>orders</c>, this site can't tell which one is current, and joins neither. If C has not responded yet, this
    /// site waits for it only if this cluster replaces a lost one.
    /// </summary>
    private string? RejectIfPossiblyDropped(TablePair pair, string self)
    {
        var table = pair.Advertised.Name;
        // The other table has merged with a site of this name, yet this cluster has no record of having left it. So
        // that site was an earlier cluster, which this one replaces.
        var replacesLostSite =
            pair.LocalLineage.Left.IsEmpty && pair.RemoteLineage.Merged.Any(origin => IsOfSite(origin, self));
        foreach (var site in pair.RemoteDefinition.Sites.Where(site => site != self && site != pair.RemoteSite))
        {
            // AdvertisedBy is null until that site has responded.
            if (local.AdvertisedBy(site) is not { } tables)
            {
                // MayJoin is the operator's override.
                if (replacesLostSite && !pair.LocalLineage.MayJoin)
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

    /// <summary>Whether a third site has a different table of that name, which this site could join instead.</summary>
    private static bool IsCompetingTable(TablePair pair, AdvertisedTable thirdTable)
    {
        var offered = pair.RemoteLineage;
        var sharing = StoredDefinition.Read(Encoding.UTF8.GetBytes(thirdTable.Definition)).Sharing;
        var third = TableLineage.Of(thirdTable.Lineage, sharing);
        if (third.IsSameTable(offered))
        {
            return false;
        }

        if (pair.LocalLineage.HasLeft(third, thirdTable.Follows))
        {
            // This site would not join that one anyway.
            return false;
        }

        // The third table has merged with other sharings, but with none of the offered table: two tables are in use.
        if (!third.IsNew)
        {
            return true;
        }

        // A new table normally does not compete, or two new tables that are about to join would wait for each other.
        // The exception: C has left the table that A offers, and shares a new one, which may be its replacement. If
        // this site has no table yet, it could copy either.
        return pair.LocalDefinition is null && third.WasPartOf(offered);
    }
}

/// <summary>A local table, and the table of the same name that another site shares.</summary>
/// <param name="RemoteSite">The other site.</param>
/// <param name="Advertised">What it advertises about its table.</param>
/// <param name="LocalDefinition">The definition at this site; null for none.</param>
/// <param name="RemoteDefinition">The definition at the other site.</param>
/// <param name="LocalLineage">The lineage at this site.</param>
/// <param name="RemoteLineage">The lineage at the other site.</param>
internal sealed record TablePair(
    string RemoteSite,
    AdvertisedTable Advertised,
    TableDefinition? LocalDefinition,
    TableDefinition RemoteDefinition,
    TableLineage LocalLineage,
    TableLineage RemoteLineage
);
