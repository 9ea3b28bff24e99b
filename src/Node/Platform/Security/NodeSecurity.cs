using System.Net.Http.Headers;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Platform.Faults;
using RaftCluster.Shared;

namespace RaftCluster.Node.Platform.Security;

/// <summary>
/// The credentials with which a node authenticates itself and others: certificates, tokens, both or neither.
/// </summary>
/// <param name="Certificates">The certificates for TLS on both ports; null for plaintext.</param>
/// <param name="Admins">The tokens that may do everything; null when clients need none.</param>
internal sealed record NodeSecurity(NodeCertificates? Certificates, AdminTokens? Admins)
{
    public static NodeSecurity None { get; } = new(null, null);

    /// <summary>Reads the files that the options name.</summary>
    /// <returns>Why one can't be used; null when all can.</returns>
    public static StartFault? Open(
        TlsOptions? tls,
        string? adminTokenFile,
        TimeProvider time,
        ILogger log,
        out NodeSecurity security,
        string? joinTokenFile = null
    )
    {
        security = None;
        try
        {
            security = new NodeSecurity(
                tls is not null ? NodeCertificates.Open(tls, time, log) : null,
                adminTokenFile is { } file ? AdminTokens.Open(file, time, log)
                    : joinTokenFile is not null ? AdminTokens.OpenToPresent(joinTokenFile, time, log)
                    : null
            );
            return null;
        }
        catch (Exception unusable) when (unusable is IOException or UnauthorizedAccessException or InvalidDataException)
        {
            return new StartFault(ExitCode.Usage, OneLine.Of(unusable));
        }
    }

    /// <summary>
    /// The URL at which to call a node's API. It corrects the scheme, because the membership may still have the one
    /// from before a change of TLS.
    /// </summary>
    public Uri AddressOf(Uri known)
    {
        if (Certificates is { IsOptional: true })
        {
            // TLS is optional while the cluster switches to or from it. Members differ then, so keep each
            // one's own scheme.
            return known;
        }

        var scheme = Certificates is null ? Uri.UriSchemeHttp : Uri.UriSchemeHttps;
        return known.Scheme == scheme ? known : new UriBuilder(known) { Scheme = scheme }.Uri;
    }

    /// <summary>Configures a handler to authenticate other nodes by their certificates.</summary>
    public SocketsHttpHandler Secure(SocketsHttpHandler handler, Func<IEnumerable<Member>> known)
    {
        if (Certificates is { } own)
        {
            handler.SslOptions = own.ToNodes(known);
            LocalTls.UseForEachConnection(handler, () => own.ToNodes(known));
        }

        return handler;
    }

    /// <summary>
    /// Whether a request was really forwarded by another node. Anybody can claim that, but nodes also present the
    /// nodes' token, which is one of the admin tokens. If clients need no tokens, the claim is believed.
    /// </summary>
    public bool IsFromNode(HttpRequest request) =>
        Admins is null
        || (
            AuthenticationHeaderValue.TryParse(request.Headers.ProxyAuthorization.ToString(), out var presented)
            && Admins.Has(presented.Parameter ?? "")
        );

    /// <summary>Adds the nodes' token to a request that this node forwards for a client.</summary>
    public void AuthorizeAsProxy(HttpRequestMessage request)
    {
        if (Admins is not null)
        {
            request.Headers.ProxyAuthorization = new AuthenticationHeaderValue("Bearer", Admins.NodeToken);
        }
    }

    /// <summary>Adds the nodes' token to a request that this node makes for itself.</summary>
    public void Authorize(HttpRequestMessage request)
    {
        if (Admins is not null)
        {
            request.Headers.Authorization = new AuthenticationHeaderValue("Bearer", Admins.NodeToken);
        }
    }
}
