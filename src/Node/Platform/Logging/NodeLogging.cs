using Microsoft.Extensions.Logging.Abstractions;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Platform.Logging;

/// <summary>
/// Sets up the node's log. It goes to standard error, so that standard output stays free for the output of commands.
/// </summary>
internal static class NodeLogging
{
    /// <summary>
    /// Creates the logger factory by hand, because a dependency injection container would take a tenth of the node's
    /// startup time.
    /// </summary>
    /// <param name="additional">An additional provider for the same messages; null for none.</param>
    public static ILoggerFactory Create(
        NodeOptions options,
        TimeProvider time,
        LevelSwitch levels,
        ILoggerProvider? additional = null
    )
    {
        var output = new Output(options.LogFormat, time, "RaftCluster.Node");
        StandardError.Start(output.DescribeGap);
        var factory = new LoggerFactory(additional is null ? [] : [additional], levels);
        // A provider that is added this way is disposed with the factory, which flushes the last lines. The additional
        // one belongs to the caller.
        factory.AddProvider(output);
        return factory;
    }

    private sealed class Output(LogFormat format, TimeProvider time, string category) : ILoggerProvider, ILogger
    {
        public ILogger CreateLogger(string categoryName) => new Output(format, time, categoryName);

        public void Dispose() => StandardError.Flush();

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => logLevel != LogLevel.None;

        public void Log<TState>(
            LogLevel logLevel,
            EventId eventId,
            TState state,
            Exception? exception,
            Func<TState, Exception?, string> formatter
        ) =>
            StandardError.Write(Format(new LogEntry<TState>(logLevel, category, eventId, state, exception, formatter)));

        public string DescribeGap(long lines) =>
            Format(
                new LogEntry<long>(
                    LogLevel.Warning,
                    category,
                    eventId: 0,
                    lines,
                    exception: null,
                    static (count, _) =>
                        $"{count} lines are missing here, because standard error was blocked or not writable"
                )
            );

        private string Format<TState>(in LogEntry<TState> entry) =>
            format == LogFormat.Json
                ? JsonLineFormatter.Format(time, entry)
                : LineFormatter.Format(
                    time,
                    entry.LogLevel,
                    category,
                    entry.Formatter(entry.State, entry.Exception),
                    entry.Exception
                );
    }
}
