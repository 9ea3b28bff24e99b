using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace RaftCluster.Client;

/// <summary>Reports healthy if a linearizable read succeeds, and degraded if only a local read does.</summary>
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
            return HealthCheckResult.Healthy("A majority serves.", Data(served));
        }

        // Degraded means that only the local read worked. But "forbidden" is a failure: a token that may read no rows
        // can still pass the local probe, which falls back to the node's view of the cluster.
        return (await localRead).Served is { } localSource && failed is not RaftClusterException { Code: "forbidden" }
            ? HealthCheckResult.Degraded(
                $"Only a node's replica can be read: " + $"{failed!.Message}",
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
