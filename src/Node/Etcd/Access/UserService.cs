using System.Text;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Etcd.Messages;
using RaftCluster.Node.Etcd.Rows;
using RaftCluster.Node.Etcd.Wire;
using RaftCluster.Node.Rpc;
using RaftCluster.Node.Security;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Etcd.Access;

/// <summary>
/// etcd's users and roles. A user is a token: its name, with the password as its secret. The roles are those that tokens have, one for
/// each, and etcd's <c>root</c> is another word for <c>admin</c>.
/// </summary>
/// <param name="api">What the node consists of.</param>
/// <param name="headers">Makes the answers' headers.</param>
/// <param name="proposals">Proposes what changes something.</param>
/// <param name="keys">Tells whether this node's rows are the newest.</param>
internal sealed class UserService(NodeServices api, EtcdHeaders headers, EtcdProposals proposals, KeyValueService keys)
{
    private const string Root = "root";

    private static readonly EtcdStatus _fixed = EtcdStatus.Unsupported(
        "raftcluster: the roles are monitor, read, write and admin; 'raftctl token create NAME --role write --on kv/PREFIX' limits a user to keys");

    private static readonly EtcdStatus _switch = new(
        StatusCode.FailedPrecondition, "raftcluster: nodes ask clients who they are when they are started with --admin-token-file");

    private static readonly EtcdStatus _short = new(
        StatusCode.InvalidArgument,
        $"raftcluster: a password has {AdminTokens.ShortestLength} characters or more, as 'openssl rand -hex 32' makes it");

    /// <summary>Says whether nodes ask for tokens already, for that is an option of theirs.</summary>
    public ValueTask<Reply> EnableAsync(EtcdCall call, AuthEnableRequest request) =>
        new(api.Authenticator is null ? _switch : Reply.Of(new AuthEnableResponse { Header = headers.At(0) }));

    /// <inheritdoc cref="EnableAsync"/>
    public ValueTask<Reply> DisableAsync(EtcdCall call, AuthDisableRequest request) =>
        new(api.Authenticator is not null ? _switch : Reply.Of(new AuthDisableResponse { Header = headers.At(0) }));

    /// <summary>Makes a token, which may see how the cluster is, and nothing else yet.</summary>
    public async ValueTask<Reply> AddAsync(EtcdCall call, AuthUserAddRequest request)
    {
        if (request.Name.Length == 0)
        {
            return EtcdStatus.UserEmpty;
        }

        if (!NodeName.IsValid(request.Name) || request.Name == Authenticator.NameOfFile)
        {
            return new EtcdStatus(StatusCode.InvalidArgument, $"raftcluster: '{request.Name}' is no name of a token: {NodeName.Form}");
        }

        var isByCertificate = request.Options?.NoPassword == true;
        if (!isByCertificate && request.Password.Length < AdminTokens.ShortestLength)
        {
            return _short;
        }

        var secret = isByCertificate ? TokenRow.NewSecret() : request.Password;
        return await ReplaceAsync(
            call,
            request.Name,
            held => held is null ? (new TokenRow(Right.Monitor, [], [.. TokenRow.HashOf(secret)]), null) : (null, EtcdStatus.UserExists),
            header => new AuthUserAddResponse { Header = header });
    }

    /// <summary>Tells a user's role.</summary>
    public async ValueTask<Reply> GetAsync(EtcdCall call, AuthUserGetRequest request)
    {
        var mayLook = call.Caller?.Name == request.Name ? null : call.Refuse(Right.Admin);
        if ((mayLook ?? await keys.ConfirmAsync(call)) is { } late)
        {
            return late;
        }

        using var rows = api.Store.Read();
        return RowOf(rows, request.Name) is { } row
            ? Reply.Of(new AuthUserGetResponse { Header = headers.At(0), Roles = { Rights.Text(TokenRow.Read(row.Value).Right) } })
            : EtcdStatus.UserNotFound;
    }

    /// <summary>Lists the users.</summary>
    public async ValueTask<Reply> ListAsync(EtcdCall call, AuthUserListRequest request)
    {
        if ((call.Refuse(Right.Admin) ?? await keys.ConfirmAsync(call)) is { } late)
        {
            return late;
        }

        using var rows = api.Store.Read();
        var answer = new AuthUserListResponse { Header = headers.At(0) };
        answer.Users.AddRange(rows.Range(SystemTables.Tokens, KeyRange.All, rows.Position.Revision).Select(static row => Encoding.UTF8.GetString(row.Key.Span)));
        return Reply.Of(answer);
    }

    /// <summary>Revokes a token.</summary>
    public async ValueTask<Reply> DeleteAsync(EtcdCall call, AuthUserDeleteRequest request)
    {
        var (outcome, refusal) = await proposals.ProposeAsync(
            EntryCodec.EncodeTransaction(Transaction.Of(new Operation.Delete(SystemTables.Tokens, Encoding.UTF8.GetBytes(request.Name)))), call);
        return outcome switch
        {
            Outcome.Transacted { Results: [OperationResult.Deleted { Existed: true }] } => Reply.Of(new AuthUserDeleteResponse { Header = headers.At(0) }),
            null => refusal!,
            _ => EtcdStatus.UserNotFound,
        };
    }

