using RaftCluster.Node.Api;
using RaftCluster.Node.Http.Access;
using RaftCluster.Node.Http.Batches;
using RaftCluster.Node.Http.Conflicts;
using RaftCluster.Node.Http.Feeds;
using RaftCluster.Node.Http.Leaderless;
using RaftCluster.Node.Http.Leases;
using RaftCluster.Node.Http.Locks;
using RaftCluster.Node.Http.Sites;
using RaftCluster.Node.Http.Transactions;
using RaftCluster.Node.Http.WebConsole;
using RaftCluster.Node.Tables;

namespace RaftCluster.Node.Http;

/// <summary>Answers one request.</summary>
internal delegate ValueTask Handler(Call call);

/// <summary>One path of the API and its verbs.</summary>
/// <param name="Path">The path, as OpenAPI writes it.</param>
/// <param name="Verbs">What answers each verb.</param>
internal sealed record Route(string Path, params (string Verb, Handler Answer)[] Verbs)
{
    /// <summary>The most verbs that a route has.</summary>
    public const int MostVerbs = 6;

    /// <summary>Whether it is about rows: such requests are the node's load.</summary>
    public bool IsOfRows { get; init; }

    /// <summary>What a token must be good for to read here, where tokens are asked for.</summary>
    public Right ToRead { get; init; } = Right.Admin;

    /// <summary>What a token must be good for to do anything else here.</summary>
    public Right ToWrite { get; init; } = Right.Admin;

    /// <summary>Whether a request stays within the rows that its token is limited to; null where such tokens are of no use.</summary>
    public Func<Call, Caller, Problem?>? Limit { get; init; }

    /// <summary>The rights of another site's token in a request; null where it has none.</summary>
    public Func<Call, Caller, Caller?>? ForSites { get; init; }

    /// <summary>Whether what is here may be of a table without a leader, of whose copies a request asks more.</summary>
    public bool IsOfCopies { get; init; }

    private readonly string _allow = string.Join(", ", Verbs.Select(verb => verb.Verb));

    private static int _made;

    /// <summary>Its number among all routes, from 0 on.</summary>
    public int Number { get; } = _made++;

    /// <summary>Answers a request to this path.</summary>
    public ValueTask AnswerAsync(Call call)
    {
        call.Route = this;
        for (var at = 0; at < Verbs.Length; at++)
        {
            if (Verbs[at].Verb == call.Method)
            {
                call.Verb = at;
                call.IsOfRows = IsOfRows;
                return call.Api.Gatekeeper is { } keeper && (call.IsWrite ? ToWrite : ToRead) is not Right.None and var right
                    ? AdmitAsync(call, keeper, right)
                    : ServeAsync(call);
            }
        }

        return call.RefuseAsync(new Problem(
            ProblemCode.MethodNotAllowed, $"{Path} knows {_allow}, not {call.Method}", "method")
        { Allow = _allow });
    }

    private ValueTask AdmitAsync(Call call, Authenticator keeper, Right right)
    {
        var shown = HttpCredentials.Of(call.Request, call.Api.Options.Security);
        return keeper.Find(shown) is { } caller ? AdmitAsync(call, caller, right) : AskAsync();

        async ValueTask AskAsync()
        {
            var (newest, problem) = await keeper.FindNewestAsync(shown);
            await (newest is null ? RefuseAsync(call, problem!) : AdmitAsync(call, newest, right));
        }
    }

    private ValueTask AdmitAsync(Call call, Caller caller, Right right)
    {
        call.Caller = caller = (caller.Right == Right.Site ? ForSites?.Invoke(call, caller) : null) ?? caller;
        return Refusal(call, caller, right) is { } problem ? RefuseAsync(call, problem) : ServeAsync(call);
    }

    private ValueTask RefuseAsync(Call call, Problem problem) =>
        Audited.NameOf(Verbs[call.Verb].Answer) is { } action ? Audited.RefuseAsync(call, action, problem) : call.RefuseAsync(problem);

    /// <summary>Whether a request that is served for long would still be let in: its token may have been revoked.</summary>
    public bool StillAdmits(Call call) =>
        call.Caller is null
        || (call.Api.Gatekeeper!.Find(HttpCredentials.Of(call.Request, call.Api.Options.Security)) is { } caller
            && Refusal(call, caller, call.IsWrite ? ToWrite : ToRead) is null);

    private Problem? Refusal(Call call, Caller caller, Right right) =>
        caller.Require(right)
        ?? (!caller.IsLimited || right <= Right.Monitor ? null : Limit is null ? caller.Beyond($"{call.Method} {Path}") : Limit(call, caller));

