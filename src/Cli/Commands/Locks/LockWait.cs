using RaftCluster.Client;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>
/// Waits for a lock, possibly forever, and warns if no node is reachable meanwhile. A mistyped address must not look
/// like a lock that is held.
/// </summary>
internal static class LockWait
{
    // The delay before the first check, and also the default timeout of each check.
    private static readonly TimeSpan _firstCheck = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan _maxCheckInterval = TimeSpan.FromSeconds(30);

    /// <summary>Runs the wait, and checks periodically that a node is reachable.</summary>
    /// <param name="context">
    /// The command. With an explicit --timeout, the wait fails once no node has been reachable for that long.
    /// </param>
    /// <param name="client">The cluster.</param>
    /// <param name="wait">Starts the wait.</param>
    internal static async Task<T> RunAsync<T>(
        CommandContext context,
        RaftClusterClient client,
        Func<CancellationToken, Task<T>> wait
    )
    {
        var time = context.Terminal.Time;
        using var abandon = CancellationTokenSource.CreateLinkedTokenSource(context.Cancellation);
        var waiting = wait(abandon.Token);
        var lastReachedAt = time.GetTimestamp();
        var hasWarned = false;
        for (var pause = _firstCheck; ; pause = Backoff.Next(pause, _maxCheckInterval))
        {
            using var nextCheck = new CancellationTokenSource(pause, time);
            if (await Task.WhenAny(waiting, Task.Delay(Timeout.InfiniteTimeSpan, nextCheck.Token)) == waiting)
            {
                return await waiting;
            }

            // A check may take long, and must not delay a lock that is granted meanwhile.
            var check = UnreachableReasonAsync(context, client);
            if (await Task.WhenAny(waiting, check) == waiting)
            {
                return await waiting;
            }

            if (await check is not { } why)
            {
                lastReachedAt = time.GetTimestamp();
                hasWarned = false;
                continue;
            }

            if (!hasWarned && !waiting.IsCompleted)
            {
                hasWarned = true;
                await context.Terminal.Error.WriteLineAsync(
                    $"raftctl: no node can be reached; retrying until one responds: {why}"
                );
            }

            if (context.IsTimeoutSpecified && time.GetElapsedTime(lastReachedAt) >= context.Timeout)
            {
                await abandon.CancelAsync();

                // Let the cancelled wait finish, but ignore its exception: the error below is the one to report.
                await waiting.ContinueWith(static _ => { }, TaskScheduler.Default);
                throw new ClusterUnavailableException(
                    $"No node could be reached: {why}.",
                    context.Nodes[0],
                    inner: null
                );
            }
        }
    }

    /// <summary>Why no node can be reached; null when one can.</summary>
    private static async Task<string?> UnreachableReasonAsync(CommandContext context, RaftClusterClient client)
    {
        var checks = Task.WhenEach(
            context.Nodes.Select(async node =>
            {
                try
                {
                    // Not cancellable: on an interrupt the wait ends by itself, after leaving the queue.
                    _ = await client.GetHealthAsync(node, context.TimeoutOr(_firstCheck), CancellationToken.None);
                    return null;
                }
                catch (RaftClusterException failed)
                {
                    return $"{node.Authority}: {RootCause.Of(failed)}";
                }
            })
        );
        var reasons = new List<string>();
        await foreach (var check in checks)
        {
            if (await check is not { } reason)
            {
                return null;
            }

            reasons.Add(reason);
        }

        return string.Join("; ", reasons.Order(StringComparer.Ordinal));
    }
}
