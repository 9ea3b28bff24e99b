using System.Collections.Concurrent;
using System.Net.Security;
using System.Security.Authentication;

namespace RaftCluster.Client;

/// <summary>
/// Sends requests on the caller's thread, and returns completed tasks. <see cref="SocketsHttpHandler"/> can't do that:
/// even its synchronous calls need the thread pool to connect and to time out.
/// </summary>
internal sealed class BlockingHandler(Func<SslClientAuthenticationOptions> tls, TimeSpan connectTimeout)
    : HttpMessageHandler
{
    /// <summary>
    /// The key of the request option with the timer that limits the attempt. The client sets it on every request.
    /// </summary>
    internal static readonly HttpRequestOptionsKey<AttemptTimer> Timer = new(nameof(AttemptTimer));

    private const int MaximumIdlePerNode = 32;

    private readonly ConcurrentDictionary<string, ConcurrentQueue<BlockingConnection>> _idle = new();
    private volatile bool _isDisposed;

    protected override Task<HttpResponseMessage> SendAsync(
        HttpRequestMessage request,
        CancellationToken cancellationToken
    )
    {
        // This may run on a pool thread after all, if the provider of the access token completed asynchronously. It
        // then blocks that thread.
        _ = request.Options.TryGetValue(Timer, out var timer);
        var address = request.RequestUri!;
        var idle = _idle.GetOrAdd($"{address.Scheme}://{address.Authority}", static _ => new());
        var connection = Reuse(idle) ?? Open(address, timer!);
        try
        {
            var response = connection.Exchange(request, timer!);
            if (idle.Count < MaximumIdlePerNode && !_isDisposed && connection.IsReusable)
            {
                idle.Enqueue(connection);
                // The queue owns it now, so it must not be disposed below.
                connection = null;
            }

            return Task.FromResult(response);
        }
        finally
        {
            connection?.Dispose();
        }
    }

    protected override void Dispose(bool disposing)
    {
        _isDisposed = true;
        foreach (var idle in _idle.Values)
        {
            while (idle.TryDequeue(out var connection))
            {
                connection.Dispose();
            }
        }

        base.Dispose(disposing);
    }

    private static BlockingConnection? Reuse(ConcurrentQueue<BlockingConnection> idle)
    {
        while (idle.TryDequeue(out var connection))
        {
            if (connection.IsReusable)
            {
                return connection;
            }

            connection.Dispose();
        }

        return null;
    }

    private BlockingConnection Open(Uri address, AttemptTimer timer)
    {
        var socket = BlockingSocket.Connect(address, connectTimeout, timer);
        if (address.Scheme == Uri.UriSchemeHttp)
        {
            // Without TLS, the socket itself is the stream.
            return new BlockingConnection(socket, socket);
        }

        var secured = new SslStream(socket);
        try
        {
            var options = tls();
            options.TargetHost = address.IdnHost;
            secured.AuthenticateAsClient(options);
            var connection = new BlockingConnection(socket, secured);
            // The connection owns the stream now, so it must not be disposed below.
            secured = null;
            return connection;
        }
        catch (Exception failed) when (failed is AuthenticationException or IOException)
        {
            throw new HttpRequestException(HttpRequestError.SecureConnectionError, failed.Message, failed);
        }
        finally
        {
            secured?.Dispose();
        }
    }
}
