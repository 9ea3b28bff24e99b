using System.Collections.Immutable;
using Columns = System.Collections.Immutable.ImmutableSortedDictionary<
    string,
    RaftCluster.StateMachine.Versions.Merging.MergedColumn
>;

namespace RaftCluster.StateMachine.Versions.Merging;

/// <summary>
/// A branch is the complete set of columns that one write left in a merged row (a row that is merged column by column).
/// A row has one branch for each concurrent write, until a later write replaces them all with its own. So a delete or
/// an expiry can remove one write's result and leave the others.
/// </summary>
/// <remarks>
/// For example, A and B both start from <c>{"x":1,"y":1}</c>. A sets x to 2, and B concurrently sets y to 3. The merged
/// row has two branches, <c>{"x":2,"y":1}</c> and <c>{"x":1,"y":3}</c>, and readers see their join,
/// <c>{"x":2,"y":3}</c>. If A's branch expires, they see B's alone.
/// </remarks>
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
            // For each branch: the writes that it has seen, and its state of this column (null if it lacks the column).
            var states = branches
                .Select(branch => (branch.Seen, Column: branch.Columns.GetValueOrDefault(name)))
                .ToList();
            MergedColumn? column = ChooseForm(states) switch
            {
                MergedColumn.Sum => states
                    .Select(static one => one.Column)
                    .OfType<MergedColumn.Sum>()
                    .Aggregate(SumParts.Join),
                MergedColumn.Collection collection => JoinItems(collection.IsMap, states),
                _ => JoinLatest(states),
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
        if (order == 0)
        {
            order = MergedRowCodec.BytesOf(this).AsSpan().SequenceCompareTo(MergedRowCodec.BytesOf(other));
        }

        return order >= 0 ? this : other;
    }

    /// <summary>
    /// Chooses the form (plain value, sum, set or map) that a column has in the join, and returns a state of that form.
    /// Branches usually agree. They differ if the column was dropped and re-added with another rule while a writer
    /// still used the old rule. Then each state is scored by its latest write that a branch of another form had not
    /// seen. The latest such write wins. Each form has a fixed number, its rank, and the higher rank breaks a tie.
    /// </summary>
    /// <remarks>
    /// Example: a plain column is re-added as a sum. A adds to the sum at time 7, and B, which does not know of that
    /// change yet, writes a plain value at time 9. The join has B's plain value.
    /// </remarks>
    private static MergedColumn? ChooseForm(List<(VersionVector Seen, MergedColumn? Column)> states)
    {
        var present = states.FindAll(static one => one.Column is not null);
        return present.MaxBy(one => (ScoreOf(one.Column!, one.Seen), one.Column!.Rank)).Column;

        Stamp ScoreOf(MergedColumn column, VersionVector seen) =>
            present
                .Where(other => other.Column!.Rank != column.Rank)
                .Select(other => column.LatestUnseen(seen, other.Seen))
                .DefaultIfEmpty()
                .Max();
    }

    /// <summary>
    /// Joins a plain column: the latest value that no branch has replaced or removed. A branch has done so if it has
    /// seen the value's write and does not have it.
    /// </summary>
    private static MergedColumn.Latest? JoinLatest(List<(VersionVector Seen, MergedColumn? Column)> states) =>
        states
            .Select(static one => one.Column)
            .OfType<MergedColumn.Latest>()
            .Where(value =>
                states.TrueForAll(other =>
                    !other.Seen.Has(value.Stamp) || (other.Column as MergedColumn.Latest)?.Stamp == value.Stamp
                )
            )
            .MaxBy(static value => value.Stamp);

    /// <summary>
    /// Joins a set or a map. A write of an item stays unless a branch has seen it and no longer has it.
    /// </summary>
    private static MergedColumn.Collection JoinItems(
        bool isMap,
        List<(VersionVector Seen, MergedColumn? Column)> states
    )
    {
        // Only the branches in which the column has the chosen form take part.
        var present = states
            .Where(one => (one.Column as MergedColumn.Collection)?.IsMap == isMap)
            .Select(static one => (one.Seen, ((MergedColumn.Collection)one.Column!).Items))
            .ToList();
        // An item that all of them have with the same writes stays as it is, so only the others are decided.
        var common = present.Skip(1).Aggregate(present[0].Items, static (all, one) => all.Intersect(one.Items));
        var joined = new ItemIndex(new MergedColumn.Collection(isMap, common));
        var others = present.SelectMany(one => one.Items.Except(common));
        if (joined.HasUnitedSpellings || others.Any(item => joined.Find(ItemName.Of(item.Text)) is not null))
        {
            // A branch has a common item in a second spelling, and the writes of both must be decided together.
            common = ItemList.Empty;
            joined = new ItemIndex(MergedColumn.Collection.None(isMap));
        }

        var differing = present.ConvertAll(one =>
            (
                one.Seen,
                Items: new ItemIndex(new MergedColumn.Collection(isMap, ItemList.Empty.With(one.Items.Except(common))))
            )
        );
        foreach (var (_, items) in differing)
        {
            foreach (var name in items.NamesExcept([]))
            {
                foreach (var (stamp, value) in items.Find(name)!.Writes)
                {
                    var survives = differing.TrueForAll(other =>
                        !other.Seen.Has(stamp) || other.Items.Find(name)?.Writes.ContainsKey(stamp) == true
                    );
                    if (survives)
                    {
                        joined.Add(name, stamp, value);
                    }
                }
            }
        }

        return joined.ToColumn();
    }
}
