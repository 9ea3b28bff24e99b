using System.Collections.Immutable;
using RaftCluster.Shared;
using RaftCluster.StateMachine.Json;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Node.Core.Tables;

/// <summary>
/// Validates the change of a table's definition, on the leader, before it is proposed. A change is accepted only if
/// every existing row can be presented under the new definition. Most changes can be decided from the two definitions
/// alone. For the others, this returns a <see cref="ColumnCheck"/>, which the caller runs on the rows. A method that
/// returns a <see cref="ValidationError"/> returns null on success.
/// </summary>
internal static class DefinitionChange
{
    /// <summary>
    /// Lets a column keep its format (a refinement of its type, such as a time for a string) if the request omits that.
    /// A program that knows no formats would otherwise remove them.
    /// </summary>
    public static ValidationError? KeepFormats(TableDefinition before, ref TableDefinition requested)
    {
        foreach (var (at, column) in (requested.IsFree ? [] : requested.Columns).Index())
        {
            var type = before.TypeOf(column.Name);
            if (type.Format is not null && column.Type.Format is null && column.Type.Name == type.Name)
            {
                var kept = column with { Type = type };
                if (DefinitionReader.ConvertDefault(ref kept) is { } error)
                {
                    return error.In(JsonPaths.Member("", column.Name));
                }

                requested = requested with { Columns = requested.Columns.SetItem(at, kept) };
            }
        }

        return null;
    }

    /// <summary>
    /// Validates a change, and computes the definition to store, for a caller that can't check the rows. A change that
    /// depends on the rows is rejected.
    /// </summary>
    public static ValidationError? Decide(
        TableDefinition before,
        TableDefinition requested,
        out TableDefinition after
    ) => Decide(before, requested, out after, out var checks) ?? checks.FirstOrDefault()?.Error;

    /// <summary>Validates a change, and computes the definition to store.</summary>
    /// <param name="after">
    /// The definition to store: the requested one, plus the values that older rows show in the columns they lack.
    /// </param>
    /// <param name="checks">The changes of columns that are possible only if every row fits them.</param>
    /// <returns>Why the change is not possible; null if it may be.</returns>
    public static ValidationError? Decide(
        TableDefinition before,
        TableDefinition requested,
        out TableDefinition after,
        out List<ColumnCheck> checks
    )
    {
        checks = [];
        after = requested;
        if (before.Key != requested.Key)
        {
            return new ValidationError("key", "can't change: the existing rows already have their keys");
        }

        if (LeaderlessDefinition.CheckChange(before, requested) is { } leaderlessError)
        {
            return leaderlessError;
        }

        // A free table has no declared columns: its rows are any JSON objects.
        if (before.IsFree != requested.IsFree)
        {
            return new ValidationError(
                "columns",
                before.IsFree
                    ? "can't be given to a table whose rows are any JSON objects: create a new table"
                    : "can't be dropped altogether: create a new table, whose rows are any JSON objects"
            );
        }

        if (requested.IsFree)
        {
            return null;
        }

        // A column's merge rule can't change if the stored rows depend on it: in a table without a leader, or one that
        // is shared before and after the change. Devices' uploads use the rules too, but leave plain rows.
        var storesByMergeRules = before.Leaderless is not null || !(before.Sites.IsEmpty || requested.Sites.IsEmpty);
        var columns = ImmutableArray.CreateBuilder<Column>(requested.Columns.Length);
        foreach (var specified in requested.Columns)
        {
            var path = JsonPaths.Member("", specified.Name);
            var old = before.IndexOf(specified.Name) is >= 0 and var at ? before.Columns[at] : null;
            if (old is not null && old.Merge != specified.Merge && storesByMergeRules)
            {
                return new ValidationError(
                    path,
                    $"can't be merged as {specified.Merge.Name()}: it is {old.Merge.Name()}, and the stored rows "
                        + "depend on that rule"
                );
            }

            // Decide what the rows that lack the column show in it. For a new column that is normally its constant
            // default. An existing column keeps its value, converted to the new type, even if its default changes.
            var earlier = old is null ? ChangedDefaults.ValueInOlderRows(before, specified) : old.ValueInOlderRows;
            var column = specified with { ValueInOlderRows = earlier is null ? null : specified.Type.Convert(earlier) };
            if (WhyRowsMayNotFit(old, column) is { } doubt)
            {
                var restores = FormerColumn.ShowsOmittedValues(before, column);
                var error = new ValidationError(path, doubt);
                checks.Add(new ColumnCheck.Conversion(old, column, error) { RestoresLeftovers = restores });
            }

            columns.Add(column);
        }

        after = requested with { Columns = columns.MoveToImmutable() };
        after = after with { ChangedDefaults = ChangedDefaults.After(before, after) };
        return null;
    }

