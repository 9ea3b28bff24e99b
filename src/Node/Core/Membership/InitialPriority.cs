using RaftCluster.Node.Consensus;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Shared;

namespace RaftCluster.Node.Core.Membership;

/// <summary>
/// Gives a member the priority of its option <c>--priority</c>, unless its priority was ever set. So a restart does not
/// undo an operator's change.
/// </summary>
internal static partial class InitialPriority
{
    private static readonly TimeSpan _firstPause = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan _maxPause = TimeSpan.FromSeconds(30);

    /// <summary>Retries until the priority is set.</summary>
    public static async Task SetAsync(
        NodeOptions options,
        IClusterStatus consensus,
        TimeProvider time,
        ILogger log,
        CancellationToken stop
    )
    {
        if (options.Priority == ConfiguredMember.DefaultPriority)
        {
            return;
        }

        using var client = new MembersClient(
            options.Security,
            () => consensus.Status.Members.Select(member => member.Member)
        );
        string? lastReason = null;
        for (var pause = _firstPause; ; pause = Backoff.Next(pause, _maxPause))
        {
            // This node's own list may lack an operator's change, so the leader's decides.
            var leader = await consensus.WaitForLeaderAsync(stop);
            var reply = await client.ListAsync(leader.Url, stop);
            if (reply is MembersReply.Done listed)
            {
                if (listed.Members.Members.Any(member => member.Id == options.Node && member.PriorityAssigned is true))
                {
                    return;
                }

                reply = await client.SetPriorityAsync(leader.Url, options, stop);
            }

            if (reply is MembersReply.Done)
            {
                LogSet(log, options.Node, options.Priority);
                return;
            }

            // The first attempts may meet the start of the cluster, or the same request of another node.
            var why = reply is MembersReply.Rejected rejected
                ? rejected.Reason
                : ((MembersReply.Retryable)reply).Reason;
            if (pause == _maxPause && why != lastReason)
            {
                lastReason = why;
                LogNotYet(log, options.Node, why);
            }

            await Task.Delay(pause, time, stop);
        }
    }

    [LoggerMessage(1313, LogLevel.Information, "node {Node} has the priority {Priority} now")]
    private static partial void LogSet(ILogger log, string node, int priority);

    [LoggerMessage(1314, LogLevel.Warning, "node {Node} could not set its priority yet, and keeps trying: {Reason}")]
    private static partial void LogNotYet(ILogger log, string node, string reason);
}
