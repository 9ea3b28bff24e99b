using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// The checks that the rest of the node runs for tables which are shared with other clusters (sites). Most of this
/// class decides what a new table definition does to the table's sharing, and whether this site may leave it now.
/// </summary>
internal sealed class SiteRules(NodeServices node, SiteService service) : ISites
{
    /// <summary>A link learns only from its next response that the other site has finished a copy.</summary>
    private static readonly TimeSpan _maxReportAge = 1.25 * SiteClient.LongPollTime;

    private static readonly TimeSpan _pollInterval = TimeSpan.FromMilliseconds(20);

    public ISiteSessions Sessions { get; } = new SiteSessions(node);

    public bool HasIdentity => service.HasIdentity;

    public Task<bool> WaitForIdentityAsync(CancellationToken cancellation) =>
        service.WaitForIdentityAsync(cancellation);

    public Problem? CheckSize(IRowReader rows, IEnumerable<Table> tables, Transaction transaction) =>
        SharedTransactionSize.Check(service, rows, tables, transaction);

    public Problem? CheckLease(long lease, bool isRenewal) =>
        SharedLeases.FindActiveSite(node.Store, node.Definitions, lease, isRenewal) is { } active
            ? new Problem(
                ProblemCode.NotHome,
                $"this site is a standby, and the lease has shared rows: change them at the site {active}; "
                    + "nothing changed"
            )
            {
                Retryable = true,
            }
            : null;

    public byte[]? RenewalOf(long lease) => SharedLeases.RenewalOf(node.Store, node.Definitions, lease);

    // Omitting the sites ends the sharing only if that can be the request's one purpose. Any other caller may be a
    // migration or a starting service that knows nothing of the sharing.
    public ValidationError? InheritSharing(TableDefinition before, bool namesRevision, ref TableDefinition requested) =>
        namesRevision && SharingChange.OnlyLacksSharing(before, requested)
            ? null
            : SharingChange.InheritSharing(before, ref requested);

    public async ValueTask<Problem?> PrepareSharingAsync(
        Table table,
        RequestedDefinition requested,
        bool isForced,
        Deadline deadline
    )
    {
        if (isForced)
        {
            return node.Options.StrictTakeover
                ? await new ForcedTakeover(node, service).CatchUpAsync(table, requested.Definition, deadline)
                : null;
        }

        // CheckLeaving rejects the end of a sharing during a copy, so wait for a report that the copy has finished.
        var started = node.Time.GetTimestamp();
        while (
            requested is { HasSites: true, Definition.Sites.IsEmpty: true }
            && IsBeingCopied()
            && node.Time.GetElapsedTime(started) < _maxReportAge
            && !deadline.Token.IsCancellationRequested
        )
        {
            await Task.Delay(_pollInterval, node.Time, CancellationToken.None);
        }

        return null;

        bool IsBeingCopied()
        {
            using var rows = node.Store.Read();
            return FindCopyingSite(rows, table) is not null;
        }
    }

    public ValidationError? DecideSharing(
        IRowReader rows,
        Table? existing,
        RequestedDefinition specified,
        bool isForced,
        ref TableDefinition definition
    )
    {
        var before = existing?.Definition;
        definition = specified.HasRule ? definition : EndedSharing.ResumeRule(rows, before, definition);
        if (SharingChange.ValidateAndApply(rows, existing, isForced, specified.IsEnsure, ref definition) is { } error)
        {
            return error;
        }

        if (
            !isForced
            && existing is { Definition.Sites.IsEmpty: false }
            && definition.Sites.IsEmpty
            && CheckLeaving(rows, existing) is { } tooEarly
        )
        {
            return tooEarly;
        }

        if (
            node.Options.StrictTakeover
            && existing is { Definition.Sites.IsEmpty: false }
            && (isForced || !definition.Homes.IsEmpty)
            && new TakeoverChecks(rows, existing, definition).FindError() is { } unsafeTakeover
        )
        {
            return unsafeTakeover;
        }

        definition = SharingEditions.MarkFailover(rows, before, definition);

        definition = EndedSharing.RecordEnd(
            before,
            EndedSharing.RetainMergeRules(before, definition),
            UnixTime.ToMicroseconds(node.Time.GetUtcNow()),
            isImplied: !specified.HasSites,
            forcedAt: isForced ? rows.Position.Revision : null
        );
        return null;
    }

    public IReadOnlyList<ConflictView> ListConflicts(IRowReader rows, Table table, byte[]? start, int maxRows) =>
        SharedConflicts.Read(rows, table, start, maxRows);

    /// <summary>
    /// Rejects the end of a table's sharing if a site would lack rows, or could miss that this one has left. Sites
    /// announce and recognize a departure only by their record of the table's initial copy.
    /// </summary>
    private ValidationError? CheckLeaving(IRowReader rows, Table table)
    {
        var (sites, others) = (table.Definition.Sites, SiteRow.ReadAll(rows).Others);
        var hasCopied = others.Any(site => site.Copied.Any(copy => copy.Table == table.Name));
        var hasThirdSite = sites.Length > 2 || others.Length > 1;
        var copying = FindCopyingSite(rows, table);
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
            const string StaysListed = "because the other sites could keep this one in the table";
            var isOwner = site.Name == sites[0];
            var link = LinkUnlessConflicting(site.Name);
            var advertised = link?.AdvertisedTables.FirstOrDefault(one => one.Name == table.Name);
            var isUncopiedThere =
                advertised is not null && advertised.CopiedRequesterBase != table.Definition.Sharing.Base;
            return link switch
            {
                null => null,
                _ when !hasCopied && isOwner => "before the initial copy has finished, because this site may lack rows",
                _ when !hasCopied && isUncopiedThere => $"before the initial copy has finished, {StaysListed}",
                _ when site.Name == copying =>
                    $"before {copying} has finished its initial copy, because it would lack rows",

                // An owner that has not heard of the departure may invite this site again, through a third one.
                _ when isOwner && hasThirdSite && link.HasFailed(site) =>
                    $"while the link to {site.Name} is stalled, {StaysListed}",
                _ => null,
            };
        }
    }

    /// <summary>Null also if the definitions conflict, because an operator resolves that by leaving.</summary>
    private LinkState? LinkUnlessConflicting(string site) =>
        service.LinkOf(site) is { Fault: not { Reason: LinkReason.Definition } } link ? link : null;

    /// <summary>Finds a site that is copying rows which only this site has; null for none.</summary>
    private string? FindCopyingSite(IRowReader rows, Table table)
    {
        // A site that has joined without rows has got them from another one.
        var (sites, sharing) = (table.Definition.Sites, table.Definition.Sharing.Base);
        if (
            sites.IsEmpty
            || (sites[0] != OwnSite.Read(rows)?.Name && !SiteIds.StartedWithRows(sharing))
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
        return reports.Count == 0 || reports.Exists(static one => one.HasCopied) ? null : reports[0].Site;
    }
}
