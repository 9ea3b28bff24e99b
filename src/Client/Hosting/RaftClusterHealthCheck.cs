using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace RaftCluster.Client;

/// <summary>Reports healthy if a linearizable read succeeds, and degraded if only a local read does.</summary>
/// <remarks>
/// Each read is a probe of the client, which returns the node that served it. With a timeout of 1 s, both reads start
/// at once, and have 750 ms. One that has not succeeded after a quarter of that is also sent to every endpoint.
/// </remarks>
internal sealed class RaftClusterHealthCheck(RaftClusterClient client) : IHealthCheck
{
    /// <summary>
    /// The default timeout. Kubernetes waits one second for a probe, and the result must arrive before that.
    /// </summary>
    private static readonly TimeSpan _defaultTimeout = TimeSpan.FromSeconds(1);

    public async Task<HealthCheckResult> CheckHealthAsync(
        HealthCheckContext context,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(context);
        // Use three quarters of the time, so that the result arrives before the check itself times out.
        var timeout = (context.Registration.Timeout is { Ticks: > 0 } specified ? specified : _defaultTimeout) * 0.75;
        // Run both reads concurrently, so that they share one timeout.
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        // A silent node would use up the timeout, so try every node after a quarter of it.
        var hedgeDelay = Task.Delay(timeout / 4, client.Options.Time, stop.Token);
        var localRead = HedgedReadAsync(Consistency.Local, timeout, hedgeDelay, stop.Token);
        var (served, failed) = await HedgedReadAsync(Consistency.Linearizable, timeout, hedgeDelay, cancellationToken);
        if (served is not null)
        {
            await stop.CancelAsync();
            return HealthCheckResult.Healthy("A majority of the nodes is available.", Data(served));
        }

        // A token that may read no rows is a mistake in the setup, and not a degraded cluster. Its local probe still
        // succeeds, because that falls back to reading the node's status.
        var isTokenForbidden = failed is RaftClusterException { Code: "forbidden" };
        return (await localRead).Served is { } localSource && !isTokenForbidden
            ? HealthCheckResult.Degraded(
                $"Only local reads, which may be stale, are available: {failed!.Message}",
                failed,
                Data(localSource)
            )
            : new HealthCheckResult(context.Registration.FailureStatus, failed!.Message, failed);
    }

    /// <summary>
    /// Reads in the normal way and, once <paramref name="hedgeDelay"/> completes, also at every endpoint. Returns the
    /// first success, or else the failure of the normal read.
    /// </summary>
    private async Task<(Source? Served, Exception? Failed)> HedgedReadAsync(
        Consistency consistency,
        TimeSpan timeout,
        Task hedgeDelay,
        CancellationToken cancellation
    )
    {
        var options = new ReadOptions { Consistency = consistency, Patience = timeout };
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        var usual = TryAsync(options, stop.Token);
        var others =
            client.Options.Endpoints.Length == 1
                ? []
                : client
                    .Options.Endpoints.Select(endpoint => DelayedReadAsync(endpoint, options, hedgeDelay, stop.Token))
                    .ToList();
        try
        {
            await foreach (var read in Task.WhenEach([usual, .. others]))
            {
                if (await read is { Served: not null } response)
                {
                    return response;
                }
            }

            return await usual;
        }
        finally
        {
            await stop.CancelAsync();
        }
    }

    private async Task<(Source? Served, Exception? Failed)> TryAsync(
        ReadOptions options,
        CancellationToken cancellation
    )
    {
        try
        {
            return (await client.ProbeAsync(options, cancellation), null);
        }
        catch (RaftClusterException failed)
        {
            return (null, failed);
        }
    }

    private async Task<(Source? Served, Exception? Failed)> DelayedReadAsync(
        Uri endpoint,
        ReadOptions options,
        Task hedgeDelay,
        CancellationToken cancellation
    )
    {
        // The delay takes a quarter of the timeout, which leaves three quarters for this read.
        await hedgeDelay.WaitAsync(cancellation);
        try
        {
            return (
                await client.ProbeAtAsync(endpoint, options with { Patience = options.Patience * 0.75 }, cancellation),
                null
            );
        }
        catch (RaftClusterException failed)
        {
            return (null, failed);
        }
    }

    private static Dictionary<string, object> Data(Source source)
    {
        var data = new Dictionary<string, object>();
        Add("node", source.Node);
        Add("leader", source.Leader);
        Add("revision", source.Revision);
        Add("term", source.Term);
        return data;

        void Add(string name, object? value)
        {
            if (value is not null)
            {
                data[name] = value;
            }
        }
    }
}
