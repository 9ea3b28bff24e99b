using System.Runtime.InteropServices;

namespace RaftCluster.Node.Platform.Logging;

/// <summary>
/// Holds the minimum log level. SIGUSR1 switches a running node to debug, and the next one switches it back. That
/// avoids a restart, after which the problem may be gone.
/// </summary>
internal sealed partial class LevelSwitch(LogLevel configured)
    : Microsoft.Extensions.Options.IOptionsMonitor<LoggerFilterOptions>
{
    /// <summary>SIGUSR1, by its number on Linux.</summary>
    private const PosixSignal Signal = (PosixSignal)10;

    private Action<LoggerFilterOptions, string?>? _changed;
    private bool _isDetailed;

    /// <summary>The filter for the current level. The logger factory gets it again at each switch.</summary>
    public LoggerFilterOptions CurrentValue
    {
        get
        {
            var level = Level;
            var filter = new LoggerFilterOptions { MinLevel = level };
            // Kestrel logs each request and connection. So the framework's messages below Warning pass only while
            // debugging.
            filter.Rules.Add(
                new LoggerFilterRule(
                    providerName: null,
                    categoryName: "Microsoft",
                    logLevel: null,
                    (_, _, messageLevel) => messageLevel >= LogLevel.Warning || level <= LogLevel.Debug
                )
            );
            return filter;
        }
    }

    private LogLevel Level => _isDetailed ? LogLevel.Debug : configured;

    /// <summary>Registers the signal handler.</summary>
    /// <returns>The registration; null if the system has no such signal.</returns>
    public IDisposable? Listen(ILogger log) =>
        !OperatingSystem.IsLinux()
            ? null
            : PosixSignalRegistration.Create(
                Signal,
                context =>
                {
                    // By default, the signal would end the process.
                    context.Cancel = true;
                    _isDetailed = !_isDetailed;
                    _changed?.Invoke(CurrentValue, null);
                    LogSwitched(log, Level);
                }
            );

    public LoggerFilterOptions Get(string? name) => CurrentValue;

    public IDisposable? OnChange(Action<LoggerFilterOptions, string?> listener)
    {
        _changed += listener;
        // The listener is the logger factory, which lives as long as this object and so never unsubscribes.
        return null;
    }

    [LoggerMessage(14, LogLevel.Warning, "the log level is now {Level}, until the next SIGUSR1")]
    private static partial void LogSwitched(ILogger log, LogLevel level);
}
