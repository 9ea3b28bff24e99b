namespace RaftCluster.Node.Consensus;

/// <summary>
/// Cancelled after some time, or with another token. A linked source would measure that time by the real clock.
/// </summary>
internal sealed class TimeLimit : CancellationTokenSource
{
    private readonly CancellationTokenRegistration _link;

    /// <param name="limit">The time. <see cref="CancellationTokenSource.CancelAfter(TimeSpan)"/> sets it anew.</param>
    /// <param name="time">Measures it.</param>
    /// <param name="other">Cancels it earlier.</param>
    public TimeLimit(TimeSpan limit, TimeProvider time, CancellationToken other)
        : base(limit, time) =>
        _link = other.UnsafeRegister(static source => ((CancellationTokenSource)source!).Cancel(), this);

    /// <inheritdoc/>
    protected override void Dispose(bool disposing)
    {
        if (disposing)
        {
            _link.Dispose();
        }

        base.Dispose(disposing);
    }
}
