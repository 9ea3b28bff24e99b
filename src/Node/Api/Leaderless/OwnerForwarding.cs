using RaftCluster.Node.Core.Routing;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Replication.Leaderless;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Api;

/// <summary>
/// Forwards a write to a member that owns the row's partition, for placed tables that keep concurrent versions.
/// </summary>
/// <remarks>
/// A stamp claims that its origin (the writer's id) has all its earlier writes of the row. A node that is no owner
/// deletes its replica once it has handed the row to the owners, so its next write needs a new origin. A row can record
/// only a limited number of origins, and would run out of them.
/// </remarks>
internal static class OwnerForwarding
{
    /// <summary>Forwards or redirects the request to an owner, unless this node is one or can reach none.</summary>
    /// <returns>Whether a response was sent. If not, nothing was done.</returns>
    public static ValueTask<bool> TryAsync(RequestContext request, Table table, byte[]? key, ReadOnlyMemory<byte> body)
    {
        // The rule "newest" keeps no version vectors, and a request is forwarded only once.
        var needsOwner = table.Definition.Conflicts != ConflictRule.Newest && Partitions.IsPlaced(table);
        if (key is null || !needsOwner || request.Options.IsForwarded)
        {
            return default;
        }

        return ForwardAsync(request, table, key, body);
    }

    private static async ValueTask<bool> ForwardAsync(
        RequestContext request,
        Table table,
        byte[] key,
        ReadOnlyMemory<byte> body
    )
    {
        using var deadline = request.StartDeadline();
        if (
            await request.Node.Leaderless!.Placement.FindWriterAsync(table, key, deadline.Token) is not { } name
            || ClusterRequests.MemberOf(request.Node, name) is not { } owner
        )
        {
            return false;
        }

        if (request.Options.NeverForward)
        {
            await request.RespondAsync(new Result.Redirect(owner));
            return true;
        }

        var forwarded = await request.ForwardAsync(owner, body, deadline);
        if (forwarded == Forwarded.NothingDone)
        {
            return false;
        }

        await request.RespondAsync(
            forwarded == Forwarded.Answered ? new Result.RespondedElsewhere() : new Result.Rejected(NoResponse(name))
        );
        return true;
    }

    private static Problem NoResponse(string owner) =>
        new(
            ProblemCode.CopiesTimeout,
            $"no response came from {owner}, which holds the row, after the write was sent to it. Read the row "
                + "before you write it again: that would be a new write"
        )
        {
            Outcome = ProblemOutcome.Unknown,
        };
}
