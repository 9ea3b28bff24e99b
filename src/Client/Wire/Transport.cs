using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using RaftCluster.Shared;

namespace RaftCluster.Client;

/// <summary>
/// A client's connections: those of asynchronous calls, and those of <see cref="BlockingCalls"/>, which run on the
/// caller's thread and need no thread pool.
/// </summary>
internal sealed class Transport : IDisposable
{
    /// <summary>
    /// How long a connection is reused, which bounds how long it takes to find a node at a new address.
    /// </summary>
    internal static readonly TimeSpan ConnectionLifetime = TimeSpan.FromMinutes(5);

    /// <summary>Linux's <c>TCP_NOTSENT_LOWAT</c>.</summary>
    private const int UnsentLimitOption = 25;

    /// <summary>How many bytes that are not sent yet the kernel may buffer for a socket.</summary>
    private const int UnsentLimit = 64 << 10;

    // Null with HTTP/2 or the user's own handler. Blocking calls then use the asynchronous connections.
    private readonly HttpMessageInvoker? _blocking;

    // Null with the user's own handler.
    private readonly HttpMessageInvoker? _unpooled;
    private readonly Func<string?>? _awaitedIssuer;
    private volatile bool _hasBlocked;

    /// <exception cref="IOException">A file that the options name can't be read.</exception>
    internal Transport(RaftClusterOptions options)
    {
        var handler = options.Handler;
        BlockingHandler? blocking = null;
        SocketsHttpHandler? unpooled = null;
        if (handler is null)
        {
            var authorities = Authorities(options);
            var (trust, own) = (new ServerTrust(authorities), Certificate(options));
            _awaitedIssuer = () => own?.Chains.Awaited ?? trust.Chains.Awaited;
            handler = Pooled(ConnectionLifetime);
            unpooled = Pooled(TimeSpan.Zero);
            blocking = options.Http2 ? null : new BlockingHandler(Tls, options.ConnectTimeout);

            SslClientAuthenticationOptions Tls() => trust.Options(own?.WithChain(authorities?.Invoke()));

            SocketsHttpHandler Pooled(TimeSpan lifetime)
            {
                var sockets = Sockets(options, trust.Options(), lifetime);
                if (own is not null)
                {
                    // The callback is for connections through a proxy.
                    sockets.SslOptions.LocalCertificateSelectionCallback = (_, _, _, _, _) => own.Newest();
                    LocalTls.UseForEachConnection(sockets, Tls);
                }

                return sockets;
            }
        }

        Tokens = TokenSource.Of(options);
        Http = new HttpMessageInvoker(WithToken(handler), disposeHandler: options.Handler is null);
        _blocking = blocking is null ? null : new HttpMessageInvoker(WithToken(blocking));
        _unpooled = unpooled is null ? null : new HttpMessageInvoker(WithToken(unpooled));

        HttpMessageHandler WithToken(HttpMessageHandler inner) =>
            Tokens is { } tokens ? new TokenRefreshHandler(inner, tokens) : inner;
    }

    internal HttpMessageInvoker Http { get; }

    /// <summary>
    /// Opens a new connection for each request, for the further copies of a late read (<see cref="HedgedRead"/>). A TCP
    /// load balancer chooses a node only when a connection is opened, so any pooled connection may lead to the node
    /// that does not respond.
    /// </summary>
    internal HttpMessageInvoker Unpooled => _unpooled ?? Http;

    /// <summary>
    /// Whether any request has used a blocking connection. Probes of nodes then get their own threads, because such a
    /// caller must not depend on the thread pool.
    /// </summary>
    internal bool HasBlocked => _hasBlocked;

    /// <inheritdoc cref="ChainBuilder.Awaited"/>
    internal string? AwaitedIssuer => _awaitedIssuer?.Invoke();

    /// <summary>Null if the client's token is fixed.</summary>
    internal TokenSource? Tokens { get; }