    /// <summary>Validates a client's change, which must also respect protected columns and dropped values.</summary>
    /// <param name="emptyColumn">A new column that must not show the values of a dropped one; null for none.</param>
    /// <param name="isDeliberate">Whether the request names a column or a revision, and so may drop and narrow.</param>
    /// <param name="after">The requested definition, and afterwards the one to store.</param>
    public static ValidationError? DecideRequest(
        Table existing,
        string? emptyColumn,
        bool isDeliberate,
        ref TableDefinition after,
        out List<ColumnCheck> checks
    )
    {
        // A column that must start empty also forgets the default of a dropped column of the same name.
        var before = existing.Definition;
        before = before with { ChangedDefaults = before.ChangedDefaults.RemoveAll(old => old.Name == emptyColumn) };
        checks = [];
        var error =
            ProtectedDrops.CheckFormats(before, after, emptyColumn)
            ?? Decide(before, after, out after, out checks)
            ?? (isDeliberate ? null : CheckLosses(before, after));
        if (error is not null)
        {
            return error;
        }

        // A check of all rows must pause the table's writes. This leader can't pause those at other sites, or those of
        // a leaderless table, so such a table rejects the change.
        if (checks.Count > 0 && !(before is { Leaderless: null, Sites.IsEmpty: true } && after.Sites.IsEmpty))
        {
            return checks[0].Error;
        }

        // Rows keep the values of dropped columns, and a new column of the same name would show them. They must be
        // erased if it starts empty, and otherwise converted to its format. A table under its first definition (Version
        // 1) has no such values, unless it was copied from another site.
        if (existing.Version > 1 || !before.Sites.IsEmpty || checks.Count > 0)
        {
            checks = emptyColumn is null
                ? [.. checks, .. Conversions(before, after, checks)]
                :
                [
                    new ColumnCheck.EmptyStart(
                        after.Columns[after.IndexOf(emptyColumn)],
                        checks.FirstOrDefault()?.Error
                    ),
                ];
        }

        return null;
    }

    /// <summary>
    /// Further checks, for the new columns that have a format and no check yet. Rows may still have values from a
    /// dropped column of the same name, which must be converted to that format.
    /// </summary>
    private static IEnumerable<ColumnCheck> Conversions(
        TableDefinition before,
        TableDefinition after,
        List<ColumnCheck> checks
    ) =>
        from column in after.IsFree ? [] : after.Columns
        where column.Type.Format is not null && before.IndexOf(column.Name) < 0
        where !checks.Exists(check => check.After.Name == column.Name)
        select new ColumnCheck.Conversion(Before: null, column, Error: null);

    /// <summary>Further checks, for the widened columns that would start to show a former column's values.</summary>
    /// <param name="suspected">The kinds of values to look for even without a record of them.</param>
    /// <param name="restores">Whether the values of a column that was only omitted may return.</param>
    public static IEnumerable<ColumnCheck> Exposures(
        TableDefinition before,
        TableDefinition after,
        ValueKinds suspected,
        bool restores,
        List<ColumnCheck> checks
    ) =>
        from column in after.IsFree ? [] : after.Columns
        let old = before.Find(column.Name)
        let former = restores && FormerColumn.ShowsOmittedValues(before, column) ? null : before.FindFormer(column.Name)
        let left = suspected | (former?.Values ?? ValueKinds.None)
        where old is not null && (left & old.Hidden & column.Shown) != ValueKinds.None
        where !checks.Exists(check => check.After.Name == column.Name)
        select new ColumnCheck.Conversion(old, column, Error: null);

    /// <summary>Rejects a change that takes something from newer programs, as an older one's would.</summary>
    private static ValidationError? CheckLosses(TableDefinition before, TableDefinition after) =>
        string.Join(", ", HiddenColumns.Missing(before, after).Concat(Narrowed(before, after))) is [_, ..] lost
            ? new ValidationError(
                "columns",
                $"would drop or narrow {lost}: use ensure, or change single columns. If that is meant, pass the "
                    + "definition's revision in If-Match, as 'raftctl table create --or-change --yes' does"
            )
            : null;

    /// <summary>The columns that may reject a row which the earlier definition accepts.</summary>
    private static IEnumerable<string> Narrowed(TableDefinition before, TableDefinition after) =>
        from column in before.IsFree || after.IsFree ? [] : after.Columns
        let old = before.Find(column.Name)
        where
            (column.MustBeGiven && old?.MustBeGiven != true)
            || (old is not null && WhyRowsMayNotFit(old, column) is not null)
        select column.Name;

    /// <summary>
    /// The error to report if a row does not fit a changed column; null if all rows certainly fit. <c>before</c> is
    /// null for a new column.
    /// </summary>
    private static string? WhyRowsMayNotFit(Column? before, Column after) =>
        before switch
        {
            null when after is { Nullable: false, ValueInOlderRows: null } =>
                "is new and has no value for the existing rows: it must be nullable, or have a constant default",
            null => null,
            _ when before.Type != after.Type && after.Type != ColumnKind.Any =>
                $"can't become {after.Type}: it is {before.Type}, and rows may have other values",
            { Nullable: true } when !after.Nullable => "must stay nullable: there may be rows without a value in it",
            _ => null,
        };
}
