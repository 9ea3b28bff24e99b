namespace RaftCluster.Client;

/// <summary>
/// Makes calls from code that can't await. They run on the caller's thread, over blocking sockets, so they end even
/// while every thread of the pool is blocked.
/// </summary>
/// <remarks>
/// Calls that are started together run one after the other. The pool is still needed for feeds and backups, and with
/// <see cref="RaftClusterOptions.Handler"/>, <see cref="RaftClusterOptions.Http2"/> or a proxy.
/// </remarks>
public static class BlockingCalls
{
    /// <summary>Whether the calls of this thread block.</summary>
    [field: ThreadStatic]
    internal static bool IsOn { get; set; }

    /// <summary>Makes calls, and returns when they are done.</summary>
    /// <param name="calls">Starts them.</param>
    public static void Run(Func<Task> calls) => Start(calls).GetAwaiter().GetResult();

    /// <summary>Makes calls, and returns their result.</summary>
    /// <param name="calls">Starts them.</param>
    public static T Run<T>(Func<Task<T>> calls) => Start(calls).GetAwaiter().GetResult();

    /// <summary>A pause between two attempts.</summary>
    internal static Task DelayAsync(TimeSpan pause, TimeProvider time, CancellationToken cancellation)
    {
        if (!IsOn || time != TimeProvider.System)
        {
            return Task.Delay(pause, time, cancellation);
        }

        return cancellation.WaitHandle.WaitOne(pause) ? Task.FromCanceled(cancellation) : Task.CompletedTask;
    }

    /// <summary>A call that goes on elsewhere after all must not need the thread that waits for it.</summary>
    private static TTask Start<TTask>(Func<TTask> calls)
    {
        ArgumentNullException.ThrowIfNull(calls);
        if (TaskScheduler.Current != TaskScheduler.Default)
        {
            return Task.Factory.StartNew(calls, CancellationToken.None, TaskCreationOptions.None, TaskScheduler.Default)
                .GetAwaiter().GetResult();
        }

        var context = SynchronizationContext.Current;
        var wasOn = IsOn;
        SynchronizationContext.SetSynchronizationContext(null);
        IsOn = true;
        try
        {
            return calls();
        }
        finally
        {
            IsOn = wasOn;
            SynchronizationContext.SetSynchronizationContext(context);
        }
    }
}
