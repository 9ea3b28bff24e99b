namespace RaftCluster.Node.Consensus;

/// <summary>
/// A token bucket whose balance is one timestamp: when it will be full again (the generic cell rate algorithm).
/// Unlike the framework's limiter it needs no timer, and its balance may become negative. So a cost may exceed the
/// capacity, or be charged after the work. Thread-safe.
/// </summary>
/// <remarks>
/// For example, with 10 tokens per second and a capacity of 20, a bucket that is full in 0.5 s has 15 tokens, and one
/// that is full in 3 s has -10.
/// </remarks>
/// <param name="rate">How many tokens are added in each period.</param>
/// <param name="capacity">The maximum balance, which is also the initial one.</param>
public sealed class TokenBucket(long rate, TimeSpan period, long capacity, TimeProvider time)
{
    private readonly Lock _gate = new();
    private readonly long _createdAt = time.GetTimestamp();

    // Measured from _createdAt.
    private TimeSpan _fullAt;

    public static TokenBucket PerSecond(long rate, long capacity, TimeProvider time) =>
        new(rate, TimeSpan.FromSeconds(1), capacity, time);

    /// <summary>Whether the balance is above zero.</summary>
    public bool HasBalance => TimeUntilFull() < TimeToRefill(capacity);

    public bool IsFull => TimeUntilFull() <= TimeSpan.Zero;

    /// <summary>Takes tokens if the balance covers them, and otherwise takes none.</summary>
    public bool TryTake(long tokens)
    {
        lock (_gate)
        {
            var now = time.GetElapsedTime(_createdAt);
            var fullAt = Max(_fullAt, now) + TimeToRefill(tokens);
            if (fullAt - now > TimeToRefill(capacity))
            {
                return false;
            }

            _fullAt = fullAt;
            return true;
        }
    }

    /// <summary>Takes tokens even if the balance becomes negative.</summary>
    /// <returns>How long the balance stays negative; zero if it is not.</returns>
    public TimeSpan Charge(long tokens)
    {
        lock (_gate)
        {
            var now = time.GetElapsedTime(_createdAt);
            _fullAt = Max(_fullAt, now) + TimeToRefill(tokens);
            return Max(_fullAt - now - TimeToRefill(capacity), TimeSpan.Zero);
        }
    }

    /// <summary>Before work: charges its cost, and waits until that is paid. Callers continue in their order.</summary>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public Task TakeAsync(long tokens, CancellationToken cancellation) =>
        Task.Delay(Charge(tokens), time, cancellation);

    /// <summary>
    /// After work: charges its cost, and waits only until earlier charges are paid. So a job's last step does not
    /// wait for its own cost. Work that cost nothing never waits.
    /// </summary>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public Task PaceAsync(long tokens, CancellationToken cancellation)
    {
        var delay = tokens == 0 ? TimeSpan.Zero : Charge(tokens) - TimeToRefill(tokens);
        return Task.Delay(Max(delay, TimeSpan.Zero), time, cancellation);
    }

    private static TimeSpan Max(TimeSpan left, TimeSpan right) => left > right ? left : right;

    private TimeSpan TimeUntilFull()
    {
        lock (_gate)
        {
            return _fullAt - time.GetElapsedTime(_createdAt);
        }
    }

    private TimeSpan TimeToRefill(long tokens) => period * ((double)tokens / rate);
}
