using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Http.Access;
using RaftCluster.Node.Http.Indexes;
using RaftCluster.Node.Http.Leases;
using RaftCluster.Node.Http.Locks;
using RaftCluster.Node.Http.WebConsole;

namespace RaftCluster.Node.Http;

/// <content>
/// <c>Routes</c> is the table of the HTTP API's paths. This part finds the route of a request. <c>_fixed</c> lists the
/// routes whose paths have no parameter. Each other field, such as <c>_row</c> or <c>_lease</c>, is one route.
/// </content>
internal static partial class Routes
{
    private const string KeyRoot = "/v1/kv/";
    private const string MemberRoot = "/v1/members/";
    public const string TableRoot = "/v1/tables/";
    private const string RowsPart = "/rows";
    private const string HistoryPart = "/history/";
    private const string IndexesPart = "/indexes/";
    private const string ColumnsPart = "/columns/";

    /// <summary>Finds a request's route and passes the request to it.</summary>
    public static ValueTask RespondAsync(Call call)
    {
        var path = call.Target.Path;
        // Requests for rows are the most frequent, so their routes are tried first.
        var route =
            FindKeyValueRoute(call, path)
            ?? FindTableRoute(call, path)
            ?? FindFixedRoute(path)
            ?? FindRouteByPrefix(path)
            ?? FindFeatureRoute(call);
        if (route is not null)
        {
            return route.RespondAsync(call);
        }

        if (call.Api.Etcd.Accepts(call.Request, path))
        {
            return call.Api.Etcd.RespondAsync(call, path);
        }

        if (ConsoleFile.IsBrowserAtRoot(call))
        {
            return ConsoleFile.RedirectAsync(call);
        }

        var allPaths = With(call.Api.Features).Select(static candidate => candidate.Path);
        var hint = Platform.Configuration.NearestName.Hint(path, allPaths);
        return call.RejectAsync(
            new Problem(ProblemCode.NoSuchResource, $"there is nothing at this path{hint}", "path")
        );
    }

    /// <summary>The member that a path names.</summary>
    public static string MemberOf(Call call) => PercentEncoding.DecodeName(call.Target.Path.AsSpan(MemberRoot.Length));

    /// <summary>The row's key: the percent-decoded tail of the path.</summary>
    /// <returns>The error; null if it is valid.</returns>
    public static Problem? ReadKey(Call call, out byte[] key)
    {
        // A malformed escape gives null, which the check rejects.
        key = PercentEncoding.Decode(call.KeyText)!;
        return Keys.Check("key", key, mayBeEmpty: false, call.TableText);
    }

    /// <summary>Matches <c>/v1/kv</c> and <c>/v1/kv/{key}</c>, and records the table and the key in the call.</summary>
    private static Route? FindKeyValueRoute(Call call, string path)
    {
        if (path.StartsWith(KeyRoot, StringComparison.Ordinal))
        {
            call.SetPathParts(TableNames.KeyValue, keyStart: KeyRoot.Length);
            return _row;
        }

        if (path == _rows.Path)
        {
            call.SetPathParts(TableNames.KeyValue, keyStart: path.Length);
            return _rows;
        }

        return null;
    }

    /// <summary>Matches the paths below <c>/v1/tables/</c>, and records the table and the key in the call.</summary>
    private static Route? FindTableRoute(Call call, string path)
    {
        if (!path.StartsWith(TableRoot, StringComparison.Ordinal))
        {
            return null;
        }

        var slash = path.IndexOf('/', TableRoot.Length);
        var tableEnd = slash < 0 ? path.Length : slash;
        var table = path[TableRoot.Length..tableEnd];
        // A key that starts at the end of the path is empty. The routes that have one record it below.
        call.SetPathParts(table, keyStart: path.Length);
        var rest = path.AsSpan(tableEnd);
        switch (rest)
        {
            case "":
                return _table;
            case RowsPart:
                return _tableRows;
            case "/ensure":
                return _tableEnsure;
            case "/indexes":
                return _indexes;
        }

        if (rest.StartsWith(ColumnsPart, StringComparison.Ordinal))
        {
            call.SetPathParts(table, keyStart: tableEnd + ColumnsPart.Length);
            return _tableColumn;
        }

        if (rest.StartsWith(RowsPart, StringComparison.Ordinal))
        {
            call.SetPathParts(table, keyStart: tableEnd + RowsPart.Length + 1);
            return rest[RowsPart.Length] == '/' ? _tableRow : null;
        }

        if (rest.StartsWith(HistoryPart, StringComparison.Ordinal))
        {
            call.SetPathParts(table, keyStart: tableEnd + HistoryPart.Length);
            return _rowHistory;
        }

        if (rest.StartsWith(IndexesPart, StringComparison.Ordinal))
        {
            call.SetPathParts(table, keyStart: tableEnd + IndexesPart.Length);
            return call.KeyText.EndsWith(IndexEndpoint.Verify, StringComparison.Ordinal) ? _indexVerify : _index;
        }

        return null;
    }

    private static Route? FindFixedRoute(string path)
    {
        foreach (var route in _fixed)
        {
            if (route.Path == path)
            {
                return route;
            }
        }

        return null;
    }

    /// <summary>Matches the other paths with a parameter, such as <c>/v1/leases/{id}</c>.</summary>
    private static Route? FindRouteByPrefix(string path)
    {
        return path switch
        {
            _ when IsBelow(MemberRoot) => _member,
            _ when IsBelow(LeasePath.Root) => _lease,
            _ when IsBelow(LockPath.Root) => _lock,
            _ when IsBelow(TokenPath.Root) => _token,

            _ when IsBelow(ProblemPage.Root) => _problem,
            _ when IsBelow(ConsoleFile.Root) => _console,
            _ => null,
        };

        bool IsBelow(string root) => path.StartsWith(root, StringComparison.Ordinal);
    }

    private static Route? FindFeatureRoute(Call call)
    {
        foreach (var feature in call.Api.Features)
        {
            if (feature.FindRoute(call) is { } route)
            {
                return route;
            }
        }

        return null;
    }
}
