using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Routing;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Forwards a write to a member that stores the row. This concerns placed tables: tables without a leader whose
/// partitions are each stored on only some members, their owners. It is needed only if the table keeps or merges
/// concurrent versions. A read replica stores no rows, so it forwards such writes for all tables without a leader.
/// </summary>
/// <remarks>
/// Such a row has a version vector, which lists the latest write of each writer id (origin). A write counts as
/// replacing all earlier ones of its origin. So a node may reuse its origin for a row only while it stores those
/// earlier writes. A node that is no owner deletes the row once it has handed it to the owners, and would need a new
/// origin for each write. A row can record only a limited number of origins, and would run out of them.
/// </remarks>
internal static class OwnerForwarding
{
    /// <summary>Forwards or redirects the request to an owner, unless this node is one or can reach none.</summary>
    /// <returns>Whether a response was sent. If not, nothing was done.</returns>
    public static ValueTask<bool> TryAsync(RequestContext request, Table table, byte[]? key, ReadOnlyMemory<byte> body)
    {
        // The rule "newest" keeps no version vectors, and a request is forwarded only once.
        var needsWriter = request.Node.Options.Replica || (key is not null && Partitions.IsPlaced(table));
        if (!needsWriter || table.Definition.Conflicts == ConflictRule.Newest || request.Options.IsForwarded)
        {
            return ValueTask.FromResult(false);
        }

        return ForwardAsync(request, table, key, body);
    }

    private static async ValueTask<bool> ForwardAsync(
        RequestContext request,
        Table table,
        byte[]? key,
        ReadOnlyMemory<byte> body
    )
    {
        var node = request.Node;
        using var deadline = request.StartDeadline();

        // FindWriterAsync names an owner that responds. It returns null if this node is an owner, or none responds.
        if (
            key is not null
            && Partitions.IsPlaced(table)
            && await node.Get<LeaderlessNode>().Placement.FindWriterAsync(table, key, deadline.Token) is { } name
            && ClusterRequests.MemberOf(node, name) is { } owner
            && await TrySendAsync(request, owner, body, deadline)
        )
        {
            return true;
        }

        if (!node.Options.Replica)
        {
            return false;
        }

        // The leader comes first, because it is known to be alive.
        var status = node.Consensus.Status;
        var voters = status.Members.Where(one => one.Configured.IsVoter).Select(one => one.Member);
        foreach (var voter in voters.OrderBy(one => one != status.Leader))
        {
            if (await TrySendAsync(request, voter, body, deadline))
            {
                return true;
            }
        }

        return false;
    }

    private static async ValueTask<bool> TrySendAsync(
        RequestContext request,
        Member owner,
        ReadOnlyMemory<byte> body,
        Deadline deadline
    )
    {
        // The client has asked to be redirected rather than have its request forwarded.
        if (request.Options.NeverForward)
        {
            await request.RespondAsync(new Result.Redirect(owner));
            return true;
        }

        var forwarded = await request.ForwardAsync(owner, body, deadline);
        // The owner has certainly not applied the write, so another node may do it.
        if (forwarded == Forwarded.NothingDone)
        {
            return false;
        }

        await request.RespondAsync(
            forwarded == Forwarded.Answered ? new Result.AlreadyResponded() : new Result.Rejected(NoResponse(owner.Id))
        );
        return true;
    }

    private static Problem NoResponse(string owner) =>
        new(
            ProblemCode.CopiesTimeout,
            $"no response came from {owner}, which holds the row, after the write was sent to it. Read the row before "
                + "you write it again, because a retry counts as a new write"
        )
        {
            Outcome = ProblemOutcome.Unknown,
        };
}
