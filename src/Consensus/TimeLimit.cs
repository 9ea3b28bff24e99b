namespace RaftCluster.Node.Consensus;

/// <summary>
/// A token source that is cancelled after a timeout, or with another token. Unlike a linked source, it measures the
/// timeout with a <see cref="TimeProvider"/>.
/// </summary>
internal sealed class TimeLimit : CancellationTokenSource
{
    private readonly CancellationTokenRegistration _link;

    /// <param name="limit">The timeout. <see cref="CancellationTokenSource.CancelAfter(TimeSpan)"/> resets it.</param>
    /// <param name="other">Cancels it earlier.</param>
    public TimeLimit(TimeSpan limit, TimeProvider time, CancellationToken other)
        : base(limit, time) =>
        _link = other.UnsafeRegister(static source => ((CancellationTokenSource)source!).Cancel(), this);

    protected override void Dispose(bool disposing)
    {
        if (disposing)
        {
            _link.Dispose();
        }

        base.Dispose(disposing);
    }
}
