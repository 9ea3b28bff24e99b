using System.Text;
using Google.Protobuf;
using RaftCluster.Node.Api;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Rows;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Node.Platform.Rpc;
using RaftCluster.StateMachine;
using Kind = RaftCluster.Node.Features.Etcd.Messages.Permission.Types.Type;

namespace RaftCluster.Node.Features.Etcd.Access;

/// <summary>
/// The role methods of etcd's <c>Auth</c> service. The built-in roles of tokens exist without being defined. A role
/// that is defined under such a name overrides the built-in one, so a script that limits its own role <c>admin</c> to
/// some keys does not create administrators.
/// </summary>
/// <param name="rows">
/// Reads and edits the roles. An edit is a function from the current row, which is null if there is none, to a
/// <see cref="RowEdit"/>: the new value, null to delete the row, or an <see cref="EtcdStatus"/> that rejects the edit.
/// </param>
internal sealed class RoleService(EtcdHeaders headers, AccessRows rows)
{
    private const long NoRevision = 0;

    /// <summary>etcd's range end for "no upper bound": a single zero byte.</summary>
    private static readonly ByteString _openEnd = ByteString.CopyFrom(0);

    private static readonly EtcdStatus _builtIn = new(
        StatusCode.FailedPrecondition,
        "raftcluster: this role is built in and can't be changed; 'role add' creates a custom role"
    );

    private static readonly EtcdStatus _tooLong = new(
        StatusCode.InvalidArgument,
        $"raftcluster: a role's name may have at most {RoleRow.MaxNameLength} bytes, and its permissions at most "
            + $"{RoleRow.MaxRowLength >> 10} KiB"
    );

    /// <summary>Defines a role without permissions.</summary>
    public ValueTask<Reply> AddAsync(EtcdCall call, AuthRoleAddRequest request)
    {
        if (request.Name.Length == 0 || Encoding.UTF8.GetByteCount(request.Name) > RoleRow.MaxNameLength)
        {
            return new(request.Name.Length == 0 ? EtcdStatus.RoleEmpty : _tooLong);
        }

        // Scripts for etcd add the role root before they grant it. Here it always exists.
        var response = new AuthRoleAddResponse { Header = headers.At(NoRevision) };
        return request.Name == AccessRows.Root
            ? new(Reply.Of(response))
            : rows.EditAsync(
                call,
                SystemTables.Roles,
                request.Name,
                static (_, current) =>
                    current is null ? StoreRole(new RoleRow(Permissions: [])) : EtcdStatus.RoleExists,
                response
            );
    }

    /// <summary>Deletes a role. Its users lose it at once.</summary>
    public ValueTask<Reply> DeleteAsync(EtcdCall call, AuthRoleDeleteRequest request) =>
        EditAsync(
            call,
            request.Role,
            static _ => new RowEdit(Value: null),
            new AuthRoleDeleteResponse { Header = headers.At(NoRevision) }
        );

    /// <summary>Lets a role read or write a key or a range.</summary>
    public ValueTask<Reply> GrantAsync(EtcdCall call, AuthRoleGrantPermissionRequest request)
    {
        if (request.Perm is not { } requested)
        {
            return new(EtcdStatus.PermissionMissing);
        }

        var granted = ToPermission(requested.Key, requested.RangeEnd, requested.PermType);
        // A permission must cover some key. End is null for a single key, and empty for a range without an upper bound.
        var coversNoKey = granted.End is { } end
            ? end.Length > 0 && requested.Key.Span.SequenceCompareTo(end) >= 0
            : requested.Key.IsEmpty;
        if (coversNoKey || !Enum.IsDefined(requested.PermType))
        {
            return new(EtcdStatus.InvalidManagement);
        }

        return EditAsync(
            call,
            request.Name,
            role => StoreRole(role.With(granted)),
            new AuthRoleGrantPermissionResponse { Header = headers.At(NoRevision) }
        );
    }

    /// <summary>Revokes the role's permission for exactly these keys.</summary>
    public ValueTask<Reply> RevokeAsync(EtcdCall call, AuthRoleRevokePermissionRequest request)
    {
        // Only the keys are compared, so the kind does not matter.
        var revoked = ToPermission(request.Key, request.RangeEnd, Kind.Readwrite);
        return EditAsync(
            call,
            request.Role,
            role =>
                role.Permissions.Any(revoked.HasKeysOf)
                    ? StoreRole(role with { Permissions = role.Permissions.RemoveAll(revoked.HasKeysOf) })
                    : EtcdStatus.PermissionNotGranted,
            new AuthRoleRevokePermissionResponse { Header = headers.At(NoRevision) }
        );
    }

