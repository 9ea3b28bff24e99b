using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.Options;
using RaftCluster.Node.Platform.Security;

namespace RaftCluster.Node.Platform.Connections;

/// <summary>Starts Kestrel without an ASP.NET Core host, for the HTTP port and the peer port.</summary>
internal static class BareServer
{
    /// <summary>
    /// Creates a socket transport with inline scheduling. A request goes from the socket to the log, and its response
    /// back, without changing threads: each change costs a wake-up, and on busy processors a wait. This is safe because
    /// no handler blocks its thread, and no client keeps one (<see cref="ConnectionTurn"/>).
    /// </summary>
    public static SocketTransportFactory CreateSocketTransport(
        ILoggerFactory logging,
        long readAhead,
        Func<EndPoint, Socket>? bind = null
    ) =>
        new(
            Options.Create(
                new SocketTransportOptions
                {
                    UnsafePreferInlineScheduling = true,
                    // Each connection reads this far ahead of its request, outside of any budget.
                    MaxReadBufferSize = readAhead,
                    CreateBoundListenSocket = bind ?? SocketTransportOptions.CreateDefaultBoundListenSocket,
                }
            ),
            logging
        );

    /// <summary>
    /// Enables TLS on an endpoint, or tracks the plaintext connections of a port that also offers TLS.
    /// </summary>
    /// <param name="protection">The port's TLS settings; null if it has no TLS.</param>
    /// <param name="isSecure">Whether this is the port's TLS endpoint.</param>
    public static void ConfigureTls(ListenOptions endpoint, PortProtection? protection, bool isSecure)
    {
        if (isSecure)
        {
            // Kestrel may rent zero bytes and expects a whole block, which the default pool would not give it.
            UseOnConnection(
                endpoint,
                static connection => connection.Features.Set<IMemoryPoolFeature>(BlockPool.Instance)
            );
            _ = endpoint.UseHttps(
                new TlsHandshakeCallbackOptions { OnConnection = hello => new(protection!.TlsFor(hello.Connection)) }
            );
        }
        else if (protection?.Plaintext is { } plaintext)
        {
            UseOnConnection(endpoint, plaintext.Add);
        }
    }

    /// <summary>Creates the options of a server, which notes when it takes up each connection.</summary>
    public static KestrelServerOptions CreateOptions()
    {
        var options = new KestrelServerOptions();
        options.ConfigureEndpointDefaults(static endpoint =>
            UseOnConnection(endpoint, static taken => taken.Features.Get<TrackedConnection>()?.IsQueued = false)
        );
        return options;
    }

    private static void UseOnConnection(ListenOptions endpoint, Action<ConnectionContext> action) =>
        _ = endpoint.Use(next =>
            connection =>
            {
                action(connection);
                return next(connection);
            }
        );

    /// <summary>Builds the services that Kestrel's TLS needs, which a web host would normally provide.</summary>
    public static IServiceProvider TlsServices(ILoggerFactory logging)
    {
        var host = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        host.WebHost.UseKestrelCore();
        host.Services.AddSingleton(logging);
        return host.Build().Services;
    }

    /// <summary>Starts a server.</summary>
    /// <exception cref="IOException">An address can't be listened on.</exception>
    public static async Task<KestrelServer> StartAsync<TContext>(
        KestrelServerOptions options,
        IConnectionListenerFactory transport,
        IHttpApplication<TContext> application,
        ILoggerFactory logging
    )
        where TContext : notnull
    {
        var server = new KestrelServer(Options.Create(options), transport, logging);
        try
        {
            await server.StartAsync(application, CancellationToken.None);
            return server;
        }
        catch
        {
            server.Dispose();
            throw;
        }
    }
}
