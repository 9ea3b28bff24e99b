using System.Buffers;
using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using RaftCluster.StateMachine.Json;

namespace RaftCluster.StateMachine.Versions.Merging;

/// <summary>
/// The immutable CRDT state of a row whose columns are merged, in a table with <c>"conflicts":"merge"</c>. Merging is
/// commutative, associative and idempotent, as long as an origin (a writer's id) only writes to rows of which it has
/// kept all its earlier writes.
/// </summary>
/// <remarks>
/// A row exists while it has a write that no delete had seen, so an update beats a concurrent delete. Each such write
/// has a <see cref="Branch"/> with the columns as it left them, and the row's columns are their join. The older form
/// without branches, which nodes and sites of version 0.2.0 read, has one set of columns for all its writes, and keeps
/// them when it is deleted.
/// <para>
/// For example, two replicas have <c>{"name":"Ada","likes":1}</c>, where likes is a sum. One sets the name to "Eve",
/// and the other adds 2 likes. After the merge both show <c>{"name":"Eve","likes":3}</c>.
/// </para>
/// </remarks>
public sealed class MergedRow
{
    private static readonly IReadOnlyDictionary<string, ColumnRule> _noRules = ImmutableDictionary<
        string,
        ColumnRule
    >.Empty;

    private ImmutableArray<Branch> _branches;
    private ImmutableSortedDictionary<string, MergedColumn>? _sums;

    internal MergedRow(
        VersionVector seen,
        ImmutableArray<Stamp> writes,
        Stamp last,
        ReadOnlyMemory<byte> head,
        ImmutableSortedDictionary<string, MergedColumn> columns
    )
    {
        Seen = seen;
        Writes = writes;
        Last = last;
        Head = head;
        Columns = columns;
    }

    /// <summary>A row without any write.</summary>
    public static MergedRow None { get; } =
        new(
            VersionVector.Empty,
            [],
            default,
            default,
            ImmutableSortedDictionary.Create<string, MergedColumn>(StringComparer.Ordinal)
        );

    /// <summary>The version vector of the row's writes.</summary>
    public VersionVector Seen { get; }

    /// <summary>The latest write.</summary>
    public Stamp Last { get; }

    /// <summary>The latest write's metadata, whose format only the row's store knows.</summary>
    public ReadOnlyMemory<byte> Head { get; }

    /// <summary>
    /// The stamps of the live writes: those that no later write has replaced, and no delete or expiry has removed.
    /// </summary>
    internal ImmutableArray<Stamp> Writes { get; }

    /// <summary>The columns, by name.</summary>
    internal ImmutableSortedDictionary<string, MergedColumn> Columns { get; }

    /// <summary>Whether the row exists.</summary>
    public bool Exists => !Writes.IsEmpty;

    /// <summary>How many elements and members its sets and maps have together.</summary>
    public int ItemCount => Columns.Values.Sum(static column => (column as MergedColumn.Collection)?.Items.Count ?? 0);

    /// <summary>Whether it has the form with branches.</summary>
    public bool IsBranched => !_branches.IsDefault;

    /// <summary>
    /// The branches, the latest last. In the older form, each write counts as a branch with all columns.
    /// </summary>
    internal ImmutableArray<Branch> Branches =>
        IsBranched ? _branches : [.. Writes.Select(write => new Branch(write, Head, Seen, Columns))];

    /// <summary>The version vector that the row's live writes were built on.</summary>
    internal VersionVector SeenByWrites =>
        Branches.Aggregate(VersionVector.Empty, static (seen, branch) => seen.With(branch.Seen));

    /// <summary>
    /// The newest state of each part of each sum, including those of removed branches. A write that creates the row
    /// again needs them to cancel the old amounts.
    /// </summary>
    internal ImmutableSortedDictionary<string, MergedColumn> Sums => _sums ?? JoinSums(None.Columns, Columns);

