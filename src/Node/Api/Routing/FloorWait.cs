namespace RaftCluster.Node.Api;

/// <summary>
/// Holds a write while this node's data is below the lowest state version that it writes. A leader raises that right
/// after its election, so the wait is usually as short as the one for a leader.
/// </summary>
internal static class FloorWait
{
    /// <returns>Why the write must be rejected, if the deadline has passed first; otherwise null.</returns>
    public static ValueTask<string?> RunAsync(RequestContext request, Deadline deadline) =>
        request.Node.Consensus.FloorProblem is null ? default : WaitAsync(request.Node, deadline);

    public static Problem Rejection(string why) =>
        new(ProblemCode.NoLeader, $"nothing was done: {why}") { Retryable = true };

    private static async ValueTask<string?> WaitAsync(NodeServices node, Deadline deadline)
    {
        using var wait = CancellationTokenSource.CreateLinkedTokenSource(deadline.Token, node.Health.Ending);

        // Read the index first, or the raise could be applied in between.
        while (node.Store.Applied.Index is var applied && node.Consensus.FloorProblem is { } reason)
        {
            try
            {
                await node.Consensus.WaitForAppliedAsync(applied + 1, wait.Token);
            }
            catch (OperationCanceledException)
            {
                return reason;
            }
        }

        return null;
    }
}
