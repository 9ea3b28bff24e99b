using RaftCluster.Node.Api;
using RaftCluster.Node.Http.Locks;
using RaftCluster.Node.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http.Access;

/// <summary>
/// Refuses a limited token by the request's target alone: before the body is read, and before the token hears what else is wrong.
/// Passing here grants nothing, because <c>Api</c> checks the parsed request. Malformed keys are let through: the handler refuses them.
/// </summary>
internal static class EarlyRefusal
{
    /// <summary>Of a table's definition.</summary>
    public static Problem? OfTable(Call call, Caller caller) =>
        TablePath.Read(call, out var table) is not null ? null : RequestAccess.OfTable(caller, table);

    /// <summary>Of one row.</summary>
    public static Problem? OfRow(Call call, Caller caller) =>
        TablePath.Read(call, out var table) is null && Routes.ReadKey(call, out var key) is null
            ? RequestAccess.OfRow(call, caller, table, key, LeaseNamed(call))
            : null;

    /// <summary>Of the rows of a range, or of a new row whose key nobody knows yet.</summary>
    public static Problem? OfRows(Call call, Caller caller) =>
        TablePath.Read(call, out var table) is null
        && QueryParameters.Read(call.Target.Query, out var query) is null
        && RangeParameters.ReadRange(in query, table, out var range) is null
            ? RequestAccess.OfRows(call, caller, table, HttpMethods.IsPost(call.Method) ? KeyRange.All : range, LeaseNamed(call))
            : null;

    /// <summary>Of the changes that a feed shows.</summary>
    public static Problem? OfFeed(Call call, Caller caller) =>
        QueryParameters.Read(call.Target.Query, out var query) is not null ? null
        : RequestAccess.OfFeed(caller, query.Take("table"), query.TakeBytes("prefix"));

    /// <summary>Of a lock, and of what it is to guard, or no more.</summary>
    public static Problem? OfLock(Call call, Caller caller)
    {
        if (LockPath.Read(call, out var name) is not null || QueryParameters.Read(call.Target.Query, out var query) is not null)
        {
            return null;
        }

        var table = query.Take("guard-table") ?? TableNames.KeyValue;
        var stated = query.TakeAll("guard");
        return HttpMethods.IsDelete(call.Method)
            ? RequestAccess.OfRelease(call, caller, name, dropsGuards: stated.Count > 0)
            : RequestAccess.OfLock(caller, name, stated.Select(prefix => new Guard(table, prefix)));
    }

    /// <summary>Of the locks of a list.</summary>
    public static Problem? OfLocks(Call call, Caller caller) => QueryParameters.Read(call.Target.Query, out var query) is not null
        ? null
        : RequestAccess.OfLocks(caller, query.TakeBytes("prefix"));

    /// <summary>Of what is told by the request's body, or is about no rows.</summary>
    public static Problem? OfNone(Call call, Caller caller) => null;

    /// <summary>The lease that a request names; 0 for none, and for what is no id.</summary>
    public static long LeaseNamed(Call call) =>
        QueryParameters.Read(call.Target.Query, out var query) is null && query.Take("lease") is { } text ? Numbers.Read(text, 1, long.MaxValue) ?? 0 : 0;
}
