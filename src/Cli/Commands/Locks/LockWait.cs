using RaftCluster.Client;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>
/// Waits for a lock, possibly forever, and warns if no node is reachable meanwhile. A mistyped address must not look
/// like a lock that is held.
/// </summary>
internal static class LockWait
{
    private static readonly TimeSpan _firstLook = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan _longest = TimeSpan.FromSeconds(30);

    /// <summary>Runs the wait, and checks periodically that a node is reachable.</summary>
    /// <param name="context">
    /// The command. With an explicit --timeout, the wait fails once no node has been reachable for that long.
    /// </param>
    /// <param name="client">The cluster.</param>
    /// <param name="ask">Starts the wait.</param>
    internal static async Task<T> RunAsync<T>(CommandContext context, RaftClusterClient client, Func<CancellationToken, Task<T>> ask)
    {
        var time = context.Terminal.Time;
        using var enough = CancellationTokenSource.CreateLinkedTokenSource(context.Cancellation);
        var asked = ask(enough.Token);
        var reached = time.GetTimestamp();
        var isTold = false;
        for (var pause = _firstLook; ; pause = Backoff.Next(pause, _longest))
        {
            using var look = new CancellationTokenSource(pause, time);
            if (await Task.WhenAny(asked, Task.Delay(Timeout.InfiniteTimeSpan, look.Token)) == asked)
            {
                return await asked;
            }

            if (await WhyAsync(context, client) is not { } why)
            {
                reached = time.GetTimestamp();
isTold = false;
                continue;
            }

            if (!isTold && !asked.IsCompleted)
            {
                isTold = true;
                await context.Terminal.Error.WriteLineAsync($"raftctl: no node can be reached, and it is tried until one can: {why}");
            }

            if (context.IsTimeoutStated && time.GetElapsedTime(reached) >= context.Timeout)
            {
                await enough.CancelAsync();
                await asked.ContinueWith(static _ => { }, TaskScheduler.Default);
                throw new ClusterUnavailableException($"No node could be reached: {why}.", context.Nodes[0], inner: null);
            }
        }
    }

    /// <summary>Why no node can be reached; null when one can.</summary>
    private static async Task<string?> WhyAsync(CommandContext context, RaftClusterClient client)
    {
        var answers = await Task.WhenAll(context.Nodes.Select(async node =>
        {
            try
            {
                // Not cancellable: on an interrupt the wait ends by itself, after leaving the queue.
                _ = await client.GetHealthAsync(node, _firstLook, CancellationToken.None);
                return null;
            }
            catch (RaftClusterException failed)
            {
                return $"{node.Authority}: {RootCause.Of(failed)}";
            }
        }));
        return answers.All(answer => answer is not null) ? string.Join("; ", answers) : null;
    }
}
