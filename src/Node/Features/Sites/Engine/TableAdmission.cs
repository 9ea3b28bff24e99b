using System.Text;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Blocks a newly shared table from joining another site's table of the same name, if that could bring deleted rows
/// back. <see cref="LineageTracker"/> asks this after it has found that the two tables may merge, and before any row is
/// copied. The other sites accept nothing from a blocked table. An operator can lift the block with <c>raftctl table
/// join</c>.
/// <para>
/// Example: site B stops sharing <c>orders</c>, and keeps its rows. Then A deletes a row. If B shared its table again,
/// its copy of that row would look like a new row, and return at A. So the join is blocked.
/// </para>
/// <para>
/// There are three reasons to block: the local table has such old rows, the other one has, or the other one may be a
/// stale table that the rest of its sites have dropped.
/// </para>
/// <para>
/// The evidence is each table's <see cref="TableLineage"/>. A sharing is one period in which one site shares the table,
/// and has an id. In the example, A and B first shared under the ids A1 and B1, and B now starts B2. B's lineage has:
/// <code>
/// Base            B2       its current sharing
/// Merged          (empty)  the sharings that it has merged with since; while there are none, the table IsNew
/// FormerSharings  A1, B1   the sharings that it had merged with before it left
/// MayJoin         false    the operator's override
/// </code>
/// A's lineage still has A1 and B1 in <c>Merged</c>.
/// </para>
/// </summary>
internal sealed class TableAdmission(LocalSite local)
{
    /// <summary>Why the local table may not join the other one now; null if it may.</summary>
    public string? Reject(TablePair pair, string self)
    {
        if (HasJoinedAlready(pair))
        {
            return null;
        }

        // A site that has no shared table of this name only copies the other one, so no two sets of rows meet.
        if (pair.LocalDefinition is not { Sites.IsEmpty: false } localDefinition)
        {
            return RejectIfRemoteMayBeStale(pair, self);
        }

        return RejectOldLocalRows(pair, localDefinition, self)
            ?? RejectOldRemoteRows(pair)
            ?? RejectIfRemoteMayBeStale(pair, self);
    }

    /// <summary>Whether it is too late to block. Only a table's first join is checked.</summary>
    private static bool HasJoinedAlready(TablePair pair)
    {
        // IsSameTable means that the two have a sharing in common.
        if (!pair.LocalLineage.IsNew || pair.LocalLineage.IsSameTable(pair.RemoteLineage))
        {
            return true;
        }

        // The tables are also joined if the other site has copied the current local sharing. It advertises the id of
        // the one that it has copied, or 0 for none.
        var copiedLocalBase = pair.Advertised.CopiedRequesterBase;
        return copiedLocalBase != 0 && copiedLocalBase == pair.LocalLineage.Base;
    }

    // Whether a site has started a sharing. The upper 32 bits of a sharing's id are the hash of its site's name.
    private static bool IsOfSite(ulong sharing, string site) =>
        SiteNames.AreOfOneSite(sharing, SiteNames.HashOf(site) << 32);

    /// <summary>
    /// Blocks a table that has rows from an earlier sharing. Unsharing discards the stamps and tombstones. So an old
    /// row can't be told from a new one, and would return where it was deleted since. The values of sum columns would
    /// be added to those that the other sites have already counted.
    /// </summary>
    private static string? RejectOldLocalRows(TablePair pair, TableDefinition localDefinition, string self)
    {
        // An operator can accept that deleted rows return (MayJoin), but not that sums count twice.
        var hasSums = MergeDefinition.HasSums(localDefinition);
        var isRiskAccepted = pair.LocalLineage.MayJoin && !hasSums;
        return HasOldRows(pair.LocalLineage, self, pair.RemoteLineage) && !isRiskAccepted
            ? ShareAdvice.OfOldRows(pair.Advertised.Name, hasSums)
            : null;
    }

    /// <summary>
    /// The mirror case: the other table is new too, and has old rows. Its own site blocks it for that, and this one
    /// waits until that site has joined, unless an operator has permitted the join here.
    /// </summary>
    private static string? RejectOldRemoteRows(TablePair pair)
    {
        var isRemoteBlocked =
            pair.RemoteLineage.IsNew && HasOldRows(pair.RemoteLineage, pair.RemoteSite, pair.LocalLineage);
        return isRemoteBlocked && !pair.LocalLineage.MayJoin
            ? ShareAdvice.OfNewcomer(pair.Advertised.Name, pair.RemoteSite)
            : null;
    }

