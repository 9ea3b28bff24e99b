using System.Collections.Immutable;
using System.Globalization;
using System.Text;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Shared;
using RaftCluster.StateMachine.Json;

namespace RaftCluster.Node.Features.Sites;

// This part converts between a table's definition and the settings that sites merge: Record turns a change into
// settings, and ApplyTo turns them back. A setting is a name with a text, such as maxRows = "10".
//
// The column age has three: exists:age, kind:age and default:age. Only adding or dropping the column writes the first.
// So a drop wins over a concurrent change of the column. It also wins if another site adds a column of that name,
// unless that column can't show the dropped values. A setting that has never been changed is not stored, and keeps the
// value that the definition has.
internal sealed partial class DefinitionChanges
{
    private const string Exists = "exists:";
    private const string Kind = "kind:";
    private const string Default = "default:";
    private const string Order = "order";
    private const string MaxRows = "maxRows";
    private const string MaxBytes = "maxBytes";

    // The values of Exists. That of a dropped column is the column as it was, with the type any if rows may also have
    // hidden values of an earlier type.
    private const string New = "new";
    private const string Returned = "returned";

    /// <summary>No column's name has this character.</summary>
    private const char Separator = ':';

    /// <summary>The dropped columns, as they last were.</summary>
    public IEnumerable<Column> Dropped =>
        from rivals in _changes
        where rivals.Key.StartsWith(Exists, StringComparison.Ordinal)
        let name = rivals.Key[Exists.Length..]
        where IsDropped(name)
        select DroppedVersionsOf(name).First();

    /// <summary>Whether a column accepts and shows all values of an earlier one.</summary>
    public static bool Accepts(Column column, Column earlier) =>
        column.Merge == earlier.Merge
        && ColumnUnion.WiderType(column.Type, earlier.Type) == column.Type
        && (column.Nullable || !earlier.Nullable);

    /// <summary>Whether a change is one that ensure could make, and so takes nothing from any client.</summary>
    /// <param name="mayRaiseQuotas">False for a PUT, whose definition may be older than a lowered quota.</param>
    public static bool OnlyWidens(TableDefinition before, TableDefinition after, bool mayRaiseQuotas) =>
        (after.MaxRows == before.MaxRows || (mayRaiseQuotas && after.MaxRows > before.MaxRows))
        && (after.MaxBytes == before.MaxBytes || (mayRaiseQuotas && after.MaxBytes > before.MaxBytes))
        && ColumnsOf(before)
            .All(old =>
                after.Find(old.Name) is { } column
                && Accepts(column, old)
                && (old.Default is null || DefaultOf(old) == DefaultOf(column))
            );

    /// <summary>Whether a site has added a column without knowing of one of that name.</summary>
    public bool IsNew(string column) => ValuesOf(Exists + column).Contains(New);

    public bool HasChanged(string column) => _changes.Contains(Kind + column);

    /// <summary>
    /// Whether this site's removal of a column wins over another site's changes of its existence. The later change
    /// wins. Of concurrent ones, a removal wins if it was a drop by name, and not an omission.
    /// </summary>
    public bool Overrules(DefinitionChanges others, FormerColumn lost)
    {
        var rivals = others._changes[Exists + lost.Name];
        return _changes[Exists + lost.Name]
            .Any(one =>
                rivals.All(one.Replaces) || !(lost.IsOmitted || rivals.Any(rival => rival.Seen.Covers(one.Seen)))
            );
    }

    /// <summary>Adds the differences between two definitions, as changes that a site has made.</summary>
    public DefinitionChanges Record(TableDefinition before, TableDefinition after, ulong author)
    {
        var earlier = SettingsOf(before).ToHashSet();
        var changed = SettingsOf(after).Where(setting => !earlier.Contains(setting));
        var added =
            from column in ColumnsOf(after)
            where before.Find(column.Name) is null
            select (Exists + column.Name, _changes.Contains(Exists + column.Name) ? Returned : New);
        var dropped = ColumnsOf(before)
            .Where(column => after.Find(column.Name) is null)
            .Select(column => before.FindFormer(column.Name) is null ? column : column with { Type = ColumnKind.Any })
            .SelectMany(static column =>
                new[] { (Exists + column.Name, TextOf(column)), (Kind + column.Name, ""), (Default + column.Name, "") }
            );
        return Set(changed.Concat(added).Concat(dropped), author);
    }

