namespace RaftCluster.Cli;

internal static class TaskWaiting
{
    /// <summary>Waits for a task up to a limit. It does not throw the task's exception.</summary>
    internal static async Task<bool> CompletesWithinAsync(this Task task, TimeSpan limit)
    {
        await task.WaitAsync(limit).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return task.IsCompleted;
    }
}
