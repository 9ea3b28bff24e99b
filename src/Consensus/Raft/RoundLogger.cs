namespace RaftCluster.Node.Consensus.Raft;

/// <summary>
/// Lowers the library's per-round messages about a slow or lagging member to debug level, because under load they come
/// thousands of times a second. <c>GET /v1/cluster</c> shows each member's progress. It also lowers the steps of a
/// candidacy, because the election's result is logged.
/// </summary>
internal sealed class RoundLogger(ILogger inner) : ILogger
{
    private const int CandidacyStarted = 74002;
    private const int CandidacyCompleted = 74003;
    private const int ReplicationFailed = 74015;
    private const int InstallingSnapshot = 74018;
    private const int SlowMember = 74044;

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => inner.BeginScope(state);

    public bool IsEnabled(LogLevel logLevel) => inner.IsEnabled(logLevel);

    public void Log<TState>(
        LogLevel logLevel,
        EventId eventId,
        TState state,
        Exception? exception,
        Func<TState, Exception?, string> formatter
    )
    {
        // A round that is cancelled because the leadership or the node ends is not a problem.
        if (
            eventId.Id
                is CandidacyStarted
                    or CandidacyCompleted
                    or ReplicationFailed
                    or InstallingSnapshot
                    or SlowMember
            || exception is OperationCanceledException
        )
        {
            logLevel = LogLevel.Debug;
        }

        if (inner.IsEnabled(logLevel))
        {
            // Pass a string. Otherwise the logger would be JIT-compiled for each type of state, in the middle of an
            // election.
            inner.Log(logLevel, eventId, formatter(state, exception), exception, static (text, _) => text);
        }
    }
}
