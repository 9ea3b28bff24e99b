using System.IO.Hashing;
using System.Text;

namespace RaftCluster.StateMachine.Versions.Merging;

// MergedEdit builds one write of a row that is merged column by column. This part handles the columns that were added
// after the row was written. Such a row does not store the column, and shows its "earlier value", which the table
// defines. The first write that changes the column stores that value, in a way that counts once however many writers
// do so concurrently:
// - In a sum, it becomes the base: a part that all writers share, unlike the parts that each of them adds.
// - In a set or a map, its items get a fixed stamp, the column's seed. Example: a set is added with the earlier value
//   ["new"]. One writer removes "new". A concurrent writer stores it under the seed, which the first has seen, so the
//   merge does not bring it back.
//
// _row is the row before this write, and _columns are its columns as this write changes them. _forms has each
// column's merge rule and earlier value. _seen is the version vector of the writes that this one builds on.
public sealed partial class MergedEdit
{
    /// <summary>
    /// The seed stamp of a column: the stamp of the value that rows from before the column was added show in it. It is
    /// the same for all writers, so that the value counts once. Its time is so early that any write wins over it.
    /// </summary>
    private static Stamp SeedOf(string column) =>
        Stamp.At(BeforeWrites, XxHash3.HashToUInt64(Encoding.UTF8.GetBytes(column)));

    // Whether the JSON of a set or a map is more than [] or {}.
    private static bool HasItems(ReadOnlyMemory<byte> json) => json.Length > "[]".Length;

    /// <summary>The value that the row shows in a column that it lacks; empty for none, and for a new row.</summary>
    private ReadOnlyMemory<byte> EarlierOf(string name) =>
        _row.Exists ? _forms.GetValueOrDefault(name).Earlier : default;

    // Returns the state of a sum. If the row lacks the column, it starts as its earlier value.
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
            // A concurrent writer may store the earlier value as the base, even if this row has no base. Give the sum
            // one, so that Cleared replaces it with a 0 that wins over that writer's.
            oldSum = oldSum.WithDefaultBase("0"u8);
        }

        // Cleared negates the part of each writer in _seen, and sets the base to 0 if there is one.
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
                // A sum, set or map that becomes a plain value has no single writer, so it gets the seed as its stamp.
                // Like any stamp in this write's columns, that must be in its version vector.
                _seen = converted is MergedColumn.Latest ? _seen.With(SeedOf(name)) : _seen;
            }
        }
    }
}
