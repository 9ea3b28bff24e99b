using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Rejects the end of a table's sharing if a site would lack rows, or could miss that this one has left. Sites announce
/// and recognize a departure only by their record of the table's initial copy.
/// </summary>
/// <param name="table">A shared table.</param>
internal sealed class LeavingChecks(NodeServices node, SiteService service, Table table)
{
    private const string StaysListed = "because the other sites could keep this one in the table";

    /// <summary>A link learns only from its next response that the other site has finished a copy.</summary>
    private static readonly TimeSpan _maxReportAge = 1.25 * SiteClient.LongPollTime;

    private static readonly TimeSpan _pollInterval = TimeSpan.FromMilliseconds(20);

    /// <summary>Waits for the reports of other sites on which <see cref="FindError"/> depends.</summary>
    /// <returns>The rejection if the table's owner neither responds nor fails in time; otherwise null.</returns>
    public async ValueTask<Problem?> WaitForReportsAsync(Deadline deadline)
    {
        var started = node.Time.GetTimestamp();

        // The rest of the time is for the proposal.
        var maxWait = deadline.Remaining * 0.75;
        while (true)
        {
            var (isBeingCopied, silentOwner) = FindAwaited(started);
            var waited = node.Time.GetElapsedTime(started);
            var mayWait = waited < maxWait && !deadline.IsExpired;
            if (!mayWait || (silentOwner is null && (!isBeingCopied || waited >= _maxReportAge)))
            {
                return silentOwner is null ? null : NoResponse(silentOwner);
            }

            await Task.Delay(_pollInterval, node.Time, CancellationToken.None);
        }
    }

    public ValidationError? FindError(IRowReader rows)
    {
        var (sites, others) = (table.Definition.Sites, SiteRow.ReadAll(rows).Others);
        var hasCopied = others.Any(site => site.Copied.Any(copy => copy.Table == table.Name));
        var copying = FindCopyingSite(rows);
        var reason = others
            .Where(site => site.Id != 0 && sites.Contains(site.Name))
            .Select(ReasonToStayFor)
            .FirstOrDefault(static found => found is not null);
        return reason is null
            ? null
            : new ValidationError(
                "sites",
                $"can't be removed {reason}: try again later, or unshare the table with --force"
            );

        string? ReasonToStayFor(SiteRow site)
        {
            var isOwner = site.Name == sites[0];
            var link = LinkUnlessConflicting(site.Name);
            var advertised = link?.AdvertisedTables.FirstOrDefault(one => one.Name == table.Name);
            var isUncopiedThere =
                advertised is not null && advertised.CopiedRequesterBase != table.Definition.Sharing.Base;
            return link switch
            {
                _ when site.Name == copying && HasNotResponded(site.Name) =>
                    $"before {copying} has responded, because it may not have finished its initial copy",
                null => null,
                _ when !hasCopied && isOwner => "before the initial copy has finished, because this site may lack rows",
                _ when !hasCopied && isUncopiedThere => $"before the initial copy has finished, {StaysListed}",
                _ when site.Name == copying =>
                    $"before {copying} has finished its initial copy, because it would lack rows",
                _ when isOwner && HasThirdSite(rows) && link.HasFailed(site) =>
                    $"while the link to {site.Name} is stalled, {StaysListed}",
                _ => null,
            };
        }
    }

    private Problem NoResponse(string owner) =>
        new(
            ProblemCode.NotCaughtUp,
            $"this site can't leave {table.Name} while its owner {owner} does not respond, {StaysListed}; nothing was "
                + "done. Try again later, or unshare the table with --force",
            "sites"
        )
        {
            Retryable = true,
        };

    /// <summary>A link takes seconds to notice a partition, so only a response since the request counts.</summary>
    private (bool IsBeingCopied, string? SilentOwner) FindAwaited(long since)
    {
        using var rows = node.Store.Read();
        var name = table.Definition.Sites[0];
        var link = service.LinkOf(name);
        var isSilent =
            HasThirdSite(rows)
            && SiteRow.Read(rows, name) is { Id: not 0 } owner
            && (link is null || !(link.LastResponseAt >= since || link.HasFailed(owner)));
        return (FindCopyingSite(rows) is not null, isSilent ? name : null);
    }

    /// <summary>An owner that has not heard of the departure may invite this site again, through a third one.</summary>
    private bool HasThirdSite(IRowReader rows) =>
        table.Definition.Sites.Length > 2 || SiteRow.ReadAll(rows).Others.Length > 1;

    private bool HasNotResponded(string site) => service.LinkOf(site)?.LastResponseAt is null;

    /// <summary>Null also if the definitions conflict, because an operator resolves that by leaving.</summary>
    private LinkState? LinkUnlessConflicting(string site) =>
        service.LinkOf(site) is { Fault: not { Reason: LinkReason.Definition } } link ? link : null;

    /// <summary>Finds a site that may be copying rows which only this site has; null for none.</summary>
    private string? FindCopyingSite(IRowReader rows)
    {
        // A site that has joined without rows has got them from another one.
        var (sites, sharing) = (table.Definition.Sites, table.Definition.Sharing.Base);
        if (
            (sites[0] != OwnSite.Read(rows)?.Name && !SiteIds.StartedWithRows(sharing))
            || rows.SizeOf(table.Name).Rows == 0
        )
        {
            return null;
        }

        var reports = (
            from site in sites
            from advertised in LinkUnlessConflicting(site)?.AdvertisedTables ?? []
            where advertised.Name == table.Name
            select (Site: site, HasCopied: advertised.CopiedRequesterBase == sharing)
        ).ToList();
        if (reports.Count > 0)
        {
            return reports.Exists(static one => one.HasCopied) ? null : reports[0].Site;
        }

        // Reports are only in memory, so a new leader lacks those that an earlier one got.
        return sites.FirstOrDefault(site =>
            SiteRow.Read(rows, site) is { Id: not 0, IsSuspended: false } && HasNotResponded(site)
        );
    }
}
