using System.Text.Json;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Api;

/// <summary>
/// Adds, changes or drops one column. The leader applies that change to the table's current definition, and
/// <see cref="TablePut"/> then stores the result like a complete definition from a client. So two concurrent requests
/// for different columns never undo each other.
/// </summary>
/// <param name="body">The column's JSON; null to drop it.</param>
/// <param name="isForced">Whether to overrule a lost cluster with which the table is shared.</param>
internal sealed class ColumnWrite(string table, string name, JsonElement? body, bool isForced)
    : TablePut(table, RequestedDefinition.None, isForced)
{
    protected override string NamedColumn => name;

    /// <summary>Builds the complete definition from the existing one. Returns the error, or null.</summary>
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

    /// <summary>Builds the response, once the definition has been stored at <paramref name="revision"/>.</summary>
    protected override Result Defined(RequestContext request, long revision, long version)
    {
        using var rows = request.ReadRows();
        var before = At(revision - 1)?.Definition;
        var changed = At(revision);
        var column = changed?.Definition.Find(name);
        var isNew = body is not null && before?.IndexOf(name) < 0;
        var warning = DescribeHiddenValues(before, column, isNew);
        if (
            isNew
            && column is not null
            && HiddenColumns.RiskOfAdding(before!, changed!.Definition, column, "this column") is { } risk
        )
        {
            if (!request.IsReplayed)
            {
                OperatorWarnings.Defined(request.Node.Log, TableName, $"{name}: {risk}");
            }

            warning = warning is null ? risk : $"{warning}. Also, {risk}";
        }

        return changed is not null
            ? new Result.ColumnChanged(revision, changed, isNew, warning)
            : new Result.Rejected(TableChecks.Absent(TableName));

        // A retry may get the stored outcome of an old attempt, whose revision is compacted. Use the oldest one then.
        Table? At(long at) => request.Node.Definitions.Find(rows, TableName, Math.Max(at, rows.OldestRevision));
    }

    /// <summary>Says what became of the values that rows keep after a drop; null if the change affects none.</summary>
    /// <param name="column">The column after the change.</param>
    private string? DescribeHiddenValues(TableDefinition? before, Column? column, bool isNew)
    {
        var canErase = before is null or { Leaderless: null, Sites.IsEmpty: true };
        var isDrop = body is null;
        var wasOmitted = before is not null && column is not null && FormerColumn.ShowsOmittedValues(before, column);
        return Erases switch
        {
            _ when isDrop && !canErase =>
                "the dropped column's values stay hidden in the rows. To show them, PUT a whole "
                    + "definition in which it is nullable or has a default",
            _ when isDrop =>
                "the dropped column's values stay hidden in the rows, and are erased if this column alone is added "
                    + "again",
            _ when Erased.Count > 0 => "the hidden values of a former column of this name were erased",
            true when isNew => null,
            _ when wasOmitted => "a definition had only omitted this column, so the rows show their values again"
                + (canErase ? ". To erase them, drop the column and add it again" : ""),
            true => "the column exists, so nothing was erased. To erase it, drop it first",
            false => null,
        };
    }
}
