using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Http.Access;
using RaftCluster.Node.Http.Batches;
using RaftCluster.Node.Http.Conflicts;
using RaftCluster.Node.Http.Feeds;
using RaftCluster.Node.Http.Leaderless;
using RaftCluster.Node.Http.Leases;
using RaftCluster.Node.Http.Locks;
using RaftCluster.Node.Http.OpenApi;
using RaftCluster.Node.Http.Sites;
using RaftCluster.Node.Http.Transactions;
using RaftCluster.Node.Http.WebConsole;
using static RaftCluster.Node.Http.RouteVerb;

namespace RaftCluster.Node.Http;

/// <summary>The paths of the core. The OpenAPI document is generated from them and those of the features.</summary>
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
        Get(ReadRow.AnswerAsync, RowSpec.Get),
        Put(WriteRow.PutAsync, RowSpec.Put),
        Delete(WriteRow.DeleteAsync, RowSpec.Delete))
    { IsOfRows = true, ToRead = Permissions.Read, ToWrite = Permissions.Write, Limit = EarlyRefusal.OfRow };

    private static readonly Route _rows = new(
        "/v1/kv", Get(ReadRange.AnswerAsync, RangeSpec.Get), Delete(DeleteRange.AnswerAsync, RangeSpec.Delete))
    { IsOfRows = true, ToRead = Permissions.Read, ToWrite = Permissions.Write, Limit = EarlyRefusal.OfRows };

    private static readonly Route _table = new(
        "/v1/tables/{table}",
        Get(ReadTable.AnswerAsync, TableSpec.Get),
        Put(Audited.As("table.define", WriteTable.PutAsync), TableSpec.Put),
        Delete(Audited.As("table.drop", WriteTable.DeleteAsync), TableSpec.Delete))
    { ToRead = Permissions.Read, Limit = EarlyRefusal.OfTable };

    private static readonly Route _tableRows = new(
        "/v1/tables/{table}/rows",
        Get(ServedBy.Table(ReadRange.AnswerAsync, CopiedRows.GetAsync), RangeSpec.GetInTable),
        Post(ServedBy.Table(WriteRow.PostAsync, CopiedRows.PostAsync), RowSpec.PostInTable),
        Delete(ServedBy.Table(DeleteRange.AnswerAsync, CopiedRows.DeleteAsync), RangeSpec.DeleteInTable))
    {
        IsOfCopies = true,
        ForSites = SiteAccess.OfRows,
        IsOfRows = true,
        ToRead = Permissions.Read,
        ToWrite = Permissions.Write,
        Limit = EarlyRefusal.OfRows,
    };

    private static readonly Route _tableRow = new(
        "/v1/tables/{table}/rows/{key}",
        Get(ServedBy.Table(ReadRow.AnswerAsync, CopiedRow.GetAsync), RowSpec.GetInTable),
        Put(ServedBy.Table(WriteRow.PutAsync, CopiedRow.PutAsync), RowSpec.PutInTable),
        Patch(ServedBy.Table(WriteRow.PatchAsync, CopiedRow.PatchAsync), RowSpec.PatchInTable), Delete(ServedBy.Table(WriteRow.DeleteAsync, CopiedRow.DeleteAsync), RowSpec.DeleteInTable))
    {
        IsOfCopies = true,
        ForSites = SiteAccess.OfRows,
        IsOfRows = true,
        ToRead = Permissions.Read,
        ToWrite = Permissions.Write,
        Limit = EarlyRefusal.OfRow,
    };

    private static readonly Route _tableCopies = new(
        "/v1/tables/{table}/copies",
        Get(TableCopies.GetAsync, CopySpec.Get),
        Post(Audited.As("table.compare", TableCopies.PostAsync), CopySpec.Compare))
    { ToRead = Permissions.Read };

    private static readonly Route _tablePlacement = new(
        "/v1/tables/{table}/placement", Get(TablePlacement.GetAsync, CopySpec.GetPlacement))
    { ToRead = Permissions.Read };

    private static readonly Route _tableHolders = new(
        "/v1/tables/{table}/holders/{key}", Get(TablePlacement.GetHoldersAsync, CopySpec.GetHolders))
    { ToRead = Permissions.Read };

    private static readonly Route _lease = new(
        "/v1/leases/{id}",
        Get(ReadLease.AnswerAsync, LeaseSpec.Get),
        Put(KeepLease.AnswerAsync, LeaseSpec.Keep),
        Delete(EndLease.AnswerAsync, LeaseSpec.End))
    { ToRead = Permissions.Read, ToWrite = Permissions.Write, Limit = EarlyRefusal.OfNone };

    private static readonly Route _lock = new(
        "/v1/locks/{name}",
        Get(ReadLock.AnswerAsync, LockSpec.Get),
        Open(Put(AcquireLock.AnswerAsync, LockSpec.Acquire)),
        Delete(ReleaseLock.AnswerAsync, LockSpec.Release))
    { ToRead = Permissions.Read, ToWrite = Permissions.Write, Limit = EarlyRefusal.OfLock };

    private static readonly Route _token = new(
        "/v1/tokens/{name}",
        Get(ReadTokens.AnswerOneAsync, TokenSpec.Get),
        Put(Audited.As("token.create", TokenPut.AnswerAsync), TokenSpec.Put),
        Delete(Audited.As("token.revoke", TokenDelete.AnswerAsync), TokenSpec.Delete));

    private static readonly Route _site = new(
        "/v1/sites/{name}",
        Put(Audited.As("site.put", SitePut.AnswerAsync), SiteSpec.Put),
        Delete(Audited.As("site.remove", SiteDelete.AnswerAsync), SiteSpec.Delete));

    private static readonly Route _siteChanges = new("/v1/sites/{name}/changes", Open(GetWithoutHead(SiteFeed.AnswerAsync, SiteSpec.Follow)))
    { ForSites = SiteAccess.OfChanges };

    private static readonly Route _siteCompare = new(
        "/v1/sites/{name}/compare", Post(Audited.As("site.compare", SiteList.CompareAsync), SiteSpec.Compare));

    private static readonly Route _member = new(
        "/v1/members/{id}",
        Patch(Audited.As("member.change", ChangeMembers.AlterAsync), MemberSpec.Alter),
        Delete(Audited.As("member.remove", ChangeMembers.RemoveAsync), MemberSpec.Remove));

    /// <summary>The change feed: its responses have no end.</summary>
    public static Route Changes { get; } = new("/v1/changes", Open(Get(ReadChanges.AnswerAsync, FeedSpec.Follow)))
    { ToRead = Permissions.Read, Limit = EarlyRefusal.OfFeed, IsEndless = true };

    private static readonly Route _console = new("/ui/{file}", Get(ConsoleFile.AnswerAsync, ConsoleSpec.GetFile))
    { ToRead = Permissions.Public };

    private static readonly Route _problem = new("/problems/{code}", Get(ProblemPage.AnswerAsync, ProblemSpec.Get))
    { ToRead = Permissions.Public };

    private static readonly Route[] _fixed =
    [
        Changes,
        new("/v1/snapshot", Open(GetWithoutHead(Audited.As("backup", SendBackup.AnswerAsync), HistorySpec.BackUp))),
        new("/v1/compact", Post(Audited.As("compact", CompactHistory.AnswerAsync), HistorySpec.Compact)),
        new("/v1/conflicts", Get(ConflictList.AnswerAsync, ConflictSpec.List))
        { ToRead = Permissions.Read, Limit = ConflictList.Limit },
        new("/v1/tables", Get(ReadTables.AnswerAsync, TableSpec.List)) { ToRead = Permissions.Read },
        new("/v1/txn", Post(Transact.AnswerAsync, TransactionSpec.Post))
        {
            ForSites = SiteAccess.OfTransactions,
            IsOfRows = true,
            ToWrite = Permissions.Read,
            Limit = EarlyRefusal.OfNone,
        },
        new("/v1/batch", Post(PostBatch.AnswerAsync, BatchSpec.Post))
        {
            ForSites = SiteAccess.OfTransactions,
            IsOfRows = true,
            ToWrite = Permissions.Write,
            Limit = EarlyRefusal.OfNone,
        },
        new("/v1/sites", Get(SiteList.AnswerAsync, SiteSpec.List)) { ToRead = Permissions.SeeCluster },
        new("/v1/tokens", Get(ReadTokens.AnswerAsync, TokenSpec.List)),
        new("/v1/leases", Get(ReadLeases.AnswerAsync, LeaseSpec.List), Post(GrantLease.AnswerAsync, LeaseSpec.Grant))
        { ToRead = Permissions.Read, ToWrite = Permissions.Write, Limit = EarlyRefusal.OfNone },
        new("/v1/locks", Get(ReadLocks.AnswerAsync, LockSpec.List))
        { ToRead = Permissions.Read, Limit = EarlyRefusal.OfLocks },
        new("/v1/cluster", Get(ClusterView.AnswerAsync, ClusterSpec.Get)) { ToRead = Permissions.SeeCluster },
        new("/v1/cluster/nodes", Get(ClusterSurvey.AnswerAsync, ClusterSpec.Survey))
        { ToRead = Permissions.SeeCluster },
        new(
            "/v1/members",
            Get(ChangeMembers.ShowAsync, MemberSpec.List),
            Post(Audited.As("member.add", ChangeMembers.AddAsync), MemberSpec.Add))
        { ToRead = Permissions.SeeCluster },
        new("/v1/placement", Put(Audited.As("placement.pause", TablePlacement.PutAsync), CopySpec.Pause)),
        new("/v1/placement/rows", Post(Audited.As("backup.load", TablePlacement.LoadAsync), CopySpec.Load)),
        new("/v1/cluster/leader", Post(Audited.As("leader.transfer", LeaderTransfer.AnswerAsync), ClusterSpec.Transfer)),
        new("/v1/cluster/failover", Post(Audited.As("failover", ChangeLeadership.FailOverAsync), ClusterSpec.FailOver)),
        new("/v1/cluster/drain", Post(Audited.As("node.drain", ChangeLeadership.DrainAsync), ClusterSpec.Drain)),
        new("/v1/cluster/undrain", Post(Audited.As("node.undrain", ChangeLeadership.UndrainAsync), ClusterSpec.Undrain)),
        new(
            "/v1/cluster/upgrade",
            Post(Audited.As("upgrade.finish", ChangeMembers.FinishUpgradeAsync), MemberSpec.FinishUpgrade)),
        new("/v1/node", Get(NodeView.AnswerAsync, NodeSpec.Get)) { ToRead = Permissions.SeeCluster },
        new("/v1/node/log", Get(NodeView.AnswerLogAsync, NodeSpec.GetLog)) { ToRead = Permissions.SeeCluster },
        new("/livez", Get(HealthPages.AnswerLiveAsync, NodeSpec.GetLive)) { ToRead = Permissions.Public },
        new("/readyz", Get(HealthPages.AnswerReadyAsync, NodeSpec.GetReady)) { ToRead = Permissions.Public },
        new("/metrics", Get(MetricsPage.AnswerAsync, NodeSpec.GetMetrics)) { ToRead = Permissions.SeeCluster },
        new("/ui", Get(ConsoleFile.AnswerAsync, ConsoleSpec.GetPage)) { ToRead = Permissions.Public },
        new("/openapi.json", Get(OpenApiPage.AnswerAsync, OpenApiPage.Describe)) { ToRead = Permissions.Public },
    ];

    /// <summary>The routes of the core, and those of the given features.</summary>
    public static IEnumerable<Route> With(IEnumerable<IFeature> features) =>
        [_row, _rows, _table, _tableRows, _tableRow, _tableCopies, _tablePlacement, _tableHolders,
            .. _fixed, _lease, _lock, _token, _site, _siteChanges, _siteCompare, _member,
            .. features.SelectMany(feature => feature.Routes), _problem, _console];

    /// <summary>Finds a request's route and passes the request to it.</summary>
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
            var end = path.AsSpan(SitePath.Root.Length);
            var route = end.EndsWith(SitePath.Changes, StringComparison.Ordinal) ? _siteChanges : _site;
            return (end.EndsWith(SitePath.Compare, StringComparison.Ordinal) ? _siteCompare : route).AnswerAsync(call);
        }

        if (path.StartsWith(ProblemRoot, StringComparison.Ordinal))
        {
            return _problem.AnswerAsync(call);
        }

        if (path.StartsWith(ConsoleFile.Root, StringComparison.Ordinal))
        {
            return _console.AnswerAsync(call);
        }

        foreach (var feature in call.Api.Features)
        {
            if (feature.FindRoute(call) is { } ofFeature)
            {
                return ofFeature.AnswerAsync(call);
            }
        }

        if (call.Api.Etcd.Takes(call.Request, path))
        {
            return call.Api.Etcd.AnswerAsync(call, path);
        }

        var hint = Platform.Configuration.NearestName.Hint(path, With(call.Api.Features).Select(route => route.Path));
        return call.RefuseAsync(
            new Problem(ProblemCode.NoSuchResource, $"there is nothing at this path{hint}", "path"));
    }

    /// <summary>The member that a path names. It is not decoded, because a valid name needs no escapes.</summary>
    public static string MemberOf(Call call) => call.Target.Path[MemberRoot.Length..];

    /// <summary>The row's key: the percent-decoded tail of the path.</summary>
    /// <returns>The error; null if it is valid.</returns>
    public static Problem? ReadKey(Call call, out byte[] key)
    {
        key = PercentEncoding.Decode(call.KeyText)!;
        return Keys.Check("key", key, mayBeEmpty: false, call.TableText);
    }

    /// <summary>Finds the route of a path that names a table; null when there is none.</summary>
    private static Route? OfTable(Call call, string path)
    {
        var end = path.IndexOf('/', TableRoot.Length);
        call.Name(end < 0 ? path[TableRoot.Length..] : path[TableRoot.Length..end], path.Length);
        if (end < 0)
        {
            return _table;
        }

        var rest = path.AsSpan(end);
        if (rest is "/copies" or "/placement")
        {
            return rest is "/copies" ? _tableCopies : _tablePlacement;
        }

        if (rest.StartsWith("/holders/", StringComparison.Ordinal))
        {
            call.Name(call.TableText, end + "/holders/".Length);
            return _tableHolders;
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
