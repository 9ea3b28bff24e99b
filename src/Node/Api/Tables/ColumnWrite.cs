using System.Text.Json;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Api;

/// <summary>
/// Adds, changes or drops one column. The leader puts it into the current definition, which then takes the way of any
/// other, so that two such requests never undo each other.
/// </summary>
/// <param name="body">The column's JSON; null to drop it.</param>
internal sealed class ColumnWrite(string table, string name, JsonElement? body, bool isForced)
    : TablePut(table, RequestedDefinition.None, isForced)
{
    protected override string EmptyColumn => name;

    protected override Problem? Specify(Table? existing, ref RequestedDefinition requested)
    {
        if (existing is null)
        {
            return TableChecks.Absent(TableName);
        }

        var before = existing.Definition;
        if (body is null && before.IndexOf(name) < 0)
        {
            return new Problem(ProblemCode.NoSuchResource, $"{TableName} has no column '{name}'", "column");
        }

        return RequestedDefinition.ReadColumn(TableName, name, body, before, out requested) is { } error
            ? Rejections.OfInput(error)
            : null;
    }

    protected override Result Defined(RequestContext request, long revision, long version)
    {
        using var rows = request.ReadRows();
        var isNew = body is not null && At(revision - 1)?.Definition.IndexOf(name) < 0;
        return At(revision) is { } changed
            ? new Result.ColumnChanged(revision, changed, isNew)
            : new Result.Rejected(TableChecks.Absent(TableName));

        // The history of a replayed outcome may be compacted.
        Table? At(long at) => request.Node.Definitions.Find(rows, TableName, Math.Max(at, rows.OldestRevision));
    }
}
