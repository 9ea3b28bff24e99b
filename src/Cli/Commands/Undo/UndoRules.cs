using System.Text.Json;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// Decides what <c>raftctl undo</c> writes for one key, and counts the key in the report. It compares three versions of
/// the row: <c>before</c> the mistake (the changes to undo), <c>after</c> it, and <c>now</c>. Null means that the row
/// did not exist then. A row that needs no write gives no step, so an undo can be repeated.
/// </summary>
/// <remarks>
/// There are three modes. Without an end point there is no <c>after</c>, and <see cref="Restore"/> brings old rows
/// back. With one, <see cref="Revert"/> undoes only the mistake, like <c>git revert</c>: if that changed a price, and a
/// client later changed the name, the price is reverted and the name stays. The third mode is <c>--column</c>.
/// </remarks>
internal sealed class UndoRules(ImportPlan plan, TableDefinition table, ColumnChanges columns, UndoReport report)
{
    /// <summary>Whether the mistake left the same columns, so that unwritten rows are comparable too.</summary>
    internal bool KeptColumns { get; init; }

    /// <summary>The columns to revert; empty for whole rows.</summary>
    internal string[] Only { get; init; } = [];

    /// <summary>Null if the mistake has no end point.</summary>
    internal UndoHistory? History { get; init; }

    /// <summary>
    /// Whether any later write counts as a change of the whole row. The history has only the rows' values, and so
    /// can't show that a write repeated one on purpose.
    /// </summary>
    internal bool KeepsWritten { get; init; }

    internal UndoStep? Decide(Row? before, Row? after, Row? now)
    {
        var hasEndPoint = History is not null;
        if (Only is [])
        {
            return hasEndPoint ? Revert(before, after, now) : Restore(before, now);
        }

        // Without an end point, every difference may be a later write. It is counted, but needs --overwrite.
        var step = RevertOnlyColumns(before, hasEndPoint ? after : now, now);
        return hasEndPoint || step is null || OverwritesChanged(step.Key) ? step : null;
    }

    private bool IsKeptAsWritten(Row after, Row now) => KeepsWritten && after.Revision != now.Revision;

    /// <summary>Reverts the chosen columns of a row that exists, and keeps its expiry.</summary>
    private UndoStep? RevertOnlyColumns(Row? before, Row? after, Row? now)
    {
        if (after is null || now is null)
        {
            report.Absent.AddRange((before ?? after) is { } row ? [row.Key] : []);
            return null;
        }

        // A row that was inserted again has nothing to do with the deleted one.
        before = before?.Created == after.Created ? before : null;

        // A faulty job also changes the rows that clients insert while it runs. Those go back to their first value.
        var correct = before ?? History?.AsInserted(after);
        var isComparable = before?.Revision != after.Revision || KeptColumns || History is null;
        if (correct is null || !isComparable || RevertColumns(correct, after, now) is not { } step)
        {
            _ = before is null ? report.Newer++ : report.Unchanged++;
            return null;
        }

        report.Changed++;
        return step with { Target = step.Target! with { IsLeased = false, TimeLeft = null }, Lease = now.Lease };
    }

    /// <summary>Brings a row back that is gone, or with <c>--overwrite</c> one that has changed.</summary>
    private UndoStep? Restore(Row? before, Row? now)
    {
        if (before is null)
        {
            report.Newer++;
        }
        else if (IsSame(before, now))
        {
            report.Unchanged++;
        }
        else if (!LeavesOutLeased(before))
        {
            _ = now is null ? report.Missing++ : report.Changed++;
            return now is null || OverwritesChanged(now.Key)
                ? UndoStep.Restoring(before, now, columns.Fit(before, now), plan)
                : null;
        }

        return null;
    }

    /// <summary>Reverts the difference between the rows before and after a mistake, as a three-way merge.</summary>
    private UndoStep? Revert(Row? before, Row? after, Row? now)
    {
        if (before?.Lease is { } old && after?.Lease is { } lease && lease != old && lease == now?.Lease)
        {
            report.OtherExpiries++;
        }

        return (before, after, now) switch
        {
            // The row is new. Only one that the mistake has inserted, and that still exists, is deleted.
            (null, _, null) => null,
            (null, null, _) => Restore(before, now),
            (null, _, _) => RevertInsert(after, now),

            _ when IsUnharmed(before, after, now) => CountUnchanged(),

            // The mistake has updated or deleted it, and it is still that row or still deleted.
            (_, { }, { }) when after.Created == now.Created => RevertUpdate(before, after, now),
            (_, null, null) when !History!.WasWrittenLater(before.Key) => Restore(before, now),

            // It was deleted or created again later.
            _ => OverwritesLater(new(before.Key, Deleted: now is null)) ? Restore(before, now) : null,
        };
    }