    /// <summary>The row as a single version, the form that the other conflict rules use.</summary>
    internal RowVersion Version =>
        Exists
            ? new RowVersion(Last, IsDelete: false, (byte[])[.. Head.Span, .. Json()])
            : new RowVersion(Last, IsDelete: true, default);

    /// <summary>Creates a row in the form with branches, and joins their columns.</summary>
    internal static MergedRow Of(
        VersionVector seen,
        Stamp last,
        IEnumerable<Branch> branches,
        ImmutableSortedDictionary<string, MergedColumn> sums
    )
    {
        ImmutableArray<Branch> sorted = [.. branches.OrderBy(static branch => branch.Stamp)];
        var head = sorted.IsEmpty ? default : sorted[^1].Head;
        return new MergedRow(seen, [.. sorted.Select(static branch => branch.Stamp)], last, head, Branch.Join(sorted))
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
    /// The head that the form without branches keeps for an update that survives this delete.
    /// </param>
    /// <param name="mayBranch">Whether all readers of the row understand branches.</param>
    public MergedRow Remove(in Stamp stamp, VersionVector? seen, ReadOnlyMemory<byte> head, bool mayBranch)
    {
        // Remove the branches that the client has seen. Without a context (null), that is all of them.
        var survivors = Branches.RemoveAll(branch => seen?.Has(branch.Stamp) != false);
        if (mayBranch || IsBranched)
        {
            return Of(Seen.With(stamp), stamp, survivors, Sums);
        }

        // The older form can't remove only some of its writes, so the row stays as it is if any survives.
        return survivors.IsEmpty ? new MergedRow(Seen.With(stamp), [], stamp, head, Columns) : this;
    }

    /// <summary>Returns a copy with other heads, in the form with branches.</summary>
    /// <param name="headOf">Maps a write and its head to the new head; null removes that write.</param>
    public MergedRow WithHeads(Func<Stamp, ReadOnlyMemory<byte>, ReadOnlyMemory<byte>?> headOf) =>
        Of(
            Seen,
            Last,
            Branches
                .Select(branch => headOf(branch.Stamp, branch.Head) is { } head ? branch with { Head = head } : null)
                .OfType<Branch>(),
            Sums
        );

    /// <summary>
    /// Writes the complete row as version 0.2.0 did. Log entries of that version, and rows from before their sharing,
    /// must produce the same bytes everywhere. All other writes use <see cref="MergedEdit"/>.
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
            return new MergedRow(seen, [], stamp, head, Columns);
        }

        var columns = Columns;
        var specified = new HashSet<string>(StringComparer.Ordinal);
        using var row = JsonDocument.Parse(text);
        if (row.RootElement.ValueKind == JsonValueKind.Object)
        {
            foreach (var member in row.RootElement.EnumerateObject())
            {
                specified.Add(member.Name);
                columns = columns.SetItem(
                    member.Name,
                    Write(
                        columns.GetValueOrDefault(member.Name),
                        member.Value,
                        stamp,
                        (rules ?? _noRules).GetValueOrDefault(member.Name)
                    )
                );
            }
        }

        // A column that the row omits is stored as removed, zero or empty, or it would return with the next merge.
        foreach (var (name, column) in Columns.Where(column => !specified.Contains(column.Key)))
        {
            columns = columns.SetItem(
                name,
                column switch
                {
                    MergedColumn.Latest { Json: not null } => new MergedColumn.Latest(stamp, null),
                    MergedColumn.Sum sum => sum.Write("0"u8, stamp),
                    MergedColumn.Collection collection => collection.Write([], Exists, stamp),
                    _ => column,
                }
            );
        }

