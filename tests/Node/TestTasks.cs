using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using RaftCluster.Node.Consensus;

namespace RaftCluster.Tests.Node;

/// <summary>Gets the failures of the background work that a test starts after it, and injects some.</summary>
internal sealed class TestTasks : ILogger, IDisposable
{
    private readonly TaskFailures _before = TaskFailures.Current;
    private readonly ConcurrentDictionary<string, bool> _injected = new();

    public TestTasks()
    {
        Owner = new TaskFailures(this, (code, why) => Stops.Enqueue((code, why)), TimeProvider.System)
        {
            Starting = Start,
        };
        Owner.UseForFlow();
    }

    public TaskFailures Owner { get; }

    /// <summary>The lines that were logged.</summary>
    public ConcurrentQueue<string> Failures { get; } = new();

    /// <summary>Each time that the node would have ended.</summary>
    public ConcurrentQueue<(int Code, string Why)> Stops { get; } = new();

    /// <summary>How often each loop has started.</summary>
    public ConcurrentDictionary<string, int> Starts { get; } = new();

    /// <summary>Fails the next start of a loop.</summary>
    public void Inject(string name) => _injected[name] = true;

    public void Dispose() => _before.UseForFlow();

    IDisposable? ILogger.BeginScope<TState>(TState state) => null;

    bool ILogger.IsEnabled(LogLevel logLevel) => true;

    void ILogger.Log<TState>(
        LogLevel logLevel,
        EventId eventId,
        TState state,
        Exception? exception,
        Func<TState, Exception?, string> formatter
    ) => Failures.Enqueue($"{formatter(state, exception)}: {exception?.Message}");

    private void Start(string name)
    {
        Starts.AddOrUpdate(name, 1, static (_, before) => before + 1);
        if (_injected.TryRemove(name, out _))
        {
            throw new InsufficientMemoryException("injected");
        }
    }
}
