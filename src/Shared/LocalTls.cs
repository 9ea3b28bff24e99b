using System.Net;
using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;

namespace RaftCluster.Shared;

/// <summary>
/// TLS that uses only local files. By default .NET downloads a missing issuer from the URL in a certificate, be it the
/// peer's or its own, and blocks its thread meanwhile. Compiled into the node, the client and raftctl.
/// </summary>
internal static class LocalTls
{
    public const string PlainPortCause = "that port speaks no TLS";

    public const string PlainPortAdvice = ", so its address must begin with http://";

    /// <summary>Whether a handshake failed because the server has no TLS. Only .NET's message says so.</summary>
    /// <remarks>Our own rejections may quote a certificate's name, and have <see cref="Exception.Data"/>.</remarks>
    public static bool IsPlainPort(Exception failed) =>
        failed is AuthenticationException { Data.Count: 0 }
        && failed.Message.Contains("corrupted frame", StringComparison.Ordinal);

    /// <summary>Creates a policy for chains that downloads nothing.</summary>
    /// <param name="authorities">The trusted CAs; null for the machine's trust store.</param>
    public static X509ChainPolicy Policy(X509Certificate2Collection? authorities = null)
    {
        var policy = new X509ChainPolicy
        {
            TrustMode = authorities is null ? X509ChainTrustMode.System : X509ChainTrustMode.CustomRootTrust,
            // There is no revocation. A stolen key is excluded by replacing the CA: docs/operate/security.md.
            RevocationMode = X509RevocationMode.NoCheck,
            DisableCertificateDownloads = true,
        };
        policy.CustomTrustStore.AddRange(authorities ?? []);
        return policy;
    }

    /// <summary>Creates the options of an outgoing connection.</summary>
    /// <param name="accepts">Judges the server's certificate; null to go by the machine's trust store.</param>
    /// <param name="own">The certificate to present; null for none.</param>
    public static SslClientAuthenticationOptions ClientOptions(
        RemoteCertificateValidationCallback? accepts = null,
        SslStreamCertificateContext? own = null
    ) =>
        new()
        {
            // SslStream builds a chain by this policy before it calls the callback.
            CertificateChainPolicy = Policy(),
            RemoteCertificateValidationCallback = accepts,
            ClientCertificateContext = own,
        };

    /// <summary>
    /// Whether a certificate's alternative names include a host. An IPv6 address may be in brackets, and an IPv4
    /// address equals its IPv4-mapped form.
    /// </summary>
    public static bool Names(X509Certificate2 certificate, string host)
    {
        host = host.Trim('[', ']');
        return certificate.MatchesHostname(host, allowCommonName: false)
            || (
                IPAddress.TryParse(host, out var ip)
                && certificate.MatchesHostname(
                    (ip.IsIPv4MappedToIPv6 ? ip.MapToIPv4() : ip.MapToIPv6()).ToString(),
                    allowCommonName: false
                )
            );
    }

    /// <summary>The name of the CA whose certificate a built chain lacks or does not trust; null for none.</summary>
    public static string? MissingIssuer(X509Chain chain) =>
        chain.ChainElements.Count > 0
        && Array.Exists(
            chain.ChainStatus,
            static one => (one.Status & (X509ChainStatusFlags.PartialChain | X509ChainStatusFlags.UntrustedRoot)) != 0
        )
            ? chain.ChainElements[^1].Certificate.Issuer
            : null;

    /// <summary>
    /// Gives each direct connection of a handler new options, so that it presents a renewed certificate. The handler's
    /// own options can do that only by a callback, for whose certificate .NET downloads the chain. They still apply to
    /// connections through a proxy.
    /// </summary>
    /// <param name="handler">A handler that has a <see cref="SocketsHttpHandler.ConnectCallback"/>.</param>
    /// <param name="create">Creates the options.</param>
    public static void UseForEachConnection(SocketsHttpHandler handler, Func<SslClientAuthenticationOptions> create)
    {
        var connect = handler.ConnectCallback!;
        handler.ConnectCallback = async (context, token) =>
        {
            var stream = await connect(context, token).ConfigureAwait(false);

            // The handler skips its own handshake if it gets an SslStream.
            return IsDirectTls(context)
                ? await AuthenticateAsync(stream, context.InitialRequestMessage, create, token).ConfigureAwait(false)
                : stream;
        };
    }

    private static bool IsDirectTls(SocketsHttpConnectionContext context) =>
        context.InitialRequestMessage is { RequestUri: { Scheme: "https" or "wss" } url } request
        && request.Method != HttpMethod.Connect
        && url.Port == context.DnsEndPoint.Port
        && string.Equals(url.IdnHost, context.DnsEndPoint.Host.Trim('[', ']'), StringComparison.OrdinalIgnoreCase);

    private static async Task<Stream> AuthenticateAsync(
        Stream stream,
        HttpRequestMessage request,
        Func<SslClientAuthenticationOptions> create,
        CancellationToken token
    )
    {
        var secured = new SslStream(stream);
        try
        {
            var options = create();
            options.TargetHost = request.RequestUri!.IdnHost;

            // Offer the versions of HTTP that the handler would offer.
            options.ApplicationProtocols = (request.Version.Major, request.VersionPolicy) switch
            {
                (>= 2, not HttpVersionPolicy.RequestVersionOrLower) => [SslApplicationProtocol.Http2],
                (>= 2, _) or (_, HttpVersionPolicy.RequestVersionOrHigher) =>
                [
                    SslApplicationProtocol.Http2,
                    SslApplicationProtocol.Http11,
                ],
                _ => null,
            };
            await secured.AuthenticateAsClientAsync(options, token).ConfigureAwait(false);
            return secured;
        }
        catch
        {
            await secured.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }
}