    /// <summary>Gives a token another secret.</summary>
    public async ValueTask<Reply> ChangePasswordAsync(EtcdCall call, AuthUserChangePasswordRequest request) =>
        request.Password.Length < AdminTokens.ShortestLength ? _short : await ReplaceAsync(
            call,
            request.Name,
            held => held is null ? (null, EtcdStatus.UserNotFound) : (held with { Hash = [.. TokenRow.HashOf(request.Password)] }, null),
            header => new AuthUserChangePasswordResponse { Header = header });

    /// <summary>Lets a token do what a role may. Each role has the rights of those before it, so the greater one stays.</summary>
    public async ValueTask<Reply> GrantAsync(EtcdCall call, AuthUserGrantRoleRequest request) => RightOf(request.Role) is not { } right
        ? EtcdStatus.RoleNotFound
        : await ReplaceAsync(
            call,
            request.User,
            held => held is null ? (null, EtcdStatus.UserNotFound)
                : held.On.IsEmpty || right is Right.Read or Right.Write ? (held with { Right = right > held.Right ? right : held.Right }, null)
                : (null, new EtcdStatus(StatusCode.FailedPrecondition, $"raftcluster: the user is for some keys alone, and {request.Role} is not about keys")),
            header => new AuthUserGrantRoleResponse { Header = header });

    /// <summary>Takes a role from a token.</summary>
    public async ValueTask<Reply> RevokeAsync(EtcdCall call, AuthUserRevokeRoleRequest request) => await ReplaceAsync(
        call,
        request.Name,
        held => held is null ? (null, EtcdStatus.UserNotFound)
            : held.Right == RightOf(request.Role) ? (held with { Right = Right.Monitor, On = [] }, null)
            : (null, EtcdStatus.RoleNotGranted),
        header => new AuthUserRevokeRoleResponse { Header = header });

    /// <summary>Lists the roles.</summary>
    public ValueTask<Reply> ListRolesAsync(EtcdCall call, AuthRoleListRequest request) =>
        new(Reply.Of(new AuthRoleListResponse { Header = headers.At(0), Roles = { Rights.Words.Where(static role => RightOf(role) is not null) } }));

    /// <summary>Tells what a role may do to keys.</summary>
    public ValueTask<Reply> GetRoleAsync(EtcdCall call, AuthRoleGetRequest request)
    {
        if (RightOf(request.Role) is not { } right)
        {
            return new(EtcdStatus.RoleNotFound);
        }

        var answer = new AuthRoleGetResponse { Header = headers.At(0) };
        if (right >= Right.Read)
        {
            var all = Google.Protobuf.ByteString.CopyFrom(0);
            answer.Perm.Add(new Permission
            {
                PermType = right == Right.Read ? Permission.Types.Type.Read : Permission.Types.Type.Readwrite,
                Key = all,
                RangeEnd = all,
            });
        }

        return new(Reply.Of(answer));
    }

    /// <summary>Refuses a change of the roles, and says what there is instead.</summary>
    public static ValueTask<Reply> RefuseAsync<T>(EtcdCall call, T request) => new(_fixed);

    private static Right? RightOf(string role) => role == Root ? Right.Admin : Rights.Read(role) is not Right.Site and var right ? right : null;

    private static Row? RowOf(IRowReader rows, string name) => rows.Get(SystemTables.Tokens, Encoding.UTF8.GetBytes(name), rows.Position.Revision);

    /// <summary>Replaces what is kept of a token, unless somebody else does so at the same time: then it looks again.</summary>
    private async ValueTask<Reply> ReplaceAsync(
        EtcdCall call, string name, Func<TokenRow?, (TokenRow? Row, EtcdStatus? Refusal)> change, Func<ResponseHeader, Google.Protobuf.IMessage> answer)
    {
        while (true)
        {
            if (await keys.ConfirmAsync(call) is { } late)
            {
                return late;
            }

            Row? held;
            using (var rows = api.Store.Read())
            {
                held = RowOf(rows, name);
            }

            var (next, refusal) = change(held is null ? null : TokenRow.Read(held.Value));
            if (next is null)
            {
                return refusal!;
            }

            var key = Encoding.UTF8.GetBytes(name);
            var (outcome, failed) = await proposals.ProposeAsync(
                EntryCodec.EncodeTransaction(new Transaction(
                    [],
                    [Condition.OnNumber(SystemTables.Tokens, key, ConditionSubject.Revision, Comparison.Equal, held?.Revision ?? 0)],
                    [new Operation.Put(SystemTables.Tokens, key, next.ToJson(), SystemTables.ContentType)],
                    [])),
                call);
            if (outcome is not Outcome.Transacted { Succeeded: false })
            {
                return outcome is null ? failed! : Reply.Of(answer(headers.At(0)));
            }
        }
    }
}