    /// <summary>Gives a definition these changes. Of concurrent values it takes the widest.</summary>
    /// <returns>The name of a column whose values contradict each other; null if there is none.</returns>
    public string? ApplyTo(TableDefinition table, out TableDefinition changed)
    {
        changed = table with
        {
            MaxRows = QuotaOf(MaxRows, table.MaxRows),
            MaxBytes = QuotaOf(MaxBytes, table.MaxBytes),
            Sharing = table.Sharing with { Changes = ToText() },
        };
        if (table.IsFree)
        {
            return null;
        }

        var columns = ImmutableArray.CreateBuilder<Column>();
        var names = ValuesOf(Order)
            .SelectMany(static order => order.Split(Separator))
            .Union(table.Columns.Select(static column => column.Name));
        foreach (var name in names)
        {
            var current = table.Find(name);
            if (_changes.Contains(Exists + name) ? IsDropped(name) : current is null)
            {
                continue;
            }

            if (ColumnUnion.Widest(VersionsOf(Kind + name, current)) is not { } column)
            {
                return name;
            }

            columns.Add(
                column with
                {
                    Default = ColumnUnion.FirstDefaultThatFits(column, VersionsOf(Default + name, current)),
                }
            );
        }

        changed = changed with { Columns = columns.ToImmutable() };
        return null;
    }

    /// <summary>A concurrent addition counts as made before the drop, if it would show the dropped values.</summary>
    private bool IsDropped(string name) =>
        !ValuesOf(Exists + name).Exists(IsPresent)
        || (
            from dropped in DroppedVersionsOf(name)
            from added in VersionsOf(Kind + name, current: null)
            select added.Shown & dropped.Shown & ~ValueKinds.Nulls
        ).Any(static shown => shown != ValueKinds.None);

    private IEnumerable<Column> DroppedVersionsOf(string name) =>
        ValuesOf(Exists + name).Where(static state => !IsPresent(state)).Select(ColumnOf);

    private static bool IsPresent(string exists) => exists is New or Returned;

    private static ImmutableArray<Column> ColumnsOf(TableDefinition table) => table.IsFree ? [] : table.Columns;

    private static IEnumerable<(string Setting, string Value)> SettingsOf(TableDefinition table) =>
        [
            (MaxRows, table.MaxRows?.ToString(CultureInfo.InvariantCulture) ?? ""),
            (MaxBytes, table.MaxBytes?.ToString(CultureInfo.InvariantCulture) ?? ""),
            (Order, string.Join(Separator, ColumnsOf(table).Select(static column => column.Name))),
            .. ColumnsOf(table).Select(static column => (Kind + column.Name, TextOf(column with { Default = null }))),
            .. ColumnsOf(table).Select(static column => (Default + column.Name, DefaultOf(column))),
        ];

    private static string DefaultOf(Column column) =>
        column.Default is null
            ? ""
            : TextOf(new Column(column.Name, ColumnKind.Any, Nullable: true, column.Default, ValueInOlderRows: null));

    private static string TextOf(Column column) =>
        Encoding.UTF8.GetString(JsonText.Write(json => DefinitionWriter.WriteStored(json, column)));

    private static Column ColumnOf(string text) => StoredDefinition.ReadColumn(text);

    private static bool IsValid(Change change) =>
        change.Setting.Split(Separator, 2) switch
        {
            [MaxRows or MaxBytes] => change.Value == "" || LimitOf(change.Value) is not null,
            [var part, var name] when part + Separator == Exists => IsPresent(change.Value)
                || ColumnOf(change.Value).Name == name,
            [var part, _] when part + Separator == Site => change.Value is Listed or Removed,
            [_, var name] => change.Value == "" || ColumnOf(change.Value).Name == name,
            _ => true,
        };

    private static long? LimitOf(string text) =>
        long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var limit) ? limit : null;

    private long? QuotaOf(string setting, long? current) =>
        ValuesOf(setting) switch
        {
            [] => current,
            var limits => limits.Contains("") ? null : limits.Max(LimitOf),
        };

    private List<Column> VersionsOf(string setting, Column? current) =>
        _changes.Contains(setting) ? [.. ValuesOf(setting).Where(static text => text != "").Select(ColumnOf)]
        : current is null ? []
        : [current];
}
