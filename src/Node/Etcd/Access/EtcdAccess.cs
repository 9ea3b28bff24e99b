using RaftCluster.Node.Api;
using RaftCluster.Node.Etcd.Wire;
using RaftCluster.Node.Http.Access;
using RaftCluster.Node.Security;

namespace RaftCluster.Node.Etcd.Access;

/// <summary>Tells who an etcd client is, and refuses as etcd does.</summary>
/// <param name="api">What the node consists of.</param>
internal sealed class EtcdAccess(NodeServices api)
{
    private const string Scheme = "Bearer ";

    /// <summary>By what a client says who it is: etcd's send the token bare, in a header of its own or in the usual one, or show a certificate.</summary>
    public static Credentials ShownBy(HttpRequest request, NodeSecurity security)
    {
        var text = request.Headers["token"].ToString() is { Length: > 0 } token ? token : request.Headers.Authorization.ToString();
        return text.Length == 0 ? HttpCredentials.OfCertificate(request, security)
            : new(text.StartsWith(Scheme, StringComparison.OrdinalIgnoreCase) ? text : Scheme + text);
    }

    /// <summary>Who a client is.</summary>
    /// <returns>Null without a refusal when nobody needs a token.</returns>
    public async ValueTask<(Caller? Caller, EtcdStatus? Refusal)> AdmitAsync(Credentials shown)
    {
        if (api.Authenticator is not { } keeper)
        {
            return (null, null);
        }

        if (shown is { Authorization.Length: 0, Name: null })
        {
            return (null, shown.Doubt is null ? EtcdStatus.UserEmpty : EtcdStatus.PermissionDenied);
        }

        if (keeper.Find(shown) is { } known)
        {
            return (known, null);
        }

        var (caller, problem) = await keeper.FindNewestAsync(shown);
        return caller is not null ? (caller, null)
            // Whether the token is new can't be told now. Clients take a token that is called wrong for lost.
            : problem!.Retryable ? (null, EtcdStatus.NoLeader)
            : (null, shown.Name is null ? EtcdStatus.InvalidToken : EtcdStatus.PermissionDenied);
    }
}
