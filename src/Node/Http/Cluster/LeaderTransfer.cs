using RaftCluster.Node.Api;

namespace RaftCluster.Node.Http;

/// <summary><c>POST /v1/cluster/leader</c>: transfers leadership to the named node, or to the best candidate.</summary>
internal static class LeaderTransfer
{
    /// <summary>Handles the request, on any node.</summary>
    public static async ValueTask RespondAsync(Call call)
    {
        var (problem, to, body) = await LeadershipRequest.ReadAsync(call, "to");
        await (problem is not null ? call.RejectAsync(problem) : LeadershipRequests.TransferAsync(call, to, body));
    }
}
