using System.Text;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;

namespace RaftCluster.Node.Api;

/// <summary>Checks a parsed request against its token, by the keys and leases that it says it touches.</summary>
internal static class RequestAccess
{
    /// <summary>Of any read or write.</summary>
    public static Problem? Of(RequestContext request, IAuthorizable parsed) =>
        request.Caller is { Right: < Right.Admin } caller ? parsed.Authorize(request, caller) : null;

    /// <summary>Of a request that names no keys. A limited token may make it only if it shows nothing of the rows.</summary>
    public static Problem? OfRole(RequestContext request, Right right) =>
        (right <= Right.Read ? request.Caller?.AsReader() : request.Caller) is not { } caller
        ? null
        : caller.Require(right) ?? (caller.IsLimited && right > Right.Monitor ? caller.Beyond("requests that name no keys") : null);

    /// <summary>Of keys that are read or written.</summary>
    public static Problem? OfKeys(RequestContext request, TouchedKeys keys) => request.Caller?.Require(keys);

    /// <summary>Of a range that is read.</summary>
    public static Problem? OfRead(RequestContext request, string table, KeyRange keys) =>
        request.Caller?.AsReader() is { } caller && !HidesPasswords(request, table)
            ? caller.Require(Right.Read) ?? caller.Require(table, keys)
            : null;

    /// <summary>
    /// Whether a table is that of the tokens, and the caller reads it without the hashes of passwords. Only gets, lists
    /// and feeds are open to such a caller: the conditions of a transaction could reveal a hash.
    /// </summary>
    public static bool HidesPasswords(RequestContext request, string table) =>
        table == SystemTables.Tokens && request.Caller?.AsReader() is { IsLimited: false, Right: Right.Read or Right.Write };

    /// <summary>Of a transaction, and whether its token may write, if it does.</summary>
    public static Problem? OfTransaction(RequestContext request, TransactionInput transaction) =>
        request.Caller is null or { Right: Right.Admin }
        || (request.Caller is { Right: Right.Write, IsLimited: false } && !transaction.NamesTokens())
            ? null
            : Of(request, request.Caller, transaction.Touches(), transaction.Leases());

    /// <summary>Of all that a batch writes.</summary>
    public static Problem? OfBatch(RequestContext request, BatchItem[] items)
    {
        if (request.Caller is not { } caller)
        {
            return null;
        }

        if (!caller.IsLimited && !Array.Exists(items, static item => item.Input.NamesTokens()))
        {
            return caller.Require(Right.Write);
        }

        var leases = items.SelectMany(item => item.Input.Leases());
        return (caller.IsLimited ? null : caller.Require(Right.Write))
            ?? Of(request, caller, items.SelectMany(item => item.Input.Touches()), leases);
    }

    /// <summary>Of a lease that rows are put on, or that is kept alive; 0 stands for none.</summary>
    public static Problem? OfLease(RequestContext request, Caller caller, long lease)
    {
        if (lease == 0 || !caller.IsLimited || lease == request.AllowedLease)
        {
            return null;
        }

        var problem = OfLease(request, caller, lease, LeaseUse.Attach);
        request.AllowedLease = problem is null ? lease : 0;
        return problem;
    }

    /// <summary>
    /// Of a put or a delete that shows nothing of the rows that were there, and of the lease that it uses.
    /// </summary>
    public static Problem? OfOverwrite(RequestContext request, TouchedKeys keys, long lease) =>
        request.Caller?.AsWriter() is { } caller ? caller.Require(keys) ?? OfLease(request, caller, lease) : null;

    /// <summary>Refuses a use of a lease that would show, keep or remove what is not the caller's.</summary>
    public static Problem? OfLeaseUse(RequestContext request, LeaseUse use, long lease)
    {
        var reads = use == LeaseUse.Read;
        return (reads ? request.Caller?.AsReader() : request.Caller?.AsWriter()) is { } caller
            ? caller.Require(reads ? Permissions.Read : Permissions.Write) ?? OfLease(request, caller, lease, use)
            : null;
    }

