using System.Runtime.InteropServices;

namespace RaftCluster.Node.Features.Documents;

/// <summary>The clocks of one Yjs client from <paramref name="Start"/> to before <paramref name="End"/>.</summary>
internal readonly record struct ClockRange(long Client, long Start, long End);

/// <summary>
/// A set of Yjs clocks, as ordered ranges of which no two touch. Yjs identifies each inserted element by its client's
/// id and a counter, the clock.
/// </summary>
internal sealed class ClockSet
{
    /// <summary>Up to this many ranges are inserted one by one. More are appended and sorted.</summary>
    private const int Few = 16;

    private static readonly Comparer<ClockRange> _order = Comparer<ClockRange>.Create(
        static (one, other) => (one.Client, one.Start).CompareTo((other.Client, other.Start))
    );

    private readonly List<ClockRange> _ranges;

    /// <param name="ranges">Ranges in any order, none of them empty. The set keeps the list.</param>
    public ClockSet(List<ClockRange> ranges)
    {
        _ranges = ranges;
        Normalize();
        _ranges.TrimExcess();
    }

    public ReadOnlySpan<ClockRange> Ranges => CollectionsMarshal.AsSpan(_ranges);

    public static ClockSet Union(IEnumerable<ClockSet> sets) => new([.. sets.SelectMany(static set => set._ranges)]);

    public bool Covers(ClockSet other)
    {
        foreach (var range in other.Ranges)
        {
            var at = LastUpTo(range);
            if (at < 0 || _ranges[at].Client != range.Client || _ranges[at].End < range.End)
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>The first clocks of a range that this set lacks; null if it has all, or the range is empty.</summary>
    public ClockRange? FirstMissing(ClockRange range)
    {
        var at = LastUpTo(range);
        // Skip the clocks that the preceding range has, and then stop where the following range starts.
        if (at >= 0 && _ranges[at].Client == range.Client)
        {
            range = range with { Start = Math.Max(range.Start, _ranges[at].End) };
        }

        if (at + 1 < _ranges.Count && _ranges[at + 1].Client == range.Client)
        {
            range = range with { End = Math.Min(range.End, _ranges[at + 1].Start) };
        }

        return range.Start < range.End ? range : null;
    }

    public void Add(ClockSet other)
    {
        if (other._ranges.Count > Few)
        {
            _ranges.AddRange(other._ranges);
            Normalize();
            return;
        }

        foreach (var range in other.Ranges)
        {
            Add(range);
        }
    }

    /// <summary>Whether a range overlaps or touches one that starts no earlier, so that the two are one.</summary>
    private static bool Reaches(ClockRange first, ClockRange next) =>
        first.Client == next.Client && first.End >= next.Start;

    private static ClockRange Join(ClockRange first, ClockRange next) =>
        first with
        {
            End = Math.Max(first.End, next.End),
        };

    private void Add(ClockRange range)
    {
        var at = LastUpTo(range);
        if (at >= 0 && Reaches(_ranges[at], range))
        {
            _ranges[at] = Join(_ranges[at], range);
        }
        else
        {
            _ranges.Insert(++at, range);
        }

        // The range may now reach the following ones, which it absorbs.
        var end = at + 1;
        for (; end < _ranges.Count && Reaches(_ranges[at], _ranges[end]); end++)
        {
            _ranges[at] = Join(_ranges[at], _ranges[end]);
        }

        _ranges.RemoveRange(at + 1, end - at - 1);
    }

    /// <summary>The index of the last range that starts no later than another; -1 for none.</summary>
    private int LastUpTo(ClockRange range)
    {
        var at = _ranges.BinarySearch(range, _order);
        // Without an exact match, ~at is the index of the first range that starts later.
        return at >= 0 ? at : ~at - 1;
    }

    /// <summary>Sorts the ranges, and joins those that overlap or touch.</summary>
    private void Normalize()
    {
        _ranges.Sort(_order);
        var kept = 0;
        for (var at = 0; at < _ranges.Count; at++)
        {
            if (kept > 0 && Reaches(_ranges[kept - 1], _ranges[at]))
            {
                _ranges[kept - 1] = Join(_ranges[kept - 1], _ranges[at]);
            }
            else
            {
                _ranges[kept++] = _ranges[at];
            }
        }

        _ranges.RemoveRange(kept, _ranges.Count - kept);
    }
}
