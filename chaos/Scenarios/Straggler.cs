using RaftCluster.Chaos.Cluster;

namespace RaftCluster.Chaos.Scenarios;

/// <summary>
/// Makes a node fall so far behind that the others have truncated their logs past its position, and must send it a
/// snapshot. With frequent truncation this takes seconds.
/// </summary>
internal static class Straggler
{
    /// <summary>
    /// The options that make every node truncate its log often, and send snapshots slowly enough to be interrupted.
    /// </summary>
    public static readonly IReadOnlyList<string> Options =
    [
        "--snapshot-log",
        "1MiB",
        "--keep-log",
        "0",
        "--snapshot-rate",
        "4MiB",
    ];

    /// <summary>The maximum size of a value in bytes, so that logs fill.</summary>
    public const int ValueBytes = 16_000;

    private static readonly TimeSpan _bound = TimeSpan.FromSeconds(60);

    /// <summary>
    /// Kills a node and starts it again when the others can't bring it up to date from their logs any more.
    /// </summary>
    /// <param name="node">The node, which does not lead.</param>
    /// <param name="others">The other nodes. Clients must be writing through them meanwhile.</param>
    /// <param name="stop">Cancels the wait.</param>
    /// <exception cref="HarnessException">Their logs were not truncated in time.</exception>
    public static async Task FallBehindAsync(
        NodeProcess node,
        IReadOnlyList<NodeProcess> others,
        CancellationToken stop
    )
    {
        node.Kill();
        await node.GoneAsync();
        var last = 0L;
        _ =
            await Until.HasAsync(
                _bound,
                async () =>
                {
                    var views = await Task.WhenAll(others.Select(NodeView.OfAsync));
                    last = last == 0 ? views.Max(view => view?.Last ?? 0) : last;
                    return last > 0 && views.All(view => view?.First > last) ? views : null;
                },
                stop
            )
            ?? throw new HarnessException($"the logs were not cut behind entry {last} within {_bound.TotalSeconds} s");
        node.Start();
    }

    /// <summary>Waits until it has that part of a snapshot.</summary>
    /// <param name="node">The node.</param>
    /// <param name="part">From 0 to 1.</param>
    /// <param name="stop">Cancels the wait.</param>
    /// <exception cref="HarnessException">None came in time.</exception>
    public static async Task ReceivesAsync(NodeProcess node, double part, CancellationToken stop)
    {
        var seen = false;
        _ =
            await Until.HasAsync(
                _bound,
                async () =>
                {
                    var view = await NodeView.OfAsync(node);
                    var received = view?.Received;
                    var was = seen;
                    seen |= received is not null;

                    // It was in progress and is gone, so it was installed between two polls.
                    return received >= part || (was && view is not null && received is null) ? view : null;
                },
                stop
            )
            ?? throw new HarnessException(
                $"{node.Id} did not receive {part:P0} of a snapshot within {_bound.TotalSeconds} s: {node.End}"
            );
    }
}
