using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Routing;

namespace RaftCluster.Node.Api;

/// <summary>
/// Handles an operator's requests that change the leader: transfer, failover and drain. Each method takes the request's
/// body, in case it must forward the request to another node.
/// </summary>
internal static class LeadershipRequests
{
    private static readonly TimeSpan _retryInterval = TimeSpan.FromMilliseconds(50);

    /// <summary>Transfers leadership to a node; null means the best candidate.</summary>
    public static async ValueTask TransferAsync(RequestContext request, string? to, byte[] body)
    {
        if (RequestAccess.CheckRight(request, Right.Admin) is { } forbidden)
        {
            await request.RejectAsync(forbidden);
            return;
        }

        var isUnknownMember = to is not null && ClusterRequests.MemberOf(request.Node, to) is null;
        Result? result = isUnknownMember ? NoMember(to!) : null;
        using var deadline = request.StartDeadline();
        try
        {
            // Retry with the current leader. That is safe, because a transfer that has already happened changes
            // nothing.
            while (result is null)
            {
                result = await TryTransferAsync(request, to, body, deadline);
            }
        }
        catch (OperationCanceledException) when (deadline.IsExpired)
        {
            result = new Result.Rejected(
                new Problem(ProblemCode.NoLeader, "no leader responded in time") { Retryable = true }
            );
        }

        await request.RespondAsync(result);
    }

    /// <summary>Makes a node start an election; null means this node.</summary>
    public static ValueTask FailOverAsync(RequestContext request, string? id, byte[] body) =>
        RunOnMemberAsync(
            request,
            id,
            body,
            static async (node, cancellation) => ResultOf(node, await node.Consensus.FailOverAsync(cancellation))
        );

    /// <summary>Drains a node, or undrains it; null means this node.</summary>
    public static ValueTask DrainAsync(RequestContext request, string? id, bool drained, byte[] body) =>
        RunOnMemberAsync(
            request,
            id,
            body,
            async (node, cancellation) =>
            {
                var result = ResultOf(node, await node.Consensus.DrainAsync(drained, cancellation));
                return result is Result.LeaderReported led
                    ? led with
                    {
                        IsDrained = node.Consensus.Status.IsDrained,
                    }
                    : result;
            }
        );

    // Makes one attempt, here or on the leader. Returns null if the caller should try again.
    private static async ValueTask<Result?> TryTransferAsync(
        RequestContext request,
        string? to,
        byte[] body,
        Deadline deadline
    )
    {
        var node = request.Node;
        // A request is forwarded only once. NotLeader makes the node that forwarded it look for the leader again.
        if (request.Options.IsForwarded && node.Consensus.Leadership.Role != Role.Leader)
        {
            return new Result.NotLeader();
        }

        var leader = await node.Consensus.WaitForLeaderAsync(deadline.Token);
        // The requested node leads already.
        if (leader.Id == to)
        {
            return ResultOf(node, new LeadershipResult.Done(leader));
        }

        if (leader.Id == node.Options.Node)
        {
            var result = await node.Consensus.HandOverAsync(to, deadline.Token);
            if (result is not LeadershipResult.NotLeader)
            {
                return ResultOf(node, result);
            }

            if (result.HasCampaign)
            {
                request.RecordPossibleEffect();
            }
        }
        else
        {
            var forwarded = await request.ForwardAsync(leader, body, deadline);
            if (forwarded == Forwarded.Answered)
            {
                // The leader's response has already been passed to the client.
                return new Result.AlreadyResponded();
            }

            if (forwarded == Forwarded.Unknown)
            {
                request.RecordPossibleEffect();
            }
        }

        // The leader did not respond, or this node has just stopped leading. Wait briefly for a new leader.
        await node.Consensus.WaitForChangeAsync(leader, _retryInterval, deadline.Token);
        return null;
    }

    // Runs the action on the given member: here if that is this node, and otherwise by forwarding the request to it.
    private static async ValueTask RunOnMemberAsync(
        RequestContext request,
        string? id,
        byte[] body,
        Func<NodeServices, CancellationToken, ValueTask<Result>> action
    )
    {
        if (RequestAccess.CheckRight(request, Right.Admin) is { } forbidden)
        {
            await request.RejectAsync(forbidden);
            return;
        }

        var self = request.Node.Options.Node;
        using var deadline = request.StartDeadline();
        Result result;
        if (ClusterRequests.MemberOf(request.Node, id ?? self) is not { } member)
        {
            result = NoMember(id ?? self);
        }
        else if (member.Id == self)
        {
            result = await action(request.Node, deadline.Token);
        }
        else
        {
            // A request is forwarded over one hop at most.
            var forwarded = request.Options.IsForwarded
                ? Forwarded.NothingDone
                : await request.ForwardAsync(member, body, deadline);
            if (forwarded == Forwarded.Answered)
            {
                result = new Result.AlreadyResponded();
            }
            else
            {
                var problem = ClusterRequests.NotChanged($"{member.Id} did not respond");
                result = new Result.Rejected(problem with { Outcome = ProblemOutcome.Unknown, Retryable = true });
            }
        }

        await request.RespondAsync(result);
    }

    private static Result ResultOf(NodeServices node, LeadershipResult result) =>
        result is LeadershipResult.Done done
            ? new Result.LeaderReported(done.Leader, node.Consensus.Leadership.Term)
            : new Result.Rejected(ClusterRequests.ProblemOf(node, result));

    private static Result.Rejected NoMember(string id) =>
        new(ClusterRequests.NotChanged($"{id} is not a member of this cluster"));
}
