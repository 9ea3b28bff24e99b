using RaftCluster.Node.Api;

namespace RaftCluster.Node.Http;

/// <summary>
/// <c>POST /v1/cluster/failover</c>, <c>/drain</c> and <c>/undrain</c>: what one node is to do, itself when it is the one
/// named or none is; otherwise that node is asked.
/// </summary>
internal static class ChangeLeadership
{
    /// <summary>A node stands for election, since nobody leads.</summary>
    public static async ValueTask FailOverAsync(Call call)
    {
        var (problem, node, body) = await LeadershipRequest.ReadAsync(call, "to");
        await (problem is not null ? call.RefuseAsync(problem) : LeadershipRequests.FailOverAsync(call, node, body));
    }

    /// <summary>A node leaves leading to the others.</summary>
    public static ValueTask DrainAsync(Call call) => SetDrainedAsync(call, drained: true);

    /// <summary>A drained node may lead again.</summary>
    public static ValueTask UndrainAsync(Call call) => SetDrainedAsync(call, drained: false);

    private static async ValueTask SetDrainedAsync(Call call, bool drained)
    {
        var (problem, node, body) = await LeadershipRequest.ReadAsync(call, "node");
        await (problem is not null ? call.RefuseAsync(problem) : LeadershipRequests.DrainAsync(call, node, drained, body));
    }
}
