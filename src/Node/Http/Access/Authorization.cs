using System.Text;
using RaftCluster.Node.Api;
using RaftCluster.Node.Http.Leases;
using RaftCluster.Node.Http.Locks;
using RaftCluster.Node.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http.Access;

/// <summary>Whether a request stays within the rows that its token is for. What is malformed is let through: its handler refuses it.</summary>
internal static class Authorization
{
    /// <summary>Of a table's definition: who is for rows of it needs to know what they are.</summary>
    public static Problem? OfTable(Call call, Caller caller) =>
        TablePath.Read(call, out var table) is not null || caller.On.Any(scope => scope.Table == table) ? null : caller.Beyond($"the table {table}");

    /// <summary>Of one row.</summary>
    public static Problem? OfRow(Call call, Caller caller) =>
        TablePath.Read(call, out var table) is null && Routes.ReadKey(call, out var key) is null
            ? caller.Require(table, key) ?? OfLeaseNamed(call, caller)
            : null;

    /// <summary>Of the rows of a range, or of a new row whose key nobody knows yet.</summary>
    public static Problem? OfRows(Call call, Caller caller) =>
        TablePath.Read(call, out var table) is null
        && QueryParameters.Read(call.Target.Query, out var query) is null
        && RangeParameters.ReadRange(in query, table, out var range) is null
            ? caller.Require(table, HttpMethods.IsPost(call.Method) ? KeyRange.All : range) ?? OfLeaseNamed(call, caller)
            : null;

    /// <summary>Of the changes that a feed shows.</summary>
    public static Problem? OfFeed(Call call, Caller caller) =>
        QueryParameters.Read(call.Target.Query, out var query) is not null ? null
        : query.Take("table") is { } table ? caller.Require(table, KeyRange.Prefix(query.TakeBytes("prefix")))
        : caller.Beyond("all tables: state table, and prefix");

    /// <summary>Of a lock, and of what it is to guard, or no more.</summary>
    public static Problem? OfLock(Call call, Caller caller)
    {
        if (LockPath.Read(call, out var name) is not null || QueryParameters.Read(call.Target.Query, out var query) is not null)
        {
            return null;
        }

        var table = query.Take("guard-table") ?? TableNames.KeyValue;
        var stated = query.TakeAll("guard");
        var guards = !HttpMethods.IsDelete(call.Method) ? stated.Select(prefix => new Guard(table, prefix))
            : stated.Count > 0 ? call.Api.LockQueue.Look(name).Row?.Guards ?? []
            : [];
        return caller.Require(SystemTables.Locks, Encoding.UTF8.GetBytes(name))
            ?? guards.Select(guard => caller.Require(guard.Table, KeyRange.Prefix(Encoding.UTF8.GetBytes(guard.Prefix)))).FirstOrDefault(problem => problem is not null);
    }

    /// <summary>Of the locks of a list.</summary>
    public static Problem? OfLocks(Call call, Caller caller) => QueryParameters.Read(call.Target.Query, out var query) is not null
        ? null
        : caller.Require(SystemTables.Locks, KeyRange.Prefix(query.TakeBytes("prefix")));

    /// <summary>Of a lease, which may be kept by who is for all that is on it. To look at it, or to end it, is others' business too.</summary>
    public static Problem? OfLease(Call call, Caller caller) =>
        !HttpMethods.IsPut(call.Method) ? caller.Beyond("leases, but to keep them")
        : LeasePath.Read(call, out var id) is null ? RequestAccess.OfLease(call, caller, id)
        : null;

    /// <summary>Of what is told by the request's body, or is about no rows.</summary>
    public static Problem? OfNone(Call call, Caller caller) => null;

    /// <summary>Of the lease that a row is put on: with something of its own on it, one could keep others' rows, or fill it up.</summary>
    private static Problem? OfLeaseNamed(Call call, Caller caller) =>
        call.Target.Query.Length > 0
        && QueryParameters.Read(call.Target.Query, out var query) is null
        && query.Take("lease") is { } text
        && Numbers.Read(text, 1, long.MaxValue) is { } lease
            ? RequestAccess.OfLease(call, caller, lease)
            : null;
}
