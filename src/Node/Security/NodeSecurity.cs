using System.Net.Http.Headers;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Faults;

namespace RaftCluster.Node.Security;

/// <summary>By what a node is known and knows others, as its options say: certificates, tokens, both or neither.</summary>
/// <param name="Certificates">What both ports speak TLS with; null for clear text.</param>
/// <param name="Admins">The tokens that may do everything; null when clients need none.</param>
internal sealed record NodeSecurity(NodeCertificates? Certificates, AdminTokens? Admins)
{
    /// <summary>Neither.</summary>
    public static NodeSecurity None { get; } = new(null, null);

    /// <summary>Reads the files that the options name.</summary>
    /// <returns>Why one can't be used; null when all can.</returns>
    public static StartFault? Open(TlsOptions? tls, string? adminTokenFile, TimeProvider time, ILogger log, out NodeSecurity security)
    {
        security = None;
        try
        {
            security = new NodeSecurity(
                tls is not null ? NodeCertificates.Open(tls, time, log) : null,
                adminTokenFile is { } file ? AdminTokens.Open(file, time, log) : null);
            return null;
        }
        catch (Exception unusable) when (unusable is IOException or UnauthorizedAccessException or InvalidDataException)
        {
            return new StartFault(ExitCode.Usage, OneLine.Of(unusable));
        }
    }

    /// <summary>Where a node's API is: members that were not told yet still have the other scheme in their list.</summary>
    public Uri AddressOf(Uri known)
    {
        if (Certificates is { IsOptional: true })
        {
            return known; // Some speak one, some the other, and their addresses say which.
        }

        var scheme = Certificates is null ? Uri.UriSchemeHttp : Uri.UriSchemeHttps;
        return known.Scheme == scheme ? known : new UriBuilder(known) { Scheme = scheme }.Uri;
    }

    /// <summary>Has a handler know the other nodes by their certificates.</summary>
    /// <param name="handler">What connects to them.</param>
    /// <param name="known">The members that this node knows.</param>
    public SocketsHttpHandler Secure(SocketsHttpHandler handler, Func<IEnumerable<Member>> known)
    {
        if (Certificates is not null)
        {
            handler.SslOptions = Certificates.ToNodes(known);
        }

        return handler;
    }

    /// <summary>Whether a request was sent on by another node: everybody can say so, but nodes show the nodes' token besides.</summary>
    public bool IsOfNode(HttpRequest request) => Admins is null
        || (AuthenticationHeaderValue.TryParse(request.Headers.ProxyAuthorization.ToString(), out var shown) && Admins.Has(shown.Parameter ?? ""));

    /// <summary>Shows another node that this node sends on what somebody else asks.</summary>
    public void Vouch(HttpRequestMessage request)
    {
        if (Admins is not null)
        {
            request.Headers.ProxyAuthorization = new AuthenticationHeaderValue("Bearer", Admins.Own);
        }
    }

    /// <summary>Shows another node that a request is this node's own.</summary>
    public void Authorize(HttpRequestMessage request)
    {
        if (Admins is not null)
        {
            request.Headers.Authorization = new AuthenticationHeaderValue("Bearer", Admins.Own);
        }
    }
}