        return new MergedRow(seen, [stamp], stamp, head, columns);
    }

    /// <summary>Merges the states of two replicas.</summary>
    public MergedRow Merge(MergedRow other)
    {
        if (IsBranched || other.IsBranched)
        {
            var mine = Branches.ToDictionary(static one => one.Stamp);
            var theirs = other.Branches.ToDictionary(static one => one.Stamp);
            // A branch stays unless the other replica has seen its write and no longer has it.
            var branches = Dots.Merge(Writes, Seen, other.Writes, other.Seen)
                .Select(write =>
                    mine.TryGetValue(write, out var one)
                        ? one.ChooseBetween(theirs.GetValueOrDefault(write, one))
                        : theirs[write]
                );
            return Of(
                Seen.With(other.Seen),
                Last > other.Last ? Last : other.Last,
                branches,
                JoinSums(Sums, other.Sums)
            );
        }

        // Both have the older form: merge column by column. The later write gives the head.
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

        var isMine = Last != other.Last ? Last > other.Last : Head.Span.SequenceCompareTo(other.Head.Span) >= 0;
        return new MergedRow(
            Seen.With(other.Seen),
            Dots.Merge(Writes, Seen, other.Writes, other.Seen),
            isMine ? Last : other.Last,
            isMine ? Head : other.Head,
            columns.ToImmutable()
        );
    }

    /// <summary>
    /// Whether both have the same values in all columns but sums, which add up when equal rows are merged.
    /// </summary>
    internal bool IsSameExceptSums(MergedRow other) =>
        Columns
            .Keys.Union(other.Columns.Keys)
            .All(name =>
            {
                var mine = Columns.GetValueOrDefault(name);
                var theirs = other.Columns.GetValueOrDefault(name);
                return (mine is MergedColumn.Sum && theirs is MergedColumn.Sum)
                    || (mine?.Value ?? default).Span.SequenceEqual((theirs?.Value ?? default).Span);
            });

    /// <summary>The row as JSON, its columns by name.</summary>
    internal byte[] Json()
    {
        var json = new ArrayBufferWriter<byte>(256);
        json.Write("{"u8);
        foreach (var (name, column) in Columns)
        {
            if (column.Value is { } value)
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
                    sums.GetValueOrDefault(name) is MergedColumn.Sum known ? SumParts.Join(known, sum) : sum
                );
            }
        }

        return sums;
    }

    // Writes one column as version 0.2.0 did. A plain value that is unchanged keeps its stamp.
    private MergedColumn Write(MergedColumn? column, JsonElement value, in Stamp stamp, ColumnRule rule)
    {
        var text = System.Runtime.InteropServices.JsonMarshal.GetRawUtf8Value(value);
        return rule switch
        {
            ColumnRule.Sum when value.ValueKind == JsonValueKind.Number => column is MergedColumn.Sum sum
                ? sum.Write(text, stamp)
                : new MergedColumn.Sum(ImmutableSortedDictionary<ulong, (long, string)>.Empty).Write(text, stamp),
            ColumnRule.Set when value.ValueKind == JsonValueKind.Array => (
                column as MergedColumn.Collection ?? MergedColumn.Collection.None(isMap: false)
            ).Write(
                value.EnumerateArray().Select(static item => (TextOf(item), ReadOnlyMemory<byte>.Empty)),
                Exists,
                stamp
            ),
            ColumnRule.Map when value.ValueKind == JsonValueKind.Object => (
                column as MergedColumn.Collection ?? MergedColumn.Collection.None(isMap: true)
            ).Write(
                value
                    .EnumerateObject()
                    .Select(static item =>
                        (
                            JsonIdentity.Quote(item.Name),
                            (ReadOnlyMemory<byte>)Encoding.UTF8.GetBytes(TextOf(item.Value))
                        )
                    ),
                Exists,
                stamp
            ),
            _ when Exists && column is MergedColumn.Latest { Json: { } known } && known.Span.SequenceEqual(text) =>
                column,
            _ => new MergedColumn.Latest(stamp, text.ToArray()),
        };
    }

    private static string TextOf(JsonElement json) =>
        Encoding.UTF8.GetString(System.Runtime.InteropServices.JsonMarshal.GetRawUtf8Value(json));
}
