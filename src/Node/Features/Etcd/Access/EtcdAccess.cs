using RaftCluster.Node.Api;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Node.Http.Access;
using RaftCluster.Node.Platform.Security;

namespace RaftCluster.Node.Features.Etcd.Access;

/// <summary>Authenticates etcd clients, and rejects bad credentials with the statuses that etcd uses.</summary>
internal sealed class EtcdAccess(Authenticator? authenticator)
{
    private const string Scheme = "Bearer ";

    /// <summary>
    /// Reads a request's credentials. etcd's clients send the token without a scheme, in the header <c>token</c> or
    /// <c>Authorization</c>, or present a certificate.
    /// </summary>
    public static Credentials ReadCredentials(HttpRequest request, NodeSecurity security)
    {
        var text = request.Headers["token"].ToString() is { Length: > 0 } token
            ? token
            : request.Headers.Authorization.ToString();
        return text.Length == 0
            ? HttpCredentials.OfCertificate(request, security)
            : new(text.StartsWith(Scheme, StringComparison.OrdinalIgnoreCase) ? text : Scheme + text);
    }

    /// <summary>Authenticates a client.</summary>
    /// <returns>The caller or the rejection. Both are null if the node requires no tokens.</returns>
    public async ValueTask<(Caller? Caller, EtcdStatus? Rejection)> AuthenticateAsync(Credentials credentials)
    {
        if (authenticator is null)
        {
            return (null, null);
        }

        // There is no token, and no certificate that maps to one (Name). CertificateError is set if the client has sent
        // a certificate.
        if (credentials is { Authorization.Length: 0, Name: null })
        {
            return (null, credentials.CertificateError is null ? EtcdStatus.UserEmpty : EtcdStatus.PermissionDenied);
        }

        if (authenticator.Find(credentials) is { } known)
        {
            return (known, null);
        }

        // This node's rows don't know the credentials. Catch up with the leader, and check again.
        var (caller, problem) = await authenticator.FindNewestAsync(credentials);
        if (caller is not null)
        {
            return (caller, null);
        }

        if (problem!.Retryable)
        {
            // The token may be newer than this node's rows. Do not call it invalid, because clients would discard it.
            return (null, EtcdStatus.NoLeader);
        }

        // The rejection depends on what the client has presented: a token, or a certificate.
        return (null, credentials.Name is null ? EtcdStatus.InvalidToken : EtcdStatus.PermissionDenied);
    }
}
