using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Changes;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Operations.Retention;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

internal sealed class TableLookup(string table) : Lookup
{
    public override bool DependsOnExpiry => false;

    public override Problem? Authorize(RequestContext request, Caller caller) =>
        caller.Require(Right.Read) ?? RequestAccess.CheckTable(caller, table);

    protected override Result Find(RequestContext request, IRowReader view, long revision)
    {
        var found = request.Node.Definitions.FindWithQuota(view, table, revision);
        var newest = view.Position.Revision;
        // If-Match is compared with the revision of the last change of the definition; 0 means that there is none.
        if (Rejections.OfIfMatch(request.Options, currentRevision: found?.Revision ?? 0, newest) is { } rejected)
        {
            return new Result.Rejected(rejected);
        }

        if (found is null)
        {
            return new Result.Rejected(TableChecks.Absent(table) with { Revision = newest });
        }

        return new Result.TableFound(newest, found, found.IsBuiltIn ? SizeIn(view, table) : null);
    }
}

/// <summary>Lists all tables, the built-in one first.</summary>
internal sealed class TableListing : Lookup
{
    public override bool DependsOnExpiry => false;

    /// <summary>Lists the tables as they were at this time; null to use the request's revision.</summary>
    public DateTimeOffset? At { get; init; }

    public override Problem? Authorize(RequestContext request, Caller caller) =>
        RequestAccess.CheckRight(request, Right.Read);

    protected override Result Find(RequestContext request, IRowReader view, long revision)
    {
        if (At is { } at)
        {
            // The change feed shows times in whole milliseconds. A client that sends such a time means to include that
            // change, so extend it to the end of its millisecond.
            var end = at.Microsecond == 0 && at.Year < DateTime.MaxValue.Year ? at.AddMicroseconds(999) : at;
            var begins = RetainedHistory.Of(view).OldestAt;

            // This also rejects an empty history, for which begins is null.
            if (!(begins <= end))
            {
                var history = begins is { } time ? $"begins at {time.UtcDateTime:O}" : "is empty";
                return new Result.Rejected(
                    new Problem(
                        ProblemCode.Compacted,
                        $"the table can't be read as of that time: the history {history}",
                        "at"
                    )
                    {
                        OldestRevision = view.OldestRevision,
                        Revision = view.Position.Revision,
                    }
                );
            }

            // Find the revision that was current at that time: the oldest one that a retention of zero would keep.
            revision = HeldHistory.FloorOf(view, new RetentionPolicy(Age: TimeSpan.Zero, Revisions: null), end);

            // A restore's own revisions have the time of the last restored one, and its gap ends at the time of the
            // restore. What happened between the two is lost.
            var (asked, found) = (UnixTime.ToMicroseconds(at), ChangeTimes.Of(view, revision));
            var gap = view.Gaps.Listed.FirstOrDefault(one =>
                one.End <= revision && one.Time == found && asked < one.End
            );
            if (gap.End > 0 && (asked > gap.Time || gap.After < view.OldestRevision))
            {
                return new Result.Rejected(RowsQuery.Skipped(view, "that time", gap, "at"));
            }

            revision = gap.End > 0 ? gap.After : revision;
        }

        var definitions = request.Node.Definitions;
        var tables = definitions
            .All(view, revision)
            .Where(static table => table.Name != TableNames.KeyValue)
            .Prepend(definitions.FindWithQuota(view, TableNames.KeyValue, revision)!);
        return new Result.TablesListed(
            view.Position.Revision,
            revision,
            [.. tables.Select(table => (table, SizeIn(view, table.Name)))]
        );
    }
}
