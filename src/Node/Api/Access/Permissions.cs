namespace RaftCluster.Node.Api;

/// <summary>
/// The minimum right for each kind of request, in any protocol. Each HTTP route and etcd method names one of these
/// constants, which is checked before the body is read. <see cref="RequestAccess"/> then checks the rows that the
/// request touches.
/// </summary>
internal static class Permissions
{
    /// <summary>Probes, static files, and logging in.</summary>
    public const Right Public = Right.None;

    /// <summary>
    /// The caller's own name and rights. It needs valid credentials, even ones that give no access to anything, so this
    /// is the lowest right above none.
    /// </summary>
    public const Right Identify = Right.Site;

    /// <summary>The state of nodes and members, alarms, metrics, and the caller's own roles.</summary>
    public const Right SeeCluster = Right.Monitor;

    /// <summary>
    /// Rows, changes, definitions, leases and locks. A transaction's writes are checked with its keys.
    /// </summary>
    public const Right Read = Right.Read;

    /// <summary>Changes of rows, leases and locks.</summary>
    public const Right Write = Right.Write;

    /// <summary>
    /// Tables, members, tokens, history and backups, and every request that names no other permission.
    /// </summary>
    public const Right Administer = Right.Admin;

    /// <summary>
    /// Rejects a caller that has this right for no rows at all, by its token or by any role. Roles can give it
    /// different rights as a reader and as a writer, and either suffices here.
    /// </summary>
    public static Problem? Check(Caller caller, Right needed) =>
        caller.AsReader().Right >= needed || caller.AsWriter().Right >= needed ? null : caller.Require(needed);
}
