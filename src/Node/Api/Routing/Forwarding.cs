using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Routing;
using RaftCluster.Shared;

namespace RaftCluster.Node.Api;

/// <summary>
/// Forwards a request from a follower to the leader. A request is forwarded over one hop at most, and is retried within
/// its deadline only if that can't apply a change twice.
/// </summary>
internal static class Forwarding
{
    private static readonly TimeSpan _minBackoff = TimeSpan.FromMilliseconds(5);
    private static readonly TimeSpan _maxBackoff = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// With less time than this left there is no retry, because one that times out would turn "not applied" into
    /// "unknown".
    /// </summary>
    private static readonly TimeSpan _minTimeForRetry = TimeSpan.FromMilliseconds(100);

    private static readonly Result _relayed = new Result.AlreadyResponded();

    /// <summary>
    /// Like <see cref="TryAsync"/>, for a write. A write that another node forwarded is not forwarded again, but it
    /// waits if this node is about to lead.
    /// </summary>
    public static ValueTask<Result?> TryWriteAsync(
        RequestContext request,
        ReadOnlyMemory<byte> body,
        Deadline deadline,
        int tries,
        bool isRejectedHere,
        ForwardedProposal proposal
    ) =>
        request.Options.IsForwarded
            ? RejectUnlessElectedAsync(request, deadline)
            : TryAsync(request, body, deadline, tries, isRejectedHere, proposal);

    /// <summary>Makes one attempt to have the leader respond.</summary>
    /// <param name="isRejectedHere">
    /// Whether this node was the leader when it tried the request, and did not accept it.
    /// </param>
    /// <param name="proposal">
    /// A way to forward only the transactions; null if the leader needs the request itself.
    /// </param>
    /// <returns>The result; null if the caller should try again.</returns>
    public static async ValueTask<Result?> TryAsync(
        RequestContext request,
        ReadOnlyMemory<byte> body,
        Deadline deadline,
        int tries,
        bool isRejectedHere,
        ForwardedProposal? proposal = null
    )
    {
        var node = request.Node;

        var isRetry = tries > 0;
        if (isRetry && ShouldStopRetrying(request))
        {
            return new Result.Rejected(TimedOut(request));
        }

        try
        {
            var leaderTask = node.Consensus.WaitForLeaderAsync(deadline.Token);
            var leader = leaderTask.IsCompletedSuccessfully
                ? leaderTask.Result
                : await leaderTask.AsTask().WaitAsync(node.Health.Ending);
            if (leader.Id == node.Options.Node)
            {
                // If this node has just become the leader, the caller can run the request here at once. Otherwise it
                // accepts nothing for now, as while it transfers leadership.
                var canServeNow = !isRejectedHere && node.Consensus.Leadership.Role == Role.Leader;
                return canServeNow ? null : await BackOffAsync(request, leader, tries, deadline);
            }

            if (request.Options.NeverForward)
            {
                return new Result.Redirect(leader);
            }

            if (isRetry && deadline.Remaining < _minTimeForRetry)
            {
                return new Result.Rejected(TimedOut(request));
            }

            // Try to forward only the transactions. If that gives null, forward the request itself.
            var proposed = proposal is null ? null : await proposal.TryAsync(request, leader, deadline);
            var forwarded = proposed ?? await ForwardAsync(request, leader, body, deadline, proposal);
            node.Diagnosis.Metrics.Reads.Forwarded(forwarded);
            if (forwarded is Forwarded.Answered or Forwarded.Recovered)
            {
                // Either the client has the leader's response, or the proposal has the outcomes.
                return _relayed;
            }

            request.RecordFailedAttempt(leader, isDeclined: forwarded == Forwarded.NothingDone);
            if (forwarded is Forwarded.NothingDone or Forwarded.Discarded || !request.MayChange)
            {
                return await BackOffAsync(request, leader, tries, deadline);
            }

            // A change was sent and no response came, so it may have been applied.
            return IsSafeToResend(request, proposal, deadline)
                ? await RetryInDoubtAsync(request, leader, tries, deadline)
                : new Result.Rejected(OutcomeUnknown(request, leader));
        }
        catch (OperationCanceledException) when (deadline.IsExpired || node.Health.Ending.IsCancellationRequested)
        {
            return new Result.Rejected(TimedOut(request));
        }
    }

