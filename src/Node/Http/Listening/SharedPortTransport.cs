using System.Collections.Concurrent;
using System.Net;
using Microsoft.AspNetCore.Connections;
using RaftCluster.Node.Platform.Connections;

namespace RaftCluster.Node.Http.Listening;

/// <summary>
/// A Kestrel transport that lets several protocols share a port. On the shared addresses it passes each connection to
/// the endpoint of its protocol; on all others it listens as usual.
/// </summary>
/// <param name="separateProtocols">The protocols that have their own endpoint (<see cref="ProtocolEndPoint"/>).</param>
internal sealed class SharedPortTransport(
    BoundedTransport sockets,
    IEnumerable<IPEndPoint> shared,
    IReadOnlyCollection<WireProtocol> separateProtocols,
    TimeProvider time
) : IConnectionListenerFactory, IConnectionListenerFactorySelector
{
    private readonly HashSet<IPEndPoint> _shared = [.. shared];
    private readonly ConcurrentDictionary<IPEndPoint, SharedPort> _ports = new();

    public bool CanBind(EndPoint endpoint) => endpoint is ProtocolEndPoint || sockets.CanBind(endpoint);

    public async ValueTask<IConnectionListener> BindAsync(
        EndPoint endpoint,
        CancellationToken cancellationToken = default
    )
    {
        switch (endpoint)
        {
            case ProtocolEndPoint protocolEndPoint:
                // This endpoint has no socket. It receives the connections of its protocol from the shared port.
                return PortOf(protocolEndPoint.Shared).ListenerFor(protocolEndPoint);
            case IPEndPoint address when _shared.Contains(address):
                // The shared address itself: bind its one socket, whose connections the port then distributes.
                var port = PortOf(address);
                var listener = await sockets.BindAsync(endpoint, cancellationToken);
                return port.Start(listener);
            default:
                return await sockets.BindAsync(endpoint, cancellationToken);
        }
    }

    private SharedPort PortOf(IPEndPoint address) =>
        _ports.GetOrAdd(address, _ => new SharedPort(separateProtocols, time));
}
