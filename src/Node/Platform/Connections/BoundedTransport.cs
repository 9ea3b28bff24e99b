using System.Net;
using Microsoft.AspNetCore.Connections;

namespace RaftCluster.Node.Platform.Connections;

/// <summary>
/// Wraps a transport to limit its connections: each accepted connection must get a slot, or it is closed.
/// </summary>
internal sealed class BoundedTransport(IConnectionListenerFactory transport, ConnectionSlots slots)
    : IConnectionListenerFactory,
        IConnectionListenerFactorySelector
{
    public bool CanBind(EndPoint endpoint) =>
        transport is not IConnectionListenerFactorySelector selector || selector.CanBind(endpoint);

    public async ValueTask<IConnectionListener> BindAsync(
        EndPoint endpoint,
        CancellationToken cancellationToken = default
    ) => new Listener(await transport.BindAsync(endpoint, cancellationToken), slots);

    private sealed class Listener(IConnectionListener listener, ConnectionSlots slots) : IConnectionListener
    {
        public EndPoint EndPoint => listener.EndPoint;

        public async ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken = default)
        {
            while (await listener.AcceptAsync(cancellationToken) is { } connection)
            {
                // Null means that the connection got no slot and was closed, so accept the next one.
                if (await slots.AcquireAsync(connection) is { } tracked)
                {
                    return tracked;
                }
            }

            // The listener was unbound, so no more connections will come.
            return null;
        }

        public ValueTask UnbindAsync(CancellationToken cancellationToken = default) =>
            listener.UnbindAsync(cancellationToken);

        public ValueTask DisposeAsync() => listener.DisposeAsync();
    }
}
