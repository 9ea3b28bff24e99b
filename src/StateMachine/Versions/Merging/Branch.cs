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
/// <param name="Head">The write's metadata, such as its expiry.</param>
/// <param name="Seen">
/// The version vector of this write and of those that it was built on. If a branch has seen the stamp of a value and
/// lacks that value, it has removed or replaced it, and so the join drops it.
/// </param>
internal sealed record Branch(Stamp Stamp, ReadOnlyMemory<byte> Head, VersionVector Seen, Columns Columns)
{
    /// <summary>
    /// Joins the columns of concurrent branches into those that readers see. A column has one of four forms, each with
    /// its own way of joining: a plain value (<c>Latest</c>), a <c>Sum</c>, a set or a map (both <c>Collection</c>).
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
            var states = branches
                .Select(branch => new ColumnState(branch.Seen, branch.Columns.GetValueOrDefault(name)))
                .ToList();
            MergedColumn? column = ChooseForm(states) switch
            {
                // A sum needs no version vector: a writer removes an amount by adding a part that cancels it.
                MergedColumn.Sum => states
                    .Select(static state => state.Column)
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
    /// Chooses the form that a column has in the join, and returns a column of that form. Usually all branches have the
    /// same form. They differ only if the column was dropped and re-added with another rule, while some writer still
    /// used the old rule. Then the form with the latest concurrent write wins.
    /// </summary>
    /// <remarks>
    /// Example: a plain column is re-added as a sum. A adds to the sum at time 7, and B, which does not know of that
    /// change yet, writes a plain value at time 9. The join has B's plain value.
    /// </remarks>
    private static MergedColumn? ChooseForm(List<ColumnState> states)
    {
        // Rank is a number that identifies a column's form. The higher one breaks a tie.
        var present = states.FindAll(static state => state.Column is not null);
        var winner = present.MaxBy(state => (LatestConcurrentWrite(state, present), state.Column!.Rank));
        return winner.Column;
    }

    /// <summary>
    /// The latest write of a column that some branch with another form had not seen; the default stamp for none.
    /// </summary>
    private static Stamp LatestConcurrentWrite(ColumnState state, List<ColumnState> present)
    {
        var column = state.Column!;
        var rivals = present.Where(other => other.Column!.Rank != column.Rank);
        return rivals.Select(rival => column.LatestUnseen(state.Seen, rival.Seen)).DefaultIfEmpty().Max();
    }

    /// <summary>Joins a plain column: the latest value that no branch has replaced or removed.</summary>
    private static MergedColumn.Latest? JoinLatest(List<ColumnState> states) =>
        states
            .Select(static state => state.Column)
            .OfType<MergedColumn.Latest>()
            .Where(value => !states.Exists(state => state.HasRemoved(value)))
            .MaxBy(static value => value.Stamp);

    /// <summary>Joins a set or a map. An item is an element of the set, or a member of the map.</summary>
    /// <remarks>
    /// Example: A and B start from the set [1,2]. A removes 2, and B adds 3. Both still have 1, so it is common. A has
    /// seen the write of 2 and no longer has it, so 2 goes. A has not seen the write of 3, so 3 stays. The join has 1
    /// and 3.
    /// </remarks>
    private static MergedColumn.Collection JoinItems(bool isMap, List<ColumnState> states)
    {
        // Only the branches in which the column has the chosen form take part.
        var branches = states
            .Where(state => (state.Column as MergedColumn.Collection)?.IsMap == isMap)
            .Select(static state => (state.Seen, ((MergedColumn.Collection)state.Column!).Items))
            .ToList();

        // The common items need no decision, so the join starts with them. The others are decided write by write.
        var (common, joined) = FindCommonItems(isMap, branches.ConvertAll(static branch => branch.Items));
        var differing = branches.ConvertAll(branch =>
            (branch.Seen, Items: IndexOf(isMap, ItemList.Empty.With(branch.Items.Except(common))))
        );
        AddSurvivingWrites(joined, differing);
        return joined.ToColumn();
    }

    /// <summary>
    /// Finds the items that all branches have with the same writes, as a list and as an editable index. This only saves
    /// work, so it returns none in the rare case that one of them is also stored in a second spelling, such as 1 and
    /// 1.0. The writes of both spellings must be decided together.
    /// </summary>
    private static (ItemList Items, ItemIndex Index) FindCommonItems(bool isMap, List<ItemList> branches)
    {
        var common = branches.Skip(1).Aggregate(branches[0], static (shared, items) => shared.Intersect(items));
        var index = IndexOf(isMap, common);

        // The second spelling is either common too, or among the other items.
        var otherItems = branches.SelectMany(items => items.Except(common));
        var hasSecondSpelling =
            index.HasUnitedSpellings || otherItems.Any(item => index.Find(ItemName.Of(item.Text)) is not null);
        return hasSecondSpelling ? (ItemList.Empty, IndexOf(isMap, ItemList.Empty)) : (common, index);
    }

    /// <summary>Adds each write of an item, unless a branch has seen that write and no longer has it.</summary>
    private static void AddSurvivingWrites(ItemIndex joined, List<(VersionVector Seen, ItemIndex Items)> branches)
    {
        foreach (var (_, items) in branches)
        {
            foreach (var name in items.AllNames())
            {
                foreach (var (stamp, value) in items.Find(name)!.Writes)
                {
                    var survives = branches.TrueForAll(branch =>
                        !branch.Seen.Has(stamp) || branch.Items.Find(name)?.Writes.ContainsKey(stamp) == true
                    );
                    if (survives)
                    {
                        joined.Add(name, stamp, value);
                    }
                }
            }
        }
    }

    // An editable view of some items, in which all spellings of a JSON value are one item.
    private static ItemIndex IndexOf(bool isMap, ItemList items) => new(new MergedColumn.Collection(isMap, items));

    /// <summary>One column in one branch.</summary>
    /// <param name="Seen">The writes that the branch was built on.</param>
    /// <param name="Column">The column; null if the branch lacks it.</param>
    private readonly record struct ColumnState(VersionVector Seen, MergedColumn? Column)
    {
        /// <summary>Whether the branch has seen the write of a plain value, and no longer has that value.</summary>
        public bool HasRemoved(MergedColumn.Latest value) =>
            Seen.Has(value.Stamp) && (Column as MergedColumn.Latest)?.Stamp != value.Stamp;
    }
}
