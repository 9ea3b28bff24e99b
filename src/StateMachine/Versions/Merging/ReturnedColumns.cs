namespace RaftCluster.StateMachine.Versions.Merging;

/// <summary>
/// A column that was dropped may come again with another rule, and old rows show their value in it if the type fits.
/// A write first gives that value the form of the new rule. All writers come to the same form, so it counts once.
/// </summary>
internal static class ReturnedColumns
{
    /// <summary>Whether a column is kept as a rule says.</summary>
    public static bool IsKeptBy(this MergedColumn column, ColumnRule rule) => rule == column switch
    {
        MergedColumn.Sum => ColumnRule.Sum,
        MergedColumn.Many { IsMap: true } => ColumnRule.Map,
        MergedColumn.Many => ColumnRule.Set,
        _ => ColumnRule.Newest,
    };

    /// <summary>The latest write of a column that another writer had not seen; the default for none.</summary>
    /// <param name="column">The column.</param>
    /// <param name="own">What its own writer had seen. Some parts of a sum stand for no write.</param>
    /// <param name="other">What the other writer had seen.</param>
    public static Stamp LatestUnseen(this MergedColumn column, Seen own, Seen other)
    {
        var writes = column switch
        {
            MergedColumn.Latest latest => [latest.Stamp],
            MergedColumn.Many many => many.Items.Values.SelectMany(static item => item.Keys),
            _ => ((MergedColumn.Sum)column).Parts.Select(static part => Stamp.At(part.Value.Number, part.Key))
                .Where(write => own.Has(write)),
        };
        return writes.Where(write => !other.Has(write)).DefaultIfEmpty().Max();
    }

    /// <summary>The value of a column that is kept by another rule, in the form of this one.</summary>
    /// <param name="column">The column.</param>
    /// <param name="rule">Its rule now.</param>
    /// <param name="seed">The stamp for a value that no single write has made.</param>
    /// <returns>Null if the rule takes no such value.</returns>
    public static MergedColumn? As(this MergedColumn column, ColumnRule rule, in Stamp seed)
    {
        if (column.Value is not { } json || !rule.Takes(json.Span))
        {
            return null;
        }

        if (column is not MergedColumn.Latest latest)
        {
            return new MergedColumn.Latest(seed, json);
        }

        if (rule == ColumnRule.Sum)
        {
            return SumParts.None.From(json.Span);
        }

        var items = new ItemIndex(MergedColumn.Many.None(rule == ColumnRule.Map));
        using var value = JsonIdentity.Parse(json);
        foreach (var (identity, text, says) in ItemIndex.ItemsOf(value.RootElement))
        {
            items.Set(identity, text, latest.Stamp, says);
        }

        return items.ToColumn();
    }
}
