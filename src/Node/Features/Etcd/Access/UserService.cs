using System.Text;
using Google.Protobuf;
using RaftCluster.Node.Api;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Node.Platform.Rpc;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Etcd.Access;

/// <summary>
/// The user methods of etcd's <c>Auth</c> service. A user is a token, which has one built-in role and may be granted
/// defined roles. The built-in role is the token's <c>Right</c>. A defined role is a row that an administrator created.
/// </summary>
/// <remarks>
/// The built-in roles of users, in ascending order, are monitor, read, write and admin. The right <c>Site</c> is apart:
/// another site uses such a token to replicate shared tables. A token's <c>On</c> limits it to some keys, unless it is
/// empty. An edit returns a <see cref="RowEdit"/>: the new row, or a rejection, which converts to one implicitly.
/// </remarks>
internal sealed class UserService(
    Authenticator? authenticator,
    Passwords passwords,
    EtcdHeaders headers,
    AccessRows rows
)
{
    private static readonly EtcdStatus _setByOption = new(
        StatusCode.FailedPrecondition,
        "raftcluster: authentication can't be switched at runtime: it is enabled by starting the nodes with "
            + "--admin-token-file"
    );

    private static readonly EtcdStatus _emptyPassword = new(
        StatusCode.InvalidArgument,
        "raftcluster: the password is empty"
    );

    private static readonly EtcdStatus _hashedPassword = EtcdStatus.Unsupported(
        "raftcluster: hashedPassword is not supported, because nodes have no bcrypt: send the password itself"
    );

    /// <summary>
    /// Succeeds only if authentication is already in the requested state, because a startup option of the nodes
    /// controls it. The authenticator is null when authentication is off.
    /// </summary>
    public ValueTask<Reply> EnableAsync(EtcdCall call, AuthEnableRequest request) =>
        new(authenticator is null ? _setByOption : Reply.Of(new AuthEnableResponse { Header = NewHeader() }));

    /// <inheritdoc cref="EnableAsync"/>
    public ValueTask<Reply> DisableAsync(EtcdCall call, AuthDisableRequest request) =>
        new(authenticator is not null ? _setByOption : Reply.Of(new AuthDisableResponse { Header = NewHeader() }));

    /// <summary>Creates a token, which at first may only monitor the cluster.</summary>
    public async ValueTask<Reply> AddAsync(EtcdCall call, AuthUserAddRequest request)
    {
        if (request.Name.Length == 0)
        {
            return EtcdStatus.UserEmpty;
        }

        // FileTokenName is reserved for the tokens in the administrators' file.
        if (!TokenName.IsValid(request.Name) || request.Name == Authenticator.FileTokenName)
        {
            return new EtcdStatus(
                StatusCode.InvalidArgument,
                $"raftcluster: '{request.Name}' is not a valid user (token) name: {TokenName.Form}"
            );
        }

        var isByCertificate = request.Options?.NoPassword == true;
        if (!isByCertificate && request.Password.Length == 0)
        {
            return request.HashedPassword.Length > 0 ? _hashedPassword : _emptyPassword;
        }

        // A user who signs in by certificate gets a random password that is never revealed. A token stores only the
        // hash. Its property Password has the salt and the number of rounds, not the password.
        var (hash, salt) = await passwords.HashAsync(
            isByCertificate ? TokenRow.NewSecret() : request.Password,
            call.Deadline.Token
        );
        return await rows.EditAsync(
            call,
            SystemTables.Tokens,
            request.Name,
            (_, existing) =>
                existing is null
                    ? Store(
                        call,
                        new TokenRow(Right.Monitor, On: [], Hash: [.. hash]) { Password = salt, IsRoleImplicit = true }
                    )
                    : EtcdStatus.UserExists,
            new AuthUserAddResponse { Header = NewHeader() }
        );
    }

    /// <summary>Returns a user's roles. Only an administrator may ask about another user.</summary>
    public async ValueTask<Reply> GetAsync(EtcdCall call, AuthUserGetRequest request)
    {
        var isOwnUser = call.Caller?.Name == request.Name;
        if (!isOwnUser && call.CheckRight(Right.Admin) is { } denied)
        {
            return denied;
        }

        return await rows.ReadAsync(
            call,
            view =>
                TokenRow.Find(view, request.Name) is { } user
                    ? Reply.Of(new AuthUserGetResponse { Header = NewHeader(), Roles = { RolesOf(user, view) } })
                    : EtcdStatus.UserNotFound
        );
    }

    public async ValueTask<Reply> ListAsync(EtcdCall call, AuthUserListRequest request) =>
        await rows.ReadAsync(
            call,
            view =>
            {
                var names = view.Range(SystemTables.Tokens, KeyRange.All, view.Position.Revision)
                    .Select(static row => Encoding.UTF8.GetString(row.Key.Span));
                return Reply.Of(new AuthUserListResponse { Header = NewHeader(), Users = { names } });
            }
        );

    /// <summary>Revokes a token.</summary>
    public ValueTask<Reply> DeleteAsync(EtcdCall call, AuthUserDeleteRequest request) =>
        EditAsync(
            call,
            request.Name,
            static (_, _) => new RowEdit(Value: null),
            new AuthUserDeleteResponse { Header = NewHeader() }
        );

    /// <summary>Gives a token another secret.</summary>
    public async ValueTask<Reply> ChangePasswordAsync(EtcdCall call, AuthUserChangePasswordRequest request)
    {
        if (request.Password.Length == 0)
        {
            return request.HashedPassword.Length > 0 ? _hashedPassword : _emptyPassword;
        }

        var (hash, salt) = await passwords.HashAsync(request.Password, call.Deadline.Token);
        return await EditAsync(
            call,
            request.Name,
            (_, user) => Store(call, user with { Hash = [.. hash], Password = salt }),
            new AuthUserChangePasswordResponse { Header = NewHeader() }
        );
    }

    public ValueTask<Reply> GrantAsync(EtcdCall call, AuthUserGrantRoleRequest request) =>
        EditAsync(
            call,
            request.User,
            (view, user) => CheckLifetime(call, user) ?? Grant(user, request.Role, view),
            new AuthUserGrantRoleResponse { Header = NewHeader() }
        );

    public ValueTask<Reply> RevokeAsync(EtcdCall call, AuthUserRevokeRoleRequest request) =>
        EditAsync(
            call,
            request.Name,
            (_, user) => Revoke(user, request.Role),
            new AuthUserRevokeRoleResponse { Header = NewHeader() }
        );

    // These responses report no revision.
    private ResponseHeader NewHeader() => headers.At(revision: 0);

    // A caller may not create, take over or strengthen a token that expires later than its own, or it could use that
    // one to outlast its own expiry. Returns the rejection, or null.
    private static EtcdStatus? CheckLifetime(EtcdCall call, TokenRow user) =>
        EtcdRejections.OfAny(call.Caller?.RequireNoLaterExpiry(user));

    private static RowEdit Store(EtcdCall call, TokenRow user) => CheckLifetime(call, user) ?? EditOf(user);

    // Lists a user's defined roles and its built-in one.
    private static IEnumerable<string> RolesOf(TokenRow user, IRowReader view)
    {
        var defined = user.RolesIn(view).Select(static role => role.Name).ToList();
        var builtIn = Rights.Text(user.Right);
        // If a defined role has taken the name admin, report the built-in one as root, which is etcd's name for it.
        if (user.Right == Right.Admin && RoleRow.Find(view, builtIn) is not null)
        {
            builtIn = AccessRows.Root;
        }

        // Every new user has the right to monitor, so it is listed only if the user has no defined role.
        var omitsBuiltIn = user.Right == Right.Monitor && defined.Count > 0;
        var roles = omitsBuiltIn ? defined : defined.Append(builtIn);
        return roles.Distinct().Order(StringComparer.Ordinal);
    }

    private static RowEdit Grant(TokenRow user, string role, IRowReader view)
    {
        if (RoleRow.Find(view, role) is { } defined)
        {
            // A grant names the revision that created the role, so that it does not apply to a later role of that name.
            var roles = user
                .Roles.RemoveAll(existing => existing.Name == role)
                .Add(new RoleGrant(role, defined.Created));
            return Rights.IsForNodes(user.Right) || roles.Length > RoleGrant.MaxPerToken
                ? new EtcdStatus(
                    StatusCode.FailedPrecondition,
                    $"raftcluster: a user may have at most {RoleGrant.MaxPerToken} roles, and the token of a site or "
                        + "replica may have none"
                )
                : EditOf(user with { Roles = roles });
        }

        // No defined role has that name, so it must be a built-in one.
        if (AccessRows.BuiltInRightOf(role) is not { } right)
        {
            return EtcdStatus.RoleNotFound;
        }

        if (Rights.IsForNodes(user.Right))
        {
            return new EtcdStatus(
                StatusCode.FailedPrecondition,
                $"raftcluster: the token of a {Rights.Text(user.Right)} can't be granted another role"
            );
        }

        // A user that is limited to some keys (On) can't become an administrator.
        if (right == Right.Admin && !user.On.IsEmpty)
        {
            return new EtcdStatus(
                StatusCode.FailedPrecondition,
                $"raftcluster: the user is limited to some keys, and {role} covers all keys: create the token again"
            );
        }

        // Each built-in role includes the rights of the lesser ones, so keep the greater of the two.
        return EditOf(user with { Right = right > user.Right ? right : user.Right, IsRoleImplicit = false });
    }

    private static RowEdit EditOf(TokenRow user) => new(user.ToJson());

    private static RowEdit Revoke(TokenRow user, string role)
    {
        // One name may mean both a defined role and the built-in one. The user loses both.
        var rest = user with
        {
            Roles = user.Roles.RemoveAll(existing => existing.Name == role),
        };
        if (user.Right == AccessRows.BuiltInRightOf(role))
        {
            // The user falls back to the lowest role. Its limit to some keys (On) stays, or the next built-in role that
            // it is granted would apply to all rows.
            return EditOf(rest with { Right = Right.Monitor, IsRoleImplicit = true });
        }

        return rest.Roles.Length < user.Roles.Length ? EditOf(rest) : EtcdStatus.RoleNotGranted;
    }

    /// <summary>Edits an existing token, and drops its grants of roles that were deleted.</summary>
    private ValueTask<Reply> EditAsync(
        EtcdCall call,
        string name,
        Func<IRowReader, TokenRow, RowEdit> edit,
        IMessage response
    ) =>
        rows.EditAsync(
            call,
            SystemTables.Tokens,
            name,
            (view, _) =>
                TokenRow.Find(view, name) is { } user
                    ? edit(view, user with { Roles = user.RolesIn(view) })
                    : EtcdStatus.UserNotFound,
            response
        );
}