    /// <summary>
    /// Whether a table may have rows from an earlier sharing: it had rows when its current sharing started, and its
    /// site has shared a table of that name before, according to its own lineage or the other one.
    /// </summary>
    private static bool HasOldRows(TableLineage lineage, string site, TableLineage otherLineage)
    {
        // A sharing's id shows which site started that sharing, and whether its table had rows then.
        if (!SiteIds.StartedWithRows(lineage.Base))
        {
            return false;
        }

        var remembersEarlierSharing = !lineage.FormerSharings.IsEmpty;
        var sharingsKnownToOther = otherLineage.Merged.Concat(
            otherLineage.FormerSharings.Select(static former => former.Base)
        );
        return remembersEarlierSharing || sharingsKnownToOther.Any(sharing => IsOfSite(sharing, site));
    }

    /// <summary>
    /// Blocks the join if the other site's table may be one that the rest of its sites have dropped. For example, site
    /// A offers <c>orders</c> to this site, and lists C among its sites. If C advertises a different <c>orders</c>,
    /// this site can't tell which one is current, and joins neither.
    /// </summary>
    private string? RejectIfRemoteMayBeStale(TablePair pair, string self)
    {
        var table = pair.Advertised.Name;

        // A cluster that replaces a lost one has no memory of dropped tables. So it waits until all sites have
        // responded, unless an operator overrides that.
        var mustHearFromAllSites = ReplacesLostSite(pair, self) && !pair.LocalLineage.MayJoin;
        var thirdSites = pair.RemoteDefinition.Sites.Where(site => site != self && site != pair.RemoteSite);
        foreach (var thirdSite in thirdSites)
        {
            // The list is null until that site has responded.
            var advertisedTables = local.AdvertisedBy(thirdSite);
            if (advertisedTables is null && mustHearFromAllSites)
            {
                return ShareAdvice.OfUnreachedSite(table, thirdSite);
            }

            var thirdTable = advertisedTables?.FirstOrDefault(advertised => advertised.Name == table);
            if (thirdTable is not null && IsCompetingTable(pair, thirdTable))
            {
                return ShareAdvice.OfTwoTables(table, thirdSite);
            }
        }

        return null;
    }

    /// <summary>
    /// Whether the other table has merged with a site of this name, although this cluster has no record of having left
    /// it. That site was then an earlier cluster, which this one replaces.
    /// </summary>
    private static bool ReplacesLostSite(TablePair pair, string self) =>
        pair.LocalLineage.FormerSharings.IsEmpty && pair.RemoteLineage.Merged.Any(sharing => IsOfSite(sharing, self));

    /// <summary>Whether a third site has a different table of that name, which this site could join instead.</summary>
    private static bool IsCompetingTable(TablePair pair, AdvertisedTable thirdTable)
    {
        var offered = pair.RemoteLineage;
        var sharing = StoredDefinition.Read(Encoding.UTF8.GetBytes(thirdTable.Definition)).Sharing;
        var third = TableLineage.OfSharing(thirdTable.Lineage, sharing);
        if (third.IsSameTable(offered))
        {
            return false;
        }

        if (pair.LocalLineage.HasLeft(third, thirdTable.CopiedRequesterBase))
        {
            // This site has left the third table, and was not added to it again. So it could not join that one.
            return false;
        }

        // The third table has merged with other sharings, but with none of the offered table: two tables are in use.
        if (!third.IsNew)
        {
            return true;
        }

        // The third table is new, and normally about to join the offered one. But if its site has left the offered
        // table earlier, it may be meant as a replacement. A site without a table of its own could then copy either.
        return pair.LocalDefinition is null && third.WasPartOf(offered);
    }
}

/// <summary>A local table, and the table of the same name that another site shares.</summary>
/// <param name="LocalDefinition">The definition at this site; null for none.</param>
internal sealed record TablePair(
    string RemoteSite,
    AdvertisedTable Advertised,
    TableDefinition? LocalDefinition,
    TableDefinition RemoteDefinition,
    TableLineage LocalLineage,
    TableLineage RemoteLineage
);
