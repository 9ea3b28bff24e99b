using System.Text;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// Blocks a newly shared table from joining another site's table of the same name, if that could bring deleted rows
/// back. The other sites accept nothing from such a table until it has joined theirs. An operator can override the
/// block with <c>raftctl table join</c>.
/// </summary>
/// <param name="local">This cluster.</param>
internal sealed class TableAdmission(LocalSite local)
{
    /// <summary>Why the local table may not join the other one now; null if it may.</summary>
    /// <param name="meeting">The two tables.</param>
    /// <param name="own">This site's name.</param>
    public string? Refuse(TableMeeting meeting, string own)
    {
        if (!meeting.Here.IsNew || meeting.Here.IsSameTable(meeting.There))
        {
            return null;
        }

        var isCopiedThere = meeting.Told.Follows != 0 && meeting.Told.Follows == meeting.Here.Base;
        return isCopiedThere ? null : RefuseOldRows(meeting, own) ?? RefuseDropped(meeting, own);
    }

    private static bool IsOfSite(ulong origin, string site) =>
        SiteNames.AreOfOneSite(origin, SiteNames.HashOf(site) << 32);

    /// <summary>
    /// An unshared table has no tombstones and no stamps. So its rows can't be told from those that were deleted since,
    /// nor its sums from those that the others have already counted.
    /// </summary>
    private string? RefuseOldRows(TableMeeting meeting, string own)
    {
        // A site without the table only copies the other one.
        if (meeting.Mine is not { Sites.IsEmpty: false } mine)
        {
            return null;
        }

        var here = meeting.Here;
        var there = meeting.There;
        var hasSums = MergeDefinition.HasSums(mine);
        if (HasOldRows(here, own, there) && (hasSums || !here.MayJoin))
        {
            return ShareAdvice.OfOldRows(meeting.Told.Name, hasSums);
        }

        // Of two new tables, the one with old rows chooses. A site under the first rules can't record that its table is
        // a mere copy.
        return there.IsNew && !here.MayJoin && HasOldRows(there, meeting.Teller, here) && local.Rules is not null
            ? ShareAdvice.OfNewcomer(meeting.Told.Name, meeting.Teller)
            : null;
    }

    /// <summary>
    /// Whether a table's sharing started with rows, at a site that either lineage shows as a former member.
    /// </summary>
    private static bool HasOldRows(TableLineage table, string site, TableLineage other)
    {
        var knownToOther = other.Merged.Concat(other.Left.Select(static left => left.Base));
        return SiteIds.BeganWithRows(table.Base)
            && (!table.Left.IsEmpty || knownToOther.Any(origin => IsOfSite(origin, site)));
    }

    /// <summary>A site that knows neither of two tables can't tell which one was dropped.</summary>
    private string? RefuseDropped(TableMeeting meeting, string own)
    {
        var table = meeting.Told.Name;
        var replacesLostSite = meeting.Here.Left.IsEmpty && meeting.There.Merged.Any(origin => IsOfSite(origin, own));
        foreach (var site in meeting.Theirs.Sites.Where(site => site != own && site != meeting.Teller))
        {
            if (local.ToldBy(site) is not { } tables)
            {
                if (replacesLostSite && !meeting.Here.MayJoin)
                {
                    return ShareAdvice.OfUnheardSite(table, site);
                }
            }
            else if (tables.FirstOrDefault(told => told.Name == table) is { } other && IsRival(meeting, other))
            {
                return ShareAdvice.OfTwoTables(table, site);
            }
        }

        return null;
    }

    private static bool IsRival(TableMeeting meeting, ToldTable told)
    {
        var sharing = StoredDefinition.Read(Encoding.UTF8.GetBytes(told.Definition)).Sharing;
        var other = TableLineage.Of(told.Lineage, sharing);
        if (other.IsSameTable(meeting.There) || meeting.Here.HasLeft(other, told.Follows))
        {
            return false;
        }

        // Two new tables that are both about to join must not wait for each other.
        return !other.IsNew || (meeting.Mine is null && other.WasPartOf(meeting.There));
    }
}

/// <summary>A local table, and the table of the same name that another site shares.</summary>
/// <param name="Teller">The other site.</param>
/// <param name="Told">What it advertises about its table.</param>
/// <param name="Mine">The definition here; null for none.</param>
/// <param name="Theirs">The definition there.</param>
/// <param name="Here">The lineage here.</param>
/// <param name="There">The lineage there.</param>
internal sealed record TableMeeting(
    string Teller, ToldTable Told, TableDefinition? Mine, TableDefinition Theirs,
    TableLineage Here, TableLineage There);
