using System.Net;

namespace RaftCluster.Client;

/// <summary>Sends the probes of <see cref="NodeMonitor"/>, which ask for a node's readiness.</summary>
internal sealed class NodeProber(RaftClusterOptions options, HttpMessageInvoker http, Transport? transport)
{
    /// <summary>The check "store" is excluded, because it would make the node write to its disk.</summary>
    internal const string Target = "/readyz?exclude=store";

    internal const int MaxResponseLength = 64 << 10;

    private readonly TimeSpan _timeout = TimeSpan.FromSeconds(5) + (Timeouts.Of(options.SilenceTimeout) / 2);

    // A probe serves all callers, and may go to an address that has not shown its cluster. So it has no token.
    private readonly RaftClusterOptions _anonymous = options.WithOnlyToken(null);

    /// <summary>Probes in the background, then calls <paramref name="report"/>: with null for no response.</summary>
    internal void Start(Uri endpoint, Action<Readiness?> report)
    {
        // Both "Unsafe" calls below keep the caller's trace out of the probe. HasBlocked means that this client has
        // made blocking calls, which do their I/O on the caller's own thread.
        if (transport is { HasBlocked: true })
        {
            // Blocking calls and renewals must be able to leave a hung node even while the thread pool is starved.
            var thread = new Thread(() => BlockingCalls.Run(() => RunAsync(endpoint, report)))
            {
                IsBackground = true,
                Name = "RaftCluster probe",
            };
            thread.UnsafeStart();
            return;
        }

        _ = ThreadPool.UnsafeQueueUserWorkItem(at => _ = RunAsync(at, report), endpoint, preferLocal: false);
    }

    private async Task RunAsync(Uri endpoint, Action<Readiness?> report)
    {
        Readiness? readiness = null;
        try
        {
            using var timeout = new CancellationTokenSource(_timeout, options.Time);
            using var request = Requests.Message(_anonymous, HttpMethod.Get, endpoint, Target);
            using var response = await SendAsync(request, endpoint, timeout.Token);
            // A node that is not ready, or rejects the probe, is still alive. A 502 or 504 may come from a proxy in
            // front of a dead one.
            if (response.StatusCode is not (HttpStatusCode.BadGateway or HttpStatusCode.GatewayTimeout))
            {
                await response.Content.LoadIntoBufferAsync(MaxResponseLength, timeout.Token);
                // The response has a line "[-]name: reason" for each failed check.
                var checks = await response.Content.ReadAsStringAsync(timeout.Token);
                readiness = new Readiness(
                    HasLeader: !checks.Contains("[-]leader:", StringComparison.Ordinal),
                    IsHealthy: response.IsSuccessStatusCode && !response.Headers.Contains("Raft-Slow")
                );
            }
        }
        catch (Exception)
        {
            // The probe got no response. The calls themselves will run into any other error and report it.
        }

        report(readiness);
    }

    private async Task<HttpResponseMessage> SendAsync(
        HttpRequestMessage request,
        Uri endpoint,
        CancellationToken cancellation
    )
    {
        // Blocking I/O is enabled only on the probe's own thread, which Start may have started.
        if (transport is null || !BlockingCalls.IsEnabled)
        {
            return await http.SendAsync(request, cancellation);
        }

        // The blocking transport needs an AttemptTimer, which reports to a monitor. The probe gets a monitor of its
        // own. Otherwise it would start further probes, and a proxy's error response would count as the node's.
        var unwatched = new NodeMonitor(options with { Endpoints = [endpoint] }, http);
        var limits = new AttemptLimits(Idle: _timeout, Total: _timeout, AbandonsSilentNode: false);
        using var timer = new AttemptTimer(unwatched, endpoint, limits, cancellation);
        return await transport.SendAsync(request, endpoint, timer);
    }

    /// <summary>What a node has responded to a probe.</summary>
    /// <param name="HasLeader">Whether it knows a leader.</param>
    /// <param name="IsHealthy">Whether it is ready, and does not report a slow disk.</param>
    internal readonly record struct Readiness(bool HasLeader, bool IsHealthy);
}
