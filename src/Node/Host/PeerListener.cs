using System.Net;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using RaftCluster.Node.Connections;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Node.Http.Listening;
using RaftCluster.Node.Security;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Host;

/// <summary>
/// The port where the other nodes connect. A server of its own, so that it outlives the API's at a stop: requests
/// under way still need agreement.
/// </summary>
internal sealed class PeerListener : IAsyncDisposable
{
    /// <summary>How long a connection may take to say which node it is of.</summary>
    private static readonly TimeSpan _silence = TimeSpan.FromSeconds(10);

    private readonly KestrelServer _server;

    private PeerListener(KestrelServer server) => _server = server;

    /// <summary>Starts to listen.</summary>
    /// <param name="address">Where.</param>
    /// <param name="serve">Serves one connection to its end.</param>
    /// <param name="logging">Where the server logs.</param>
    /// <param name="time">The clock.</param>
    /// <param name="places">The places for connections.</param>
    /// <param name="protection">What is not spoken in clear; null when everything is.</param>
    public static async Task<PeerListener> StartAsync(
        IPEndPoint address, Func<ConnectionContext, Task> serve, ILoggerFactory logging, TimeProvider time, ConnectionPlaces places, PortProtection? protection = null)
    {
        var options = new KestrelServerOptions();
        if (protection is not null)
        {
            options.ApplicationServices = BareServer.TlsServices(logging);
        }

        var sockets = new BoundedTransport(BareServer.Sockets(logging, MemoryPlan.OfProcess.PeerReadAhead), places);
        IConnectionListenerFactory transport = sockets;
        var isBoth = protection?.Clear is not null;
        options.Listen(address, at => Serve(at, isSecure: protection is not null && !isBoth));
        if (isBoth)
        {
            transport = new SharedPortTransport(sockets, [address], [Speech.Tls], time);
            options.Listen(new SideEndPoint(address, Speech.Tls), at => Serve(at, isSecure: true));
        }

        return new PeerListener(await BareServer.StartAsync(options, transport, new NoHttp(), logging));

        void Serve(ListenOptions at, bool isSecure)
        {
            BareServer.Protect(at, protection, isSecure);
            ConnectionBuilderExtensions.Run(at, ServeAsync);
        }

        async Task ServeAsync(ConnectionContext connection)
        {
            using var admission = new Admission(connection, time);
            connection.Features.Set<IPeerAdmission>(admission);
            await serve(connection);
        }
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        // Whatever connection is still open belongs to another node, which connects again elsewhere or later.
        await _server.StopAsync(new CancellationToken(canceled: true));
        _server.Dispose();
    }

    /// <summary>Closes a connection that does not say in time which node it is of; one of a node keeps its place.</summary>
    private sealed class Admission : IPeerAdmission, IDisposable
    {
        private readonly HeldConnection? _held;
        private readonly ITimer _limit;

        public Admission(ConnectionContext connection, TimeProvider time)
        {
            _held = connection.Features.Get<HeldConnection>();
            _limit = time.CreateTimer(
                static silent => ((ConnectionContext)silent!).Abort(new ConnectionAbortedException("it did not say which node it is of")),
                connection, _silence, Timeout.InfiniteTimeSpan);
        }

        public void Admit()
        {
            _limit.Dispose();
            _held?.Begin();
        }

        public void Dispose() => _limit.Dispose();
    }

    /// <summary>The server wants to know who answers its requests; on this port there are none.</summary>
    private sealed class NoHttp : IHttpApplication<IFeatureCollection>
    {
        public IFeatureCollection CreateContext(IFeatureCollection contextFeatures) => contextFeatures;

        public Task ProcessRequestAsync(IFeatureCollection context) =>
            throw new System.Diagnostics.UnreachableException("the peer port speaks no HTTP");

        public void DisposeContext(IFeatureCollection context, Exception? exception)
        {
        }
    }
}
