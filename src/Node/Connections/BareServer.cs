using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.Options;
using RaftCluster.Node.Security;

namespace RaftCluster.Node.Connections;

/// <summary>Starts Kestrel's server by itself, for the API and for the other nodes.</summary>
internal static class BareServer
{
    /// <summary>
    /// A request goes from the socket to the log, and its answer back, on the thread that has it: each change of threads is a wake-up
    /// of another one, and on busy processors a turn to wait for. Nothing that answers waits by blocking its thread.
    /// </summary>
    public static SocketTransportFactory Sockets(ILoggerFactory logging, long readAhead) =>
        new(
            Options.Create(new SocketTransportOptions
            {
                UnsafePreferInlineScheduling = true,
                // Each connection reads this far ahead of its request, outside of any budget.
                MaxReadBufferSize = readAhead,
            }),
            logging);

    /// <summary>Has an address speak TLS, or tell of who speaks in clear while it could.</summary>
    /// <param name="at">The address.</param>
    /// <param name="protection">What it speaks that is not in clear; null for nothing.</param>
    /// <param name="isSecure">Whether this is where TLS is spoken.</param>
    public static void Protect(ListenOptions at, PortProtection? protection, bool isSecure)
    {
        if (isSecure)
        {
            Before(at, static connection => connection.Features.Set<IMemoryPoolFeature>(BlockPool.Instance));
            _ = at.UseHttps(new TlsHandshakeCallbackOptions { OnConnection = _ => new(protection!.Tls()) });
        }
        else if (protection?.Clear is { } clear)
        {
            Before(at, clear.Add);
        }
    }

    private static void Before(ListenOptions at, Action<ConnectionContext> act) => _ = at.Use(next => connection =>
    {
        act(connection);
        return next(connection);
    });

    /// <summary>What the server's TLS looks for: services of its own, that a web host would have brought.</summary>
    public static IServiceProvider TlsServices(ILoggerFactory logging)
    {
        var host = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        host.WebHost.UseKestrelCore();
        host.Services.AddSingleton(logging);
        return host.Build().Services;
    }

    /// <summary>Starts one.</summary>
    /// <param name="options">Where it listens, among others.</param>
    /// <param name="transport">Brings its connections.</param>
    /// <param name="application">Answers its requests.</param>
    /// <param name="logging">Where it logs.</param>
    /// <exception cref="IOException">An address can't be listened on.</exception>
    public static async Task<KestrelServer> StartAsync<TContext>(
        KestrelServerOptions options, IConnectionListenerFactory transport, IHttpApplication<TContext> application, ILoggerFactory logging)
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