    /// <summary>Creates a watch for the token of one request; null if no change of it can be detected.</summary>
    internal TokenWatch? WatchToken() => Tokens?.Peek is { } peek ? new TokenWatch(peek) : null;

    /// <summary>Sends a request whose response will be read completely. Inside a blocking call it blocks.</summary>
    internal Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, Uri endpoint, AttemptTimer timer)
    {
        if (timer.TokenWatch is { } watch)
        {
            request.Options.Set(TokenWatch.Key, watch);
        }

        // IsEnabled is true on a thread that is inside a blocking call. Blocking connections can't go through a proxy,
        // and ErrorHint is empty unless a proxy applies.
        if (!BlockingCalls.IsEnabled || _blocking is null || OutsideProxy.ErrorHint(endpoint).Length > 0)
        {
            return Http.SendAsync(request, timer.Token);
        }

        _hasBlocked = true;
        request.Options.Set(BlockingHandler.Timer, timer);
        return _blocking.SendAsync(request, timer.Token);
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        Http.Dispose();
        _blocking?.Dispose();
        _unpooled?.Dispose();
    }

    /// <summary>Sets socket options that expose a dead or slow link.</summary>
    internal static void Configure(Socket socket)
    {
        try
        {
            // A firewall may drop the idle connection of a long poll while the node still responds to probes on another
            // one. TCP's keep-alive detects that: it starts after 10 idle seconds, and repeats every 2 seconds.
            socket.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive, true);
            socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveTime, 10);
            socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveInterval, 2);
            if (OperatingSystem.IsLinux() || OperatingSystem.IsAndroid())
            {
                // Otherwise the kernel takes megabytes at once, and a slow upload looks like silence.
                socket.SetRawSocketOption((int)ProtocolType.Tcp, UnsentLimitOption, BitConverter.GetBytes(UnsentLimit));
            }
        }
        catch (Exception unknown) when (unknown is SocketException or PlatformNotSupportedException)
        {
            // The connection works without them.
        }
    }

    private static async ValueTask<Stream> ConnectAsync(
        SocketsHttpConnectionContext context,
        CancellationToken cancellation
    )
    {
        var to = context.DnsEndPoint;
        var stream = await HappyEyeballs
            .ConnectAsync(HostResolver.Members, to.Host, to.Port, cancellation)
            .ConfigureAwait(false);
        Configure(stream.Socket);
        return stream;
    }

    /// <summary>
    /// Returns a function for the current CAs to trust; null for the system's. A file is read once now, so that a wrong
    /// path fails when the client is created.
    /// </summary>
    /// <exception cref="IOException">The file of the CAs can't be read, or holds none.</exception>
    private static Func<X509Certificate2Collection>? Authorities(RaftClusterOptions options)
    {
        if (options.AuthoritiesFile is not { } path)
        {
            return options.Authorities is { } fixedOnes ? () => fixedOnes : null;
        }

        var file = new AuthoritiesFile(path);
        _ = file.Newest();
        return file.Newest;
    }

    /// <summary>
    /// Returns the client's certificate; null if it has none. Its files are read once now too.
    /// </summary>
    /// <exception cref="IOException">The files of the client's certificate can't be read, or hold none.</exception>
    private static ClientCertificate? Certificate(RaftClusterOptions options)
    {
        if (options.CertificateFile is not { } path)
        {
            return null;
        }

        var files = new ClientCertificate(path, options.KeyFile ?? path);
        _ = files.Newest();
        return files;
    }

    private static SocketsHttpHandler Sockets(
        RaftClusterOptions options,
        SslClientAuthenticationOptions tls,
        TimeSpan lifetime
    ) =>
        new()
        {
            SslOptions = tls,
            Proxy = new OutsideProxy(),
            AllowAutoRedirect = false,
            UseCookies = false,
            AutomaticDecompression = DecompressionMethods.None,
            ConnectTimeout = options.ConnectTimeout,
            EnableMultipleHttp2Connections = true,
            ConnectCallback = ConnectAsync,
            PooledConnectionLifetime = lifetime,
        };
}
