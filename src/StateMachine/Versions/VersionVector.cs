using System.Collections.Immutable;

namespace RaftCluster.StateMachine.Versions;

/// <summary>
/// An immutable version vector: for each origin (a writer's id), the highest write number that was seen. It covers all
/// earlier writes of that origin too. A write's number is its time (<c>Stamp.At</c>), so the numbers have gaps.
/// </summary>
/// <remarks>
/// For example, {A: 5, B: 2} covers A's writes up to number 5 and B's up to number 2. Neither it nor {A: 4, B: 3}
/// covers the other, so each has seen a write that the other has not. Their union is {A: 5, B: 3}.
/// </remarks>
public sealed class VersionVector : IEquatable<VersionVector>
{
    // By origin, ascending. An origin of which nothing was seen is not in it.
    private readonly ImmutableArray<(ulong Origin, long Number)> _origins;

    private VersionVector(ImmutableArray<(ulong Origin, long Number)> origins) => _origins = origins;

    public static VersionVector Empty { get; } = new([]);

    /// <summary>The origins and their highest numbers, by origin.</summary>
    public ImmutableArray<(ulong Origin, long Number)> Origins => _origins;

    /// <summary>Creates a vector from the highest write number of each origin.</summary>
    /// <param name="origins">Each origin at most once, in any order, with a number above 0.</param>
    /// <exception cref="ExpectationException">An origin is there twice, or its number is not above 0.</exception>
    public static VersionVector Of(IEnumerable<(ulong Origin, long Number)> origins)
    {
        var sorted = origins.ToImmutableArray().Sort(static (one, other) => one.Origin.CompareTo(other.Origin));
        for (var at = 0; at < sorted.Length; at++)
        {
            Expect.That(sorted[at].Number > 0, "the counters of a version vector must be at least 1");
            Expect.That(
                at == 0 || sorted[at].Origin != sorted[at - 1].Origin,
                "an origin must occur only once in a version vector"
            );
        }

        return sorted.IsEmpty ? Empty : new VersionVector(sorted);
    }

    public bool Has(in Stamp stamp) => stamp.Number <= NumberOf(stamp.Origin);

    public bool HasOrigin(ulong origin) => NumberOf(origin) > 0;

    public bool Covers(VersionVector other)
    {
        foreach (var (origin, number) in other._origins)
        {
            if (number > NumberOf(origin))
            {
                return false;
            }
        }

        return true;
    }

    public VersionVector Without(ulong origin) =>
        NumberOf(origin) == 0 ? this : new VersionVector(_origins.RemoveAll(one => one.Origin == origin));

    /// <summary>Returns a copy with only the origins whose latest write meets a condition.</summary>
    public VersionVector Where(Func<Stamp, bool> keeps) =>
        new(_origins.RemoveAll(one => !keeps(Stamp.At(one.Number, one.Origin))));

    /// <summary>Returns a copy that also covers a write.</summary>
    public VersionVector With(in Stamp stamp) =>
        Has(stamp) ? this : With(new VersionVector([(stamp.Origin, stamp.Number)]));

    /// <summary>The union of both: the higher number of each origin.</summary>
    public VersionVector With(VersionVector other)
    {
        if (Covers(other))
        {
            return this;
        }

        if (other.Covers(this))
        {
            return other;
        }

        // Merge the two lists, which are sorted by origin.
        var both = ImmutableArray.CreateBuilder<(ulong, long)>(_origins.Length + other._origins.Length);
        var at = 0;
        var otherAt = 0;
        while (at < _origins.Length || otherAt < other._origins.Length)
        {
            if (
                otherAt == other._origins.Length
                || (at < _origins.Length && _origins[at].Origin < other._origins[otherAt].Origin)
            )
            {
                both.Add(_origins[at++]);
            }
            else if (at == _origins.Length || _origins[at].Origin > other._origins[otherAt].Origin)
            {
                both.Add(other._origins[otherAt++]);
            }
            else
            {
                both.Add((_origins[at].Origin, Math.Max(_origins[at].Number, other._origins[otherAt].Number)));
                at++;
                otherAt++;
            }
        }

        return new VersionVector(both.DrainToImmutable());
    }

    public bool Equals(VersionVector? other) =>
        other is not null && _origins.AsSpan().SequenceEqual(other._origins.AsSpan());

    public override bool Equals(object? obj) => Equals(obj as VersionVector);

    public override int GetHashCode()
    {
        var hash = 0;
        foreach (var (origin, number) in _origins)
        {
            hash = (31 * hash) + (int)origin + (int)number;
        }

        return hash;
    }

    public override string ToString() => string.Join(", ", _origins.Select(one => $"{one.Origin:x}: {one.Number}"));

    /// <summary>The highest write number that was seen of an origin; 0 for none.</summary>
    private long NumberOf(ulong origin)
    {
        // A binary search, because merges compare vectors of thousands of origins.
        var (low, high) = (0, _origins.Length - 1);
        while (low <= high)
        {
            var middle = (low + high) / 2;
            var (other, number) = _origins[middle];
            if (other == origin)
            {
                return number;
            }

            (low, high) = other < origin ? (middle + 1, high) : (low, middle - 1);
        }

        return 0;
    }
}
