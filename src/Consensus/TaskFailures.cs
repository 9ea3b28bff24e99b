using Microsoft.Extensions.Logging.Abstractions;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Consensus;

/// <summary>Logs and counts the exceptions of <see cref="BackgroundTasks"/>, and ends the node where it must.</summary>
/// <param name="logger">The node's log.</param>
/// <param name="stop">Ends the process with an exit code and a message.</param>
/// <param name="time">Measures the pauses before restarts.</param>
internal sealed partial class TaskFailures(ILogger logger, Action<int, string> stop, TimeProvider time)
{
    // A flow is an async call chain with all the work that it starts. Its instance overrides that of the process.
    private static readonly AsyncLocal<TaskFailures?> _ofFlow = new();
    private static volatile TaskFailures _ofProcess = new(NullLogger.Instance, WriteLine, TimeProvider.System);
    private long _count;

    /// <summary>The instance that receives the failures of the calling code.</summary>
    public static TaskFailures Current => _ofFlow.Value ?? _ofProcess;

    /// <summary>How many exceptions were reported.</summary>
    public long Count => Interlocked.Read(ref _count);

    /// <summary>Measures the pauses before restarts.</summary>
    public TimeProvider Time => time;

    /// <summary>
    /// A hook for tests, null otherwise. It is called with a task's name each time that the task runs, and a test
    /// throws from it to make the task fail.
    /// </summary>
    public Action<string>? Starting { get; init; }

    /// <summary>Makes this the process-wide instance. Until then, a failure ends no process.</summary>
    public void UseForProcess() => _ofProcess = this;

    /// <summary>
    /// Makes this the instance for all work that the caller starts, for a process with several nodes.
    /// </summary>
    public void UseForFlow() => _ofFlow.Value = this;

    /// <summary>Reports one exception.</summary>
    /// <returns>What happens next: the declared action, unless the failure is fatal, as one of storage is.</returns>
    public OnFailure Report(string name, OnFailure declared, Exception failure)
    {
        Interlocked.Increment(ref _count);
        var (outcome, code) = failure switch
        {
            StorageException storage => (OnFailure.EndNode, StorageFaults.ExitCodeOf(storage.Fault)),
            IHasExitCode fatal => (OnFailure.EndNode, fatal.ExitCode),
            _ => (declared, ExitCode.Internal),
        };
        try
        {
            LogFailed(logger, name, Describe(outcome), failure);
        }
        catch (Exception unlogged) when (unlogged is OutOfMemoryException or AggregateException)
        {
            // Logging can run out of memory too, and the logger may wrap that in an AggregateException. The lack of
            // memory that failed the task must not also prevent its restart, or the node's end.
        }

        if (outcome == OnFailure.EndNode)
        {
            stop(code, $"the background task '{name}' failed: {failure.GetType().Name}: {failure.Message}");
        }

        return outcome;
    }

    private static string Describe(OnFailure outcome) =>
        outcome switch
        {
            OnFailure.EndNode => "the node ends",
            OnFailure.Restart => "it restarts after a pause",
            _ => "the node continues",
        };

    private static void WriteLine(int code, string message) => Console.Error.WriteLine(message);

    [LoggerMessage(1400, LogLevel.Error, "the background task '{Task}' failed, and {Outcome}")]
    private static partial void LogFailed(ILogger logger, string task, string outcome, Exception failure);
}