    /// <summary>Refuses the end of a lease. For a limited token it must exist: another's may get that id next.</summary>
    public static Problem? OfLeaseEnd(RequestContext request, long lease)
    {
        if (request.Caller?.AsWriter() is { IsLimited: true })
        {
            using var rows = request.Node.Store.Read();
            if (rows.Get(SystemTables.Leases, LeaseRecord.KeyOf(lease), rows.Position.Revision) is null)
            {
                return LeaseChecks.Absent(lease) with { Revision = rows.Position.Revision };
            }
        }

        return OfLeaseUse(request, LeaseUse.End, lease);
    }

    /// <summary>Whether a lease's row is listed. It may have come after the lease was checked.</summary>
    public static bool ShowsOfLease(RequestContext request, RowName row) =>
        request.Caller?.AsReader() is not { IsLimited: true } caller || caller.IsFor(row.Table, row.Key);

    /// <summary>Refuses a list of leases, which are of any rows.</summary>
    public static Problem? OfLeaseList(Caller caller) => caller.IsLimited ? caller.Beyond("lists of leases") : null;

    /// <summary>Of a table's definition, which a token for any of its rows needs.</summary>
    public static Problem? OfTable(Caller caller, string table) =>
        !caller.IsLimited || caller.On.Any(scope => scope.Table == table) ? null : caller.Beyond($"the table {table}");

    /// <summary>Of a row, and of the lease that it is put on: with a row on another's lease, a token could keep that alive or fill it up.</summary>
    public static Problem? OfRow(RequestContext request, Caller caller, string table, byte[] key, long lease = 0) =>
        caller.Require(table, key) ?? OfLease(request, caller, lease);

    /// <summary>Of a range, and of the lease that a new row in it is put on.</summary>
    public static Problem? OfRows(RequestContext request, Caller caller, string table, KeyRange keys, long lease = 0) =>
        caller.Require(table, keys) ?? OfLease(request, caller, lease);

    /// <summary>Of the changes of a table; null stands for all tables.</summary>
    public static Problem? OfFeed(Caller caller, string? table, byte[]? prefix) =>
        (caller.IsLimited, table) switch
        {
            (false, _) => null,
            (_, null) => caller.Beyond("all tables: state table, and prefix"),
            _ => caller.Require(table, KeyRange.Prefix(prefix)),
        };

    /// <summary>Of a lock, and of the rows that it is to guard.</summary>
    public static Problem? OfLock(Caller caller, string name, IEnumerable<Guard> guards) => !caller.IsLimited
        ? null
        : caller.Require(SystemTables.Locks, Encoding.UTF8.GetBytes(name))
            ?? guards.Select(guard => caller.Require(guard.Table, KeyRange.Prefix(Encoding.UTF8.GetBytes(guard.Prefix)))).FirstOrDefault(problem => problem is not null);

    /// <summary>Of a lock that is given back, and of the rows that it is to guard no more.</summary>
    public static Problem? OfRelease(RequestContext request, Caller caller, string name, bool dropsGuards) =>
        OfLock(caller, name, dropsGuards ? request.Node.LockQueue.Look(name).Row?.Guards ?? [] : []);

    /// <summary>Of the locks whose names have a prefix.</summary>
    public static Problem? OfLocks(Caller caller, byte[]? prefix) => caller.Require(SystemTables.Locks, KeyRange.Prefix(prefix));

    private static Problem? OfLease(RequestContext request, Caller caller, long lease, LeaseUse use) =>
        !caller.IsLimited || request.Node.LeaseScopes.Allows(request.Node, caller, lease, use)
            ? null
            : caller.Beyond($"all that is on lease {lease}, or for what its maker put there");

    private static Problem? Of(RequestContext request, Caller caller, IEnumerable<TouchedKeys> touched, IEnumerable<long> leases) =>
        touched.Select(caller.Require).FirstOrDefault(problem => problem is not null)
        ?? (caller.IsLimited ? leases.Distinct().Select(lease => OfLease(request, caller, lease)).FirstOrDefault(problem => problem is not null) : null);
}
