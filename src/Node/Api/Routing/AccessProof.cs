using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Api;

/// <summary>
/// Keeps a revoked caller out of leaderless tables, whose requests no leader checks. The node needs recent proof that
/// it knows of every revocation: from a leader, or else from a majority of the voters. Only a table's definition can
/// waive that, never a request. Thread-safe.
/// </summary>
internal sealed class AccessProof(NodeServices node)
{
    private const string Missing =
        "neither a leader nor a majority of the voters has confirmed in the last 10 s that this node knows of all "
        + "revoked tokens";

    /// <summary>Long enough for an election, which a leaderless table should not notice.</summary>
    private static readonly TimeSpan _maxAge = TimeSpan.FromSeconds(10);

    /// <summary>The limit of an attempt, and the pause after it, because a poll delays elections.</summary>
    private static readonly TimeSpan _attemptTime = TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new();

    // The last attempt to get a proof, and the timestamps of its end and of the start of the last successful poll.
    private Task _attempt = Task.CompletedTask;
    private long? _endedAt;
    private long? _polledAt;

    private bool IsRecent
    {
        get
        {
            if (node.Freshness.Staleness <= _maxAge)
            {
                return true;
            }

            lock (_gate)
            {
                return Since(_polledAt) <= _maxAge;
            }
        }
    }

    /// <summary>Whether a request for a table's rows must pass <see cref="CheckAsync"/>. It never waits.</summary>
    public bool IsNeeded(RequestContext request, Table table, bool writes) =>
        request.AuthorizedAt != AccessMark.Final && !WorksAlone(table, writes) && !IsRecent;

    /// <summary>Gets a proof unless there is a recent one, and then checks the caller again.</summary>
    /// <returns>The error; null if the request may go on.</returns>
    public async ValueTask<Problem?> CheckAsync(RequestContext request, Table table, bool writes)
    {
        if (IsNeeded(request, table, writes) && !await RenewAsync())
        {
            var detail =
                $"{Missing}; nothing was done: try another node, or allow a single node to serve {table.Name} with "
                + $"sloppy or {(writes ? "w" : "r")}=1 in its definition";
            return new Problem(ProblemCode.NotCaughtUp, detail, "Authorization") { Retryable = true };
        }

        return Reauthorization.CheckAgainstLocalRows(request);
    }

    /// <summary>Why the node serves no leaderless table to a revocable token; null if it serves some.</summary>
    public async ValueTask<string?> WhyNotReadyAsync() =>
        IsRecent
        || node.Leaderless?.Tables.Leaderless is not { Count: > 0 } tables
        || tables.Any(static table => WorksAlone(table, writes: false))
        || await RenewAsync()
            ? null
            : Missing;

    /// <summary>A table that is only tuned for reads has not chosen to take writes at a lone node.</summary>
    private static bool WorksAlone(Table table, bool writes) =>
        table.Definition.Leaderless is { } settings
        && (settings.Sloppy || settings.W == 1 || (!writes && settings.R == 1));

    private async Task<bool> RenewAsync()
    {
        Task attempt;
        lock (_gate)
        {
            if (_attempt.IsCompleted && (_endedAt is null || Since(_endedAt) >= _attemptTime))
            {
                // A poll may read much of the log, which must not happen under the lock.
                _attempt = Task.Run(AttemptAsync);
            }

            attempt = _attempt;
        }

        await attempt;
        return IsRecent;
    }

    private async Task AttemptAsync()
    {
        using var limit = new CancellationTokenSource(_attemptTime, node.Time);
        var startedAt = node.Time.GetTimestamp();
        var isPolled = false;
        if (node.Consensus.Leadership.Leader is null)
        {
            isPolled = await node.Consensus.ConfirmAccessAsync(limit.Token);
        }
        else
        {
            // The gate records a success in Freshness.
            _ = await node.Gate.ConfirmAsync(limit.Token);
        }

        lock (_gate)
        {
            (_endedAt, _polledAt) = (node.Time.GetTimestamp(), isPolled ? startedAt : _polledAt);
        }
    }

    private TimeSpan? Since(long? timestamp) => timestamp is { } then ? node.Time.GetElapsedTime(then) : null;
}
