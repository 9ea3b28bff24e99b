namespace RaftCluster.StateMachine.Storage;

/// <summary>A range of row keys that has had no rows since a revision, except in its filled part.</summary>
/// <param name="Steps">About how many steps a scan saves by jumping over it.</param>
internal sealed record RowGap(byte[] From, byte[] To, long Since, long Steps)
{
    public const int MaxKeyLength = 4 << 10;

    // After this many revisions that only append, the filled part is taken for the dense end of a queue or a log.
    private const int MaxAppends = 8;

    private int _appends;
    private long _lastAppend;

    // The filled part spans all keys that were inserted. Without any, its start is after its end.
    public byte[] FilledFrom { get; private set; } = To;
    public byte[] FilledTo { get; private set; } = From;

    /// <summary>The revision of the first insert. Before it, the whole range is empty.</summary>
    public long FilledAt { get; private set; } = long.MaxValue;

    /// <summary>The keys in the filled part; null if a scan must step through it.</summary>
    public GapKeys? Keys { get; set; } = new();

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

        // Other sequences of inserts, such as those of random keys, never reach the limit.
        _appends = IsBefore(rowKey, FilledTo) ? int.MinValue : _appends + (revision > _lastAppend ? 1 : 0);
        _lastAppend = revision;
        if (_appends == MaxAppends || Keys?.TryAdd(rowKey, revision) == false)
        {
            Keys = null;
        }

        FilledAt = Math.Min(FilledAt, revision);
        FilledFrom = IsBefore(rowKey, FilledFrom) ? rowKey.ToArray() : FilledFrom;
        FilledTo = IsBefore(rowKey, FilledTo) ? FilledTo : [.. rowKey, 0];
    }

    /// <summary>A piece of it; null if that has no keys, or says nothing about them.</summary>
    public RowGap? Cut(byte[] from, byte[] to)
    {
        if (!IsBefore(from, to) || !(IsBefore(from, FilledFrom) || IsBefore(FilledTo, to) || Keys is not null))
        {
            return null;
        }

        var isFilled = IsBefore(FilledFrom, to) && IsBefore(from, FilledTo);
        var filledFrom = IsBefore(FilledFrom, from) ? from : FilledFrom;
        var filledTo = IsBefore(to, FilledTo) ? to : FilledTo;
        return this with
        {
            From = from,
            To = to,
            FilledFrom = isFilled ? filledFrom : to,
            FilledTo = isFilled ? filledTo : from,
            Keys = Keys?.Cut(from, to),
        };
    }
}
