using Grpc.Core;
using RaftCluster.Cli.EtcdMessages;

namespace RaftCluster.Cli;

/// <summary>
/// Copies etcd's roles and users. etcd does not reveal passwords, so the users are created without one. An existing
/// role or token with other permissions is left unchanged, because it may belong to someone else.
/// </summary>
/// <param name="source">etcd.</param>
/// <param name="target">The cluster, through its etcd API. Its tokens are the users there.</param>
/// <param name="report">Prints a message for the user.</param>
internal sealed class EtcdUsers(EtcdNodes source, EtcdNodes target, Action<string> report)
{
    private const string Root = "root";

    private readonly HashSet<string> _rolesMatchingEtcd = [Root];

    private readonly HashSet<string> _reported = [];

    /// <summary>Copies what the target lacks. Rejections are reported, and the import continues.</summary>
    internal Task CopyAsync(CancellationToken stop) =>
        TryAsync(
            "Users and roles are",
            async () =>
            {
                var roles = await CallAsync(source, (auth, options) => auth.RoleListAsync(new(), options), stop);
                foreach (var role in roles.Roles)
                {
                    await TryAsync($"The role '{RowText.Escaped(role)}' is", () => CopyRoleAsync(role, stop));
                }

                var users = await CallAsync(source, (auth, options) => auth.UserListAsync(new(), options), stop);
                foreach (var user in users.Users)
                {
                    await TryAsync($"The user '{RowText.Escaped(user)}' is", () => CopyUserAsync(user, stop));
                }
            }
        );

    private static Task<T> CallAsync<T>(
        EtcdNodes nodes,
        Func<Auth.AuthClient, CallOptions, AsyncUnaryCall<T>> call,
        CancellationToken stop
    ) => nodes.CallAsync((invoker, options) => call(new Auth.AuthClient(invoker), options), stop);

    private async Task CopyRoleAsync(string role, CancellationToken stop)
    {
        // The target has this role built in.
        if (role == Root)
        {
            return;
        }

        var named = new AuthRoleGetRequest { Role = role };
        var inSource = await CallAsync(source, (auth, options) => auth.RoleGetAsync(named, options), stop);
        _ = await AddAsync((auth, options) => auth.RoleAddAsync(new() { Name = role }, options), stop);
        var inTarget = await CallAsync(target, (auth, options) => auth.RoleGetAsync(named, options), stop);
        if (inTarget.Perm.Except(inSource.Perm).Any())
        {
            _rolesMatchingEtcd.Remove(role);
            ReportOnce(
                $"The role '{RowText.Escaped(role)}' was not changed: it has permissions in this cluster that "
                    + "it lacks in etcd."
            );
            return;
        }

        foreach (var permission in inSource.Perm.Except(inTarget.Perm))
        {
            var grant = new AuthRoleGrantPermissionRequest { Name = role, Perm = permission };
            _ = await CallAsync(target, (auth, options) => auth.RoleGrantPermissionAsync(grant, options), stop);
        }

        _rolesMatchingEtcd.Add(role);
    }

    private async Task CopyUserAsync(string user, CancellationToken stop)
    {
        var named = new AuthUserGetRequest { Name = user };
        var displayName = RowText.Escaped(user);
        var inSource = (await CallAsync(source, (auth, options) => auth.UserGetAsync(named, options), stop)).Roles;
        var newUser = new AuthUserAddRequest
        {
            Name = user,
            Options = new UserAddOptions { NoPassword = true },
        };
        if (await AddAsync((auth, options) => auth.UserAddAsync(newUser, options), stop))
        {
            ReportOnce(
                $"The user '{displayName}' was copied without a password, because etcd does not export "
                    + $"passwords: 'etcdctl user passwd {displayName}' sets it."
            );
        }

        // The target lists roles differently. Every token has "monitor", and "root" is listed as "admin". So a user
        // with only "root" in etcd has "admin" and "monitor" here, and neither is an extra role.
        var inTarget = (await CallAsync(target, (auth, options) => auth.UserGetAsync(named, options), stop)).Roles;
        bool IsExpected(string role) => role == "monitor" || (role == "admin" && inSource.Contains(Root));
        if (!inTarget.Except(inSource).All(IsExpected))
        {
            ReportOnce(
                $"The user '{displayName}' was not changed: a token of that name has roles in this cluster that "
                    + "it lacks in etcd."
            );
            return;
        }

        // Grant what the token lacks. "admin" shows that it has "root" already, unless etcd has its own role of that
        // name for this user. Then "admin" proves nothing, and "root" is granted again.
        var hasRoot = inTarget.Contains("admin") && !inSource.Contains("admin");
        var missingRoles = inSource.Where(role => role == Root ? !hasRoot : !inTarget.Contains(role));
        foreach (var role in missingRoles)
        {
            if (!_rolesMatchingEtcd.Contains(role))
            {
                ReportOnce(
                    $"The user '{displayName}' does not get the role '{RowText.Escaped(role)}', which was not copied."
                );
                continue;
            }

            var grant = new AuthUserGrantRoleRequest { User = user, Role = role };
            _ = await CallAsync(target, (auth, options) => auth.UserGrantRoleAsync(grant, options), stop);
        }
    }

    /// <summary>Adds a role or a user to the target.</summary>
    /// <returns>False if it already existed.</returns>
    private async Task<bool> AddAsync<T>(
        Func<Auth.AuthClient, CallOptions, AsyncUnaryCall<T>> add,
        CancellationToken stop
    )
    {
        try
        {
            _ = await CallAsync(target, add, stop);
            return true;
        }
        catch (RpcException known) when (known.Status.Detail.EndsWith("already exists", StringComparison.Ordinal))
        {
            return false;
        }
    }

    /// <summary>
    /// Runs a step, and reports a rejection instead of throwing it. The subject starts that message. An untrusted
    /// certificate still throws, because it would fail every step.
    /// </summary>
    private async Task TryAsync(string subject, Func<Task> copy)
    {
        try
        {
            await copy();
        }
        catch (RpcException rejected) when (!EtcdException.IsUntrusted(rejected))
        {
            ReportOnce(
                $"{subject} left out: {EtcdNodes.NameOf(rejected)} says: {RowText.Escaped(rejected.Status.Detail)}"
            );
        }
    }

    private void ReportOnce(string line)
    {
        if (_reported.Add(line))
        {
            report(line);
        }
    }
}
