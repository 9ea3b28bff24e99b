using System.Collections.Immutable;
using Columns = System.Collections.Immutable.ImmutableSortedDictionary<
    string,
    RaftCluster.StateMachine.Versions.Merging.MergedColumn
>;

namespace RaftCluster.StateMachine.Versions.Merging;

/// <summary>
/// The state in which one write left a merged row (one that is merged column by column). Concurrent writes each keep
/// their branch until a later write joins them. So a delete or an expiry removes only what its own branch had.
/// </summary>
/// <param name="Stamp">The write's stamp.</param>
/// <param name="Head">The write's metadata, such as its expiry.</param>
/// <param name="Seen">The writes that it was built on. Whatever they added and the columns lack was removed.</param>
/// <param name="Columns">The columns.</param>
internal sealed record Branch(Stamp Stamp, ReadOnlyMemory<byte> Head, VersionVector Seen, Columns Columns)
{
    /// <summary>
    /// Joins the columns of concurrent branches into those that readers see, each column by the rule of its form.
    /// </summary>
    public static Columns Join(ImmutableArray<Branch> branches)
    {
        if (branches is [var only])
        {
            return only.Columns;
        }

        var joined = MergedRow.None.Columns.ToBuilder();
        foreach (var name in branches.SelectMany(static branch => branch.Columns.Keys).Distinct())
        {
            var all = branches.Select(branch => (branch.Seen, Column: branch.Columns.GetValueOrDefault(name))).ToList();
            MergedColumn? column = ChooseForm(all) switch
            {
                MergedColumn.Sum => all.Select(static one => one.Column)
                    .OfType<MergedColumn.Sum>()
                    .Aggregate(SumParts.Join),
                MergedColumn.Collection collection => JoinItems(collection.IsMap, all),
                _ => JoinLatest(all),
            };
            if (column is not null)
            {
                joined[name] = column;
            }
        }

        return joined.ToImmutable();
    }

    /// <summary>
    /// Picks one of two branches of the same write, which differ after a change of the expiry. The greater bytes win,
    /// so all replicas pick the same.
    /// </summary>
    public Branch ChooseBetween(Branch other)
    {
        if (ReferenceEquals(this, other))
        {
            return this;
        }

        var order = Head.Span.SequenceCompareTo(other.Head.Span);
        order =
            order != 0 ? order : MergedRowCodec.BytesOf(this).AsSpan().SequenceCompareTo(MergedRowCodec.BytesOf(other));
        return order >= 0 ? this : other;
    }

    /// <summary>
    /// Returns a column state whose form (plain value, sum, set or map) the join uses. Forms differ if the column was
    /// re-added with another rule while a writer still had the old one. The form with the latest write that the others
    /// had not seen wins, and the higher rank breaks a tie.
    /// </summary>
    private static MergedColumn? ChooseForm(List<(VersionVector Seen, MergedColumn? Column)> all)
    {
        var present = all.FindAll(static one => one.Column is not null);
        return present
            .MaxBy(one =>
                (
                    present
                        .Where(other => other.Column!.Rank != one.Column!.Rank)
                        .Select(other => one.Column!.LatestUnseen(one.Seen, other.Seen))
                        .DefaultIfEmpty()
                        .Max(),
                    one.Column!.Rank
                )
            )
            .Column;
    }

    /// <summary>
    /// Joins a plain column: the latest value that no branch has replaced or removed. A branch has done so if it has
    /// seen the value's write and does not have it.
    /// </summary>
    private static MergedColumn.Latest? JoinLatest(List<(VersionVector Seen, MergedColumn? Column)> all) =>
        all.Select(static one => one.Column)
            .OfType<MergedColumn.Latest>()
            .Where(value =>
                all.TrueForAll(other =>
                    !other.Seen.Has(value.Stamp) || (other.Column as MergedColumn.Latest)?.Stamp == value.Stamp
                )
            )
            .MaxBy(static value => value.Stamp);

    /// <summary>
    /// Joins a set or a map. A write of an item stays unless a branch has seen it and no longer has it.
    /// </summary>
    private static MergedColumn.Collection JoinItems(bool isMap, List<(VersionVector Seen, MergedColumn? Column)> all)
    {
        var present = all.Where(one => (one.Column as MergedColumn.Collection)?.IsMap == isMap)
            .Select(static one => (one.Seen, Items: new ItemIndex((MergedColumn.Collection)one.Column!)))
            .ToList();
        var joined = new ItemIndex(MergedColumn.Collection.None(isMap));
        foreach (var (identity, item) in present.SelectMany(static one => one.Items.All))
        {
            foreach (var (stamp, value) in item.Writes)
            {
                if (
                    present.TrueForAll(other =>
                        !other.Seen.Has(stamp) || other.Items.Find(identity)?.Writes.ContainsKey(stamp) == true
                    )
                )
                {
                    joined.Add(identity, item.Text, stamp, value);
                }
            }
        }

        return joined.ToColumn();
    }
}
