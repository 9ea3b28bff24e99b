using System.IO.Hashing;
using System.Text;
using RaftCluster.StateMachine.Json;

namespace RaftCluster.StateMachine.Versions.Merging;

// MergedEdit builds one write of a row that is merged column by column. This part handles three kinds of values that
// the write finds, and that no concurrent write may count twice or bring back:
// 1. The "earlier value" of a column that was added after the row was written. The row does not store the column, and
//    shows that value from the table's definition. The first write that changes the column stores it.
// 2. The values of a deleted row that this write creates again.
// 3. The value of a column that was dropped, and added again with another merge rule.
//
// Two terms describe how a merge combines columns:
// - A sum is a "base", which all writers share, plus a "part" for what each writer has added.
// - Each item of a set or a map has the stamp (time and writer) of its write. If one side has seen that stamp and lacks
//   the item, the merge takes the item as removed.
//
// _row is the row before this write, and _columns are its columns as this write changes them. _forms has each
// column's merge rule and earlier value. _seen is the version vector of the stamps that this write has seen.
public sealed partial class MergedEdit
{
    /// <summary>
    /// The seed of a column: a made-up stamp for its earlier value, which no client wrote. It is the same for all
    /// writers, and so early that any write wins over it.
    /// </summary>
    /// <remarks>
    /// Example: a set is added with the earlier value ["new"]. A removes "new". Concurrently B adds "old", and so
    /// stores "new" under the seed. A has seen the seed, so the merge does not bring "new" back.
    /// </remarks>
    private static Stamp SeedOf(string column) =>
        Stamp.At(BeforeWrites, XxHash3.HashToUInt64(Encoding.UTF8.GetBytes(column)));

    // Whether the JSON of a set or a map is more than [] or {}.
    private static bool HasItems(ReadOnlyMemory<byte> json) => json.Length > "[]".Length;

    /// <summary>The value that the row shows in a column that it lacks; empty for none, and for a new row.</summary>
    private ReadOnlyMemory<byte> EarlierOf(string name) =>
        _row.Exists ? _forms.GetValueOrDefault(name).Earlier : default;

    // Returns the state of a sum. If the row lacks the column, its earlier value becomes the base, which counts once.
    private MergedColumn.Sum SumOf(string name)
    {
        if (_columns.GetValueOrDefault(name) is MergedColumn.Sum stored)
        {
            return stored;
        }

        var earlier = EarlierOf(name);
        return earlier.IsEmpty ? SumParts.None : SumParts.None.WithDefaultBase(earlier.Span);
    }

    // Returns the editable items of a set or a map. If the row lacks the column, they start as its earlier value.
    private ItemIndex OpenCollection(string name)
    {
        if (_editedCollections.TryGetValue(name, out var items))
        {
            return items;
        }

        var isMap = RuleOf(name) == ColumnRule.Map;
        var storedCollection =
            _columns.GetValueOrDefault(name) is MergedColumn.Collection collection && collection.IsMap == isMap
                ? collection
                : null;
        items = new ItemIndex(storedCollection ?? MergedColumn.Collection.None(isMap));
        _editedCollections[name] = items;

        var earlier = EarlierOf(name);
        if (storedCollection is null && HasItems(earlier))
        {
            // Store the earlier value's items as if one write, the seed, had added them, and this one had seen it.
            _seen = _seen.With(SeedOf(name));
            using var value = JsonIdentity.Parse(earlier);
            foreach (var (item, memberValue) in ItemIndex.ItemsOf(value.RootElement))
            {
                items.Set(item, SeedOf(name), memberValue);
            }
        }

        return items;
    }

    /// <summary>Cancels the old sums and earlier values. The constructor calls it for a row that was deleted.</summary>
    /// <remarks>
    /// Example: A has added 5 to a sum. B deletes the row, and creates it again. Meanwhile C updates another column.
    /// C's update survives the delete, and still has A's 5, which a merge would add to the new row. So B stores a part
    /// of -5. The items of a set's or a map's earlier value could return in the same way.
    /// </remarks>
    private void CancelRemovedValues()
    {
        foreach (var (name, form) in _forms)
        {
            if (form.Rule == ColumnRule.Sum)
            {
                _columns[name] = CancelledSum(name, hasEarlierValue: !form.Earlier.IsEmpty);
            }
            else if (form.Rule is ColumnRule.Set or ColumnRule.Map && HasItems(form.Earlier))
            {
                // Mark the seed as seen without storing its items. A merge reads that as "these items were removed".
                _seen = _seen.With(SeedOf(name));
            }
        }
    }

    /// <summary>A sum of 0, which has a negative part for each amount that the deleted row had.</summary>
    private MergedColumn.Sum CancelledSum(string name, bool hasEarlierValue)
    {
        // A deleted row has no columns, but still remembers the parts of its sums.
        var oldSum = _row.Sums.GetValueOrDefault(name) as MergedColumn.Sum ?? SumParts.None;
        if (hasEarlierValue)
        {
            // Say the earlier value is 10, and this row has never stored it. A concurrent writer stores 10 as the base,
            // and a merge would add that to the new row. Cleared overrides such a base only if this sum has one too.
            oldSum = oldSum.WithDefaultBase("0"u8);
        }

        // Cleared negates the part of each writer in _seen, and replaces a base with a newer one of 0.
        return oldSum.Cleared(_seen);
    }

    /// <summary>
    /// Converts the columns that were dropped and added again with another merge rule, such as a sum that is now a
    /// plain value. It converts even those that the write leaves alone, because a merge of two different forms of a
    /// column loses one of them. A value that does not fit the new rule is removed.
    /// </summary>
    private void ConvertReaddedColumns()
    {
        foreach (var (name, column) in _row.Columns)
        {
            if (!_forms.TryGetValue(name, out var form) || column.HasFormOf(form.Rule))
            {
                continue;
            }

            _columns.Remove(name);
            if (column.ConvertTo(form.Rule, SeedOf(name)) is { } converted)
            {
                _columns[name] = converted;
                if (converted is MergedColumn.Latest)
                {
                    // This plain value was a sum, a set or a map, and so had no single stamp. It has got the seed,
                    // which this write must have seen, like every stamp in its columns.
                    _seen = _seen.With(SeedOf(name));
                }
                else if (converted is MergedColumn.Sum && !SumParts.IsWithinLimits(column.Value!.Value.Span))
                {
                    (_unconvertedSums ??= new(StringComparer.Ordinal)).Add(name);
                }
            }
        }
    }
}
