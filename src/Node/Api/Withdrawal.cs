namespace RaftCluster.Node.Api;

/// <summary>
/// A node whose disk is stalled while a majority works sends its clients away. Each protocol rejects new requests and
/// ends its streams. Requests under way end by their <see cref="Deadline"/>, and so report their true outcome.
/// </summary>
internal static class Withdrawal
{
    public static bool IsWithdrawn(this NodeServices node) => node.Consensus.Withdrawn.IsCancellationRequested;

    /// <summary>The error for a new request. Clients of every release know its code, and try another node.</summary>
    public static Problem Rejection(NodeServices node) =>
        new(ProblemCode.NoLeader, $"the disk of {node.Options.Node} is stalled; nothing was done: try another node")
        {
            Retryable = true,
        };
}
