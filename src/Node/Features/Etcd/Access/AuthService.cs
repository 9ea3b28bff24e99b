using RaftCluster.Node.Api;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;

namespace RaftCluster.Node.Features.Etcd.Access;

/// <summary>
/// The login methods of etcd's <c>Auth</c> service. An etcd user is the name of a token, and the password is either the
/// token's secret or a password from which that secret is derived. The responses show no rows, so their revision is 0.
/// </summary>
internal sealed class AuthService(
    Authenticator? authenticator,
    Passwords passwords,
    EtcdHeaders headers,
    EtcdReads reads
)
{
    /// <summary>Reports whether clients need to log in.</summary>
    public ValueTask<Reply> StatusAsync(EtcdCall call, AuthStatusRequest request) =>
        new(Reply.Of(new AuthStatusResponse { Header = headers.At(revision: 0), Enabled = authenticator is not null }));

    public async ValueTask<Reply> AuthenticateAsync(EtcdCall call, AuthenticateRequest request)
    {
        if (authenticator is null)
        {
            return EtcdStatus.AuthenticationOff;
        }

        // 1. Try the password as one from which the user's secret is derived.
        var user = FindPasswordUser(request.Name);
        if (await TryPasswordLoginAsync(call, request, user) is { } loginReply)
        {
            return loginReply;
        }

        // 2. Try it as the token's secret. A complete token has the form name.secret.
        var qualifiedToken = request.Password.StartsWith($"{request.Name}.", StringComparison.Ordinal)
            ? request.Password
            : $"{request.Name}.{request.Password}";
        // A token from the admin token file has no name before it, so for root the bare password is tried too.
        string[] candidates = IsRoot(request.Name) ? [request.Password, qualifiedToken] : [qualifiedToken];
        foreach (var token in candidates)
        {
            var (caller, problem) = await FindAsync(authenticator, new Credentials($"Bearer {token}"));
            // The token is unknown here, and this node could not catch up to see whether it is new.
            if (problem is { Retryable: true })
            {
                return EtcdStatus.NoLeader;
            }

            // The bare password counts only if it is from the admin token file. Otherwise any complete token would log
            // in as root.
            if (caller is not null && (token == qualifiedToken || caller.Name == Authenticator.FileTokenName))
            {
                return Reply.Of(new AuthenticateResponse { Header = headers.At(revision: 0), Token = token });
            }
        }

        // 3. The password may be newer than this node's rows, so catch up with the leader and try it again.
        if (await reads.ConfirmAsync(call) is { } unconfirmed)
        {
            return unconfirmed;
        }

        var newest = FindPasswordUser(request.Name);
        var hasNewPassword = newest?.Password != user?.Password;
        var retried = hasNewPassword ? await TryPasswordLoginAsync(call, request, newest) : default(Reply?);
        return retried ?? EtcdStatus.AuthenticationFailed;
    }

    /// <summary>Finds a user whose secret is derived from a password; null if there is none of that name.</summary>
    private TokenRow? FindPasswordUser(string name)
    {
        using var rows = reads.Read();
        return TokenRow.Find(rows, name) is { Password: not null } token ? token : null;
    }

    /// <summary>Derives the user's secret from the password, and responds with the complete token.</summary>
    /// <returns>The response; null for a wrong password, or an unknown, disabled or expired user.</returns>
    private async ValueTask<Reply?> TryPasswordLoginAsync(EtcdCall call, AuthenticateRequest request, TokenRow? user)
    {
        if (user is null)
        {
            return null;
        }

        var address = call.Http.Http.Connection.RemoteIpAddress?.ToString() ?? "";
        var (secret, isBusy) = await passwords.VerifyAsync(
            request.Name,
            user,
            request.Password,
            address,
            call.Deadline.Token
        );
        // Too many logins are waiting, so the password was not checked.
        if (isBusy)
        {
            return (Reply)EtcdStatus.TooManyRequests;
        }

        return secret is not null && authenticator!.IsValid(user)
            ? Reply.Of(
                new AuthenticateResponse { Header = headers.At(revision: 0), Token = $"{request.Name}.{secret}" }
            )
            : default(Reply?);
    }

    /// <summary>
    /// Looks a token up on this node. If it is unknown, it catches up with the leader and looks again.
    /// </summary>
    private static async ValueTask<(Caller? Caller, Problem? Problem)> FindAsync(
        Authenticator authenticator,
        Credentials credentials
    ) =>
        authenticator.Find(credentials) is { } known ? (known, null) : await authenticator.FindNewestAsync(credentials);

    /// <summary>Whether a user name is one under which a token from the admin token file may log in.</summary>
    private static bool IsRoot(string name) => name is "root" or Authenticator.FileTokenName;
}
