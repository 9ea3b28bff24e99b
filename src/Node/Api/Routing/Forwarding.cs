using RaftCluster.Node.Consensus;
using RaftCluster.Node.Routing;
using RaftCluster.Shared;

namespace RaftCluster.Node.Api;

/// <summary>How a follower has a request answered by the leader: once, in time, and never in a circle.</summary>
internal static class Forwarding
{
    private static readonly TimeSpan _shortestPause = TimeSpan.FromMilliseconds(5);
    private static readonly TimeSpan _longestPause = TimeSpan.FromMilliseconds(100);

    /// <summary>With less time than this nothing is sent again: cut off under way, what certainly was not done would become unknown.</summary>
    private static readonly TimeSpan _leastForAnother = TimeSpan.FromMilliseconds(100);

    private static readonly Result _answered = new Result.AnsweredElsewhere();

    /// <summary>As <see cref="TryAsync"/>, for a write. One that another node forwarded goes no further, but waits if this node is about to lead.</summary>
    public static ValueTask<Result?> TryWriteAsync(
        RequestContext request, ReadOnlyMemory<byte> body, Deadline deadline, int tries, bool isRefusedHere, ForwardedProposal proposal) =>
        request.Options.IsForwarded
            ? RefuseUnlessElectedAsync(request, deadline)
            : TryAsync(request, body, deadline, tries, isRefusedHere, proposal);

    /// <summary>Tries once to have the leader answer.</summary>
    /// <param name="request">The request.</param>
    /// <param name="body">Its body.</param>
    /// <param name="deadline">How long it may take.</param>
    /// <param name="tries">How often this was tried before.</param>
    /// <param name="isRefusedHere">Whether this node led when it was asked, and did not take it.</param>
    /// <param name="proposal">How the leader may do it without seeing the request; null when it must see it.</param>
    /// <returns>The result; null when certainly nothing was done and it is worth another try.</returns>
    public static async ValueTask<Result?> TryAsync(
        RequestContext request, ReadOnlyMemory<byte> body, Deadline deadline, int tries, bool isRefusedHere, ForwardedProposal? proposal = null)
    {
        var node = request.Node;

        // A request that waits is not sent once its client is gone, so it would be tried until its deadline.
        var isAbandoned = request.IsRepeatable && request.Aborted.IsCancellationRequested;
        if (tries > 0 && (isAbandoned || node.Health.Ending.IsCancellationRequested))
        {
            return new Result.Refused(TooLate(request));
        }

        try
        {
            var finding = node.Consensus.WaitForLeaderAsync(deadline.Token);
            var leader = finding.IsCompletedSuccessfully ? finding.Result : await finding.AsTask().WaitAsync(node.Health.Ending);
            if (leader.Id == node.Options.Node)
            {
                // It came to lead since it was asked; or it does not take anything, since it hands over.
                return isRefusedHere || node.Consensus.Leadership.Role != Role.Leader ? await PauseAsync(request, leader, tries, deadline) : null;
            }

            if (request.Options.NeverForward)
            {
                return new Result.Redirect(leader);
            }

            if (tries > 0 && deadline.Left < _leastForAnother)
            {
                return new Result.Refused(TooLate(request));
            }

            var forwarded = (proposal is null ? null : await proposal.TryAsync(request, leader, deadline))
                ?? await ForwardAsync(request, leader, body, deadline);
            node.Diagnosis.Metrics.Reads.Forwarded(forwarded);
            return forwarded switch
            {
                Forwarded.Answered => _answered,
                Forwarded.NothingDone => await PauseAsync(request, leader, tries, deadline),
                _ when !request.MayChange => await PauseAsync(request, leader, tries, deadline),
                _ when request.IsRepeatable && !request.Aborted.IsCancellationRequested => await AgainAsync(request, leader, tries, deadline),
                _ when MayRepeatUnderKey(request, proposal, deadline) =>
                    await AgainAsync(request, leader, tries, deadline),
                _ => new Result.Refused(new Problem(
                    ProblemCode.CommitTimeout, $"no response came from the leader, {leader.Id}, after the write was sent to it")
                {
                    Outcome = ProblemOutcome.Unknown,
                    Retryable = request.Options.IsRepeatable || request.HasKeys,
                }),
            };
        }
        catch (OperationCanceledException) when (deadline.IsOver || node.Health.Ending.IsCancellationRequested)
        {
            return new Result.Refused(TooLate(request));
        }
    }

    /// <summary>The problem of a request that no leader took in time.</summary>
    public static Problem TooLate(RequestContext request) => request.MayBeDone
        ? new Problem(ProblemCode.CommitTimeout, "the leader did not respond in time; it may be done")
        {
            Outcome = ProblemOutcome.Unknown,
            Retryable = true,
        }
        : new Problem(ProblemCode.NoLeader, "no leader responded in time; nothing was done") { Retryable = true };

    /// <summary>Sends the request itself, and waits no longer than its leader leads.</summary>
    private static async ValueTask<Forwarded> ForwardAsync(
        RequestContext request, Member leader, ReadOnlyMemory<byte> body, Deadline deadline)
    {
        using var attempt = Deadline.Start(deadline.Left, request.Node.Time);
        using var withRequest = attempt.EndWith(deadline.Token);
        using var withLeader = attempt.EndWith(request.Node.Consensus.WhenReplaced(leader));
        return await request.ForwardAsync(leader, body, attempt);
    }

    /// <summary>A write with an idempotency key is sent once more. See <see cref="Write.IsInDoubt"/>.</summary>
    private static bool MayRepeatUnderKey(RequestContext request, ForwardedProposal? proposal, Deadline deadline) =>
        proposal is { IsSingleWrite: true } && request.Options.IsRepeatable && !request.MayBeDone
        && !deadline.IsOver && !request.Aborted.IsCancellationRequested;

    private static async ValueTask<Result?> RefuseUnlessElectedAsync(RequestContext request, Deadline deadline) =>
        await request.Node.Consensus.LeadsSoonAsync(deadline.Token) ? null : new Result.NotLeader();

    private static ValueTask<Result?> AgainAsync(RequestContext request, Member asked, int tries, Deadline deadline)
    {
        request.MayBeDone = true;
        return PauseAsync(request, asked, tries, deadline);
    }

    /// <summary>
    /// What this node knows of the leader is behind for a moment after a change: it waits until it knows better, or for a
    /// while, since the leader may be the right one and not ready yet.
    /// </summary>
    private static async ValueTask<Result?> PauseAsync(RequestContext request, Member asked, int tries, Deadline deadline)
    {
        var pause = Backoff.Of(tries, _shortestPause, _longestPause);
        await request.Node.Consensus.WaitForChangeAsync(asked, pause, deadline.Token);
        return null;
    }
}
