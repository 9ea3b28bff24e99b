namespace RaftCluster.Chaos.Cluster;

/// <summary>The result of waiting for nodes to converge on the same applied index and revision.</summary>
/// <param name="IsReached">Whether all nodes have the same applied index and revision.</param>
/// <param name="Views">Each node's last status, in the order of the nodes; null for a node that did not
/// respond.</param>
internal sealed record Agreement(bool IsReached, IReadOnlyList<NodeView?> Views)
{
    /// <summary>
    /// The common status; null if the nodes have not converged, or have different states at the same index.
    /// </summary>
    public NodeView? Agreed => IsReached && Views.All(view => view!.StateHash == Views[0]!.StateHash) ? Views[0] : null;

    /// <summary>Waits until all nodes have applied the same.</summary>
    /// <param name="nodes">The nodes.</param>
    /// <param name="bound">How long they may take.</param>
    /// <param name="timeLimit">How long one may take to respond.</param>
    /// <param name="stop">Cancels the wait.</param>
    public static async Task<Agreement> AwaitAsync(
        IReadOnlyList<NodeProcess> nodes,
        TimeSpan bound,
        TimeSpan timeLimit,
        CancellationToken stop
    )
    {
        NodeView?[] views = [];
        var same = await Until.HasAsync(
            bound,
            async () =>
            {
                views = await Task.WhenAll(nodes.Select(node => NodeView.OfAsync(node, timeLimit)));
                return views.All(view =>
                    view is not null && (view.Applied, view.Revision) == (views[0]?.Applied, views[0]?.Revision)
                )
                    ? views
                    : null;
            },
            stop
        );
        return new Agreement(same is not null, views);
    }
}
