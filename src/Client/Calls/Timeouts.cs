namespace RaftCluster.Client;

internal static class Timeouts
{
    /// <summary>Represents no timeout. It is about half of a timer's maximum, so sums don't overflow.</summary>
    internal static readonly TimeSpan Endless = TimeSpan.FromDays(24);

    /// <summary>
    /// Caps a timeout, which may be <see cref="Timeout.InfiniteTimeSpan"/> or <see cref="TimeSpan.MaxValue"/>, at
    /// <see cref="Endless"/>.
    /// </summary>
    internal static TimeSpan Of(TimeSpan timeout) =>
        timeout == Timeout.InfiniteTimeSpan || timeout > Endless ? Endless : timeout;
}
