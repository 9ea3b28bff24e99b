using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;

namespace RaftCluster.Tests;

/// <summary>Keeps the warnings that are logged.</summary>
internal sealed class LogLines : ILogger
{
    private readonly ConcurrentQueue<string> _lines = new();
    private readonly ChangeSignal _logged = new();

    public List<string> Lines => [.. _lines];

    /// <summary>A lower level makes it keep those lines too.</summary>
    public LogLevel Lowest { get; init; } = LogLevel.Warning;

    public void Clear() => _lines.Clear();

    /// <summary>Waits until there is a warning with these words; without words, until there is any.</summary>
    public Task WhenLoggedAsync(string words = "") =>
        ChangeSignal.WhenAsync(
            $"a warning with '{words}'",
            [_logged],
            () => Task.FromResult(_lines.Any(line => line.Contains(words, StringComparison.Ordinal)))
        );

    /// <summary>
    /// Gives the warnings of every category to this logger. It takes no other level, so that a node makes no trace ids
    /// for its log, and equal requests get equal responses.
    /// </summary>
    public ILoggerFactory Factory => new OneLogger(this);

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public bool IsEnabled(LogLevel logLevel) => logLevel >= Lowest;

    public void Log<TState>(
        LogLevel logLevel,
        EventId eventId,
        TState state,
        Exception? exception,
        Func<TState, Exception?, string> formatter
    )
    {
        if (IsEnabled(logLevel))
        {
            _lines.Enqueue(formatter(state, exception));
            _logged.Raise();
        }
    }

    private sealed class OneLogger(ILogger logger) : ILoggerFactory, ILogger
    {
        public ILogger CreateLogger(string categoryName) => this;

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => logLevel <= LogLevel.Warning && logger.IsEnabled(logLevel);

        public void Log<TState>(
            LogLevel logLevel,
            EventId eventId,
            TState state,
            Exception? exception,
            Func<TState, Exception?, string> formatter
        ) => logger.Log(logLevel, eventId, state, exception, formatter);

        public void AddProvider(ILoggerProvider provider) => throw new NotSupportedException();

        public void Dispose() { }
    }
}
