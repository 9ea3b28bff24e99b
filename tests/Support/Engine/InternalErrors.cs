using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using RaftCluster.Node.Consensus;

namespace RaftCluster.Tests;

/// <summary>
/// Fails the run if any node has survived a bug, which a test that retries would not notice. A test that provokes one
/// creates a <c>TestTasks</c> before its node.
/// </summary>
public sealed class InternalErrors : IDisposable
{
    private static readonly ConcurrentQueue<string> _seen = new();

    public InternalErrors() =>
        new TaskFailures(
            new Recorder(),
            static (_, why) => Console.Error.WriteLine(why),
            TimeProvider.System
        ).UseForProcess();

    internal static void Add(string error) => _seen.Enqueue(error);

    public void Dispose() => Assert.True(_seen.IsEmpty, string.Join("\n\n", _seen.Distinct().Take(10)));

    private sealed class Recorder : ILogger
    {
        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => true;

        public void Log<TState>(
            LogLevel logLevel,
            EventId eventId,
            TState state,
            Exception? exception,
            Func<TState, Exception?, string> formatter
        )
        {
            // Tests take disks and memory away, and dispose of nodes whose work still runs.
            var isBug =
                exception is not (null or OutOfMemoryException or IOException) && TaskFailures.IsContained(exception);
            if (isBug || exception is RaftCluster.StateMachine.InvariantException)
            {
                Add($"{TestContext.Current.Test?.TestDisplayName}: {formatter(state, exception)}: {exception}");
            }
        }
    }
}
