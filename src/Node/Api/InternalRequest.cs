using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Routing;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// The context for a write that the node proposes by itself. It has no caller, and no request that could be forwarded
/// to the leader.
/// </summary>
internal sealed class InternalRequest(NodeServices node) : RequestContext
{
    public override NodeServices Node => node;

    public override CallerOptions Options { get; } = new();

    public override CancellationToken Aborted => node.Health.Ending;

    /// <summary>Always true, because the request is a write.</summary>
    public override bool MayChange => true;

    /// <summary>Does nothing, because there is no client.</summary>
    public override ValueTask RespondAsync(Result result) => default;

    /// <summary>Reports an unknown outcome, because there is no request to forward.</summary>
    public override ValueTask<Forwarded> ForwardAsync(Member to, ReadOnlyMemory<byte> body, Deadline deadline) =>
        new(Forwarded.Unknown);

    public override Hash128 HashOf(ReadOnlySpan<byte> body) =>
        throw new ExpectationException("a node's own proposal has no idempotency key");
}
