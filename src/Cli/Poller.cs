namespace RaftCluster.Cli;

/// <summary>Paces a loop that waits for a condition, and keeps its deadline. The time runs from its creation.</summary>
internal sealed class Poller(CommandContext context, TimeSpan interval, TimeSpan timeout)
{
    private long _startedAt = context.Terminal.Time.GetTimestamp();

    internal TimeSpan Elapsed => context.Terminal.Time.GetElapsedTime(_startedAt);

    internal bool HasExpired => Elapsed >= timeout;

    /// <summary>Starts the time again, for a loop that gives up only when it sees no progress.</summary>
    internal void Restart() => _startedAt = context.Terminal.Time.GetTimestamp();

    /// <summary>Waits until the next poll is due. Returns false at once if the timeout has expired.</summary>
    internal async Task<bool> NextAsync()
    {
        if (HasExpired)
        {
            return false;
        }

        await context.DelayAsync(interval);
        return true;
    }
}
