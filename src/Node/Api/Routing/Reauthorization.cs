using System.Runtime.InteropServices;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>The last log entry whose tokens, roles and issuers were known when a caller was checked.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct AccessMark(long Term, long Index)
{
    /// <summary>For a request that no change of those rows affects.</summary>
    public static AccessMark Final => new(long.MaxValue, long.MaxValue);

    public static AccessMark Of(AppliedPosition applied) => new(applied.Term, applied.Index);
}

/// <summary>
/// Rejects a write that began after its token was revoked or lost rights, on a node that did not know that yet. The
/// leader checks what is forwarded to it. This covers the rest: a node that has only just become the leader, and a
/// follower that sends a write to another site.
/// </summary>
internal static class Reauthorization
{
    /// <summary>Checks the caller again, unless the current leader has checked it against current rows.</summary>
    /// <returns>The error; null if the request may go on.</returns>
    public static ValueTask<Problem?> CheckAsync(RequestContext request, Deadline deadline) =>
        request.AuthorizedAt == AccessMark.Final || LeadsIn(request.Node, request.AuthorizedAt.Term)
            ? default
            : CatchUpAndCheckAsync(request, deadline);

    // A leader that has applied an entry of its own term has applied every acknowledged change.
    private static bool LeadsIn(NodeServices node, long term) =>
        node.Consensus.Leadership is { Role: Role.Leader } leadership && leadership.Term == term;

    private static async ValueTask<Problem?> CatchUpAndCheckAsync(RequestContext request, Deadline deadline)
    {
        var node = request.Node;
        if (
            !LeadsIn(node, node.Store.Applied.Term)
            && await node.Gate.ConfirmAsync(deadline.Token) != ReadGateResult.Open
        )
        {
            return Forwarding.TimedOut(request);
        }

        return CheckAgainstLocalRows(request);
    }

    /// <summary>Checks the caller again, if this node has applied a change of access since it was admitted.</summary>
    /// <returns>The error; null if the request may go on.</returns>
    public static Problem? CheckAgainstLocalRows(RequestContext request)
    {
        if (request.Node.Store.AccessIndex <= request.AuthorizedAt.Index)
        {
            return null;
        }

        var current = request.CurrentCaller;
        if (current is not null && IsUnchanged(request.Caller!, current))
        {
            return null;
        }

        if (request.MayBeApplied)
        {
            return Forwarding.TimedOut(request);
        }

        // The request was checked against the former rights in many places, so only a new attempt can tell.
        return current is null
            ? Authenticator.NoLongerAuthorized
            : new Problem(ProblemCode.NoLeader, "the token's rights have just changed; nothing was done")
            {
                Retryable = true,
            };
    }

    private static bool IsUnchanged(Caller admitted, Caller current) =>
        admitted == current
        || admitted == current.Reader
        || admitted == current.Writer
        || (admitted.IsSite && current.Right == Right.Site);
}
