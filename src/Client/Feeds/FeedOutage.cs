using RaftCluster.Shared;

namespace RaftCluster.Client;

/// <summary>
/// Tracks a period in which no node serves a feed. It backs off between attempts, and throws when the timeout expires.
/// </summary>
internal sealed class FeedOutage(Dispatcher dispatcher, TimeSpan? timeout)
{
    private readonly RaftClusterOptions _options = dispatcher.Options;
    private Failures _failures = new();
    private long _startedAt = dispatcher.Time.GetTimestamp();
    private int _attempts;
    private int _pauses;

    /// <summary>Resets the outage, because a node is serving the feed.</summary>
    internal void Reset()
    {
        _startedAt = _options.Time.GetTimestamp();
        if (_attempts > 0)
        {
            _failures = new Failures();
            _attempts = 0;
            _pauses = 0;
        }
    }

    /// <summary>
    /// Records a failed attempt and moves on to the next node. Backs off after every endpoint has been tried. If the
    /// client has hit its rate limit, the node is healthy, so this waits and stays with it.
    /// </summary>
    /// <exception cref="RaftClusterException">The failure is permanent, or the timeout has expired.</exception>
    internal async Task HandleFailureAsync(Uri endpoint, Attempt failed, CancellationToken cancellation)
    {
        if (failed is Attempt.Responded rejected && RetryPolicy.Decide(CallKind.Read, rejected) != Verdict.Retry)
        {
            throw new RaftClusterException(rejected.Failure with { Outcome = Outcome.NotApplied }, endpoint);
        }

        _attempts++;
        _failures.Record(endpoint, failed, mayBeApplied: false);
        var isLimited = RetryPolicy.IsRateLimited(failed);
        if (!isLimited)
        {
            dispatcher.Selector.Avoid(endpoint);
            // Some endpoints have not been tried in this round, so the next one is tried without a pause.
            if (_attempts % dispatcher.Selector.Endpoints.Length != 0)
            {
                return;
            }
        }

        var pause = Backoff.Of(_pauses++, _options.FirstBackoff, _options.LongestBackoff, _options.Jitter.NextDouble());
        if (isLimited && failed is Attempt.Responded { RetryAfter: { } asked } && asked > pause)
        {
            pause = asked;
        }

        if (timeout is { } limit && _options.Time.GetElapsedTime(_startedAt) + pause >= Timeouts.Of(limit))
        {
            throw _failures.AsException();
        }

        await Task.Delay(pause, _options.Time, cancellation);
    }
}
