using System.Net;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using RaftCluster.Node.Platform.Connections;
using RaftCluster.Node.Platform.Security;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Http.Listening;

/// <summary>
/// Runs Kestrel for the HTTP API without a web host. A host would build containers, configuration and middleware at
/// each start of a node, and add a scope and two events to each request.
/// </summary>
internal sealed class ApiListener : IDisposable
{
    private readonly KestrelServer _server;

    private ApiListener(KestrelServer server, ListeningSocket socket) => (_server, Socket) = (server, socket);

    public ListeningSocket Socket { get; }

    /// <summary>Starts listening for HTTP/1.1 and HTTP/2 on one port.</summary>
    /// <param name="protection">The TLS settings; null for plaintext only.</param>
    /// <exception cref="IOException">The address can't be listened on.</exception>
    public static async Task<ApiListener> StartAsync(
        IPEndPoint address,
        RequestHandler handler,
        ILoggerFactory logging,
        TimeProvider time,
        ConnectionSlots slots,
        PortProtection? protection = null
    )
    {
        var socket = new ListeningSocket(time);
        var application = new ApiApplication(handler, socket);
        var sockets = new BoundedTransport(
            BareServer.CreateSocketTransport(logging, MemoryPlan.OfProcess.ClientReadAhead, socket.Bind),
            slots
        );
        var options = Options(slots);
        if (protection is not null)
        {
            options.ApplicationServices = BareServer.TlsServices(logging);
        }

        if (protection is { Plaintext: null })
        {
            // The port accepts only TLS, in which client and server negotiate the version of HTTP. So one listener is
            // enough.
            options.Listen(address, ConfigureSecure);
            return new ApiListener(await BareServer.StartAsync(options, sockets, application, logging), socket);
        }

        // Without TLS nothing negotiates the version, so the port is shared, and each connection is dispatched by its
        // first bytes. HTTP/1.1 uses the plain address, and each other protocol gets an endpoint of its own.
        WireProtocol[] separateProtocols = protection is null
            ? [WireProtocol.Http2]
            : [WireProtocol.Http2, WireProtocol.Tls];
        options.Listen(address, listen => ConfigurePlaintext(listen, HttpProtocols.Http1));
        options.Listen(
            new ProtocolEndPoint(address, WireProtocol.Http2),
            listen => ConfigurePlaintext(listen, HttpProtocols.Http2)
        );
        if (protection is not null)
        {
            options.Listen(new ProtocolEndPoint(address, WireProtocol.Tls), ConfigureSecure);
        }

        var transport = new SharedPortTransport(sockets, [address], separateProtocols, time);
        return new ApiListener(await BareServer.StartAsync(options, transport, application, logging), socket);

        // Besides TLS, a connection passes these filters. HandshakeLimiter bounds the memory of handshakes.
        // GatheredOutput batches HTTP/2 responses into fewer socket writes. MeteredInput charges buffered input to the
        // memory budget.
        void ConfigureSecure(ListenOptions listen)
        {
            listen.Protocols = HttpProtocols.Http1AndHttp2;
            if (slots.Handshakes is { } pool)
            {
                listen.Use(new HandshakeLimiter(pool, time).Before);
            }

            BareServer.ConfigureTls(listen, protection, isSecure: true);
            listen.Use(HandshakeLimiter.After).Use(GatheredOutput.Before);

            // isHttp2 is only a default. The meter uses the version that the handshake has negotiated.
            listen.Use(next => MeteredInput.Before(next, isHttp2: false, time));
        }

        void ConfigurePlaintext(ListenOptions listen, HttpProtocols version)
        {
            listen.Protocols = version;
            // On a port that also offers TLS, this records who still connects in plaintext.
            BareServer.ConfigureTls(listen, protection, isSecure: false);
            if (version == HttpProtocols.Http2)
            {
                listen.Use(GatheredOutput.Before);
            }

            listen.Use(next => MeteredInput.Before(next, isHttp2: version == HttpProtocols.Http2, time));
        }
    }

    /// <summary>Stops listening, and lets running requests finish.</summary>
    /// <param name="cancellation">Cancelled when the remaining requests should be aborted.</param>
    public Task StopAsync(CancellationToken cancellation) => _server.StopAsync(cancellation);

    public void Dispose() => _server.Dispose();

    private static KestrelServerOptions Options(ConnectionSlots slots)
    {
        var kestrel = BareServer.CreateOptions();
        kestrel.AddServerHeader = false;
        // A proxy that ends TLS may pass on ":scheme: https". So nothing may trust a request's scheme.
        kestrel.AllowAlternateSchemes = true;
        kestrel.RequestHeaderEncodingSelector = static name => name == ":authority" ? AuthorityEncoding.Instance : null;
        // Accept URLs beyond our own limit (see Dispatcher), because Kestrel would reject them without an explanation.
        kestrel.Limits.MaxRequestLineSize = 16 * Dispatcher.MaxUrlLength;
        kestrel.Limits.Http2.MaxRequestHeaderFieldSize = 2 * Dispatcher.MaxUrlLength;
        // Each handler has its own limit. A somewhat longer body is still read, or a client that is still sending would
        // meet a closed connection before it reads the rejection.
        kestrel.Limits.MaxRequestBodySize = 16 * RequestBody.MaxLength;
        kestrel.Limits.Http2.MaxStreamsPerConnection = slots.RequestsPerConnection;
        // Pings detect dead connections, because an etcd client's streams may be idle for days.
        kestrel.Limits.Http2.KeepAlivePingDelay = TimeSpan.FromMinutes(1);
        kestrel.Limits.Http2.KeepAlivePingTimeout = TimeSpan.FromMinutes(1);
        // The connection's flow control window is practically unlimited, because MeteredInput bounds its memory. With a
        // small window, uploads that wait for memory could fill it. The uploads that hold the memory could then never
        // finish.
        kestrel.Limits.Http2.InitialConnectionWindowSize = 1 << 30;
        kestrel.Limits.Http2.InitialStreamWindowSize = BodyReceiver.StreamWindow;
        return kestrel;
    }
}
