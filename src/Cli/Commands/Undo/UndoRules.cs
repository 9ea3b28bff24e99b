using System.Text.Json;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// Decides what <c>raftctl undo</c> writes for one key, and counts the key in the report. A row that is already back
/// needs no write, so an undo can be repeated. A null row does not exist at its moment.
/// </summary>
internal sealed class UndoRules(ImportPlan plan, TableDefinition table, ColumnChanges columns, UndoReport report)
{
    /// <summary>Whether the mistake left the same columns, so that unwritten rows are comparable too.</summary>
    internal bool KeptColumns { get; init; }

    /// <summary>Brings a row back that is gone, or with <c>--overwrite</c> one that has changed.</summary>
    internal UndoStep? Restore(Row? before, Row? now)
    {
        if (before is null)
        {
            report.Newer++;
        }
        else if (IsBack(before, now))
        {
            report.Unchanged++;
        }
        else if (!LeavesOutLeased(before))
        {
            _ = now is null ? report.Missing++ : report.Changed++;
            return now is null || !plan.KeepsExisting
                ? UndoStep.Restoring(before, now, columns.Fit(before, now), plan)
                : null;
        }

        return null;
    }

    /// <summary>Reverts the difference between the rows before and after a mistake, as a three-way merge.</summary>
    internal UndoStep? Revert(Row? before, Row? after, Row? now)
    {
        if (before is null)
        {
            return now is null ? null
                : after is null ? Restore(before, now)
                : RevertInsert(after, now);
        }

        if (before.Lease is not null && after?.Lease is { } lease && lease != before.Lease && lease == now?.Lease)
        {
            report.OtherExpiries++;
        }

        // A row that was not written can still show another default.
        if ((before.Revision == after?.Revision && !KeptColumns) || IsBack(before, after) || IsBack(before, now))
        {
            report.Unchanged++;
            return null;
        }

        if (after is not null && now is not null && after.Created == now.Created)
        {
            // An expiry that was removed can't come back, so the row would stay for ever.
            return now.Lease is null && LeavesOutLeased(before) ? null : RevertUpdate(before, after, now);
        }

        var isStillDeleted = after is null && now is null;
        return isStillDeleted || Overwrites(new(before.Key, Deleted: now is null)) ? Restore(before, now) : null;
    }

    private UndoStep? RevertInsert(Row after, Row now)
    {
        if (LeavesOutLeased(now) || (now.Revision != after.Revision && !Overwrites(new(now.Key))))
        {
            return null;
        }

        report.Inserted++;
        return new UndoStep(now.Key, now, Target: null);
    }

    private UndoStep? RevertUpdate(Row before, Row after, Row now)
    {
        var step = plan.HasColumns ? RevertColumns(before, after, now) : RevertValue(before, after, now);
        var hasWrongExpiry =
            before.Lease is null
            && after.Lease is not null
            && now.Lease is not null
            && (now.Lease == after.Lease || Overwrites(new(now.Key)));
        if (step is null && !hasWrongExpiry)
        {
            return null;
        }

        report.Changed++;
        step ??= UndoStep.Restoring(now, now, now.Value, plan);
        return step with
        {
            Target = step.Target! with { IsLeased = false, TimeLeft = null },
            Lease = hasWrongExpiry ? null : now.Lease,
            Patched = hasWrongExpiry ? null : step.Patched,
        };
    }

    private UndoStep? RevertValue(Row before, Row after, Row now) =>
        !HasValueOf(before, after) && !HasValueOf(before, now) && (HasValueOf(after, now) || Overwrites(new(now.Key)))
            ? UndoStep.Restoring(before, now, before.Value, plan)
            : null;

    private UndoStep? RevertColumns(Row before, Row after, Row now)
    {
        var (right, wrong, row) = (
            new RowColumns(before.Value),
            new RowColumns(after.Value),
            new RowColumns(now.Value)
        );
        var reverted = right
            .Names.Union(wrong.Names)
            .Where(name => columns.IsInBoth(name) && !right.Agrees(wrong, name) && !right.Agrees(row, name))
            .ToList();
        var again = reverted.FindAll(name =>
            !row.Agrees(wrong, name) && !UniqueValues.IsPlaceholder(row[name], table, now.Key, name)
        );
        if (again.Count > 0 && !Overwrites(new(now.Key, Columns: again)))
        {
            _ = reverted.RemoveAll(again.Contains);
        }

        var fitsPatch = reverted.TrueForAll(name => FitsPatch(right[name], row[name]));
        reverted.ForEach(name => row[name] = right[name]);
        return reverted.Count == 0
            ? null
            : UndoStep.Restoring(before, now, row.ToJson(), plan) with
            {
                Patched = fitsPatch ? reverted : null,
            };
    }

    // In a table without columns, a merge patch's null removes a member.
    private bool FitsPatch(JsonElement right, JsonElement wrong) =>
        right.ValueKind is JsonValueKind.Null ? table.Columns is not null : Replaces(right, wrong);

    /// <summary>Whether merging one value into another gives exactly the first.</summary>
    private static bool Replaces(JsonElement right, JsonElement wrong) =>
        right.ValueKind is not JsonValueKind.Object
            ? right.ValueKind is not (JsonValueKind.Null or JsonValueKind.Undefined)
            : wrong.ValueKind is JsonValueKind.Object
                && right.GetPropertyCount() == wrong.GetPropertyCount()
                && right
                    .EnumerateObject()
                    .Zip(wrong.EnumerateObject())
                    .All(static pair =>
                        pair.First.Name == pair.Second.Name && Replaces(pair.First.Value, pair.Second.Value)
                    );

    // A row that has been given an expiry since differs even with the same value, because it would vanish.
    private bool IsBack(Row earlier, Row? later) =>
        later is not null && (later.Lease is null || earlier.Lease is not null) && HasValueOf(earlier, later);

    private bool HasValueOf(Row earlier, Row later) =>
        later.ContentType == earlier.ContentType
        && columns.Fit(later, later).Span.SequenceEqual(columns.Fit(earlier, later).Span);

    // A lease belongs to its holder. It may have ended since, and then its row should stay deleted.
    private bool LeavesOutLeased(Row row)
    {
        var isLeftOut = row.Lease is not null && !plan.WithLeased;
        report.Leased += isLeftOut ? 1 : 0;
        return isLeftOut;
    }

    /// <summary>Lists a change that came after the mistake, and returns whether it is reverted too.</summary>
    private bool Overwrites(LaterChange change)
    {
        if (report.ChangedAgain.LastOrDefault()?.Key != change.Key)
        {
            report.ChangedAgain.Add(change);
        }

        return !plan.KeepsExisting;
    }
}
