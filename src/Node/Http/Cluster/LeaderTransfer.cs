using RaftCluster.Node.Api;

namespace RaftCluster.Node.Http;

/// <summary><c>POST /v1/cluster/leader</c>: the leader hands over, to the node named or to the best one.</summary>
internal static class LeaderTransfer
{
    /// <summary>Answers the request, on any node.</summary>
    public static async ValueTask AnswerAsync(Call call)
    {
        var (problem, to, body) = await LeadershipRequest.ReadAsync(call, "to");
        await (problem is not null ? call.RefuseAsync(problem) : LeadershipRequests.TransferAsync(call, to, body));
    }
}
