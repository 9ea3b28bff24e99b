using RaftCluster.Node.Leaderless;
using RaftCluster.Node.Routing;
using RaftCluster.Node.Tables;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Api;

/// <summary>
/// Sends a write of a placed table that keeps versions to one of the row's holders. Another node must draw a new origin
/// each time it has handed the row over, and a row has room for only so many.
/// </summary>
internal static class HolderForwarding
{
    /// <summary>Forwards or redirects the request to a holder, unless this node is one or reaches none.</summary>
    /// <returns>Whether the request is answered. If not, nothing was done.</returns>
    public static ValueTask<bool> TryAsync(
        RequestContext request, Table table, byte[]? key, ReadOnlyMemory<byte> body) =>
        key is null || table.Definition.Conflicts == ConflictRule.Newest || !Partitions.ArePlaced(table)
        || request.Options.IsForwarded
            ? default
            : ForwardAsync(request, table, key, body);

    private static async ValueTask<bool> ForwardAsync(
        RequestContext request, Table table, byte[] key, ReadOnlyMemory<byte> body)
    {
        using var deadline = request.StartDeadline();
        if (await request.Node.Leaderless!.Placement.FindWriterAsync(table, key, deadline.Token) is not { } name
            || ClusterRequests.MemberOf(request.Node, name) is not { } holder)
        {
            return false;
        }

        if (request.Options.NeverForward)
        {
            await request.AnswerAsync(new Result.Redirect(holder));
            return true;
        }

        var forwarded = await request.ForwardAsync(holder, body, deadline);
        if (forwarded == Forwarded.NothingDone)
        {
            return false;
        }

        await request.AnswerAsync(forwarded == Forwarded.Answered
            ? new Result.AnsweredElsewhere()
            : new Result.Refused(new Problem(
                ProblemCode.CopiesTimeout,
                $"no response came from {name}, which holds the row, after the write was sent to it. Read the row "
                + "before you write it again: that would be a new write")
            { Outcome = ProblemOutcome.Unknown }));
        return true;
    }
}
