using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Http.Locks;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http.Access;

/// <summary>
/// The scope checks of the routes (<c>Route.CheckScope</c>). A token may be limited to some tables or key prefixes.
/// These checks reject such a token by the request's URL alone, before the body is read and before any other error is
/// revealed. Passing here grants nothing, because <c>Api</c> checks the parsed request again.
/// <para>
/// Each check returns an error, or null. So does each parser (<c>Read</c>): <c>is null</c> means that the text
/// is valid. A URL that can't be parsed passes the check, and the handler then rejects it.
/// </para>
/// </summary>
internal static class EarlyRejection
{
    public static Problem? CheckTable(Call call, Caller caller) =>
        TablePath.Read(call, out var table) is not null ? null : RequestAccess.CheckTable(caller, table);

    public static Problem? CheckRow(Call call, Caller caller) =>
        TablePath.Read(call, out var table) is null && Routes.ReadKey(call, out var key) is null
            ? RequestAccess.CheckRow(call, caller, table, key, LeaseNamed(call))
            : null;

    /// <summary>
    /// Checks a request for a range. A POST inserts a row whose key is not known yet, so it needs access to all keys.
    /// </summary>
    public static Problem? CheckRows(Call call, Caller caller) =>
        TablePath.Read(call, out var table) is null
        && QueryParameters.Read(call.Target.Query, out var query) is null
        && RangeParameters.ReadRange(in query, table, out var range) is null
            ? RequestAccess.CheckRows(
                call,
                caller,
                table,
                HttpMethods.IsPost(call.Method) ? KeyRange.All : range,
                LeaseNamed(call)
            )
            : null;

    /// <summary>Checks the changes that a feed would send.</summary>
    public static Problem? CheckFeed(Call call, Caller caller) =>
        QueryParameters.Read(call.Target.Query, out var query) is not null
            ? null
            : RequestAccess.CheckFeed(caller, query.Take("table"), query.TakeBytes("prefix"));

    /// <summary>
    /// Checks a request for a lock. A guard is a key prefix that only the lock's holder may write, so adding or
    /// dropping one needs rights too.
    /// </summary>
    public static Problem? CheckLock(Call call, Caller caller)
    {
        if (
            LockPath.Read(call, out var name) is not null
            || QueryParameters.Read(call.Target.Query, out var query) is not null
        )
        {
            return null;
        }

        var table = query.Take("guard-table") ?? TableNames.KeyValue;
        var guards = query.TakeAll("guard");
        return HttpMethods.IsDelete(call.Method)
            ? RequestAccess.CheckRelease(call, caller, name, dropsGuards: guards.Count > 0)
            : RequestAccess.CheckLock(caller, name, guards.Select(prefix => new Guard(table, prefix)));
    }

    public static Problem? CheckLocks(Call call, Caller caller) =>
        QueryParameters.Read(call.Target.Query, out var query) is not null
            ? null
            : RequestAccess.CheckLocks(caller, query.TakeBytes("prefix"));

    /// <summary>Checks nothing, for requests that name their rows in the body, or concern no rows.</summary>
    public static Problem? NoCheck(Call call, Caller caller) => null;

    /// <summary>
    /// The lease that a request names; 0 if it names none, or the id is invalid. It is checked too, because a row on
    /// another caller's lease could keep that lease alive or fill it up.
    /// </summary>
    public static long LeaseNamed(Call call) =>
        QueryParameters.Read(call.Target.Query, out var query) is null && query.Take("lease") is { } text
            ? Numbers.Read(text, 1, long.MaxValue) ?? 0
            : 0;
}