    private ValueTask ServeAsync(Call call) => (call.ReadTerms() ?? (IsOfCopies ? null : ServedBy.Refuse(call))) is { } problem ? call.RefuseAsync(problem) : Verbs[call.Verb].Answer(call);
}

/// <summary>Every path of the API. The OpenAPI document is tested against this list.</summary>
internal static class Routes
{
    private const string KeyRoot = "/v1/kv/";
    private const string MemberRoot = "/v1/members/";
    private const string TableRoot = "/v1/tables/";
    private const string RowsPart = "/rows";
    private const string LeaseRoot = LeasePath.Root;
    private const string LockRoot = LockPath.Root;
    private const string ProblemRoot = ProblemPage.Root;

    private static readonly Route _row = new(
        "/v1/kv/{key}",
        ("GET", ReadRow.AnswerAsync), ("HEAD", ReadRow.AnswerAsync), ("PUT", WriteRow.PutAsync), ("DELETE", WriteRow.DeleteAsync))
    { IsOfRows = true, ToRead = Right.Read, ToWrite = Right.Write, Limit = Authorization.OfRow };

    private static readonly Route _rows = new(
        "/v1/kv", ("GET", ReadRange.AnswerAsync), ("HEAD", ReadRange.AnswerAsync), ("DELETE", DeleteRange.AnswerAsync))
    { IsOfRows = true, ToRead = Right.Read, ToWrite = Right.Write, Limit = Authorization.OfRows };

    private static readonly Route _table = new(
        "/v1/tables/{table}",
        ("GET", ReadTable.AnswerAsync), ("HEAD", ReadTable.AnswerAsync),
        ("PUT", Audited.As("table.define", WriteTable.PutAsync)), ("DELETE", Audited.As("table.drop", WriteTable.DeleteAsync)))
    { ToRead = Right.Read, Limit = Authorization.OfTable };

    private static readonly Route _tableRows = new(
        "/v1/tables/{table}/rows",
        ("GET", ServedBy.Table(ReadRange.AnswerAsync, CopiedRows.GetAsync)), ("HEAD", ServedBy.Table(ReadRange.AnswerAsync, CopiedRows.GetAsync)),
        ("POST", ServedBy.Table(WriteRow.PostAsync, CopiedRows.PostAsync)), ("DELETE", ServedBy.Table(DeleteRange.AnswerAsync, CopiedRows.DeleteAsync)))
    { IsOfCopies = true, ForSites = SiteAccess.OfRows, IsOfRows = true, ToRead = Right.Read, ToWrite = Right.Write, Limit = Authorization.OfRows };

    private static readonly Route _tableRow = new(
        "/v1/tables/{table}/rows/{key}",
        ("GET", ServedBy.Table(ReadRow.AnswerAsync, CopiedRow.GetAsync)), ("HEAD", ServedBy.Table(ReadRow.AnswerAsync, CopiedRow.GetAsync)),
        ("PUT", ServedBy.Table(WriteRow.PutAsync, CopiedRow.PutAsync)),
        ("PATCH", ServedBy.Table(WriteRow.PatchAsync, CopiedRow.PatchAsync)),
        ("DELETE", ServedBy.Table(WriteRow.DeleteAsync, CopiedRow.DeleteAsync)))
    { IsOfCopies = true, ForSites = SiteAccess.OfRows, IsOfRows = true, ToRead = Right.Read, ToWrite = Right.Write, Limit = Authorization.OfRow };

    private static readonly Route _tableCopies = new(
        "/v1/tables/{table}/copies",
        ("GET", TableCopies.GetAsync), ("HEAD", TableCopies.GetAsync), ("POST", Audited.As("table.compare", TableCopies.PostAsync)))
    { ToRead = Right.Read };

    private static readonly Route _lease = new(
        "/v1/leases/{id}",
        ("GET", ReadLease.AnswerAsync), ("HEAD", ReadLease.AnswerAsync), ("PUT", KeepLease.AnswerAsync), ("DELETE", EndLease.AnswerAsync))
    { ToRead = Right.Read, ToWrite = Right.Write, Limit = Authorization.OfLease };

    private static readonly Route _lock = new(
        "/v1/locks/{name}",
        ("GET", ReadLock.AnswerAsync), ("HEAD", ReadLock.AnswerAsync), ("PUT", AcquireLock.AnswerAsync), ("DELETE", ReleaseLock.AnswerAsync))
    { ToRead = Right.Read, ToWrite = Right.Write, Limit = Authorization.OfLock };

    private static readonly Route _token = new(
        "/v1/tokens/{name}",
        ("GET", ReadTokens.AnswerOneAsync), ("HEAD", ReadTokens.AnswerOneAsync),
        ("PUT", Audited.As("token.create", TokenPut.AnswerAsync)), ("DELETE", Audited.As("token.revoke", TokenDelete.AnswerAsync)));

