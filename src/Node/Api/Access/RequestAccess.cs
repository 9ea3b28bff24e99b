using System.Text;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;

namespace RaftCluster.Node.Api;

/// <summary>
/// Checks that the caller's token allows a parsed request, by the keys and leases that the request touches. Each check
/// returns the error to respond with, or null if the request is allowed.
/// </summary>
/// <remarks>
/// A request without a caller needs no token, and passes every check. A limited caller has access only to its scopes,
/// which are tables or key prefixes. Roles can let a caller read some rows and write others: <c>AsReader</c> has those
/// that it may read, <c>AsWriter</c> those that it may write, and the plain caller only those for which it may do both.
/// </remarks>
internal static class RequestAccess
{
    /// <summary>Checks any parsed read or write. An administrator may do everything.</summary>
    public static Problem? Check(RequestContext request, IAuthorizable parsed) =>
        request.Caller is { Right: < Right.Admin } caller ? parsed.Authorize(request, caller) : null;

    /// <summary>
    /// Checks a request that names no keys. A limited token may make it only if it needs no more than the right to
    /// monitor.
    /// </summary>
    public static Problem? CheckRight(RequestContext request, Right right)
    {
        var caller = right <= Right.Read ? request.Caller?.AsReader() : request.Caller;
        if (caller is null)
        {
            return null;
        }

        if (caller.Require(right) is { } problem)
        {
            return problem;
        }

        return caller.IsLimited && right > Right.Monitor ? caller.OutOfScope("requests that name no keys") : null;
    }

    /// <summary>Checks keys that are read or written.</summary>
    public static Problem? CheckKeys(RequestContext request, TouchedKeys keys) => request.Caller?.Require(keys);

    /// <summary>Checks a range that is read. The table of tokens is allowed if its hashes are hidden.</summary>
    public static Problem? CheckRead(RequestContext request, string table, KeyRange keys) =>
        request.Caller?.AsReader() is { } caller && !HidesPasswords(request, table)
            ? caller.Require(Right.Read) ?? caller.Require(table, keys)
            : null;

    /// <summary>
    /// Whether a table is that of the tokens, and the caller reads it without the hashes of passwords. Only gets, lists
    /// and feeds are open to such a caller: the conditions of a transaction could reveal a hash.
    /// </summary>
    public static bool HidesPasswords(RequestContext request, string table) =>
        table == SystemTables.Tokens
        && request.Caller?.AsReader() is { IsLimited: false, Right: Right.Read or Right.Write };

    /// <summary>
    /// Checks the keys and leases of a transaction, and the right to write if it writes. An unlimited writer needs no
    /// check, unless it names the table of tokens, which has the hashes of passwords.
    /// </summary>
    public static Problem? CheckTransaction(RequestContext request, TransactionInput transaction)
    {
        if (request.Caller is not { } caller || caller.Right == Right.Admin)
        {
            return null;
        }

        var isUnlimitedWriter = caller is { Right: Right.Write, IsLimited: false };
        return isUnlimitedWriter && !transaction.NamesTokens()
            ? null
            : CheckKeysAndLeases(request, caller, transaction.Touches(), transaction.Leases());
    }

    /// <summary>Checks everything that a batch writes.</summary>
    public static Problem? CheckBatch(RequestContext request, BatchItem[] items)
    {
        if (request.Caller is not { } caller)
        {
            return null;
        }

        if (!caller.IsLimited)
        {
            if (caller.Require(Right.Write) is { } forbidden)
            {
                return forbidden;
            }

            // An unlimited caller has access to every key outside the table of tokens.
            if (!Array.Exists(items, static item => item.Input.NamesTokens()))
            {
                return null;
            }
        }

        var leases = items.SelectMany(item => item.Input.Leases());
        return CheckKeysAndLeases(request, caller, items.SelectMany(item => item.Input.Touches()), leases);
    }

    /// <summary>Checks a lease that rows are attached to; 0 means no lease.</summary>
    public static Problem? CheckLease(RequestContext request, Caller caller, long lease)
    {
        if (lease == 0 || !caller.IsLimited || lease == request.AllowedLease)
        {
            return null;
        }

        // Lease ids are easy to guess, and an empty lease has no rows to show whose it is. So a caller that may not use
        // leases gets no existing one. A negative id, which etcd's clients can send, never names a lease.
        if (lease > 0 && caller.Require(Capability.Leases) is { } forbidden)
        {
            return forbidden;
        }

        // An allowed lease is remembered, so that a request with many rows checks it only once.
        var problem = CheckLeaseScopes(request, caller, lease, LeaseUse.Attach);
        request.AllowedLease = problem is null ? lease : 0;
        return problem;
    }

    /// <summary>
    /// Checks a put or a delete that reveals nothing about the previous rows, and the lease that it uses.
    /// </summary>
    public static Problem? CheckOverwrite(RequestContext request, TouchedKeys keys, long lease) =>
        request.Caller?.AsWriter() is { } caller ? caller.Require(keys) ?? CheckLease(request, caller, lease) : null;

