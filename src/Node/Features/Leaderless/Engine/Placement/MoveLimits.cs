namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Limits the concurrent partition moves to each disk, on the leader, to find out how much fits on a disk that is too
/// small for its share. Moves that make a disk low on space (an overflow) are cancelled, and it then gets a quarter as
/// many at a time. A disk that overflows while its limit is one move counts as full: it keeps what it has, and gets
/// nothing for a while. <c>PartitionMover</c> reports the overflows, and obeys the limits. Thread-safe.
/// </summary>
/// <remarks>
/// For example, 32 moves make a disk low. After a pause of 3 s it gets 8 at a time, after another overflow 2, and then
/// 1. If that one overflows it too, it gets none for 10 minutes. That wait doubles each time, up to a day.
/// </remarks>
internal sealed class MoveLimits(TimeProvider time)
{
    /// <summary>
    /// How many moves of a table may be pending for one disk. They start and finish in batches, because each commit
    /// costs a sync.
    /// </summary>
    public const int Maximum = 32;

    /// <summary>The same limit for a table whose partitions have proved small.</summary>
    public const int MaximumWhenSmall = 8 * Maximum;

    /// <summary>After an overflow, a disk gets this many times fewer moves at once.</summary>
    private const int ReductionFactor = 4;

    /// <summary>The time for a disk to drop the rows of its cancelled moves.</summary>
    private static readonly TimeSpan _backoffAfterOverflow = TimeSpan.FromSeconds(3);

    // How long a full disk gets no moves, at first and at most.
    private static readonly TimeSpan _firstBackoffWhenFull = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan _maxBackoffWhenFull = TimeSpan.FromDays(1);

    /// <summary>
    /// A limit is forgotten if the disk does not overflow for this long after its backoff. It then gets
    /// <see cref="Maximum"/> moves again.
    /// </summary>
    private static readonly TimeSpan _retentionAfterBackoff = _firstBackoffWhenFull;

    private readonly Lock _gate = new();
    private readonly Dictionary<Disk, Limit> _limits = [];

    public int Of(Disk disk) =>
        Find(disk) switch
        {
            null => Maximum,
            { } limit when IsBackingOff(limit) => 0,
            { } limit => limit.Moves,
        };

    /// <summary>
    /// Whether not even one more partition fitted on a disk recently: it is in a long backoff, not in the short pause.
    /// </summary>
    public bool IsFull(Disk disk) =>
        Find(disk) is { } limit && limit.Backoff >= _firstBackoffWhenFull && IsBackingOff(limit);

    /// <summary>
    /// Records that <paramref name="moves"/> moves to a disk are cancelled because it is low on space.
    /// </summary>
    public void ReportOverflow(Disk disk, int moves)
    {
        lock (_gate)
        {
            // One overflow is reported many times: by each table, and in each round until the cancellation is
            // committed. Only the first report counts, and the others fall into the backoff that it has started.
            var before = Find(disk);
            if (before is not null && IsBackingOff(before))
            {
                return;
            }

            // A disk that overflows although it was limited to one move is full.
            var backoff = before is { Moves: 1 } ? NextBackoffWhenFull(before.Backoff) : _backoffAfterOverflow;
            _limits[disk] = new Limit(
                Math.Max(1, Math.Min(moves, Maximum) / ReductionFactor),
                time.GetTimestamp(),
                backoff
            );
        }
    }

    /// <summary>Forgets all limits, because an operator has freed space.</summary>
    public void Reset()
    {
        lock (_gate)
        {
            _limits.Clear();
        }
    }

    /// <summary>Twice the last backoff, within the bounds: 3 s is followed by 10, 20 and 40 minutes.</summary>
    private static TimeSpan NextBackoffWhenFull(TimeSpan last) =>
        TimeSpan.FromTicks(Math.Clamp(2 * last.Ticks, _firstBackoffWhenFull.Ticks, _maxBackoffWhenFull.Ticks));

    private bool IsBackingOff(Limit limit) => time.GetElapsedTime(limit.Since) < limit.Backoff;

    /// <summary>Returns a disk's limit; null if it has none, or that has expired.</summary>
    private Limit? Find(Disk disk)
    {
        lock (_gate)
        {
            if (
                _limits.TryGetValue(disk, out var limit)
                && time.GetElapsedTime(limit.Since) > limit.Backoff + _retentionAfterBackoff
            )
            {
                _limits.Remove(disk);
                return null;
            }

            return limit;
        }
    }

    /// <summary>
    /// A disk gets no moves for <paramref name="Backoff"/> after the timestamp <paramref name="Since"/>, and then
    /// <paramref name="Moves"/> at a time.
    /// </summary>
    private sealed record Limit(int Moves, long Since, TimeSpan Backoff);
}