    private static readonly Route _site = new(
        "/v1/sites/{name}",
        ("PUT", Audited.As("site.put", SitePut.AnswerAsync)), ("DELETE", Audited.As("site.remove", SiteDelete.AnswerAsync)));

    private static readonly Route _siteChanges = new("/v1/sites/{name}/changes", ("GET", SiteFeed.AnswerAsync)) { ForSites = SiteAccess.OfChanges };

    private static readonly Route _member = new(
        "/v1/members/{id}",
        ("PATCH", Audited.As("member.change", ChangeMembers.AlterAsync)),
        ("DELETE", Audited.As("member.remove", ChangeMembers.RemoveAsync)));

    /// <summary>The change feed: its answers have no end.</summary>
    public static Route Changes { get; } = new("/v1/changes", ("GET", ReadChanges.AnswerAsync), ("HEAD", ReadChanges.AnswerAsync))
    {
        ToRead = Right.Read,
        Limit = Authorization.OfFeed,
    };

    private static readonly Route _console = new(
        "/ui/{file}", ("GET", ConsoleFile.AnswerAsync), ("HEAD", ConsoleFile.AnswerAsync))
    { ToRead = Right.None };

    private static readonly Route _problem = new("/problems/{code}", ("GET", ProblemPage.AnswerAsync), ("HEAD", ProblemPage.AnswerAsync))
    {
        ToRead = Right.None,
    };

    private static readonly Route[] _fixed =
    [
        Changes,
        new("/v1/snapshot", ("GET", Audited.As("backup", Snapshot.AnswerAsync))),
        new("/v1/compact", ("POST", Audited.As("compact", CompactHistory.AnswerAsync))),
        new("/v1/conflicts", ("GET", ConflictList.AnswerAsync), ("HEAD", ConflictList.AnswerAsync)) { ToRead = Right.Read, Limit = ConflictList.Limit },
        new("/v1/tables", ("GET", ReadTables.AnswerAsync), ("HEAD", ReadTables.AnswerAsync)) { ToRead = Right.Read },
        new("/v1/txn", ("POST", Transact.AnswerAsync)) { ForSites = SiteAccess.OfTransactions, IsOfRows = true, ToWrite = Right.Read, Limit = Authorization.OfNone },
        new("/v1/batch", ("POST", WriteBatch.AnswerAsync)) { ForSites = SiteAccess.OfTransactions, IsOfRows = true, ToWrite = Right.Write, Limit = Authorization.OfNone },
        new("/v1/sites", ("GET", SiteList.AnswerAsync), ("HEAD", SiteList.AnswerAsync)) { ToRead = Right.Monitor },
        new("/v1/tokens", ("GET", ReadTokens.AnswerAsync), ("HEAD", ReadTokens.AnswerAsync)),
        new("/v1/leases", ("POST", GrantLease.AnswerAsync)) { ToWrite = Right.Write, Limit = Authorization.OfNone },
        new("/v1/locks", ("GET", ReadLocks.AnswerAsync), ("HEAD", ReadLocks.AnswerAsync)) { ToRead = Right.Read, Limit = Authorization.OfLocks },
        new("/v1/cluster", ("GET", ClusterView.AnswerAsync), ("HEAD", ClusterView.AnswerAsync)) { ToRead = Right.Monitor },
        new("/v1/cluster/nodes", ("GET", ClusterSurvey.AnswerAsync), ("HEAD", ClusterSurvey.AnswerAsync)) { ToRead = Right.Monitor },
        new("/v1/members", ("GET", ChangeMembers.ShowAsync), ("HEAD", ChangeMembers.ShowAsync), ("POST", Audited.As("member.add", ChangeMembers.AddAsync))) { ToRead = Right.Monitor },
        new("/v1/cluster/leader", ("POST", Audited.As("leader.transfer", LeaderTransfer.AnswerAsync))),
        new("/v1/cluster/failover", ("POST", Audited.As("failover", NodeDuty.FailOverAsync))),
        new("/v1/cluster/drain", ("POST", Audited.As("node.drain", NodeDuty.DrainAsync))),
        new("/v1/cluster/undrain", ("POST", Audited.As("node.undrain", NodeDuty.UndrainAsync))),
        new("/v1/node", ("GET", NodeView.AnswerAsync), ("HEAD", NodeView.AnswerAsync)) { ToRead = Right.Monitor },
        new("/v1/node/log", ("GET", NodeView.AnswerLogAsync), ("HEAD", NodeView.AnswerLogAsync)) { ToRead = Right.Monitor },
        new("/livez", ("GET", HealthPages.AnswerLiveAsync), ("HEAD", HealthPages.AnswerLiveAsync)) { ToRead = Right.None },
        new("/readyz", ("GET", HealthPages.AnswerReadyAsync), ("HEAD", HealthPages.AnswerReadyAsync)) { ToRead = Right.None },
        new("/metrics", ("GET", MetricsPage.AnswerAsync), ("HEAD", MetricsPage.AnswerAsync)) { ToRead = Right.Monitor },
        new("/ui", ("GET", ConsoleFile.AnswerAsync), ("HEAD", ConsoleFile.AnswerAsync)) { ToRead = Right.None },
        new("/openapi.json", ("GET", OpenApi.AnswerAsync), ("HEAD", OpenApi.AnswerAsync)) { ToRead = Right.None },
    ];

