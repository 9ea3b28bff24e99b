using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

internal sealed class SiteRules(NodeServices node, SiteService service) : ISites
{
    public ISiteSessions Sessions { get; } = new SiteSessions(node, service.Owners);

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

    public ValueTask<Problem?> PrepareTakeoverAsync(Table table, TableDefinition requested, Deadline deadline) =>
        node.Options.StrictTakeover
            ? new ForcedTakeover(node, service).CatchUpAsync(table, requested, deadline)
            : default;

    public ValidationError? DecideSharing(
        IRowReader rows,
        Table? existing,
        RequestedDefinition specified,
        bool isForced,
        ref TableDefinition definition
    )
    {
        var before = existing?.Definition;
        definition = specified.HasRule ? definition : SharingChange.ResumeRule(rows, before, definition);
        if (SharingChange.ValidateAndApply(rows, existing, isForced, specified.IsEnsure, ref definition) is { } error)
        {
            return error;
        }

        if (
            !isForced
            && existing is { Definition.Sites.IsEmpty: false }
            && definition.Sites.IsEmpty
            && CheckLeaving(rows, existing) is { } unheard
        )
        {
            return unheard;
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

        if (Writable.At(node.Consensus.StateVersion).Handovers)
        {
            definition = SharingChange.RecordChange(rows, before, definition);
        }

        definition = SharingChange.RecordEnd(
            before,
            SharingChange.RetainMergeRules(rows, before, definition),
            UnixTime.ToMicroseconds(node.Time.GetUtcNow()),
            isImplied: !specified.HasSites,
            forcedAt: isForced ? rows.Position.Revision : null
        );
        return null;
    }

    public IReadOnlyList<ConflictView> ListConflicts(IRowReader rows, Table table, byte[]? start, int maxRows) =>
        SharedConflicts.Read(rows, table, start, maxRows);

    /// <summary>Rejects the end of a table's sharing that the other sites could miss or misread.</summary>
    private ValidationError? CheckLeaving(IRowReader rows, Table table)
    {
        var (sites, sharing, others) = (table.Definition.Sites, table.Definition.Sharing, SiteRow.ReadAll(rows).Others);
        var hasCopied = others.Any(site => site.Copied.Any(copy => copy.Table == table.Name));
        foreach (var site in others.Where(site => site.Id != 0 && sites.Contains(site.Name)))
        {
            // Leaving is how an operator resolves a table that can't be replicated.
            if (service.LinkOf(site.Name) is not { Fault: null or { Reason: not LinkReason.Definition } } link)
            {
                continue;
            }

            // A departure is announced and recognized only by the record of a copy, at either end.
            var isOwner = site.Name == sites[0];
            var advertised = link.AdvertisedTables.FirstOrDefault(one => one.Name == table.Name);
            var isCopiedThere = advertised?.CopiedRequesterBase == sharing.Base;
            var isUnrecorded = !hasCopied && !isCopiedThere && advertised is not null;

            // An owner that has not heard of it may invite this site again, through a third one.
            var hasThirdSite = sites.Length > 2 || others.Length > 1;

            // The owner has had the table from the start, so it lacks only the rows that this site has brought along.
            var lacksRows =
                !isCopiedThere
                && advertised is not null
                && (!isOwner || SiteIds.StartedWithRows(sharing.Base))
                && rows.SizeOf(table.Name).Rows > 0;
            const string StaysListed = "because the other sites could keep this one in the table";
            var why =
                isOwner && !hasCopied ? "before the initial copy has finished, because this site may lack rows"
                : isUnrecorded ? $"before the initial copy has finished, {StaysListed}"
                : lacksRows ? $"before {site.Name} has finished its initial copy, because it would keep only some rows"
                : isOwner && hasThirdSite && link.HasFailed(site)
                    ? $"while the link to {site.Name} is stalled, {StaysListed}"
                : null;
            if (why is not null)
            {
                return new ValidationError(
                    "sites",
                    $"can't be removed {why}: try again later, or unshare the table with --force"
                );
            }
        }

        return null;
    }
}
