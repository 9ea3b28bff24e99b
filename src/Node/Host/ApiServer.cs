using RaftCluster.Node.Core.Changes;
using RaftCluster.Node.Http.Listening;

namespace RaftCluster.Node.Host;

/// <summary>
/// The client-facing part of a running node. It owns the listener and the services behind it, and stops them in the
/// right order.
/// </summary>
/// <param name="listener">The port; null in a simulation.</param>
/// <param name="freshness">Keeps an idle node's staleness up to date.</param>
/// <param name="ending">Cancels the requests that are waiting.</param>
internal sealed class ApiServer(
    Http.HttpServices api,
    ApiListener? listener,
    IAsyncDisposable freshness,
    CancellationTokenSource ending
) : IAsyncDisposable
{
    /// <summary>
    /// How long requests may continue once the node has stopped leading and accepting clients. A write takes only
    /// milliseconds.
    /// </summary>
    private static readonly TimeSpan _gracePeriod = TimeSpan.FromMilliseconds(250);

    /// <summary>Outlasts the keep-alive connections of a proxy that is configured as the manual says.</summary>
    private static readonly TimeSpan _drainPeriod = TimeSpan.FromSeconds(3);

    internal Http.HttpServices Node => api;

    internal ChangeHub Feeds => api.Feeds;

    /// <summary>Marks the node as not ready, so that no new clients are sent to it.</summary>
    public void BeginStop() => api.Health.IsStopping = true;

    /// <summary>Refuses new connections, and serves the open ones while their clients move to other nodes.</summary>
    public async Task DrainAsync(CancellationToken cancellation)
    {
        await (listener?.Socket.CloseAsync(cancellation) ?? Task.CompletedTask);
        await Task.Delay(_drainPeriod, api.Time, cancellation);
    }

    /// <summary>Stops listening, and lets the requests in progress finish.</summary>
    /// <param name="cancellation">Aborts the requests that are still in progress.</param>
    public async Task StopAsync(CancellationToken cancellation)
    {
        BeginStop();
        // Feeds, and the streams of features, never end by themselves, so stop them. Their readers resume on another
        // node.
        foreach (var feature in api.Features)
        {
            feature.BeginStop();
        }

        api.Feeds.Stop();
        // Requests that wait for a lock or a leader could take long too, so they are cancelled after the grace period.
        ending.CancelAfter(_gracePeriod);
        await (listener?.StopAsync(cancellation) ?? Task.CompletedTask);
    }

    public async ValueTask DisposeAsync()
    {
        await freshness.DisposeAsync();
        foreach (var feature in Enumerable.Reverse(api.Features))
        {
            await feature.DisposeAsync();
        }

        api.Feeds.Stop();
        listener?.Dispose();
        await api.Feeds.DisposeAsync();
        api.LongReads.Dispose();
        api.Forwarder.Dispose();
        ending.Dispose();
    }
}
