using RaftCluster.Node.Api;

namespace RaftCluster.Node.Http;

/// <summary>
/// <c>POST /v1/cluster/failover</c>, <c>/drain</c> and <c>/undrain</c>. Each acts on the node that the body names, and
/// is forwarded there. Without a name it acts on this node. The body is <c>{"to":"n2"}</c> for a failover, and
/// <c>{"node":"n2"}</c> otherwise.
/// </summary>
internal static class ChangeLeadership
{
    /// <summary>Makes a node start an election when there is no leader.</summary>
    public static async ValueTask FailOverAsync(Call call)
    {
        var (problem, node, body) = await LeadershipRequest.ReadAsync(call, name: "to");
        await (problem is not null ? call.RejectAsync(problem) : LeadershipRequests.FailOverAsync(call, node, body));
    }

    /// <summary>Keeps a node from leading.</summary>
    public static ValueTask DrainAsync(Call call) => SetDrainedAsync(call, drained: true);

    /// <summary>Lets a drained node lead again.</summary>
    public static ValueTask UndrainAsync(Call call) => SetDrainedAsync(call, drained: false);

    private static async ValueTask SetDrainedAsync(Call call, bool drained)
    {
        var (problem, node, body) = await LeadershipRequest.ReadAsync(call, name: "node");
        await (
            problem is not null ? call.RejectAsync(problem) : LeadershipRequests.DrainAsync(call, node, drained, body)
        );
    }
}
