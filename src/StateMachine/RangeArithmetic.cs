namespace RaftCluster.StateMachine;

/// <summary>Intersects and subtracts key ranges, in which an empty end means no upper bound.</summary>
internal static class RangeArithmetic
{
    public static bool HasKeys(this KeyRange range) => IsBefore(range.Start, range.End);

    public static bool Overlaps(this KeyRange one, KeyRange other) =>
        IsBefore(one.Start, other.End) && IsBefore(other.Start, one.End) && one.HasKeys() && other.HasKeys();

    /// <summary>The pieces of a range that none of the others cover, in key order.</summary>
    public static IEnumerable<KeyRange> Without(this KeyRange range, IEnumerable<KeyRange> others)
    {
        var rest = range;
        foreach (var hole in others.OrderBy(static other => other.Start, KeysByBytes.Instance))
        {
            if (!hole.Overlaps(rest))
            {
                continue;
            }

            if (rest.Start.Span.SequenceCompareTo(hole.Start.Span) < 0)
            {
                yield return rest with
                {
                    End = hole.Start,
                };
            }

            if (hole.End.IsEmpty)
            {
                yield break;
            }

            rest = rest with { Start = hole.End };
        }

        if (rest.HasKeys())
        {
            yield return rest;
        }
    }

    private static bool IsBefore(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> end) =>
        end.IsEmpty || key.Span.SequenceCompareTo(end.Span) < 0;
}