    // A row that was not written can still show another default.
    private bool IsUnharmed(Row before, Row? after, Row? now) =>
        (before.Revision == after?.Revision && !KeptColumns) || IsSame(before, after) || IsSame(before, now);

    private UndoStep? CountUnchanged()
    {
        report.Unchanged++;
        return null;
    }

    private UndoStep? RevertInsert(Row after, Row now)
    {
        if (LeavesOutLeased(now) || (now.Revision != after.Revision && !OverwritesLater(new(now.Key))))
        {
            return null;
        }

        report.Inserted++;
        return new UndoStep(now.Key, now, Target: null);
    }

    private UndoStep? RevertUpdate(Row before, Row after, Row now)
    {
        // An expiry that was removed can't come back, so the row would stay for ever.
        if (now.Lease is null && LeavesOutLeased(before))
        {
            return null;
        }

        var step = plan.HasColumns ? RevertColumns(before, after, now) : RevertValue(before, after, now);
        var gaveExpiry = before.Lease is null && after.Lease is not null && now.Lease is not null;
        var hasWrongExpiry = gaveExpiry && MayRevert(after, now, isChangedLater: now.Lease != after.Lease);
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

    private UndoStep? RevertValue(Row before, Row after, Row now)
    {
        var isChangedLater = !HasValueOf(after, now) || History!.WasChangedLater(now.Key, UndoHistory.WholeValue);
        return !HasValueOf(before, after) && !HasValueOf(before, now) && MayRevert(after, now, isChangedLater)
            ? UndoStep.Restoring(before, now, before.Value, plan)
            : null;
    }

    /// <summary>Reverts the columns that the mistake has changed, except those that were changed again later.</summary>
    private UndoStep? RevertColumns(Row before, Row after, Row now)
    {
        var right = new RowColumns(before.Value);
        var wrong = new RowColumns(after.Value);
        var row = new RowColumns(now.Value);
        var reverted = right
            .Names.Union(wrong.Names)
            .Where(name => Only is [] || Only.Contains(name))
            .Where(name => columns.IsInBoth(name) && !right.Agrees(wrong, name) && !right.Agrees(row, name))
            .ToList();

        var changedLater = reverted.FindAll(name =>
            after.Created != now.Created || !row.Agrees(wrong, name) || History?.WasChangedLater(now.Key, name) == true
        );
        var kept = IsKeptAsWritten(after, now) ? [.. reverted] : changedLater;
        if (
            kept.Count > 0
            && !OverwritesLater(new(now.Key, Columns: kept, StillWrong: kept.Count > changedLater.Count))
        )
        {
            _ = reverted.RemoveAll(kept.Contains);
        }

        var fitsPatch = reverted.TrueForAll(name => FitsPatch(right[name], row[name]));
        reverted.ForEach(name => row[name] = right[name]);
        reverted.ForEach(name => report.Columns[name] = report.Columns.GetValueOrDefault(name) + 1);
        return reverted.Count == 0
            ? null
            : UndoStep.Restoring(before, now, row.ToJson(), plan) with
            {
                Patched = fitsPatch ? reverted : null,
            };
    }

    // Whether a merge patch can set the value. In a table without columns, its null would remove the field.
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
    private bool IsSame(Row earlier, Row? later) =>
        later is not null && (later.Lease is null || earlier.Lease is not null) && HasValueOf(earlier, later);

    private bool HasValueOf(Row earlier, Row later) =>
        later.ContentType == earlier.ContentType
        && columns.Fit(later, later).Span.SequenceEqual(columns.Fit(earlier, later).Span);

    // Skips and reports a row that had a lease. That may have ended since, and then its row should stay deleted.
    private bool LeavesOutLeased(Row row)
    {
        var isLeftOut = row.Lease is not null && !plan.WithLeased;
        report.Leased.AddRange(isLeftOut ? [row.Key] : []);
        return isLeftOut;
    }

    /// <summary>Whether a row's wrong value or expiry is reverted. If not, the row is listed.</summary>
    private bool MayRevert(Row after, Row now, bool isChangedLater) =>
        !(isChangedLater || IsKeptAsWritten(after, now)) || OverwritesLater(new(now.Key, StillWrong: !isChangedLater));

    // With --overwrite, every changed row is reverted, and a list of them would tell nothing.
    private bool OverwritesChanged(string key) => !plan.KeepsExisting || OverwritesLater(new(key));

    /// <summary>Lists a change that came after the mistake, and returns whether it is reverted too.</summary>
    private bool OverwritesLater(LaterChange change)
    {
        if (report.ChangedAgain.LastOrDefault()?.Key != change.Key)
        {
            report.ChangedAgain.Add(change);
        }

        return !plan.KeepsExisting;
    }
}
