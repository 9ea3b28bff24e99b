namespace RaftCluster.Client;

/// <summary>
/// Collects the last failure of a call at each node, and builds the exception to throw when retries end.
/// </summary>
internal sealed class Failures
{
    private readonly Dictionary<Uri, Attempt> _last = [];
    private Uri? _lastEndpoint;

    /// <summary>
    /// Whether the call is a filtered listing, which may time out at a healthy node because it scans many rows.
    /// </summary>
    internal bool MayBeScanning { get; init; }

    internal bool MayBeApplied { get; private set; }

    /// <summary>The error of a node that reported the write as applied. No later failure overrides it.</summary>
    internal RaftClusterException? Applied { get; private set; }

    /// <summary>Records a failed attempt. A node may respond with an error although it has applied the write.</summary>
    internal void Record(Uri endpoint, Attempt attempt, bool mayBeApplied)
    {
        _last[endpoint] = attempt;
        _lastEndpoint = endpoint;
        if (attempt is Attempt.Responded { Problem.Outcome: Outcome.Applied } response)
        {
            Applied = new RaftClusterException(response.Failure, endpoint);
        }

        MayBeApplied |= mayBeApplied || Applied is not null;
    }

    /// <summary>
    /// Returns the exception for a call that timed out. Unless <see cref="MayBeApplied"/> is set, a write was certainly
    /// not applied.
    /// </summary>
    internal RaftClusterException AsException() => Applied ?? (MayBeApplied ? Unknown() : Unavailable());

    /// <summary>Returns the exception for a call whose timeout expired before it could try an endpoint.</summary>
    internal RaftClusterException TimedOutBefore(Uri endpoint)
    {
        if (_last.Count == 0)
        {
            Record(endpoint, new Attempt.NotSent("no time was left to try it", new TimeoutException()), false);
        }

        return AsException();
    }

    private OutcomeUnknownException Unknown()
    {
        // Prefer a node's own report of the unknown outcome, if the last attempt has one.
        var last = _last[_lastEndpoint!];
        return last is Attempt.Responded { Problem.Outcome: Outcome.Unknown } response
            ? new OutcomeUnknownException(response.Failure, _lastEndpoint)
            : new OutcomeUnknownException(
                $"Whether the write was applied is unknown. {Summary()}",
                _lastEndpoint,
                Cause(last)
            );
    }

    // NotSent: the request certainly never reached the node. Lost: it may have, and no response arrived.
    private static Exception? Cause(Attempt attempt) =>
        attempt switch
        {
            Attempt.NotSent { Cause: var cause } => cause,
            Attempt.Lost { Cause: var cause } => cause,
            _ => null,
        };

    /// <summary>
    /// The exception for a call that had no effect. If a node's last response was about the request, and not about the
    /// cluster's state, the exception is that rejection.
    /// </summary>
    private RaftClusterException Unavailable()
    {
        // A node's response is more informative than the silence of the others.
        var last = _last[_lastEndpoint!];
        if (last is not Attempt.Responded)
        {
            foreach (var (endpoint, attempt) in _last)
            {
                if (attempt is Attempt.Responded)
                {
                    last = attempt;
                    _lastEndpoint = endpoint;
                }
            }
        }

        return last switch
        {
            Attempt.Responded response when RetryPolicy.IsUnavailable(response.Status) =>
                new ClusterUnavailableException(response.Failure, _lastEndpoint),
            Attempt.Responded response => new RaftClusterException(response.Failure, _lastEndpoint),
            _ => new ClusterUnavailableException(Summary(), _lastEndpoint, Cause(last)),
        };
    }

    private string Summary() => SummaryPrefix() + string.Join("; ", _last.Select(Line)) + ".";

    private string SummaryPrefix()
    {
        if (_last.Values.Any(attempt => attempt is Attempt.Responded))
        {
            return "No node served the request: ";
        }

        if (MayBeScanning && _last.Values.Any(attempt => attempt is Attempt.Lost { Reason: AttemptTimer.TimedOut }))
        {
            return "The filters gave no result in time. Without an index they read every row of their range, so add "
                + "one, narrow the range, or allow more time. Tried ";
        }

        return _last.Values.Any(attempt => attempt is Attempt.Lost { Cause: TimeoutException })
            ? "No node responded in time: "
            : "No node could be reached: ";
    }

    private static string Line(KeyValuePair<Uri, Attempt> at) =>
        at.Value switch
        {
            Attempt.NotSent failed => $"{at.Key.Authority}: {failed.Reason}",
            Attempt.Lost failed => $"{at.Key.Authority}: {failed.Reason}",
            Attempt.Responded response => $"{at.Key.Authority}: {response.Failure}",
            _ => at.Key.Authority,
        };
}
