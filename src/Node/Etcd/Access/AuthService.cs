using RaftCluster.Node.Api;
using RaftCluster.Node.Etcd.Messages;
using RaftCluster.Node.Etcd.Wire;

namespace RaftCluster.Node.Etcd.Access;

/// <summary>
/// etcd's service <c>Auth</c>, as far as it logs clients in: a user is a token's name, a password its secret.
/// </summary>
/// <param name="api">What the node consists of.</param>
/// <param name="headers">Makes the answers' headers.</param>
internal sealed class AuthService(NodeServices api, EtcdHeaders headers)
{
    /// <summary>Tells whether clients need to log in.</summary>
    public ValueTask<Reply> StatusAsync(EtcdCall call, AuthStatusRequest request) =>
        new(Reply.Of(new AuthStatusResponse { Header = headers.At(0), Enabled = api.Authenticator is not null }));

    /// <summary>Logs a client in.</summary>
    public async ValueTask<Reply> AuthenticateAsync(EtcdCall call, AuthenticateRequest request)
    {
        if (api.Authenticator is not { } authenticator)
        {
            return EtcdStatus.AuthenticationOff;
        }

        var named = request.Password.StartsWith($"{request.Name}.", StringComparison.Ordinal) ? request.Password : $"{request.Name}.{request.Password}";
        foreach (var token in IsRoot(request.Name) ? [request.Password, named] : (string[])[named])
        {
            var (caller, problem) = await FindAsync(authenticator, new Credentials($"Bearer {token}"));
            if (problem is { Retryable: true })
            {
                return EtcdStatus.NoLeader;
            }

            // A token of the file has no name: etcd's name for who may do everything stands for it.
            if (caller is not null && (token == named || caller.Name == Authenticator.NameOfFile))
            {
                return Reply.Of(new AuthenticateResponse { Header = headers.At(0), Token = token });
            }
        }

        return EtcdStatus.AuthenticationFailed;
    }

    private static async ValueTask<(Caller? Caller, Problem? Problem)> FindAsync(Authenticator authenticator, Credentials shown) =>
        authenticator.Find(shown) is { } known ? (known, null) : await authenticator.FindNewestAsync(shown);

    private static bool IsRoot(string name) => name is "root" or Authenticator.NameOfFile;
}
