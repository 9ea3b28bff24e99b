using System.Threading.Channels;
using RaftCluster.Node.Features.Subscriptions;

namespace RaftCluster.Tests.Node.Features.Subscriptions;

/// <summary>Allows every address and calls none: the test takes the deliveries itself.</summary>
internal sealed class TestPusher : IPusher
{
    private readonly Channel<IDeliveries> _begun = Channel.CreateUnbounded<IDeliveries>();

    public string? ValidateTarget(PushTarget target) => null;

    public Task PushAsync(IDeliveries deliveries, CancellationToken stopped) =>
        _begun.Writer.WriteAsync(deliveries, CancellationToken.None).AsTask();

    /// <summary>The next subscription that the keeper has begun to serve.</summary>
    public Task<IDeliveries> NextAsync() => _begun.Reader.ReadAsync().AsTask().WaitAsync(TimeSpan.FromMinutes(1));
}
