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
/// <param name="headers">Creates response headers.</param>
/// <param name="rows">Reads and edits the roles.</param>
internal sealed class RoleService(EtcdHeaders headers, AccessRows rows)
{
    private static readonly ByteString _zero = ByteString.CopyFrom(0);

    private static readonly EtcdStatus _fixed = new(
        StatusCode.FailedPrecondition,
        "raftcluster: this role is built in and can't be changed; 'role add' makes one that can");

    private static readonly EtcdStatus _tooLong = new(
        StatusCode.InvalidArgument,
        $"raftcluster: a role's name has at most {RoleRow.LongestName} bytes, and its permissions at most "
        + $"{RoleRow.LongestRow >> 10} KiB");

    /// <summary>Defines a role without permissions.</summary>
    public ValueTask<Reply> AddAsync(EtcdCall call, AuthRoleAddRequest request)
    {
        if (request.Name.Length == 0 || Encoding.UTF8.GetByteCount(request.Name) > RoleRow.LongestName)
        {
            return new(request.Name.Length == 0 ? EtcdStatus.RoleEmpty : _tooLong);
        }

        // Scripts for etcd add the role root before they grant it. Here it always exists.
        var answer = new AuthRoleAddResponse { Header = headers.At(0) };
        return request.Name == AccessRows.Root
            ? new(Reply.Of(answer))
            : rows.EditAsync(
                call, SystemTables.Roles, request.Name,
                static (_, held) => held is null ? Store(new RoleRow([])) : EtcdStatus.RoleExists, answer);
    }

    /// <summary>Deletes a role. Its users lose it at once.</summary>
    public ValueTask<Reply> DeleteAsync(EtcdCall call, AuthRoleDeleteRequest request) =>
        EditAsync(
            call, request.Role, static _ => new RowEdit(null), new AuthRoleDeleteResponse { Header = headers.At(0) });

    /// <summary>Lets a role read or write a key or a range.</summary>
    public ValueTask<Reply> GrantAsync(EtcdCall call, AuthRoleGrantPermissionRequest request)
    {
        if (request.Perm is not { } asked)
        {
            return new(EtcdStatus.PermissionMissing);
        }

        var granted = Read(asked.Key, asked.RangeEnd, asked.PermType);
        var isEmpty = granted.End is { } end
            ? end.Length > 0 && asked.Key.Span.SequenceCompareTo(end) >= 0
            : asked.Key.IsEmpty;
        return isEmpty || !Enum.IsDefined(asked.PermType)
            ? new(EtcdStatus.InvalidManagement)
            : EditAsync(call, request.Name, role => Store(role.With(granted)),
                new AuthRoleGrantPermissionResponse { Header = headers.At(0) });
    }

    /// <summary>Revokes the role's permission for exactly these keys.</summary>
    public ValueTask<Reply> RevokeAsync(EtcdCall call, AuthRoleRevokePermissionRequest request)
    {
        var revoked = Read(request.Key, request.RangeEnd, Kind.Readwrite);
        return EditAsync(
            call,
            request.Role,
            role => role.Permissions.Any(revoked.HasKeysOf)
                ? Store(new RoleRow(role.Permissions.RemoveAll(revoked.HasKeysOf)))
                : EtcdStatus.PermissionNotGranted,
            new AuthRoleRevokePermissionResponse { Header = headers.At(0) });
    }

    /// <summary>Lists the built-in roles, and the defined roles that the caller may see.</summary>
    public ValueTask<Reply> ListAsync(EtcdCall call, AuthRoleListRequest request) => rows.ReadAsync(call, view =>
    {
        var defined = view.Range(SystemTables.Roles, KeyRange.All, view.Position.Revision)
            .Select(static row => Encoding.UTF8.GetString(row.Key.Span))
            .Where(name => MaySee(call, view, name));
        var all = Rights.Words.Where(static role => AccessRows.FixedRightOf(role) is not null).Union(defined);
        return Reply.Of(new AuthRoleListResponse { Header = headers.At(0), Roles = { all } });
    });

    /// <summary>Returns a role's permissions.</summary>
    public ValueTask<Reply> GetAsync(EtcdCall call, AuthRoleGetRequest request) => rows.ReadAsync(call, view =>
    {
        var answer = new AuthRoleGetResponse { Header = headers.At(0) };
        var row = RoleRow.Find(view, request.Role);
        if (row is null && AccessRows.FixedRightOf(request.Role) is { } right)
        {
            answer.Perm.AddRange(
                right < Right.Read ? [] : [Show(new KeyPermission([0], [], Reads: true, Writes: right > Right.Read))]);
            return Reply.Of(answer);
        }

        if (!MaySee(call, view, request.Role))
        {
            return EtcdStatus.PermissionDenied;
        }

        answer.Perm.AddRange(row is null ? [] : RoleRow.Read(row.Value).Permissions.Select(Show));
        return row is null ? EtcdStatus.RoleNotFound : Reply.Of(answer);
    });

    /// <summary>Administrators see all roles, and users their own.</summary>
    private static bool MaySee(EtcdCall call, IRowReader view, string role) =>
        call.Refuse(Right.Admin) is null
            || TokenRow.Find(view, call.Caller!.Name)?.RolesIn(view).Any(own => own.Name == role) == true;

    private static RowEdit Store(RoleRow role) =>
        role.ToJson() is { Length: <= RoleRow.LongestRow } json ? new RowEdit(json) : _tooLong;

    private static KeyPermission Read(ByteString key, ByteString end, Kind kind) =>
        new(key.ToByteArray(), end.IsEmpty
            ? null
            : KeyRanges.EndOf(end).ToArray(), Reads: kind != Kind.Write, Writes: kind != Kind.Read);

    private static Permission Show(KeyPermission permission) => new()
    {
        PermType = permission switch
        {
            { Writes: false } => Kind.Read,
            { Reads: false } => Kind.Write,
            _ => Kind.Readwrite,
        },
        Key = ByteString.CopyFrom(permission.Key),
        RangeEnd = permission.End is [] ? _zero : ByteString.CopyFrom(permission.End ?? []),
    };

    private ValueTask<Reply> EditAsync(EtcdCall call, string name, Func<RoleRow, RowEdit> edit, IMessage answer)
    {
        var absent = AccessRows.FixedRightOf(name) is null ? EtcdStatus.RoleNotFound : _fixed;
        return rows.EditAsync(call, SystemTables.Roles, name,
            (_, held) => held is null ? absent : edit(RoleRow.Read(held.Value)), answer);
    }
}
