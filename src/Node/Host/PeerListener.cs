using System.Net;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Node.Http.Listening;
using RaftCluster.Node.Platform.Connections;
using RaftCluster.Node.Platform.Security;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Host;

/// <summary>
/// Listens on the port where the other nodes connect. It is a separate server, so that it outlives the API's at
/// shutdown: requests in progress still need consensus.
/// </summary>
internal sealed class PeerListener : IAsyncDisposable
{
    private static readonly TimeSpan _identifyTimeout = TimeSpan.FromSeconds(10);

    private readonly KestrelServer _server;

    private PeerListener(KestrelServer server) => _server = server;

    /// <summary>Starts listening.</summary>
    /// <param name="serve">Serves one connection to its end.</param>
    /// <param name="protection">The port's TLS settings; null for plaintext only.</param>
    public static async Task<PeerListener> StartAsync(
        IPEndPoint address,
        Func<ConnectionContext, Task> serve,
        ILoggerFactory logging,
        TimeProvider time,
        ConnectionSlots slots,
        PortProtection? protection = null
    )
    {
        var options = BareServer.CreateOptions();
        if (protection is not null)
        {
            options.ApplicationServices = BareServer.TlsServices(logging);
        }

        var sockets = new BoundedTransport(new PeerTransport(logging, MemoryPlan.OfProcess.PeerReadAhead), slots);
        IConnectionListenerFactory transport = sockets;
        var allowsPlaintext = protection?.Plaintext is not null;
        // The port speaks only TLS, only plaintext, or both. For both, this endpoint serves plaintext, and the shared
        // transport passes the connections that start with a TLS handshake to a second one.
        options.Listen(address, endpoint => Serve(endpoint, isSecure: protection is not null && !allowsPlaintext));
        if (allowsPlaintext)
        {
            transport = new SharedPortTransport(sockets, [address], [WireProtocol.Tls], time);
            options.Listen(
                new ProtocolEndPoint(address, WireProtocol.Tls),
                endpoint => Serve(endpoint, isSecure: true)
            );
        }

        return new PeerListener(await BareServer.StartAsync(options, transport, new NoHttp(), logging));

        void Serve(ListenOptions endpoint, bool isSecure)
        {
            BareServer.ConfigureTls(endpoint, protection, isSecure);
            ConnectionBuilderExtensions.Run(endpoint, ServeAsync);
        }

        async Task ServeAsync(ConnectionContext connection)
        {
            using var admission = new Admission(connection, time);
            // The callback calls Admit through this feature, once the other node has identified itself.
            connection.Features.Set<IPeerAdmission>(admission);
            await serve(connection);
        }
    }

    public async ValueTask DisposeAsync()
    {
        // Abort the remaining connections. They belong to other nodes, which reconnect later or elsewhere.
        await _server.StopAsync(new CancellationToken(canceled: true));
        _server.Dispose();
    }

    /// <summary>
    /// Closes a connection that does not identify its node in time. An admitted connection counts as busy, so it keeps
    /// its slot.
    /// </summary>
    private sealed class Admission : IPeerAdmission, IDisposable
    {
        private readonly TrackedConnection? _tracked;
        private readonly ITimer _limit;

        public Admission(ConnectionContext connection, TimeProvider time)
        {
            _tracked = connection.Features.Get<TrackedConnection>();
            _limit = time.CreateTimer(
                static silent =>
                    ((ConnectionContext)silent!).Abort(
                        new ConnectionAbortedException("the peer did not identify its node in time")
                    ),
                connection,
                _identifyTimeout,
                Timeout.InfiniteTimeSpan
            );
        }

        public void Admit()
        {
            _limit.Dispose();
            _tracked?.Begin();
        }

        public void Dispose() => _limit.Dispose();
    }

    /// <summary>Kestrel requires an HTTP application, although this port has no HTTP requests.</summary>
    private sealed class NoHttp : IHttpApplication<IFeatureCollection>
    {
        public IFeatureCollection CreateContext(IFeatureCollection contextFeatures) => contextFeatures;

        public Task ProcessRequestAsync(IFeatureCollection context) =>
            throw new System.Diagnostics.UnreachableException("the peer port speaks no HTTP");

        public void DisposeContext(IFeatureCollection context, Exception? exception) { }
    }
}
