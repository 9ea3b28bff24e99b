using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Api;

/// <summary>
/// One attempt to have the leader serve a request. For a write, it watches this node's log meanwhile, and so can tell
/// the outcome if the leader fails before it responds.
/// </summary>
internal readonly struct ForwardAttempt : IDisposable
{
    private const int MaxSkewDoublings = 30;

    /// <summary>A request with less time can't make a second attempt, so its deadline allows for clock skew.</summary>
    private static readonly TimeSpan _timeForTwoAttempts = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan _clockSkew = TimeSpan.FromSeconds(1);

    private readonly RequestContext _request;
    private readonly Deadline _deadline;
    private readonly IAttemptWatch? _watch;
    private readonly CancellationTokenRegistration _withRequest;
    private readonly CancellationTokenRegistration _withTerm;

    /// <param name="parts">How many transactions to look for in the log, numbered from <c>firstPart</c>.</param>
    public ForwardAttempt(RequestContext request, Member leader, Deadline deadline, int firstPart, int parts)
    {
        _request = request;
        _deadline = deadline;
        var node = request.Node;
        var left = deadline.Remaining;
        if (request.MayChange || parts > 0)
        {
            // During an election, the current term may be ahead of the known leader's, so the applied term comes first.
            // If the leader declines, either that term is too old, or the leader's clock is ahead.
            var declines = request.DeclinesBy(leader);
            var term = declines == 0 ? node.Store.Applied.Term : node.Consensus.Leadership.Term;
            var skew = node.Consensus.ClockLeadOf(leader.Id) ?? GuessClockLead(declines, left);
            var grace = request.Options.Wait == TimeSpan.Zero && declines == 0 ? request.TimeToStart : TimeSpan.Zero;
            _watch = node.Consensus.WatchAttempt(term, left + grace + skew, firstPart, parts);
        }

        request.OutgoingOrigin = _watch?.Origin;
        Limit = Deadline.Start(left, node.Time);
        _withRequest = Limit.ExpireWith(deadline.Token);
        _withTerm = Limit.ExpireWith(_watch?.Settled ?? default);
    }

    /// <summary>Expires with the request, or as soon as the leader's response is no longer needed.</summary>
    public Deadline Limit { get; }

    /// <summary>Finds the outcome of each transaction, after the response was lost; null if it stays unknown.</summary>
    /// <param name="mayWait">Whether to wait for a leader, and to catch up with it.</param>
    public async ValueTask<Proposal[]?> RecoverAsync(bool mayWait)
    {
        if (_watch is not { Origin.Attempt: not 0 })
        {
            return null;
        }

        if (mayWait && _watch.Outcomes() is null)
        {
            // If the same leader confirms, only a connection broke. Its term may then last for ever.
            using var wait = CancellationTokenSource.CreateLinkedTokenSource(
                _deadline.Token,
                _watch.Settled,
                _request.Node.Health.Ending
            );
            _ = await _request.Node.Gate.ConfirmAsync(wait.Token);
        }

        // Only the leader knew whether every voter has the entry.
        var outcomes = _watch.Outcomes();
        return outcomes is not null && _request.Options.Durability == Durability.All
            ? Array.ConvertAll(outcomes, one => one is Proposal.Done done ? done with { OnEveryVoter = false } : one)
            : outcomes;
    }

    public void Dispose()
    {
        _request.OutgoingOrigin = null;
        _withTerm.Dispose();
        _withRequest.Dispose();
        Limit.Dispose();
        _watch?.Dispose();
    }

    /// <summary>A leader whose time is unknown may be ahead by any amount, and must still get writes.</summary>
    private static TimeSpan GuessClockLead(int declines, TimeSpan left) =>
        declines switch
        {
            0 when left > TimeSpan.Zero && left < _timeForTwoAttempts => _clockSkew,
            0 or 1 => TimeSpan.Zero,
            _ => _clockSkew * (1 << Math.Min(declines - 2, MaxSkewDoublings)),
        };
}
