namespace RaftCluster.Client;

/// <summary>
/// Sends further copies of a read while no response has begun, and takes the first response. It is used if the only
/// endpoint may be a load balancer. That passes each copy to another node, so a node that has stopped responding delays
/// the read only briefly. The earlier copies stay open, because the read may only be slow.
/// </summary>
internal static class HedgedRead
{
    /// <summary>Three copies reach a healthy node even if two nodes of five do not respond.</summary>
    private const int MaxCopies = 3;

    /// <summary>Returns the first response, or throws the first failure.</summary>
    /// <param name="send">Sends one copy, and completes when the headers of its response have arrived.</param>
    /// <param name="silence">The wait before the second copy. The third follows after half as long.</param>
    /// <param name="time">The clock.</param>
    /// <param name="mayCopy">Is asked before each further copy; null to allow all.</param>
    /// <param name="cancellation">Cancels all copies.</param>
    internal static async Task<HttpResponseMessage> SendAsync(
        Func<CancellationToken, Task<HttpResponseMessage>> send,
        TimeSpan silence,
        TimeProvider time,
        Func<bool>? mayCopy,
        CancellationToken cancellation
    )
    {
        var copies = new List<(Task<HttpResponseMessage> Response, CancellationTokenSource End)>();
        Task<HttpResponseMessage>? first = null;
        try
        {
            while (first is null)
            {
                if (copies.Count == 0 || mayCopy?.Invoke() != false)
                {
                    var end = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
                    copies.Add((send(end.Token), end));
                }

                using var next = new CancellationTokenSource(
                    copies.Count < MaxCopies ? silence / copies.Count : Timeout.InfiniteTimeSpan,
                    time
                );
                var any = Task.WhenAny(copies.Select(static copy => copy.Response));
                await ((Task)any.WaitAsync(next.Token)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                first = any.IsCompleted ? await any : null;
            }

            return await first;
        }
        finally
        {
            foreach (var (response, end) in copies)
            {
                if (response == first)
                {
                    end.Dispose();
                }
                else
                {
                    _ = DiscardAsync(response, end);
                }
            }
        }
    }

    private static async Task DiscardAsync(Task<HttpResponseMessage> response, CancellationTokenSource end)
    {
        using (end)
        {
            await end.CancelAsync();
            await ((Task)response).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (response.IsCompletedSuccessfully)
            {
                (await response).Dispose();
            }
        }
    }
}
