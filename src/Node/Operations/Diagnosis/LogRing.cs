using RaftCluster.Node.Consensus;
using RaftCluster.Node.Platform.Logging;

namespace RaftCluster.Node.Operations.Diagnosis;

/// <summary>
/// Keeps the node's newest log lines in memory, so that they can be read through the API. Their number and length are
/// bounded.
/// </summary>
internal sealed class LogRing(TimeProvider time) : ILoggerProvider
{
    public const int Capacity = 2000;

    /// <summary>
    /// Lines are truncated to this length: enough for a stack trace, but not for a large value that ended up in a
    /// message.
    /// </summary>
    private const int MaxLineLength = 2000;

    private readonly Lock _gate = new();
    private readonly Queue<string> _lines = new();

    /// <summary>The newest lines, the oldest of them first.</summary>
    public IReadOnlyList<string> Read(int max)
    {
        lock (_gate)
        {
            return [.. _lines.Skip(Math.Max(0, _lines.Count - max))];
        }
    }

    public ILogger CreateLogger(string categoryName) => new Writer(this, categoryName);

    public void Dispose() { }

    private void Add(string line)
    {
        lock (_gate)
        {
            _lines.Enqueue(line.Length > MaxLineLength ? line[..MaxLineLength] + "…" : line);
            if (_lines.Count > Capacity)
            {
                _lines.Dequeue();
            }
        }
    }

    private sealed class Writer(LogRing ring, string category) : ILogger
    {
        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => logLevel != LogLevel.None;

        public void Log<TState>(
            LogLevel logLevel,
            EventId eventId,
            TState state,
            Exception? exception,
            Func<TState, Exception?, string> formatter
        )
        {
            // These lines go into support bundles. Only the node's own output has every exception's message.
            var message = formatter(state, exception);
            for (var cause = exception; cause is not null; cause = cause.InnerException)
            {
                message += $"\n{TaskFailures.ReasonOf(cause)}\n{cause.StackTrace}";
            }

            ring.Add(LineFormatter.Format(ring.Time, logLevel, category, message, exception: null));
        }
    }

    private TimeProvider Time => time;
}
