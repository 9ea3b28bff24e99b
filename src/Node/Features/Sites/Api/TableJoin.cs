using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// The write with which an operator permits a table to be merged with the other sites' table of the same name, although
/// <see cref="TableAdmission"/> has blocked that. It blocks a table whose old rows could bring back deleted ones.
/// </summary>
/// <remarks>
/// Example: site B stops sharing <c>orders</c> and keeps its rows, and then site A deletes a row. If B shares the table
/// again, its copy of that row would return at A, so the merge is blocked. <c>raftctl table join</c> accepts that risk.
/// This write only stores the permission (<c>MayJoin</c>). The link between the sites then merges the tables.
/// </remarks>
/// <param name="site">This cluster's name, as the caller specified it.</param>
internal sealed class TableJoin(string site, string table) : Write
{
    public override Plan Prepare(RequestContext request)
    {
        using var rows = request.ReadRows();
        var localSite = OwnSite.Read(rows);
        if (localSite?.Name != site)
        {
            return Reject($"{site} is not this cluster's own name");
        }

        var found = request.Node.Definitions.Find(rows, table, rows.Position.Revision);
        // The lineage records which other sites' tables this one has merged with, and stores the permission.
        var (storedLineage, lineageRevision) = TableLineage.Read(rows, table);
        var lineage = TableLineage.OfSharing(storedLineage, found?.Definition.Sharing ?? default);
        if (found is { Definition.Sites.IsEmpty: true })
        {
            return Reject($"{table} is not shared: run 'raftctl table share' first");
        }

        // A table can be blocked only until it has first merged with another (its lineage is new).
        var canBeBlocked = lineage.IsNew;

        // A mistyped name must not leave a permission for a later table.
        var existsSomewhere = found is not null || IsAdvertisedByAnySite(request, rows);
        if (!canBeBlocked || !existsSomewhere)
        {
            return Reject($"{table} is not waiting to join another site's table");
        }

        // If the table already had rows when its sharing started (the id Base records that), their sum columns would be
        // added to sums that the other sites have counted already. No permission overrides that.
        if (found is not null && MergeDefinition.HasSums(found.Definition) && SiteIds.StartedWithRows(lineage.Base))
        {
            return Reject(ShareAdvice.OfOldRows(table, hasSums: true));
        }

        // The transaction fails if the definition or the lineage has changed since they were read. Revision 0 requires
        // that the table still does not exist here.
        var unchanged = new TableRequirement(table, found?.Revision ?? 0);
        var join = (lineage with { MayJoin = true }).ToConditionalWrite(unchanged, lineageRevision);
        return Plan.Propose(EntryCodec.EncodeTransaction(join));
    }

    public override Result Conclude(RequestContext request, Outcome outcome) =>
        outcome switch
        {
            Outcome.Transacted { Succeeded: true, Results: [OperationResult.Written written] } done =>
                new Result.Written(done.Revision, written.Version, Existed: true),
            Outcome.Transacted => new Result.Rejected(
                new Problem(
                    ProblemCode.Conflict,
                    $"{table} has joined another site's table meanwhile; nothing was done"
                )
            ),
            _ => throw Expect.Unhandled(outcome),
        };

    private bool IsAdvertisedByAnySite(RequestContext request, IRowReader rows) =>
        request
            .Node.Get<SiteService>()
            .GetStatuses(rows)
            .Exists(status => status.Link.AdvertisedTables.Any(remote => remote.Name == table));

    private static Plan Reject(string why) =>
        Plan.Reject(new Problem(ProblemCode.Conflict, $"{why}; nothing was done"));
}
