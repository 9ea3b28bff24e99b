using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Elections;
using RaftCluster.Node.Routing;

namespace RaftCluster.Node.Http;

/// <summary><c>POST /v1/cluster/leader</c>: the leader hands over, to the node named or to the best one.</summary>
internal static class LeaderTransfer
{
    private static readonly TimeSpan _between = TimeSpan.FromMilliseconds(50);

    /// <summary>Answers the request, on any node.</summary>
    public static async ValueTask AnswerAsync(Call call)
    {
        var (problem, to, body) = await LeadershipRequest.ReadAsync(call, "to");
        if (problem is null && to is not null && ClusterRequests.MemberOf(call.Api, to) is null)
        {
            problem = ClusterRequests.NotChanged($"{to} is no member of this cluster");
        }

        if (problem is not null)
        {
            await call.RefuseAsync(problem);
            return;
        }

        using var deadline = Deadline.Start(call.Terms.Wait, call.Api.Time);
        try
        {
            while (!await TryAsync(call, to, body, deadline))
            {
                // Asked again of whoever leads by then: it changes nothing when it was done meanwhile.
            }
        }
        catch (OperationCanceledException) when (deadline.IsOver)
        {
            await call.RefuseAsync(new Problem(ProblemCode.NoLeader, "no leader answered in time") { Retryable = true });
        }
    }

    private static async ValueTask<bool> TryAsync(Call call, string? to, byte[] body, Deadline deadline)
    {
        var api = call.Api;
        if (call.Terms.IsForwarded && api.Consensus.Leadership.Role != Role.Leader)
        {
            await Forwards.RefuseAsync(call);
            return true;
        }

        var leader = await api.Consensus.WaitForLeaderAsync(deadline.Token);
        if (leader.Id == to)
        {
            await LeadershipAnswer.ShowLeaderAsync(call, leader);
            return true;
        }

        if (leader.Id != api.Options.Node)
        {
            if (await api.Forwarder.SendAsync(call, leader, body, deadline) == Forwarded.Answered)
            {
                return true;
            }
        }
        else if (await api.Consensus.HandOverAsync(to, deadline.Token) is var result and not LeadershipResult.NotLeader)
        {
            await LeadershipAnswer.ShowAsync(call, result);
            return true;
        }

        await api.Consensus.WaitForChangeAsync(leader, _between, deadline.Token);
        return false;
    }
}