    /// <summary>The error for a request that no leader responded to in time.</summary>
    public static Problem TimedOut(RequestContext request) =>
        request.MayBeApplied
            ? new Problem(
                ProblemCode.CommitTimeout,
                "the leader did not respond in time; the request may or may not have been applied"
            )
            {
                Outcome = ProblemOutcome.Unknown,
                Retryable = true,
            }
            : new Problem(ProblemCode.NoLeader, "no leader responded in time; nothing was done") { Retryable = true };

    /// <summary>Forwards the request itself, and stops waiting when that leader is replaced.</summary>
    private static async ValueTask<Forwarded> ForwardAsync(
        RequestContext request,
        Member leader,
        ReadOnlyMemory<byte> body,
        Deadline deadline,
        ForwardedProposal? proposal
    )
    {
        var (firstPart, parts) = proposal?.Parts ?? default;
        using var attempt = new ForwardAttempt(request, leader, deadline, firstPart, parts);
        using var withLeader = attempt.Limit.ExpireWith(request.Node.Consensus.WhenReplaced(leader));
        var forwarded = await request.ForwardAsync(leader, body, attempt.Limit);
        return forwarded == Forwarded.Unknown && proposal is not null
            ? await proposal.RecoverAsync(request, leader, attempt) ?? forwarded
            : forwarded;
    }

    /// <summary>
    /// Whether retries end before the deadline: this node is about to exit (<c>Ending</c>), or the client of an
    /// idempotent request, such as a wait for a lock, is gone.
    /// </summary>
    private static bool ShouldStopRetrying(RequestContext request) =>
        (request.IsIdempotent && request.Aborted.IsCancellationRequested)
        || request.Node.Health.Ending.IsCancellationRequested;

    /// <summary>Whether a change that may have been applied can be sent again without being applied twice.</summary>
    private static bool IsSafeToResend(RequestContext request, ForwardedProposal? proposal, Deadline deadline)
    {
        if (request.Aborted.IsCancellationRequested)
        {
            return false;
        }

        return request.IsIdempotent || (proposal?.IsProtectedByKey(request) == true && !deadline.IsExpired);
    }

    private static Problem OutcomeUnknown(RequestContext request, Member leader) =>
        new(ProblemCode.CommitTimeout, $"no response came from the leader, {leader.Id}, after the write was sent to it")
        {
            Outcome = ProblemOutcome.Unknown,
            Retryable = request.Options.IsRetryable || request.RetrySafety == RetrySafety.KeysOfItems,
        };

    /// <summary>
    /// Returns null, so that the caller tries again here, if this node leads or has just been elected, and there is
    /// time left. Otherwise the forwarding node must look for a leader that accepts the write.
    /// </summary>
    private static async ValueTask<Result?> RejectUnlessElectedAsync(RequestContext request, Deadline deadline) =>
        !deadline.IsExpired && await request.Node.Consensus.LeadsSoonAsync(deadline.Token)
            ? null
            : new Result.NotLeader();

    /// <summary>
    /// Backs off, and records that the write may have been applied, so that no later error says "not applied".
    /// </summary>
    private static ValueTask<Result?> RetryInDoubtAsync(
        RequestContext request,
        Member triedLeader,
        int tries,
        Deadline deadline
    )
    {
        request.RecordPossibleEffect();
        return BackOffAsync(request, triedLeader, tries, deadline);
    }

    /// <summary>
    /// Backs off before a retry. This node's view of the leader lags briefly after a change, so it waits for news of
    /// another leader. The wait is limited, because the leader may be the right one and just not ready yet.
    /// </summary>
    private static async ValueTask<Result?> BackOffAsync(
        RequestContext request,
        Member triedLeader,
        int tries,
        Deadline deadline
    )
    {
        var pause = Backoff.Of(tries, _minBackoff, _maxBackoff);
        await request.Node.Consensus.WaitForChangeAsync(triedLeader, pause, deadline.Token);
        return null;
    }
}
