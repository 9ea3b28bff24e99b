using System.Net;
using Microsoft.AspNetCore.Connections;

namespace RaftCluster.Node.Platform.Connections;

/// <summary>
/// Wraps a transport to limit its connections: each accepted connection must get a slot, or it is closed.
/// </summary>
/// <param name="transport">The transport that accepts the connections.</param>
/// <param name="places">The port's slots.</param>
internal sealed class BoundedTransport(IConnectionListenerFactory transport, ConnectionPlaces places)
    : IConnectionListenerFactory, IConnectionListenerFactorySelector
{
    /// <inheritdoc/>
    public bool CanBind(EndPoint endpoint) => transport is not IConnectionListenerFactorySelector choosy || choosy.CanBind(endpoint);

    /// <inheritdoc/>
    public async ValueTask<IConnectionListener> BindAsync(EndPoint endpoint, CancellationToken cancellationToken = default) =>
        new Listener(await transport.BindAsync(endpoint, cancellationToken), places);

    private sealed class Listener(IConnectionListener listener, ConnectionPlaces places) : IConnectionListener
    {
        public EndPoint EndPoint => listener.EndPoint;

        public async ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken = default)
        {
            while (await listener.AcceptAsync(cancellationToken) is { } connection)
            {
                if (await places.TakeAsync(connection) is { } held)
                {
                    return held;
                }
            }

            return null;
        }

        public ValueTask UnbindAsync(CancellationToken cancellationToken = default) => listener.UnbindAsync(cancellationToken);

        public ValueTask DisposeAsync() => listener.DisposeAsync();
    }
}
