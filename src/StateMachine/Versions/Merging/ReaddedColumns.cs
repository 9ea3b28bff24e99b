using RaftCluster.StateMachine.Json;

namespace RaftCluster.StateMachine.Versions.Merging;

/// <summary>
/// Converts the stored state of a column that was dropped and re-added with another merge rule. Each rule has its own
/// form of state: a plain value, a sum, a set or a map. Old rows show their value in it if the type fits, so a write
/// first converts that value to the form of the new rule. All writers produce the same form, so it counts once.
/// </summary>
/// <remarks>
/// For example, a column with the rule <c>newest</c> holds 5, and is re-added as a <c>sum</c>. A sum is a starting
/// amount (its base), plus a part for what each writer has added. Two writers each convert the 5 into the same base,
/// and add 1. Their merge is 7, not 12.
/// </remarks>
internal static class ReaddedColumns
{
    /// <summary>Whether a column is stored in the form of a rule.</summary>
    public static bool HasFormOf(this MergedColumn column, ColumnRule rule) => rule == StoredRuleOf(column);

    /// <summary>
    /// The stamp of the latest write of a column that another writer had not seen; the default stamp for none.
    /// </summary>
    /// <remarks>
    /// A merge uses it to choose between two forms of a column. For example, A adds to the re-added sum at time 7. B
    /// still knows the old rule, and writes a plain value at time 9. Neither has seen the other's write, so this gives
    /// 7 for A's column and 9 for B's. The later one wins, and the column keeps B's form.
    /// </remarks>
    /// <param name="writerSeen">
    /// The version vector of the column's own writer. It filters out the parts of a sum that represent no write, such
    /// as its base.
    /// </param>
    /// <param name="otherSeen">The version vector of the other writer.</param>
    public static Stamp LatestUnseen(this MergedColumn column, VersionVector writerSeen, VersionVector otherSeen)
    {
        // The stamps of the column's writes. A set or a map keeps them for each item. A sum has one part for each
        // origin (the key), with the number of that origin's last write.
        var writes = column switch
        {
            MergedColumn.Latest latest => [latest.Stamp],
            MergedColumn.Collection collection => collection
                .Items.SelectMany(static item => item.Writes)
                .Select(static write => write.Key),
            _ => ((MergedColumn.Sum)column)
                .Parts.Select(static part => Stamp.At(part.Value.Number, part.Key))
                .Where(write => writerSeen.Has(write)),
        };
        return writes.Where(write => !otherSeen.Has(write)).DefaultIfEmpty().Max();
    }

    /// <summary>Converts a column that is stored in the form of another rule.</summary>
    /// <param name="rule">Its current rule.</param>
    /// <param name="seed">
    /// The stamp for a plain value that is made from a sum, a set or a map, which no single write has produced. It is
    /// the same for all writers, and earlier than any write.
    /// </param>
    /// <returns>Null if the value does not fit the rule.</returns>
    public static MergedColumn? ConvertTo(this MergedColumn column, ColumnRule rule, in Stamp seed)
    {
        if (column.Value is not { } json || !rule.Accepts(json.Span))
        {
            return null;
        }

        // A sum, set or map fits only one other rule: it becomes a plain value.
        if (column is not MergedColumn.Latest latest)
        {
            return new MergedColumn.Latest(seed, json);
        }

        // A plain value becomes the base of a sum, or the items of a set or a map.
        if (rule == ColumnRule.Sum)
        {
            return SumParts.None.WithDefaultBase(json.Span);
        }

        var items = new ItemIndex(MergedColumn.Collection.None(isMap: rule == ColumnRule.Map));
        using var value = JsonIdentity.Parse(json);
        foreach (var (item, memberValue) in ItemIndex.ItemsOf(value.RootElement))
        {
            items.Set(item, latest.Stamp, memberValue);
        }

        return items.ToColumn();
    }

    private static ColumnRule StoredRuleOf(MergedColumn column) =>
        column switch
        {
            MergedColumn.Sum => ColumnRule.Sum,
            MergedColumn.Collection { IsMap: true } => ColumnRule.Map,
            MergedColumn.Collection => ColumnRule.Set,
            _ => ColumnRule.Newest,
        };
}
