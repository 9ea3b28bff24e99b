namespace RaftCluster.Node.Api;

/// <summary>What a caller has used of one node.</summary>
/// <param name="Requests">The requests and operations that were admitted.</param>
/// <param name="Rejected">The requests that a limit rejected.</param>
internal readonly record struct CallerUsage(long Requests, long WriteBytes, long ReadBytes, long Rejected)
{
    /// <summary>So many bytes take a node about as long as one small request.</summary>
    private const int BytesPerRequest = 4 << 10;

    /// <summary>One number by which callers are ranked.</summary>
    public long Load => Requests + Rejected + ((WriteBytes + ReadBytes) / BytesPerRequest);

    public CallerUsage Plus(in CallerUsage other) =>
        new(
            Requests + other.Requests,
            WriteBytes + other.WriteBytes,
            ReadBytes + other.ReadBytes,
            Rejected + other.Rejected
        );
}

/// <summary>Sums the usage of the last minute, in steps of ten seconds. Not thread-safe.</summary>
internal sealed class UsageWindow(TimeProvider time)
{
    private const int SlotSeconds = 10;

    private readonly CallerUsage[] _slots = new CallerUsage[6];
    private readonly long _slotLength = SlotSeconds * time.TimestampFrequency;

    // The number of the last ten-second period that was used. Period n has the slot n modulo the number of slots.
    private long _newest;

    /// <summary>Adds usage to the present.</summary>
    public void Add(in CallerUsage usage)
    {
        ref var slot = ref _slots[Advance()];
        slot = slot.Plus(usage);
    }

    /// <summary>The usage of the last minute.</summary>
    public CallerUsage Sum()
    {
        _ = Advance();
        return _slots.Aggregate(static (sum, slot) => sum.Plus(slot));
    }

    /// <summary>Clears the slots that have left the window, and returns the index of the present one.</summary>
    private long Advance()
    {
        var now = time.GetTimestamp() / _slotLength;
        for (var slot = Math.Max(_newest, now - _slots.Length) + 1; slot <= now; slot++)
        {
            _slots[slot % _slots.Length] = default;
        }

        _newest = now;
        return now % _slots.Length;
    }
}
