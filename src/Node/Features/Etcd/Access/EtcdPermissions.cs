using RaftCluster.Node.Api;

namespace RaftCluster.Node.Features.Etcd.Access;

/// <summary>
/// Maps each of etcd's methods to the rights that its caller needs, and to the rate limits that apply.
/// </summary>
internal static class EtcdPermissions
{
    /// <summary>The right that a method requires. Methods that are not listed are for administrators.</summary>
    /// <param name="method">Its service and name, without the package.</param>
    public static Right Of(string method) =>
        method switch
        {
            "Auth/Authenticate" or "Auth/AuthStatus" or "Health/Check" or "Health/Watch" => Permissions.Public,
            "Cluster/MemberList" or "Maintenance/Status" or "Maintenance/Alarm" => Permissions.SeeCluster,
            "Auth/UserGet" or "Auth/RoleGet" or "Auth/RoleList" => Permissions.SeeCluster,

            // The stream itself reveals no rows. Clients expect each watch on it to be rejected individually.
            "Watch/Watch" => Permissions.SeeCluster,

            // A transaction need not write, so the right to write is checked later, with its keys.
            "KV/Range" or "KV/RangeStream" or "KV/Txn" or "Election/Leader" or "Election/Observe" => Permissions.Read,
            "Lease/LeaseTimeToLive" or "Lease/LeaseLeases" => Permissions.Read,
            "KV/Put" or "KV/DeleteRange" or "Lock/Lock" or "Lock/Unlock" => Permissions.Write,
            "Lease/LeaseGrant" or "Lease/LeaseRevoke" or "Lease/LeaseKeepAlive" => Permissions.Write,
            "Election/Campaign" or "Election/Proclaim" or "Election/Resign" => Permissions.Write,
            _ => Permissions.Administer,
        };

    /// <summary>
    /// The part of the API that a method belongs to, if a token's list <c>without</c> can exclude that part; otherwise
    /// <c>None</c>.
    /// </summary>
    public static Capability CapabilityOf(string method) =>
        method switch
        {
            "Cluster/MemberList" or "Maintenance/Status" or "Maintenance/Alarm" => Capability.Monitor,
            "Lock/Lock" or "Lock/Unlock" or "Election/Campaign" or "Election/Resign" => Capability.Leases,
            _ when method.StartsWith("Lease/", StringComparison.Ordinal) => Capability.Leases,
            _ => Capability.None,
        };

    /// <summary>Which of its caller's limits can reject a call of a method.</summary>
    public static RequestKind KindOf(string method) =>
        method switch
        {
            "KV/Range" or "KV/RangeStream" or "Election/Leader" or "Election/Observe" => RequestKind.Read,
            "KV/Put" or "KV/DeleteRange" => RequestKind.Write,
            "Lock/Lock" or "Election/Campaign" or "Election/Proclaim" => RequestKind.Write,
            "KV/Txn" => RequestKind.Transaction,
            // Renewals and releases have a limit of their own, so that a busy caller does not lose its locks.
            "Lease/LeaseKeepAlive" or "Lease/LeaseRevoke" or "Lock/Unlock" or "Election/Resign" => RequestKind.Exempt,
            _ => RequestKind.Plain,
        };
}
