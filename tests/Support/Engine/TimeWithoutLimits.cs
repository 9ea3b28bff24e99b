namespace RaftCluster.Tests;

/// <summary>
/// The machine's clock, on which no time limit runs out, however long the machine stands still. Pauses and periodic
/// timers run as usual.
/// </summary>
internal sealed class TimeWithoutLimits : TimeProvider
{
    /// <summary>Lets the limits that begin from now on run out, for a test that waits for one.</summary>
    public bool HasLimits { get; set; }

    // A CancellationTokenSource passes itself as the state of its timer.
    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
        base.CreateTimer(state is CancellationTokenSource && !HasLimits ? Ignore : callback, state, dueTime, period);

    private static void Ignore(object? state) { }
}
