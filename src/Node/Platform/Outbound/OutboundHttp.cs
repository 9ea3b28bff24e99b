using RaftCluster.Shared;

namespace RaftCluster.Node.Platform.Outbound;

/// <summary>
/// Creates every HTTP handler of a node. .NET's defaults would look up names and download certificates on the threads
/// that consensus needs, so the analyser bans the other ways to create one.
/// </summary>
internal static class OutboundHttp
{
    /// <summary>Creates a handler that uses no proxy, keeps no cookies and follows no redirect.</summary>
    public static SocketsHttpHandler CreateHandler(HostResolver resolver) =>
        CreateHandler(HappyEyeballs.Through(resolver));

    /// <inheritdoc cref="CreateHandler(HostResolver)"/>
    public static SocketsHttpHandler CreateHandler(
        Func<SocketsHttpConnectionContext, CancellationToken, ValueTask<Stream>> connect
    ) =>
#pragma warning disable RS0030 // This is the one place that creates a handler.
        new()
#pragma warning restore RS0030
        {
            UseProxy = false,
            UseCookies = false,
            AllowAutoRedirect = false,
            ConnectCallback = connect,
            SslOptions = LocalTls.ClientOptions(),
        };
}