    /// <summary>Lists the built-in roles, and the defined roles that the caller may see.</summary>
    public ValueTask<Reply> ListAsync(EtcdCall call, AuthRoleListRequest request) =>
        rows.ReadAsync(
            call,
            view =>
            {
                var defined = view.Range(SystemTables.Roles, KeyRange.All, view.Position.Revision)
                    .Select(static row => Encoding.UTF8.GetString(row.Key.Span))
                    .Where(name => MaySee(call, view, name));
                var all = Rights.Names.Where(static role => AccessRows.BuiltInRightOf(role) is not null).Union(defined);
                return Reply.Of(new AuthRoleListResponse { Header = headers.At(NoRevision), Roles = { all } });
            }
        );

    public ValueTask<Reply> GetAsync(EtcdCall call, AuthRoleGetRequest request) =>
        rows.ReadAsync(
            call,
            view =>
            {
                var response = new AuthRoleGetResponse { Header = headers.At(NoRevision) };
                var row = RoleRow.Find(view, request.Role);
                if (row is null && AccessRows.BuiltInRightOf(request.Role) is { } right)
                {
                    // Rights ascend from Monitor over Read and Write to Admin. A built-in role that may read has one
                    // permission, for all keys: from the zero byte on, without an end.
                    if (right >= Right.Read)
                    {
                        response.Perm.Add(
                            ToMessage(new KeyPermission([0], End: [], Reads: true, Writes: right > Right.Read))
                        );
                    }

                    return Reply.Of(response);
                }

                // This comes before "not found", so that a user can't find out which other roles exist.
                if (!MaySee(call, view, request.Role))
                {
                    return EtcdStatus.PermissionDenied;
                }

                if (row is null)
                {
                    return EtcdStatus.RoleNotFound;
                }

                response.Perm.AddRange(RoleRow.Read(row.Value).Permissions.Select(ToMessage));
                return Reply.Of(response);
            }
        );

    /// <summary>Administrators, for whom the check returns no error, see all roles. Users see their own.</summary>
    private static bool MaySee(EtcdCall call, IRowReader view, string role) =>
        call.CheckRight(Right.Admin) is null
        || TokenRow.Find(view, call.Caller!.Name)?.RolesIn(view).Any(grant => grant.Name == role) == true;

    /// <summary>The edit that stores a role, or rejects it if its row would be too long.</summary>
    private static RowEdit StoreRole(RoleRow role) =>
        role.ToJson() is { Length: <= RoleRow.MaxRowLength } json ? new RowEdit(json) : _tooLong;

    /// <summary>
    /// Converts etcd's permission. Its empty end, for a single key, becomes null, and its zero byte, for no upper
    /// bound, becomes an empty end. <see cref="ToMessage"/> does the reverse.
    /// </summary>
    private static KeyPermission ToPermission(ByteString key, ByteString end, Kind kind) =>
        new(
            key.ToByteArray(),
            end.IsEmpty ? null : KeyRanges.EndOf(end).ToArray(),
            Reads: kind != Kind.Write,
            Writes: kind != Kind.Read
        );

    private static Permission ToMessage(KeyPermission permission) =>
        new()
        {
            PermType = permission switch
            {
                { Writes: false } => Kind.Read,
                { Reads: false } => Kind.Write,
                _ => Kind.Readwrite,
            },
            Key = ByteString.CopyFrom(permission.Key),
            RangeEnd = permission.End is [] ? _openEnd : ByteString.CopyFrom(permission.End ?? []),
        };

    /// <summary>Changes or deletes a defined role. A built-in role has no row, and can't be changed.</summary>
    private ValueTask<Reply> EditAsync(EtcdCall call, string name, Func<RoleRow, RowEdit> edit, IMessage response)
    {
        var absent = AccessRows.BuiltInRightOf(name) is null ? EtcdStatus.RoleNotFound : _builtIn;
        return rows.EditAsync(
            call,
            SystemTables.Roles,
            name,
            (_, current) => current is null ? absent : edit(RoleRow.Read(current.Value)),
            response
        );
    }
}
