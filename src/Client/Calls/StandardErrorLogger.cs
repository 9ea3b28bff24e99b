using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;

namespace RaftCluster.Client;

/// <summary>Prints each distinct message once, so that an application without a logger learns of a loss.</summary>
internal sealed class StandardErrorLogger : ILogger
{
    private readonly ConcurrentDictionary<string, bool> _printed = new(StringComparer.Ordinal);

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
        var message = formatter(state, exception);
        if (!_printed.TryAdd(message, true))
        {
            return;
        }

        try
        {
            Console.Error.WriteLine($"RaftCluster: warning {eventId.Name}: {message}");
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or ObjectDisposedException)
        {
            // A full or closed stream must not fail the write that the warning is about.
        }
    }
}
