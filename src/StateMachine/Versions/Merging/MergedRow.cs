using System.Buffers;
using System.Collections.Immutable;
using RaftCluster.StateMachine.Json;

namespace RaftCluster.StateMachine.Versions.Merging;

/// <summary>
/// The immutable CRDT state of a row whose columns are merged, in a table with <c>"conflicts":"merge"</c>. Merging is
/// commutative, associative and idempotent, as long as an origin (a writer's id) only writes to rows of which it has
/// kept all its earlier writes.
/// </summary>
/// <remarks>
/// A row exists while it has a write that no delete had seen, so an update beats a concurrent delete. Each such write
/// has a <see cref="Branch"/> with the columns as it left them, and the row's columns are their join.
/// <para>
/// For example, two replicas have <c>{"name":"Ada","likes":1}</c>, where likes is a sum. One sets the name to "Eve",
/// and the other adds 2 likes. After the merge both show <c>{"name":"Eve","likes":3}</c>.
/// </para>
/// <para>
/// A row has one of two forms. With branches, it stores those and its <c>Sums</c>, and derives <c>Columns</c>,
/// <c>Writes</c> and <c>Head</c> from them. The older form (<c>MergedRow.Unbranched.cs</c>) is the reverse: it stores
/// those three, and derives branches and sums. A row keeps that form until its next write.
/// </para>
/// </remarks>
public sealed partial class MergedRow
{
    // Both are unset in the older form.
    private ImmutableArray<Branch> _branches;
    private ImmutableSortedDictionary<string, MergedColumn>? _sums;

    // These are derived on first use, because most rows are only merged or sent on, which needs neither. Only the older
    // form gets its _columns from the constructor.
    private ImmutableSortedDictionary<string, MergedColumn>? _columns;
    private byte[]? _content;

    /// <summary>Creates a row in the older form. <see cref="Of"/> creates one with branches.</summary>
    internal MergedRow(
        VersionVector seen,
        ImmutableArray<Stamp> writes,
        Stamp last,
        ReadOnlyMemory<byte> head,
        ImmutableSortedDictionary<string, MergedColumn>? columns
    )
    {
        Seen = seen;
        Writes = writes;
        Last = last;
        Head = head;
        _columns = columns;
    }

    public static MergedRow None { get; } =
        new(
            VersionVector.Empty,
            writes: [],
            last: default,
            head: default,
            ImmutableSortedDictionary.Create<string, MergedColumn>(StringComparer.Ordinal)
        );

    /// <summary>The version vector of all writes and deletes that this state has received.</summary>
    public VersionVector Seen { get; }

    /// <summary>The stamp (time and writer) of the latest write or delete.</summary>
    public Stamp Last { get; }

    /// <summary>
    /// The latest write's head: bytes that are stored before the JSON, and not interpreted here. A table without a
    /// leader has the row's metadata in them, such as its expiry. A shared table leaves them empty.
    /// </summary>
    public ReadOnlyMemory<byte> Head { get; }

    /// <summary>
    /// The stamps of the live writes: those that no later write has replaced, and no delete or expiry has removed.
    /// </summary>
    internal ImmutableArray<Stamp> Writes { get; }

    internal ImmutableSortedDictionary<string, MergedColumn> Columns => _columns ??= Branch.Join(_branches);

    public bool Exists => !Writes.IsEmpty;

    /// <summary>How many elements and members its sets and maps have together.</summary>
    public int ItemCount => Columns.Values.Sum(static column => (column as MergedColumn.Collection)?.Items.Count ?? 0);

    public bool IsBranched => !_branches.IsDefault;

    /// <summary>
    /// The branches, the latest last. In the older form, each write counts as a branch with all columns.
    /// </summary>
    internal ImmutableArray<Branch> Branches =>
        IsBranched ? _branches : [.. Writes.Select(write => new Branch(write, Head, Seen, Columns))];

    /// <summary>
    /// The version vector that the row's live writes were built on. Unlike <see cref="Seen"/>, it lacks concurrent
    /// writes that were deleted or have expired.
    /// </summary>
    internal VersionVector SeenByWrites =>
        Branches.Aggregate(VersionVector.Empty, static (seen, branch) => seen.With(branch.Seen));

    /// <summary>
    /// The row's sum columns, which are kept even after the row is deleted. A sum stores what each writer has added as
    /// a separate part, and this has the newest state of each part.
    /// </summary>
    /// <remarks>
    /// They are needed when a deleted row is created again. Example: A adds 5 to a sum. B deletes the row, and creates
    /// it again with the sum 0. Meanwhile C updates another column, so C's branch survives the delete, with A's 5 in
    /// it. The join of B's and C's branches would show 5. To prevent that, B finds A's 5 here, and writes a -5 into its
    /// branch.
    /// </remarks>
    internal ImmutableSortedDictionary<string, MergedColumn> Sums => _sums ?? JoinSums(None.Columns, Columns);

    /// <summary>The row as a single version, the form that the other conflict rules use.</summary>
    internal RowVersion Version =>
        Exists ? RowVersion.Of(this) : new RowVersion(Last, IsDelete: true, Content: default);

    /// <summary>The content of that version: the head, and then the JSON.</summary>
    internal byte[] Content => _content ??= Head.IsEmpty ? Json() : [.. Head.Span, .. Json()];

