using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Api;

/// <summary>
/// Proposes an encoded transaction on whichever node leads, once. It spares a caller without idempotency key, fences or table
/// definitions the objects of <see cref="WritePath"/>.
/// </summary>
internal static class ProposalPath
{
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(20);

    /// <summary>Proposes.</summary>
    /// <param name="node">This node.</param>
    /// <param name="transaction">The transaction, encoded.</param>
    /// <param name="isForwarded">Whether another node sent the request: then it goes no further.</param>
    /// <param name="deadline">How long it may take.</param>
    /// <param name="conclude">Makes the caller's own answer, so that the caller needs no state machine for that.</param>
    public static async ValueTask<T> RunAsync<T>(
        NodeServices node, ReadOnlyMemory<byte> transaction, bool isForwarded, Deadline deadline, Func<ProposalReach, Proposal?, T> conclude)
    {
        while (true)
        {
            Proposal proposal;
            if (node.Consensus.Leadership.Role == Role.Leader)
            {
                if (RoomForWrites.Refuse(node, transaction.Span) is not null)
                {
                    return conclude(ProposalReach.NoRoom, null);
                }

                proposal = await node.Consensus.ProposeAsync(transaction, Durability.Quorum, deadline.Token);
            }
            else if (isForwarded)
            {
                return conclude(ProposalReach.NotLeader, null);
            }
            else if (await FindLeaderAsync(node, deadline) is not { } leader)
            {
                return conclude(ProposalReach.NoLeader, null);
            }
            else if (leader.Id == node.Options.Node)
            {
                await PauseAsync(node, leader, deadline);
                continue;
            }
            else if (await node.Consensus.ProposeToAsync(leader, [transaction], deadline.LeftForLeader, deadline.Token) is { } answers)
            {
                proposal = answers[0];
            }
            else
            {
                return conclude(ProposalReach.NeedsRequest, null);
            }

            if (proposal is not Proposal.NotLeader || deadline.IsOver)
            {
                return conclude(ProposalReach.Proposed, proposal);
            }

            // Nothing was done: whoever leads next gets it.
            await PauseAsync(node, node.Consensus.Leadership.Leader, deadline);
        }
    }

    private static async ValueTask<Member?> FindLeaderAsync(NodeServices node, Deadline deadline)
    {
        try
        {
            return await node.Consensus.WaitForLeaderAsync(deadline.Token);
        }
        catch (OperationCanceledException)
        {
            return null;
        }
    }

    private static async ValueTask PauseAsync(NodeServices node, Member? known, Deadline deadline)
    {
        try
        {
            await node.Consensus.WaitForChangeAsync(known, _pause, deadline.Token);
        }
        catch (OperationCanceledException)
        {
            // The next look finds that the time is over.
        }
    }
}

/// <summary>How far a proposal came.</summary>
internal enum ProposalReach
{
    /// <summary>Agreement answered.</summary>
    Proposed,

    /// <summary>A disk is too low for it.</summary>
    NoRoom,

    /// <summary>It was forwarded to this node, which does not lead.</summary>
    NotLeader,

    /// <summary>Nobody led in time.</summary>
    NoLeader,

    /// <summary>The leader must see the request itself.</summary>
    NeedsRequest,
}
