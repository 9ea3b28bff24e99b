using RaftCluster.Node.Api;
using RaftCluster.Node.Platform.Security;

namespace RaftCluster.Node.Http.Access;

/// <summary>Finds the credentials in a request and its connection.</summary>
internal static class HttpCredentials
{
    /// <summary>The credentials of a request. A token takes precedence over a client certificate.</summary>
    public static Credentials Of(HttpRequest request, NodeSecurity security) =>
        request.Headers.Authorization is { Count: > 0 } authorization
            ? new(authorization.ToString())
            : OfCertificate(request, security);

    /// <summary>The credentials of a request without a token.</summary>
    public static Credentials OfCertificate(HttpRequest request, NodeSecurity security)
    {
        if (request.Headers.ContainsKey(HeaderNames.ForwardedBy))
        {
            // The connection is another node's, which names the original caller in a header.
            return request.Headers[HeaderNames.Caller] is { Count: 1 } caller && security.IsFromNode(request)
                ? new("", caller.ToString())
                : new("");
        }

        // A browser presents its certificate for any page, so another site's page needs its own token.
        if (
            security.Certificates?.Clients is not { } clients
            || request.HttpContext.Connection.ClientCertificate is not { } certificate
            || AllowedOrigins.HasAdmitted(request)
        )
        {
            return new("");
        }

        var identity = clients.Identify(certificate);
        return new("", identity.Name, identity.Error);
    }
}
