using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Telemetry;
using RaftCluster.Node.Routing;

namespace RaftCluster.Node.Http;

/// <summary>
/// Has the leader propose what a request wants without sending it the request: this node reads it and answers it, and the
/// leader is spared both. For changes that are the same whatever the rows are.
/// </summary>
internal abstract class Shortcut
{
    /// <summary>Tries it.</summary>
    /// <returns>What became of it; null when it is not to be had: then nothing was done, and the request itself may be sent.</returns>
    public async ValueTask<Forwarded?> TryAsync(Call call, Member leader, Deadline deadline)
    {
        // A trace follows the request through the leader, and other durabilities are the leader's to wait for.
        if (NodeTrace.IsOn || call.Terms.Durability != Durability.Quorum || Transactions(call) is not { } transactions)
        {
            return null;
        }

        var answers = await call.Api.Consensus.ProposeToAsync(leader, transactions, deadline.LeftForLeader, deadline.Token);
        switch (answers)
        {
            case null:
                return null;
            case var none when Array.TrueForAll(none, answer => answer is Proposal.NotLeader):
                return Forwarded.NothingDone;
            case var lost when Array.TrueForAll(lost, answer => answer is Proposal.Unknown):
                return Forwarded.Unknown;
            default:
                call.ForwardedTo = leader.Id;
                await ShowAsync(call, answers);
                return Forwarded.Answered;
        }
    }

    /// <summary>What to propose; null when that takes a look at the rows.</summary>
    protected abstract IReadOnlyList<ReadOnlyMemory<byte>>? Transactions(Call call);

    /// <summary>Answers the request.</summary>
    /// <param name="call">The request.</param>
    /// <param name="answers">What became of each transaction.</param>
    protected abstract ValueTask ShowAsync(Call call, Proposal[] answers);
}
