using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Api;

/// <summary>
/// The result of reading one row from this node's store. In a table that several clusters share, concurrent writes can
/// leave a row with several versions, of which one is returned.
/// </summary>
/// <param name="Problem">The error; null if the read succeeded.</param>
/// <param name="Table">The row's table; null if the read failed before the table was found.</param>
/// <param name="Row">
/// The row. If both it and the problem are null, the table has no leader, and the caller must query its replicas.
/// </param>
/// <param name="Conflicts">The number of concurrent versions besides the one that is returned.</param>
internal readonly record struct FoundRow(Problem? Problem, Table? Table = null, Row? Row = null, int Conflicts = 0)
{
    /// <summary>Reads a row from a view that was taken after the read gate opened.</summary>
    public static FoundRow Read(RequestContext request, RowsQuery query, IRowReader view, string table, byte[] key)
    {
        if (query.CheckHistory(view) is { } compacted)
        {
            return new(compacted);
        }

        var revision = view.Position.Revision;
        var at = query.RevisionIn(view);
        if (request.Node.Definitions.Find(view, table, at) is not { } found)
        {
            return new(TableChecks.Absent(table) with { Revision = revision });
        }

        if (found.Definition.Leaderless is not null)
        {
            // The table was created while this request was on its way, or had no leader at that revision.
            // A read of the newest row continues at the replicas. One at an earlier revision is rejected.
            return new(query.Revision is null ? null : TableChecks.NoHistory(), found);
        }

        var row = view.Get(table, key, at);
        var problem = row is null
            ? new Problem(ProblemCode.Absent, "there is no row with this key") { Revision = revision }
            : Rejections.OfIfMatch(request.Options, row.Revision, revision);
        var isShared = !found.Definition.Sites.IsEmpty;
        return new(problem, found, row, Conflicts: isShared ? CountOtherVersions(view, found, key, at) : 0);
    }

    /// <summary>Counts the concurrent versions of a shared row besides the one that is returned.</summary>
    public static int CountOtherVersions(IRowReader rows, Table table, ReadOnlySpan<byte> key, long revision)
    {
        var recordKey = SharedRows.RecordKeyOf(table.Name, key);

        // Only a row that is listed in $conflicts can have several versions. Its record in $versions has them all.
        return
            rows.Get(SystemTables.Conflicts, recordKey, revision) is null
            || rows.Get(SystemTables.Versions, recordKey, revision) is not { } record
            ? 0
            : SharedRecord.Read(record.Value).Versions.Versions.Length - 1;
    }
}
