namespace RaftCluster.Client;

/// <summary>
/// Sends copies of a late write through a load balancer, under the same idempotency key. Unlike
/// <see cref="HedgedRead"/>, it can't take just any response: a rejected copy says nothing about the others.
/// </summary>
internal static class HedgedWrite
{
    /// <summary>Carries <see cref="Call.BoundTo"/>. Other clusters reject it.</summary>
    internal const string Header = "Raft-Hedge";

    private const int MaxRequests = 3;

    /// <summary>A longer body may still be uploading, and its copies would slow it down.</summary>
    private const int MaxBodyLength = 64 << 10;

    /// <summary>Whether the call has a key, and is a single log entry that should commit promptly.</summary>
    internal static bool Suits(Call call) =>
        call is { IdempotencyKey: not null, Body.Length: <= MaxBodyLength }
        && call.Target.Split('?')[0].Split('/') switch
        {
            [_, _, "txn" or "leases" or "locks", ..] or [_, _, "kv", _, ..] or [_, _, "tables", _, "rows", _, ..] =>
                true,
            [_, _, "tables", _, "rows"] => call.Method == HttpMethod.Post,
            _ => false,
        };

    /// <summary>Whether a node has rejected the header, whose name it reports as a proxy has spelt it.</summary>
    internal static bool IsMisdirected(Attempt attempt) =>
        attempt is Attempt.Responded { Problem.Field: { } name }
        && name.Equals(Header, StringComparison.OrdinalIgnoreCase);

    /// <summary>
    /// Returns the first response that settles the write, or else a failure that holds for all copies.
    /// </summary>
    internal static async Task<Attempt> SendAsync(
        Call call,
        Uri endpoint,
        AttemptLimits limits,
        NodeMonitor monitor,
        Func<Call, Uri, AttemptLimits, CancellationToken, Task<Attempt>> send,
        CancellationToken cancellation
    )
    {
        var startedAt = monitor.Time.GetTimestamp();
        using var end = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        var original = send(call, endpoint, limits, end.Token);
        List<Task<Attempt>> open = [original];
        Attempt? uncertain = null;
        try
        {
            for (int sent = 1, intervals = 0; open.Count > 0; )
            {
                if (await NextAsync(open, monitor) is { } done)
                {
                    _ = open.Remove(done);
                    var attempt = await done;
                    var mayBeApplied = RetryPolicy.MayHaveApplied(call.Kind, attempt);
                    attempt = mayBeApplied ? attempt with { BoundTo = call.BoundTo } : attempt;
                    var settles = attempt is Attempt.Responded response && RetryPolicy.Settles(call, response);
                    if (settles || (mayBeApplied && done == original))
                    {
                        // A lease may have started with the original, although a copy reports it.
                        return attempt is Attempt.Responded settled ? settled with { SentAt = startedAt } : attempt;
                    }

                    uncertain = mayBeApplied ? attempt : uncertain;
                    continue;
                }

                // The first interval only starts the probes. A copy without time for its response would make the
                // outcome unknown.
                intervals++;
                var elapsed = monitor.Time.GetElapsedTime(startedAt);
                var left = limits with { Idle = limits.Idle - elapsed, Total = limits.Total - elapsed };
                var mayCopy = sent < MaxRequests && !original.IsCompleted && left.Idle > monitor.Interval;
                if (mayCopy && monitor.IsBalancer(endpoint) && intervals > 1)
                {
                    sent++;
                    open.Add(send(call with { IsRepeat = true, IsHedge = true }, endpoint, left, end.Token));
                }
            }

            return uncertain ?? await original;
        }
        finally
        {
            if (open.Count > 0)
            {
                await end.CancelAsync();
            }
        }
    }

    /// <summary>Returns a request that has ended; null if none does within an interval.</summary>
    private static async Task<Task<Attempt>?> NextAsync(List<Task<Attempt>> open, NodeMonitor monitor)
    {
        var any = Task.WhenAny(open);
        if (!any.IsCompleted)
        {
            using var interval = new CancellationTokenSource(monitor.Interval, monitor.Time);
            await ((Task)any.WaitAsync(interval.Token)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        return any.IsCompleted ? await any : null;
    }
}
