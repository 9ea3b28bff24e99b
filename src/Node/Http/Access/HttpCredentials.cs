using RaftCluster.Node.Api;
using RaftCluster.Node.Platform.Security;

namespace RaftCluster.Node.Http.Access;

internal static class HttpCredentials
{
    /// <summary>The credentials of a request. A token takes precedence over a client certificate.</summary>
    public static Credentials Of(HttpRequest request, NodeSecurity security) =>
        request.Headers.Authorization is { Count: > 0 } authorization
            ? new(authorization.ToString())
            : OfCertificate(request, security);

    /// <summary>
    /// The credentials of a request without a token: the name of the token that its client certificate maps to. An
    /// empty <c>Authorization</c> without a name means that there are none.
    /// </summary>
    public static Credentials OfCertificate(HttpRequest request, NodeSecurity security)
    {
        if (request.Headers.ContainsKey(HeaderNames.ForwardedBy))
        {
            // The connection is another node's, so its certificate is not the caller's. That node names the caller in a
            // header, which counts only if the request proves that it comes from a node.
            return request.Headers[HeaderNames.Caller] is { Count: 1 } caller && security.IsFromNode(request)
                ? new(Authorization: "", Name: caller.ToString())
                : new(Authorization: "");
        }

        // There are no credentials if the node trusts no CA for clients, or the client has presented no certificate.
        // Nor are there for a page of another web origin (HasAdmitted): a browser presents its certificate for any
        // page, so that page needs its own token.
        if (
            security.Certificates?.Clients is not { } clients
            || request.HttpContext.Connection.ClientCertificate is not { } certificate
            || AllowedOrigins.HasAdmitted(request)
        )
        {
            return new(Authorization: "");
        }

        var identity = clients.Identify(certificate);
        return new(Authorization: "", identity.Name, identity.Error);
    }
}
