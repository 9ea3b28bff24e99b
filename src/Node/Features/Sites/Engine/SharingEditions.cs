using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <summary>Versions a shared table's definition, so that the other sites can tell which changes win.</summary>
internal static class SharingEditions
{
    /// <summary>
    /// After a forced failover, an edition is this much higher. It then wins over the editions that the lost owner has
    /// not sent, where equal ones would stop the table.
    /// </summary>
    private const int StepPastLostOwner = 1000;

    /// <summary>
    /// Whether a later definition was made after a forced failover, without the last changes of an earlier one. Its
    /// lead then falls short of a multiple of <see cref="StepPastLostOwner"/>, by one for each change that it lacks.
    /// </summary>
    /// <remarks>
    /// For example, both sites have edition 5. The owner makes 6 and 7, and is lost before it sends them. The other
    /// site then makes 1005, which leads 7 by 998 and overrules it. Had it received both, 1007 would lead by 1000.
    /// </remarks>
    public static bool Overrules(TableDefinition later, TableDefinition earlier) =>
        (later.Sharing.Edition - earlier.Sharing.Edition) % StepPastLostOwner > StepPastLostOwner / 2;

    /// <summary>
    /// The edition after a change. Once all sites have reported their format, they unite concurrent changes by the
    /// records in <see cref="DefinitionChanges"/>, and only a new list of sites raises it.
    /// </summary>
    public static long Next(IRowReader rows, KnownFailovers failovers, TableDefinition before, TableDefinition after)
    {
        var step = failovers.OfStandby(before.Sites[0], before) is { IsForced: true } ? StepPastLostOwner : 1;
        var needsEdition = !before.Sites.SequenceEqual(after.Sites) || !SiteFormat.IsReportedByAll(rows, after.Sites);
        return before.Sharing.Edition + (needsEdition ? step : 0);
    }

    /// <summary>Notes in a changed definition whether this site takes part in a failover now.</summary>
    public static TableDefinition MarkFailover(IRowReader rows, TableDefinition? before, TableDefinition after)
    {
        if (
            after.Sites.IsEmpty
            || before is not { Sites.IsEmpty: false }
            || after.Sharing.Edition == before.Sharing.Edition
        )
        {
            return after;
        }

        var self = OwnSite.Read(rows)!;
        var failover = KnownFailovers
            .Read(rows)
            .Among(after)
            .FirstOrDefault(one => one.PartnerOf(self.Name) is not null);
        var change = failover is null ? null : new FailoverChange(failover.Turn, self.Id);
        return after with { Sharing = after.Sharing with { OwnChange = change } };
    }

    /// <summary>Once a table has recorded changes, it records all, or an earlier one would win over this one.</summary>
    /// <param name="requestedSites">The sites in the request's order, which a forced change may have altered.</param>
    public static string? RecordChanges(
        IRowReader rows,
        TableDefinition before,
        TableDefinition after,
        IEnumerable<string> requestedSites,
        ulong selfId
    )
    {
        var changes = before.Sharing.Changes;
        if (
            !SitesDefinition.IsSameShape(before, after)
            && (changes is not null || SiteFormat.IsReportedByAll(rows, after.Sites))
        )
        {
            changes = DefinitionChanges.Of(before).Record(before, after, selfId).ToText();
        }

        // A new site has yet to respond, and has made no concurrent change.
        var staying = before.Sites.Intersect(after.Sites);
        return
            !before.Sites.SequenceEqual(requestedSites)
            && (changes is not null || SiteFormat.IsReportedByAll(rows, staying))
            ? DefinitionChanges.Parse(changes).RecordSites(before.Sites, after.Sites, selfId).ToText()
            : changes;
    }
}
