using RaftCluster.Client;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>
/// Waits for a lock, which may take for ever, and says so when no node can be reached meanwhile: a mistyped address must not look like a lock
/// that somebody holds.
/// </summary>
internal static class LockWait
{
    private static readonly TimeSpan _firstLook = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan _longest = TimeSpan.FromSeconds(30);

    /// <summary>Waits for what is asked for.</summary>
    /// <param name="context">The command. With a --timeout that was stated, it ends when no node was reached for so long.</param>
    /// <param name="client">The cluster.</param>
    /// <param name="ask">Asks for it, for as long as it takes.</param>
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
                (reached, isTold) = (time.GetTimestamp(), false);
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
                // When this is interrupted, the wait ends by itself, and gives up its place in the queue first.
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
