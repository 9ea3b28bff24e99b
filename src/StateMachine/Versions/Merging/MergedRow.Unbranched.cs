using System.Collections.Immutable;
using System.Runtime.InteropServices;
using System.Text;
using System.Text.Json;
using RaftCluster.StateMachine.Json;

namespace RaftCluster.StateMachine.Versions.Merging;

// A MergedRow is a row whose concurrent writes are merged column by column. This part has its older form, which stored
// rows and their history may have. The newer form keeps a branch (a set of columns) for each concurrent write. The older one has
// a single set, Columns, which it keeps even when it is deleted, because a concurrent update may revive the row.
//
// Seen is the row's version vector, and Last the stamp of its latest write or delete. Writes are the stamps of the
// writes that nothing has replaced or deleted; the row Exists while there is one. A column is a plain value with its
// stamp (Latest), a Sum, or a set or a map (Collection).
public sealed partial class MergedRow
{
    private static readonly IReadOnlyDictionary<string, ColumnRule> _noRules = ImmutableDictionary<
        string,
        ColumnRule
    >.Empty;

    /// <summary>
    /// Replaces the complete row, in the older form. This serves log entries without branches, and rows that existed
    /// before their table was shared, because those must produce the same bytes on every version. All other writes use
    /// <see cref="MergedEdit"/>.
    /// </summary>
    /// <param name="stamp">The write's stamp, later than <see cref="Last"/>.</param>
    /// <param name="json">The row, a JSON object; null to remove it.</param>
    /// <param name="head">The metadata to store with it.</param>
    /// <param name="rules">The columns whose rule is not <see cref="ColumnRule.Newest"/>; null for none.</param>
    public MergedRow Write(
        in Stamp stamp,
        ReadOnlyMemory<byte>? json,
        ReadOnlyMemory<byte> head = default,
        IReadOnlyDictionary<string, ColumnRule>? rules = null
    )
    {
        var seen = Seen.With(stamp);
        if (json is not { } text)
        {
            // A delete leaves no live write, which is what makes the row absent.
            return new MergedRow(seen, writes: [], stamp, head, Columns);
        }

        var columns = Columns;
        var specified = new HashSet<string>(StringComparer.Ordinal);
        using var row = JsonDocument.Parse(text);
        if (row.RootElement.ValueKind == JsonValueKind.Object)
        {
            foreach (var member in row.RootElement.EnumerateObject())
            {
                var name = member.Name;
                var rule = (rules ?? _noRules).GetValueOrDefault(name);
                specified.Add(name);
                columns = columns.SetItem(
                    name,
                    WriteColumn(columns.GetValueOrDefault(name), member.Value, stamp, rule)
                );
            }
        }

        foreach (var (name, column) in Columns.Where(column => !specified.Contains(column.Key)))
        {
            columns = columns.SetItem(name, ClearColumn(column, stamp));
        }

        return new MergedRow(seen, writes: [stamp], stamp, head, columns);
    }

    /// <summary>Merges two rows of the older form, column by column.</summary>
    private MergedRow MergeUnbranched(MergedRow other)
    {
        var columns = Columns.ToBuilder();
        foreach (var name in Columns.Keys.Union(other.Columns.Keys))
        {
            columns[name] = MergedColumn.Merge(
                Columns.GetValueOrDefault(name),
                Seen,
                other.Columns.GetValueOrDefault(name),
                other.Seen
            );
        }

        var later = HasLaterHeadThan(other) ? this : other;
        // A write stays live unless the other side has seen it and no longer has it.
        var liveWrites = Dots.Merge(Writes, Seen, other.Writes, other.Seen);
        return new MergedRow(Seen.With(other.Seen), liveWrites, later.Last, later.Head, columns.ToImmutable());
    }

    // The later write gives a merge its head (the row's metadata). For one and the same write, the greater bytes win,
    // so that all replicas agree.
    private bool HasLaterHeadThan(MergedRow other) =>
        Last != other.Last ? Last > other.Last : Head.Span.SequenceCompareTo(other.Head.Span) >= 0;

    // Writes a value by the column's rule. The stored column is null if the row lacks it.
    private MergedColumn WriteColumn(MergedColumn? column, JsonElement value, in Stamp stamp, ColumnRule rule)
    {
        var text = JsonMarshal.GetRawUtf8Value(value);
        // A value of the wrong type for its rule, such as a string in a sum, falls to the default: the newest wins.
        switch (rule.For(value))
        {
            case ColumnRule.Sum:
                return (column as MergedColumn.Sum ?? SumParts.None).Write(text, stamp);
            case ColumnRule.Set:
                var set = column as MergedColumn.Collection ?? MergedColumn.Collection.None(isMap: false);
                return set.Write(ElementsOf(value), Exists, stamp);
            case ColumnRule.Map:
                var map = column as MergedColumn.Collection ?? MergedColumn.Collection.None(isMap: true);
                return map.Write(MembersOf(value), Exists, stamp);
            default:
                // An unchanged value keeps its stamp, so that it does not beat a concurrent change of the column.
                if (Exists && column is MergedColumn.Latest { Json: { } stored } && stored.Span.SequenceEqual(text))
                {
                    return column;
                }

                return new MergedColumn.Latest(stamp, text.ToArray());
        }
    }

    // A column that a write omits is stored as removed, zero or empty, or it would return with the next merge.
    private MergedColumn ClearColumn(MergedColumn column, in Stamp stamp) =>
        column switch
        {
            MergedColumn.Latest { Json: not null } => new MergedColumn.Latest(stamp, Json: null),
            MergedColumn.Sum sum => sum.Write("0"u8, stamp),
            MergedColumn.Collection collection => collection.Write([], Exists, stamp),
            _ => column,
        };

    private static IEnumerable<(string, ReadOnlyMemory<byte>)> ElementsOf(JsonElement array) =>
        array.EnumerateArray().Select(static element => (TextOf(element), ReadOnlyMemory<byte>.Empty));

    private static IEnumerable<(string, ReadOnlyMemory<byte>)> MembersOf(JsonElement map) =>
        map.EnumerateObject()
            .Select(static member =>
                (JsonIdentity.Quote(member.Name), (ReadOnlyMemory<byte>)Encoding.UTF8.GetBytes(TextOf(member.Value)))
            );

    private static string TextOf(JsonElement json) => Encoding.UTF8.GetString(JsonMarshal.GetRawUtf8Value(json));
}
