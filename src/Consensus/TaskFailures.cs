using Microsoft.Extensions.Logging.Abstractions;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Consensus;

/// <summary>The last unexpected exception of a route or a background task, and how many it has had.</summary>
internal sealed record InternalError(string Source, string Reason, DateTimeOffset At, long Count);

/// <summary>
/// Logs and counts the unexpected exceptions of requests and <see cref="BackgroundTasks"/>, and ends the node where it
/// must.
/// </summary>
/// <param name="stop">Ends the process with an exit code and a message.</param>
/// <param name="time">Measures the pauses before restarts.</param>
internal sealed partial class TaskFailures(ILogger logger, Action<int, string> stop, TimeProvider time)
{
    private const int MaxRecent = 32;

    // A flow is an async call chain with all the work that it starts. Its instance overrides that of the process.
    private static readonly AsyncLocal<TaskFailures?> _ofFlow = new();
    private static volatile TaskFailures _ofProcess = new(NullLogger.Instance, WriteLine, TimeProvider.System);
    private readonly Lock _gate = new();
    private readonly List<InternalError> _recent = [];
    private long _ofRequests;
    private long _ofTasks;

    /// <summary>The instance that receives the failures of the calling code.</summary>
    public static TaskFailures Current => _ofFlow.Value ?? _ofProcess;

    public long Count => OfRequests + OfTasks;

    public long OfRequests => Interlocked.Read(ref _ofRequests);

    public long OfTasks => Interlocked.Read(ref _ofTasks);

    /// <summary>Measures the pauses before restarts.</summary>
    public TimeProvider Time => time;

    /// <summary>
    /// A hook for tests, null otherwise. It is called with a task's name each time that the task runs, and a test
    /// throws from it to make the task fail.
    /// </summary>
    public Action<string>? Starting { get; init; }

    /// <inheritdoc cref="IConsensus.TryContain"/>
    public Func<StorageException, bool> TryContain { get; set; } = static _ => false;

    /// <summary>Makes this the process-wide instance. Until then, a failure ends no process.</summary>
    public void UseForProcess() => _ofProcess = this;

    /// <summary>
    /// Makes this the instance for all work that the caller starts, for a process with several nodes.
    /// </summary>
    public void UseForFlow() => _ofFlow.Value = this;

    /// <summary>
    /// Whether an exception is a failure of its work alone, rather than of the node, or a sign that the work has ended.
    /// </summary>
    public static bool IsContained(Exception failure) =>
        ExitCodeOf(failure) is null && failure is not (OperationCanceledException or ObjectDisposedException);

    /// <summary>
    /// Describes an exception for reports that leave the node. Most messages are left out, because they may quote a key
    /// or a value.
    /// </summary>
    public static string ReasonOf(Exception failure) =>
        failure is ExpectationException or IOException or UnauthorizedAccessException
            ? $"{failure.GetType().Name}: {failure.Message}"
            : failure.GetType().Name;

    /// <summary>The sources that have failed most recently, the newest last.</summary>
    public InternalError[] ReadRecent()
    {
        lock (_gate)
        {
            return [.. _recent];
        }
    }

    /// <summary>Reports an exception that has failed a request.</summary>
    /// <param name="kind">The route or the like. It must have no key in it.</param>
    public void ReportRequest(string kind, Exception failure)
    {
        Interlocked.Increment(ref _ofRequests);
        _ = Handle("request", kind, OnFailure.Log, failure);
    }

    /// <summary>Reports an exception of background work.</summary>
    /// <returns>What happens next: the declared action, unless the failure is fatal, as one of storage is.</returns>
    public OnFailure Report(string name, OnFailure declared, Exception failure)
    {
        // This is no bug of the task, and has a log line and an alert of its own.
        if (declared != OnFailure.EndNode && failure is StorageException corrupt && TryContain(corrupt))
        {
            return declared;
        }

        Interlocked.Increment(ref _ofTasks);
        return Handle("background task", name, declared, failure);
    }

    private static int? ExitCodeOf(Exception failure) =>
        failure switch
        {
            StorageException storage => StorageFaults.ExitCodeOf(storage.Fault),
            IHasExitCode fatal => fatal.ExitCode,
            InvariantException => ExitCode.Internal,
            _ => null,
        };

    private OnFailure Handle(string scope, string name, OnFailure declared, Exception failure)
    {
        var code = ExitCodeOf(failure);
        var outcome = code is null ? declared : OnFailure.EndNode;
        try
        {
            Remember($"{scope} '{name}'", failure);
            LogFailed(logger, scope, name, Describe(outcome), failure);
        }
        catch (Exception unlogged) when (unlogged is OutOfMemoryException or AggregateException)
        {
            // Logging can run out of memory too, and the logger may wrap that in an AggregateException. The lack of
            // memory that failed the task must not also prevent its restart, or the node's end.
        }

        if (outcome == OnFailure.EndNode)
        {
            stop(
                code ?? ExitCode.Internal,
                $"the {scope} '{name}' failed: {failure.GetType().Name}: {failure.Message}"
            );
        }

        return outcome;
    }

    private void Remember(string source, Exception failure)
    {
        lock (_gate)
        {
            var count = _recent.Find(error => error.Source == source)?.Count ?? 0;
            _ = _recent.RemoveAll(error => error.Source == source);
            _recent.Add(new InternalError(source, ReasonOf(failure), time.GetUtcNow(), count + 1));
            _recent.RemoveRange(0, Math.Max(0, _recent.Count - MaxRecent));
        }
    }

    private static string Describe(OnFailure outcome) =>
        outcome switch
        {
            OnFailure.EndNode => "the node exits",
            OnFailure.Restart => "it restarts after a pause",
            _ => "the node continues",
        };

    private static void WriteLine(int code, string message) => Console.Error.WriteLine(message);

    [LoggerMessage(1400, LogLevel.Error, "internal error in the {Scope} '{Task}'; {Outcome}")]
    private static partial void LogFailed(ILogger logger, string scope, string task, string outcome, Exception failure);
}
