namespace RaftCluster.Client;

/// <summary>
/// Runs client calls synchronously, for code that can't await. The calls run on the caller's thread over blocking
/// sockets, so they complete even when the thread pool is exhausted.
/// </summary>
/// <remarks>
/// Calls that are started together run one after the other. The pool is still needed for feeds and backups, and with
/// <see cref="RaftClusterOptions.Handler"/>, <see cref="RaftClusterOptions.Http2"/> or a proxy.
/// </remarks>
public static class BlockingCalls
{
    [field: ThreadStatic]
    internal static bool IsEnabled { get; set; }

    /// <summary>Runs client calls and blocks until they complete.</summary>
    /// <param name="calls">A function that starts the calls.</param>
    public static void Run(Func<Task> calls) => Start(calls).GetAwaiter().GetResult();

    /// <summary>Runs client calls, blocks until they complete, and returns their result.</summary>
    /// <param name="calls">A function that starts the calls.</param>
    public static T Run<T>(Func<Task<T>> calls) => Start(calls).GetAwaiter().GetResult();

    /// <summary>Waits between two attempts, by blocking the thread if <see cref="IsEnabled"/> is set.</summary>
    internal static Task DelayAsync(TimeSpan pause, TimeProvider time, CancellationToken cancellation)
    {
        // A blocking wait follows the system's clock, so any other clock, such as a test's, needs a real Task.Delay.
        if (!IsEnabled || time != TimeProvider.System)
        {
            return Task.Delay(pause, time, cancellation);
        }

        return cancellation.WaitHandle.WaitOne(pause) ? Task.FromCanceled(cancellation) : Task.CompletedTask;
    }

    /// <summary>
    /// Starts the calls without a synchronization context or custom scheduler, so that a call that does continue
    /// asynchronously never needs the blocked thread.
    /// </summary>
    private static TTask Start<TTask>(Func<TTask> calls)
    {
        ArgumentNullException.ThrowIfNull(calls);
        // Under a custom scheduler, start the calls on the thread pool instead. They then use asynchronous I/O.
        if (TaskScheduler.Current != TaskScheduler.Default)
        {
            return Task
                .Factory.StartNew(calls, CancellationToken.None, TaskCreationOptions.None, TaskScheduler.Default)
                .GetAwaiter()
                .GetResult();
        }

        var context = SynchronizationContext.Current;
        var wasOn = IsEnabled;
        SynchronizationContext.SetSynchronizationContext(null);
        IsEnabled = true;
        try
        {
            return calls();
        }
        finally
        {
            IsEnabled = wasOn;
            SynchronizationContext.SetSynchronizationContext(context);
        }
    }
}
