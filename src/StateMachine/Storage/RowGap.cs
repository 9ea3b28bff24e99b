namespace RaftCluster.StateMachine.Storage;

/// <summary>A range of row keys that has had no rows since a revision, except in its filled part.</summary>
/// <param name="Steps">About how many steps a scan saves by jumping over it.</param>
internal sealed record RowGap(byte[] From, byte[] To, long Since, long Steps)
{
    public const int MaxKeyLength = 4 << 10;

    // The filled part spans all keys that were inserted. Without any, its start is after its end.
    public byte[] FilledFrom { get; private set; } = To;
    public byte[] FilledTo { get; private set; } = From;

    /// <summary>The revision of the first insert. Before it, the whole range is empty.</summary>
    public long FilledAt { get; private set; } = long.MaxValue;

    // The filled part lacks the inserts of the revisions after Checked, up to Unreported.
    public long Checked { get; set; } = Since;
    public long Unreported { get; set; }

    /// <summary>Whether looking up those inserts has turned out to cost more than the gap saves.</summary>
    public bool IsTooOld { get; set; }

    public long LastUse { get; set; }

    public static bool IsBefore(ReadOnlySpan<byte> key, ReadOnlySpan<byte> other) => key.SequenceCompareTo(other) < 0;

    public void Fill(ReadOnlySpan<byte> rowKey, long revision)
    {
        if (IsBefore(rowKey, From) || !IsBefore(rowKey, To))
        {
            return;
        }

        if (rowKey.Length > MaxKeyLength)
        {
            (FilledFrom, FilledTo) = (From, To);
        }

        FilledAt = Math.Min(FilledAt, revision);
        FilledFrom = IsBefore(rowKey, FilledFrom) ? rowKey.ToArray() : FilledFrom;
        FilledTo = IsBefore(rowKey, FilledTo) ? FilledTo : [.. rowKey, 0];
    }

    /// <summary>A piece of it; null if that has no keys, or is all filled.</summary>
    public RowGap? Cut(byte[] from, byte[] to)
    {
        if (!IsBefore(from, to) || !(IsBefore(from, FilledFrom) || IsBefore(FilledTo, to)))
        {
            return null;
        }

        var isFilled = IsBefore(FilledFrom, to) && IsBefore(from, FilledTo);
        return this with
        {
            From = from,
            To = to,
            FilledFrom = isFilled ? FilledFrom : to,
            FilledTo = isFilled ? FilledTo : from,
        };
    }
}
