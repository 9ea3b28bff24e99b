using System.Runtime.InteropServices;
using System.Text.Json;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Indexes;

namespace RaftCluster.Node.Api;

/// <summary>The entries of an index that can match a query's filters.</summary>
/// <remarks>
/// An entry's key starts with its row's encoded column values. A filter <c>eq</c> or <c>in</c> pins a column to some
/// values, and each combination of the leading columns' values is a prefix of entries. With an index on (city, age),
/// <c>city:in:["Oslo","Rome"]</c> and <c>age:gt:30</c> select two ranges: in each city, the ages above 30.
/// </remarks>
internal sealed class IndexSelection
{
    /// <summary>The most prefixes, each of which costs a seek. A column that would exceed it is not pinned.</summary>
    private const int MaxPrefixes = Operands.MaxValues;

    private static readonly Comparer<byte[]> _byBytes = Comparer<byte[]>.Create(
        static (one, other) => one.AsSpan().SequenceCompareTo(other)
    );

    // The filters on the first column that is not pinned, such as gt, which narrow the range of each prefix.
    private readonly List<Bound> _bounds = [];

    public IndexSelection(TableIndex index, IReadOnlyList<BoundFilter> filters)
    {
        Index = index;
        foreach (var column in index.Columns)
        {
            var values = PinnedValues(filters, column);
            if (values is null || Prefixes.Count * values.Count > MaxPrefixes)
            {
                AddBounds(filters, column);
                break;
            }

            List<Pinned> longer = new(Prefixes.Count * values.Count);
            foreach (var (before, hasNull) in Prefixes)
            {
                foreach (var value in values)
                {
                    longer.Add(new Pinned([.. before, .. value], hasNull || IndexValue.IsNull(value)));
                }
            }

            Prefixes = longer;
            PinnedColumns++;
        }
    }

    public TableIndex Index { get; }

    /// <summary>The encoded values of the pinned columns, in the order of the index, and each once.</summary>
    public List<Pinned> Prefixes { get; } = [new([], HasNull: false)];

    public int PinnedColumns { get; }

    /// <summary>Whether all columns are pinned, so that each prefix has its entries in key order.</summary>
    public bool IsComplete => PinnedColumns == Index.Columns.Length;

    /// <summary>Whether a filter <c>prefix</c> narrows the first column that is not pinned.</summary>
    public bool HasTextPrefix => _bounds.Exists(static bound => bound.Comparison == Comparison.Prefix);

    /// <summary>How many filters hold for every entry in the ranges.</summary>
    public int EnforcedFilters => PinnedColumns + _bounds.Count(static bound => !bound.IsCut);

    /// <summary>The ranges of the entries: one for each prefix, so they ascend and don't overlap.</summary>
    public List<KeyRange> Ranges => field ??= Prefixes.ConvertAll(pinned => RangeOf(pinned.Values));

    /// <summary>Whether a prefix is the whole key of its only possible entry, which one look-up finds.</summary>
    public bool IsOneEntry(Pinned prefix) => IsComplete && Index.IsUnique && !prefix.HasNull;

    /// <summary>The encoded values that a filter allows in a column, sorted; null if none lists them.</summary>
    private static List<byte[]>? PinnedValues(IReadOnlyList<BoundFilter> filters, IndexColumn column)
    {
        BoundFilter? list = null;
        for (var at = 0; at < filters.Count; at++)
        {
            var filter = filters[at];
            if (filter.Column?.Name == column.Name && filter.Comparison == Comparison.Equal)
            {
                // Text is set if the operand must be read as a string: in a column that can't be null, eq:null means
                // the text "null".
                return [IndexValue.Of(filter.Text.IsEmpty ? filter.Operand : filter.Text, out _)];
            }

            list ??= filter.Column?.Name == column.Name && filter.Comparison == Comparison.In ? filter : null;
        }

        if (list is null)
        {
            return null;
        }

        using var listed = JsonDocument.Parse(list.Operand);
        SortedSet<byte[]> values = new(_byBytes);
        foreach (var value in listed.RootElement.EnumerateArray())
        {
            values.Add(IndexValue.Of(JsonMarshal.GetRawUtf8Value(value).ToArray(), out _));
        }

        return [.. values];
    }

    private void AddBounds(IReadOnlyList<BoundFilter> filters, IndexColumn column)
    {
        foreach (var filter in filters)
        {
            var isBound =
                filter.Comparison is (>= Comparison.Less and <= Comparison.GreaterOrEqual) or Comparison.Prefix;
            if (!isBound || filter.Column?.Name != column.Name)
            {
                continue;
            }

            var value = IndexValue.Of(filter.Operand, out var ordered);
            if (!IndexValue.IsNull(value))
            {
                // Without its end mark, a text's encoding is the beginning of those of all texts that start with it.
                var length = filter.Comparison == Comparison.Prefix ? ordered - 1 : ordered;
                _bounds.Add(new Bound(filter.Comparison, value[..length], IsCut: ordered < value.Length));
            }
        }
    }

    private KeyRange RangeOf(byte[] prefix)
    {
        var range = KeyRange.Prefix(prefix);
        foreach (var bound in _bounds)
        {
            range = range.Within(bound.RangeAfter(prefix));
        }

        return range;
    }

    /// <summary>One combination of the pinned columns' values.</summary>
    public readonly record struct Pinned(byte[] Values, bool HasNull);

    /// <param name="Ordered">The part of the operand's encoding that determines its order.</param>
    /// <param name="IsCut">
    /// Whether the operand is long, and so encoded as its beginning and a hash. Values with the same beginning are in
    /// no useful order, so all of them are read.
    /// </param>
    private readonly record struct Bound(Comparison Comparison, byte[] Ordered, bool IsCut)
    {
        /// <summary>The entries that may satisfy it in the column after a prefix. A null satisfies no bound.</summary>
        public KeyRange RangeAfter(byte[] prefix)
        {
            var same = KeyRange.Prefix((byte[])[.. prefix, .. Ordered]);
            var includesSame = IsCut || Comparison is Comparison.LessOrEqual or Comparison.GreaterOrEqual;
            return Comparison switch
            {
                Comparison.Prefix => same,
                Comparison.Less or Comparison.LessOrEqual => new KeyRange(
                    (byte[])[.. prefix, .. IndexValue.AfterNull],
                    includesSame ? same.End : same.Start
                ),
                _ => new KeyRange(includesSame ? same.Start : same.End, End: default),
            };
        }
    }
}
