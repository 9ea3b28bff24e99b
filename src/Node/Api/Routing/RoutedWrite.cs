using System.Runtime.CompilerServices;
using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Api;

/// <summary>
/// A write on its way to the log. It is proposed here if this node leads, and forwarded otherwise. When the leader
/// changes, it is tried again within the deadline.
/// </summary>
internal abstract class RoutedWrite : ForwardedProposal
{
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<Result> RunAsync(RequestContext request, Deadline deadline)
    {
        if (SiteAttempts.IsRetry(request))
        {
            request.StartTiming();
        }

        if (await FloorWait.RunAsync(request, deadline) is { } why)
        {
            return new Result.Rejected(FloorWait.Rejection(why));
        }

        Result? result = null;
        for (var tries = 0; result is null; tries++)
        {
            var leads = request.Node.Consensus.Leadership.Role == Role.Leader;
            if (leads)
            {
                result = await LeaderChecks.RejectAsync(request, deadline) ?? await ProposeAsync(request, deadline);
            }

            if (result is null)
            {
                request.StartTiming();
                result = await ForwardAsync(request, deadline, tries, leads);
            }
        }

        return result;
    }

    /// <summary>Proposes it on this node. Returns null if the node no longer leads, and nothing was applied.</summary>
    protected abstract ValueTask<Result?> ProposeAsync(RequestContext request, Deadline deadline);

    /// <summary>Makes one attempt at the leader. Returns null to be tried again.</summary>
    /// <param name="triedAsLeader">Whether this node has just tried it as the leader.</param>
    protected abstract ValueTask<Result?> ForwardAsync(
        RequestContext request,
        Deadline deadline,
        int tries,
        bool triedAsLeader
    );
}