    /// <summary>Creates a row in the form with branches. Its sums are the given ones, joined with theirs.</summary>
    internal static MergedRow Of(
        VersionVector seen,
        Stamp last,
        IEnumerable<Branch> branches,
        ImmutableSortedDictionary<string, MergedColumn> sums
    )
    {
        ImmutableArray<Branch> sorted = [.. branches.OrderBy(static branch => branch.Stamp)];
        var head = sorted.IsEmpty ? default : sorted[^1].Head;
        return new MergedRow(seen, [.. sorted.Select(static branch => branch.Stamp)], last, head, columns: null)
        {
            _branches = sorted,
            _sums = sorted.Aggregate(sums, static (all, branch) => JoinSums(all, branch.Columns)),
        };
    }

    /// <summary>Removes the row.</summary>
    /// <param name="stamp">The delete's stamp, later than <see cref="Last"/>.</param>
    /// <param name="seen">
    /// The version vector that the client has read; other writes keep the row alive. Null to delete all current writes.
    /// </param>
    /// <param name="head">
    /// Only for the older form: the head to store with the delete. If a concurrent update revives the row in a later
    /// merge, the row gets the head of the latest write, which may be this delete.
    /// </param>
    /// <param name="mayBranch">Whether all readers of the row understand branches.</param>
    public MergedRow Remove(in Stamp stamp, VersionVector? seen, ReadOnlyMemory<byte> head, bool mayBranch)
    {
        var survivors = Branches.RemoveAll(branch => seen is null || seen.Has(branch.Stamp));
        if (mayBranch || IsBranched)
        {
            return Of(Seen.With(stamp), stamp, survivors, Sums);
        }

        // The older form can't remove only some of its writes, so the row stays as it is if any survives.
        return survivors.IsEmpty ? new MergedRow(Seen.With(stamp), writes: [], stamp, head, Columns) : this;
    }

    /// <summary>Changes the expiry of writes, or removes expired ones. The result has the form with branches.</summary>
    /// <param name="headOf">Maps a write's stamp and head to its new head; null removes that write.</param>
    public MergedRow WithHeads(Func<Stamp, ReadOnlyMemory<byte>, ReadOnlyMemory<byte>?> headOf) =>
        Of(
            Seen,
            Last,
            Branches
                .Select(branch => headOf(branch.Stamp, branch.Head) is { } head ? branch with { Head = head } : null)
                .OfType<Branch>(),
            Sums
        );

    /// <summary>Merges the states of two replicas. If either has branches, so has the result.</summary>
    public MergedRow Merge(MergedRow other) =>
        IsBranched || other.IsBranched ? MergeBranches(other) : MergeUnbranched(other);

    /// <summary>
    /// Whether both have the same values in all columns except sums. Those are not compared, because they add up when
    /// two equal rows of different writers are merged.
    /// </summary>
    internal bool IsSameExceptSums(MergedRow other) =>
        Columns
            .Keys.Union(other.Columns.Keys)
            .All(name =>
            {
                var column = Columns.GetValueOrDefault(name);
                var otherColumn = other.Columns.GetValueOrDefault(name);
                return (column is MergedColumn.Sum && otherColumn is MergedColumn.Sum)
                    || (column?.Value ?? default).Span.SequenceEqual((otherColumn?.Value ?? default).Span);
            });

    /// <summary>The row as JSON, its columns by name.</summary>
    internal byte[] Json()
    {
        var values = Columns.Select(static column => (Name: column.Key, column.Value.Value)).ToList();
        // The capacity is for two braces, and each member with two quotes, a colon and a comma. Escapes may need more.
        var json = new ArrayBufferWriter<byte>(
            2 + values.Sum(static member => member.Name.Length + 4 + (member.Value?.Length ?? 0))
        );
        json.Write("{"u8);
        foreach (var (name, column) in values)
        {
            if (column is { } value)
            {
                json.Write(json.WrittenCount > 1 ? ","u8 : default);
                UserJson.WriteString(json, name);
                json.Write(":"u8);
                json.Write(value.Span);
            }
        }

        json.Write("}"u8);
        return json.WrittenSpan.ToArray();
    }

    private MergedRow MergeBranches(MergedRow other)
    {
        var branches = Branches.ToDictionary(static branch => branch.Stamp);
        var otherBranches = other.Branches.ToDictionary(static branch => branch.Stamp);
        // A write stays live unless one replica has seen it and no longer has it.
        var liveWrites = Dots.Merge(Writes, Seen, other.Writes, other.Seen);
        // If both have a write's branch, the two can still differ, because a change of the expiry replaces the head.
        var liveBranches = liveWrites.Select(write =>
            branches.TryGetValue(write, out var branch)
                ? branch.ChooseBetween(otherBranches.GetValueOrDefault(write, branch))
                : otherBranches[write]
        );
        var last = Last > other.Last ? Last : other.Last;
        return Of(Seen.With(other.Seen), last, liveBranches, JoinSums(Sums, other.Sums));
    }

    // Adds the sum columns among some columns to the known sums, keeping the newest state of each part.
    private static ImmutableSortedDictionary<string, MergedColumn> JoinSums(
        ImmutableSortedDictionary<string, MergedColumn> sums,
        ImmutableSortedDictionary<string, MergedColumn> columns
    )
    {
        foreach (var (name, column) in columns)
        {
            if (column is MergedColumn.Sum sum)
            {
                sums = sums.SetItem(
                    name,
                    sums.GetValueOrDefault(name) is MergedColumn.Sum existing ? SumParts.Join(existing, sum) : sum
                );
            }
        }

        return sums;
    }
}
