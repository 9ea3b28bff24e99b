using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// The checks that the rest of the node runs for tables which are shared with other clusters (sites). Most of this
/// class decides what a new table definition does to the table's sharing.
/// </summary>
internal sealed class SiteRules(NodeServices node, SiteService service) : ISites
{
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
        bool namesRevision,
        bool isForced,
        Deadline deadline
    )
    {
        if (isForced)
        {
            return await new ForcedTakeover(node, service).CatchUpAsync(table, requested.Definition, deadline);
        }

        var endsSharing =
            !table.Definition.Sites.IsEmpty
            && requested.Definition.Sites.IsEmpty
            && (
                requested.HasSites
                || (namesRevision && SharingChange.OnlyLacksSharing(table.Definition, requested.Definition))
            );
        return endsSharing ? await new LeavingChecks(node, service, table).WaitForReportsAsync(deadline) : null;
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
            && new LeavingChecks(node, service, existing).FindError(rows) is { } tooEarly
        )
        {
            return tooEarly;
        }

        if (
            existing is { Definition.Sites.IsEmpty: false }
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
}