    /// <summary>
    /// Rejects a use of a lease that would reveal, keep alive or remove rows outside the caller's scopes.
    /// </summary>
    public static Problem? CheckLeaseUse(RequestContext request, LeaseUse use, long lease)
    {
        var reads = use == LeaseUse.Read;
        var caller = reads ? request.Caller?.AsReader() : request.Caller?.AsWriter();
        if (caller is null)
        {
            return null;
        }

        return caller.Require(reads ? Permissions.Read : Permissions.Write)
            ?? CheckLeaseScopes(request, caller, lease, use);
    }

    /// <summary>
    /// Checks a request to end a lease. For a limited token the lease must exist, because another caller's lease may
    /// get that id next.
    /// </summary>
    public static Problem? CheckLeaseEnd(RequestContext request, long lease)
    {
        if (request.Caller?.AsWriter() is { IsLimited: true })
        {
            using var rows = request.ReadRows();
            if (LeaseRecord.Find(rows, lease) is null)
            {
                return LeaseChecks.Absent(lease) with { Revision = rows.Position.Revision };
            }
        }

        return CheckLeaseUse(request, LeaseUse.End, lease);
    }

    /// <summary>
    /// Whether a row of a lease may be listed for the caller. The row may have been attached after the lease was
    /// checked.
    /// </summary>
    public static bool MayListLeaseRow(RequestContext request, RowName row) =>
        request.Caller?.AsReader() is not { IsLimited: true } caller || caller.Covers(row.Table, row.Key);

    /// <summary>Rejects a list of leases for a limited token, because they may belong to any rows.</summary>
    public static Problem? CheckLeaseList(Caller caller) =>
        caller.IsLimited ? caller.OutOfScope("lists of leases") : null;

    /// <summary>Checks a read of a table's definition, which is open to a token for any of the table's rows.</summary>
    public static Problem? CheckTable(Caller caller, string table) =>
        !caller.IsLimited || caller.On.Any(scope => scope.Table == table)
            ? null
            : caller.OutOfScope($"the table {table}");

    /// <summary>
    /// Checks a row, and the lease that it is attached to. With a row on another caller's lease, a token could keep
    /// that lease alive or fill it up.
    /// </summary>
    public static Problem? CheckRow(RequestContext request, Caller caller, string table, byte[] key, long lease = 0) =>
        caller.Require(table, key) ?? CheckLease(request, caller, lease);

    /// <summary>Checks a range, and the lease that a new row in it is attached to.</summary>
    public static Problem? CheckRows(
        RequestContext request,
        Caller caller,
        string table,
        KeyRange keys,
        long lease = 0
    ) => caller.Require(table, keys) ?? CheckLease(request, caller, lease);

    /// <summary>Checks a feed of a table's changes; a null table means all tables.</summary>
    public static Problem? CheckFeed(Caller caller, string? table, byte[]? prefix)
    {
        // Only administrators may follow the identity providers.
        if (table is SystemTables.Issuers or SystemTables.Revoked)
        {
            return caller.Require(Right.Admin);
        }

        if (!caller.IsLimited)
        {
            return null;
        }

        return table is null
            ? caller.OutOfScope("all tables: specify table and prefix")
            : caller.Require(table, KeyRange.Prefix(prefix));
    }

    /// <summary>Checks a lock, and the rows that it will guard.</summary>
    public static Problem? CheckLock(Caller caller, string name, IEnumerable<Guard> guards)
    {
        if (!caller.IsLimited)
        {
            return null;
        }

        return caller.Require(SystemTables.Locks, Encoding.UTF8.GetBytes(name))
            ?? FirstProblem(
                guards.Select(guard =>
                    caller.Require(guard.Table, KeyRange.Prefix(Encoding.UTF8.GetBytes(guard.Prefix)))
                )
            );
    }

    /// <summary>Checks the release of a lock, and the rows that it will no longer guard.</summary>
    public static Problem? CheckRelease(RequestContext request, Caller caller, string name, bool dropsGuards) =>
        CheckLock(caller, name, dropsGuards ? request.Node.Locks.Queue.Read(name).Row?.Guards ?? [] : []);

    /// <summary>Checks the locks whose names have a prefix.</summary>
    public static Problem? CheckLocks(Caller caller, byte[]? prefix) =>
        caller.Require(SystemTables.Locks, KeyRange.Prefix(prefix));

    /// <summary>Checks a limited caller against the lease's creator and the rows that are on it.</summary>
    private static Problem? CheckLeaseScopes(RequestContext request, Caller caller, long lease, LeaseUse use) =>
        !caller.IsLimited || request.Node.LeaseScopes.Allows(request.Node, caller, lease, use)
            ? null
            : caller.OutOfScope($"all rows of lease {lease}, or for the scopes of its creator");

    private static Problem? CheckKeysAndLeases(
        RequestContext request,
        Caller caller,
        IEnumerable<TouchedKeys> touched,
        IEnumerable<long> leases
    )
    {
        if (FirstProblem(touched.Select(caller.Require)) is { } forbidden)
        {
            return forbidden;
        }

        return caller.IsLimited
            ? FirstProblem(leases.Distinct().Select(lease => CheckLease(request, caller, lease)))
            : null;
    }

    private static Problem? FirstProblem(IEnumerable<Problem?> checks) =>
        checks.FirstOrDefault(problem => problem is not null);
}
