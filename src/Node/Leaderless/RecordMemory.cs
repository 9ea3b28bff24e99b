using System.Threading.RateLimiting;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Leaderless;

/// <summary>
/// The memory for long records that requests work on. A short request may name a row of many MiB, so the limits of
/// bodies don't bound this. Requests wait for their share in the order in which they came.
/// </summary>
/// <param name="most">How many bytes there are.</param>
internal sealed class RecordMemory(int most) : IDisposable
{
    /// <summary>Records up to this length need no share: their request takes about as much.</summary>
    public const int Short = 32 << 10;

    /// <summary>A request holds this node's record, another copy's, and the one that it makes of them.</summary>
    private const int Held = 3;

    /// <summary>
    /// A merged record that was read has several objects for each element, so it takes this many times its length.
    /// </summary>
    private const int MergedWeight = 8;

    /// <summary>
    /// What a write takes for one element or member, when concurrent writes have left the row with several branches.
    /// </summary>
    private const int PerItem = 2 << 10;

    /// <summary>The limiter counts in KiB, so that the sum of all that waits fits its numbers.</summary>
    private const int Unit = 1 << 10;

    private readonly ConcurrencyLimiter _limiter = new(
        new ConcurrencyLimiterOptions { PermitLimit = most / Unit, QueueLimit = int.MaxValue });

    /// <summary>An eighth of the heap.</summary>
    public static int OfNode { get; } = (int)Math.Min(GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 8, 512 << 20);

    /// <summary>
    /// The most elements and members to which a write may bring a merged row: one request must fit the memory.
    /// </summary>
    public int MostItems => most / PerItem;

    /// <summary>Whether a request waits for its share.</summary>
    public bool IsAwaited => _limiter.GetStatistics()?.CurrentQueuedCount > 0;

    /// <summary>Takes the share for records of some length, which the caller gives back by disposing it.</summary>
    /// <returns>Null for short records; a share that is not acquired when the wait was ended.</returns>
    public ValueTask<RateLimitLease?> TakeAsync(long length, ConflictRule rule, CancellationToken cancellation) =>
        length <= Short ? default : WaitAsync(UnitsOf(length, rule), cancellation);

    /// <summary>Takes what a share lacks for longer records, if that is free and nobody waits.</summary>
    /// <returns>Null when it lacks nothing.</returns>
    public RateLimitLease? TryTakeMore(long held, long length, ConflictRule rule) =>
        UnitsOf(length, rule) - UnitsOf(held, rule) is > 0 and var more ? _limiter.AttemptAcquire(more) : null;

    /// <inheritdoc/>
    public void Dispose() => _limiter.Dispose();

    private int UnitsOf(long length, ConflictRule rule) => length <= Short
        ? 0
        : (int)(Math.Min(Held * length * (rule == ConflictRule.Merge ? MergedWeight : 1), most) / Unit);

    private async ValueTask<RateLimitLease?> WaitAsync(int units, CancellationToken cancellation)
    {
        try
        {
            // A request without any time to wait still gets what is free.
            return cancellation.IsCancellationRequested
                ? _limiter.AttemptAcquire(units)
                : await _limiter.AcquireAsync(units, cancellation).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            return new NoShare();
        }
    }

    private sealed class NoShare : RateLimitLease
    {
        public override bool IsAcquired => false;

        public override IEnumerable<string> MetadataNames => [];

        public override bool TryGetMetadata(string metadataName, out object? metadata)
        {
            metadata = null;
            return false;
        }
    }
}
