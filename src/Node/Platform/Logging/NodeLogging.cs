using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.Logging.Console;
using Microsoft.Extensions.Options;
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
    /// <param name="levels">The minimum log level.</param>
    /// <param name="additional">An additional provider for the same messages; null for none.</param>
    public static ILoggerFactory Create(
        NodeOptions options,
        TimeProvider time,
        LevelSwitch levels,
        ILoggerProvider? additional = null
    )
    {
        ConsoleFormatter formatter =
            options.LogFormat == LogFormat.Json ? new JsonLineFormatter(time) : new LineFormatter(time);
        var console = new ConsoleLoggerProvider(
            new Unchanging<ConsoleLoggerOptions>(
                new ConsoleLoggerOptions
                {
                    // Trace is the lowest level, so this sends all messages to standard error.
                    LogToStandardErrorThreshold = LogLevel.Trace,
                    FormatterName = formatter.Name,
                }
            ),
            [formatter]
        );
        FailStop.FlushBeforeExit(console);
        var factory = new LoggerFactory(additional is null ? [] : [additional], levels);
        // A provider that is added this way is disposed with the factory, which flushes the last lines. The additional
        // one belongs to the caller.
        factory.AddProvider(console);
        return factory;
    }

    /// <summary>Options that are read once.</summary>
    private sealed class Unchanging<
        [DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicParameterlessConstructor)] T
    >(T value) : IOptionsMonitor<T>
    {
        public T CurrentValue => value;

        public T Get(string? name) => value;

        public IDisposable? OnChange(Action<T, string?> listener) => null;
    }
}
