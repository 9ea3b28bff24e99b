using System.Text;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// After a forced failover, two sites may both have changed a table's definition as its owner. The higher edition wins.
/// This class finds when the active site must raise its edition for that, and reports the definition that loses.
/// Once all its sites have responded, that concerns only the order of the sites: see <see cref="UnitedDefinitions"/>.
/// </summary>
internal sealed partial class RivalDefinitions(LocalSite local, ILogger log)
{
    /// <summary>One stored warning covers all definitions that are discarded within this many microseconds.</summary>
    private const long WarningInterval = TimeSpan.MicrosecondsPerHour;

    /// <summary>Whether the remote edition is not lower, but certainly lacks the active site's last change.</summary>
    public bool MustOverrule(OwnSite self, TableDefinition here, TableDefinition remote)
    {
        // A site that was restored has a new id, and the remote definition may be its own later one.
        if (
            here.Sharing.OwnChange is not { } change
            || change.SiteId != self.Id
            || remote.Sharing.Edition < here.Sharing.Edition
            || remote.Sites[0] != here.Sites[0]
            || SitesDefinition.IsSameShape(here, remote)
        )
        {
            return false;
        }

        // The first site has been the only owner since it forced out the site that had taken it over. A change that
        // was forced elsewhere would name another site first.
        var failovers = local.ReadFailovers();
        var own = here.Sites[0] == self.Name ? failovers.All.FirstOrDefault(one => one.Site == self.Name) : null;
        var rival = own?.Turn < change.Turn ? own.To : null;
        var isTie = remote.Sharing.Edition == here.Sharing.Edition;
        return failovers.OwnerOf(here, self.Name) == self.Name
            && failovers.Among(here).Any(one => one.IsForced && one.To == self.Name && (isTie || one.Site == rival));
    }

    /// <summary>Reports the remote definition, and gives the local one a higher edition.</summary>
    public async Task<Table?> OverruleAsync(SiteRow site, Table table, TableDefinition remote, CancellationToken stop)
    {
        await WarnAsync(site, stop);
        Log(table.Name, site.Name, remote);
        var sharing = table.Definition.Sharing with { Edition = remote.Sharing.Edition + 1 };
        return await local.DefineAsync(table.Name, table, table.Definition with { Sharing = sharing }, stop);
    }

    /// <summary>Reports the local definition, if the one that is about to replace it may lack its changes.</summary>
    public async Task ReportIfLostAsync(
        string self,
        SiteRow site,
        Table? table,
        TableDefinition next,
        CancellationToken stop
    )
    {
        if (
            table is not { Definition: var current }
            || (
                SitesDefinition.IsSameShape(current, next)
                && DefinitionChanges.Of(next).Explain(current.Sites, next.Sites)
            )
        )
        {
            return;
        }

        var forced = local.ReadFailovers().Among(current).Where(static one => one.IsForced).ToList();
        var mayBeLost =
            SharingEditions.Overrules(next, current)
            || (
                current.Sharing.OwnChange is not null
                && forced.Exists(one => !HasReceived(one.To == self ? site.Name : one.To, table))
            );
        if (mayBeLost)
        {
            await WarnAsync(site, stop);
        }

        // Only a change's author knows who has received it, and that site may never return.
        if (mayBeLost || forced.Count > 0)
        {
            Log(table.Name, self, current);
        }
    }

    /// <summary>
    /// Whether a site has confirmed a table's edition. Had it preferred another one, the head with that confirmation
    /// would have replaced the definition here, before the confirmation was stored.
    /// </summary>
    private bool HasReceived(string name, Table table)
    {
        using var rows = local.Store.Read();
        if (SiteRow.Read(rows, name) is not { Confirmed: var confirmed } site || !site.HasCopyOf(table))
        {
            return false;
        }

        // The move of a home gives the definition a new revision, but no new edition.
        return confirmed >= table.Revision
            || (
                confirmed >= Math.Max(1, rows.OldestRevision)
                && local.Definitions.Find(rows, table.Name, confirmed)?.Definition.Sharing.Edition
                    == table.Definition.Sharing.Edition
            );
    }

    /// <exception cref="LinkException">The link must read the site's row again.</exception>
    private async Task WarnAsync(SiteRow site, CancellationToken stop)
    {
        var hasWarned = local.Now - site.OverruledTime < WarningInterval;
        if (!hasWarned)
        {
            _ = await local.StoreRowAsync(site with { OverruledTime = local.Now }, stop);
            throw new LinkException(LinkReason.Starting, "a warning has just been stored");
        }
    }

    private void Log(string table, string site, TableDefinition replaced)
    {
        var text = Encoding.UTF8.GetString(DefinitionWriter.ForSites(replaced));
        LogReplaced(log, table, site, text);
    }

    [LoggerMessage(
        2331,
        LogLevel.Warning,
        "after a forced failover, this definition of {Table} at the site {Site} is replaced, including any changes "
            + "that were not replicated: {Definition}"
    )]
    private static partial void LogReplaced(ILogger log, string table, string site, string definition);
}
