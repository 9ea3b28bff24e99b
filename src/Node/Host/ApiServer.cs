using RaftCluster.Node.Api;
using RaftCluster.Node.Changes;
using RaftCluster.Node.Consistency;
using RaftCluster.Node.Http.Listening;

namespace RaftCluster.Node.Host;

/// <summary>The side of a running node that clients see. It stops its parts in their order.</summary>
/// <param name="api">The parts that requests use.</param>
/// <param name="listener">The port; null in a simulation.</param>
/// <param name="keeper">Keeps an idle node's staleness known.</param>
/// <param name="ending">Ends the requests that wait.</param>
internal sealed class ApiServer(
    Http.HttpServices api, ApiListener? listener, FreshnessKeeper keeper, CancellationTokenSource ending) : IAsyncDisposable
{
    /// <summary>How long requests may go on undisturbed once the node does not lead and nobody new comes: a write takes milliseconds.</summary>
    private static readonly TimeSpan _longestRest = TimeSpan.FromMilliseconds(250);

    /// <summary>The parts that its requests use.</summary>
    internal NodeServices Node => api;

    /// <summary>The readers of the change feed.</summary>
    internal ChangeHub Feeds => api.Feeds;

    /// <summary>Says that the node is no longer ready, so that no new clients come.</summary>
    public void BeginStop() => api.Health.IsStopping = true;

    /// <summary>Stops to listen and finishes what is under way.</summary>
    /// <param name="cancellation">Cancelled when what is still under way is to be cut off.</param>
    public async Task StopAsync(CancellationToken cancellation)
    {
        BeginStop();
        // Feeds have no end of their own: their readers go on at another node. So do those who wait for a lock, or for a leader.
        foreach (var feature in api.Features)
        {
            feature.BeginStop();
        }

        api.Feeds.Stop();
        ending.CancelAfter(_longestRest);
        await (listener?.StopAsync(cancellation) ?? Task.CompletedTask);
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await keeper.DisposeAsync();
        foreach (var feature in Enumerable.Reverse(api.Features))
        {
            await feature.StopAsync();
        }

        await api.Sites!.DisposeAsync();
        api.Feeds.Stop();
        listener?.Dispose();
        await api.Feeds.DisposeAsync();
        api.LongReads.Dispose();
        api.Forwarder.Dispose();
        ending.Dispose();
    }
}
