using RaftCluster.Node.Consensus;
using RaftCluster.Shared;

namespace RaftCluster.Node;

/// <summary>What follows an unexpected exception in background work, after it is logged and counted.</summary>
internal enum OnFailure
{
    /// <summary>The process ends. This is the rule for consensus and the stores, whose state is then unknown.</summary>
    EndNode,

    /// <summary>The work runs again after a pause.</summary>
    Restart,

    /// <summary>Nothing else happens: the work's owner starts it again, or nothing depends on it.</summary>
    Log,
}

/// <summary>
/// Starts all work that no request awaits, so that no failure goes unnoticed. Like <see cref="FailStop"/>, it is
/// process-wide. Exceptions are reported to <see cref="TaskFailures"/>.
/// </summary>
internal static class BackgroundTasks
{
    private static readonly TimeSpan _firstPause = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan _maximumPause = TimeSpan.FromSeconds(30);

    /// <summary>Runs some work until it returns or is stopped. The work begins on the caller's thread.</summary>
    /// <param name="onFailure">What follows an exception.</param>
    /// <param name="stop">Ends the work, and any pause before a restart.</param>
    /// <returns>A task that the owner awaits before it disposes of what the work uses.</returns>
    public static async Task RunAsync(
        string name,
        OnFailure onFailure,
        Func<CancellationToken, Task> work,
        CancellationToken stop
    )
    {
        var failures = TaskFailures.Current;
        var pause = _firstPause;
        do
        {
            var startedAt = failures.Time.GetTimestamp();
            try
            {
                // Starting is a hook with which tests inject failures. It is null in a real node.
                failures.Starting?.Invoke(name);
                await work(stop);
                return;
            }
            catch (Exception ended) when (stop.IsCancellationRequested && IsShutdown(ended))
            {
                return;
            }
            catch (Exception failure)
            {
                if (failures.Report(name, onFailure, failure) != OnFailure.Restart)
                {
                    return;
                }
            }

            // Work that ran for a long time before it failed is not in a crash loop, so the backoff starts again.
            if (failures.Time.GetElapsedTime(startedAt) > _maximumPause)
            {
                pause = _firstPause;
            }

            await Task.Delay(pause, failures.Time, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            pause = Backoff.Next(pause, _maximumPause);
        } while (!stop.IsCancellationRequested);
    }

    /// <summary>Starts a loop that restarts after a failure, and whose end nobody awaits.</summary>
    public static void Start(string name, Func<CancellationToken, Task> work, CancellationToken stop) =>
        _ = RunAsync(name, OnFailure.Restart, work, stop);

    /// <summary>Runs a job whose failure does not stop the node. The job starts on the caller's thread.</summary>
    /// <param name="job">The job. Its owner may cancel it, or dispose of what it uses, at any time.</param>
    /// <param name="failed">
    /// Undoes what the owner has set up for the job, so that nobody waits for it and the next one can start. It is
    /// called after any exception, also one that came before the job's first line.
    /// </param>
    public static async Task RunJobAsync(string name, Func<Task> job, Action? failed = null)
    {
        try
        {
            TaskFailures.Current.Starting?.Invoke(name);
            await job();
        }
        catch (Exception failure)
        {
            if (!IsShutdown(failure))
            {
                Report(name, OnFailure.Log, failure);
            }

            failed?.Invoke();
        }
    }

    /// <summary>Like <see cref="RunJobAsync"/>, but on the thread pool.</summary>
    public static Task QueueJobAsync(string name, Func<Task> job) => Task.Run(() => RunJobAsync(name, job));

    /// <summary>Like <see cref="RunJobAsync"/>, for a job that is not awaited.</summary>
    public static void StartJob(string name, Func<Task> job, Action? failed = null) =>
        _ = RunJobAsync(name, job, failed);

    /// <summary>Reports the failure of work that runs already, and that its owner awaits only when it stops.</summary>
    /// <param name="onFailure">What follows an exception; a task can't be restarted.</param>
    /// <param name="task">The work. Its owner may cancel it, or dispose of what it uses, at any time.</param>
    public static async Task WatchAsync(string name, OnFailure onFailure, Task task)
    {
        try
        {
            await (TaskFailures.Current.Starting is { } starting ? InjectAsync(starting, name, task) : task);
        }
        catch (Exception ended) when (IsShutdown(ended))
        {
            // The owner has shut down.
        }
        catch (Exception failure)
        {
            Report(name, onFailure, failure);
        }
    }

    /// <summary>Like <see cref="WatchAsync"/>, for work that is not awaited.</summary>
    public static void Forget(string name, OnFailure onFailure, Task task)
    {
        // Work that has succeeded already needs no watching, unless a test wants to inject a failure.
        if (!task.IsCompletedSuccessfully || TaskFailures.Current.Starting is not null)
        {
            _ = WatchAsync(name, onFailure, task);
        }
    }

    /// <summary>The same for frequent work, whose state is pooled.</summary>
    public static void Forget(string name, OnFailure onFailure, ValueTask work)
    {
        if (TaskFailures.Current.Starting is null)
        {
            _ = WatchPooledAsync(name, onFailure, work);
        }
        else
        {
            Forget(name, onFailure, work.AsTask());
        }
    }

    /// <summary>Reports an exception that background work has caught by itself.</summary>
    public static void Report(string name, OnFailure onFailure, Exception failure) =>
        TaskFailures.Current.Report(name, onFailure, failure);

    private static async Task WatchPooledAsync(string name, OnFailure onFailure, ValueTask work)
    {
        try
        {
            await work;
        }
        catch (Exception failure)
        {
            Forget(name, onFailure, Task.FromException(failure));
        }
    }

    /// <summary>Injects a test's exception at the end of the work, because the work has already started.</summary>
    private static async Task InjectAsync(Action<string> starting, string name, Task task)
    {
        try
        {
            await task;
        }
        finally
        {
            starting(name);
        }
    }

    private static bool IsShutdown(Exception thrown) => thrown is OperationCanceledException or ObjectDisposedException;
}