    public static IEnumerable<Route> All => [_row, _rows, _table, _tableRows, _tableRow, _tableCopies, .. _fixed, _lease, _lock, _token, _site, _siteChanges, _member, _problem, _console];

    /// <summary>Answers a request.</summary>
    public static ValueTask AnswerAsync(Call call)
    {
        var path = call.Target.Path;
        if (path.StartsWith(KeyRoot, StringComparison.Ordinal))
        {
            call.Name(TableNames.KeyValue, KeyRoot.Length);
            return _row.AnswerAsync(call);
        }

        if (path == _rows.Path)
        {
            call.Name(TableNames.KeyValue, path.Length);
            return _rows.AnswerAsync(call);
        }

        if (path.StartsWith(TableRoot, StringComparison.Ordinal) && OfTable(call, path) is { } ofTable)
        {
            return ofTable.AnswerAsync(call);
        }

        foreach (var route in _fixed)
        {
            if (route.Path == path)
            {
                return route.AnswerAsync(call);
            }
        }

        if (path.StartsWith(MemberRoot, StringComparison.Ordinal))
        {
            return _member.AnswerAsync(call);
        }

        if (path.StartsWith(LeaseRoot, StringComparison.Ordinal))
        {
            return _lease.AnswerAsync(call);
        }

        if (path.StartsWith(LockRoot, StringComparison.Ordinal))
        {
            return _lock.AnswerAsync(call);
        }

        if (path.StartsWith(TokenPath.Root, StringComparison.Ordinal))
        {
            return _token.AnswerAsync(call);
        }

        if (path.StartsWith(SitePath.Root, StringComparison.Ordinal))
        {
            return (path.EndsWith(SitePath.Changes, StringComparison.Ordinal) ? _siteChanges : _site).AnswerAsync(call);
        }

        if (path.StartsWith(ProblemRoot, StringComparison.Ordinal))
        {
            return _problem.AnswerAsync(call);
        }

        if (path.StartsWith(ConsoleFile.Root, StringComparison.Ordinal))
        {
            return _console.AnswerAsync(call);
        }

        if (call.Api.Etcd.Takes(call.Request, path))
        {
            return call.Api.Etcd.AnswerAsync(call, path);
        }

        return call.RefuseAsync(new Problem(
            ProblemCode.NoSuchResource, $"there is nothing at this path{Configuration.NearestName.Hint(path, All.Select(route => route.Path))}", "path"));
    }

    /// <summary>The member that a path names. A name has no letter that would have to be encoded; any other text names nobody.</summary>
    public static string MemberOf(Call call) => call.Target.Path[MemberRoot.Length..];

    /// <summary>The row's key: the percent-decoded tail of the path.</summary>
    /// <returns>What is wrong with it; null when nothing is.</returns>
    public static Problem? ReadKey(Call call, out byte[] key)
    {
        key = PercentEncoding.Decode(call.KeyText)!;
        return Keys.Check("key", key, mayBeEmpty: false, call.TableText);
    }

    /// <summary>The route of a path that names a table; null when there is nothing at it.</summary>
    private static Route? OfTable(Call call, string path)
    {
        var end = path.IndexOf('/', TableRoot.Length);
        call.Name(end < 0 ? path[TableRoot.Length..] : path[TableRoot.Length..end], path.Length);
        if (end < 0)
        {
            return _table;
        }

        var rest = path.AsSpan(end);
        if (rest is "/copies")
        {
            return _tableCopies;
        }

        if (!rest.StartsWith(RowsPart, StringComparison.Ordinal))
        {
            return null;
        }

        if (rest.Length == RowsPart.Length)
        {
            return _tableRows;
        }

        call.Name(call.TableText, end + RowsPart.Length + 1);
        return rest[RowsPart.Length] == '/' ? _tableRow : null;
    }
}
