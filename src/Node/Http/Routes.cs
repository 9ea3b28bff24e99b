using RaftCluster.Node.Api;
using RaftCluster.Node.Http.Access;
using RaftCluster.Node.Http.Batches;
using RaftCluster.Node.Http.Conflicts;
using RaftCluster.Node.Http.Feeds;
using RaftCluster.Node.Http.Indexes;
using RaftCluster.Node.Http.Leases;
using RaftCluster.Node.Http.Locks;
using RaftCluster.Node.Http.OpenApi;
using RaftCluster.Node.Http.Transactions;
using RaftCluster.Node.Http.WebConsole;
using static RaftCluster.Node.Http.RouteVerb;

namespace RaftCluster.Node.Http;

/// <summary>The paths of the core. The OpenAPI document is generated from them and those of the features.</summary>
/// <remarks>
/// Each verb has a handler and an OpenAPI description. <c>Open</c> marks a verb whose requests may stay open for long,
/// and <c>Exempt</c> one that renews or releases something, and so has a rate limit of its own. <c>Audited.As</c>
/// records its requests in the audit log. <c>ByKindOfTable</c> takes the handler for tables with a leader, and passes
/// other tables to their feature. A right that a route does not specify is the administrator's. <c>CheckScope</c>
/// checks a token that is limited to some tables or keys, and <c>ForSites</c> admits the tokens of other sites. The
/// part <c>Matching</c> finds a request's route.
/// </remarks>
internal static partial class Routes
{
    private static readonly Route _row = new(
        "/v1/kv/{key}",
        Get(ReadRow.RespondAsync, RowSpec.Get),
        Put(WriteRow.PutAsync, RowSpec.Put),
        Patch(WriteRow.TouchAsync, RowSpec.Touch),
        Delete(WriteRow.DeleteAsync, RowSpec.Delete)
    )
    {
        IsRowRequest = true,
        RightToRead = Permissions.Read,
        RightToWrite = Permissions.Write,
        CheckScope = EarlyRejection.CheckRow,
    };

    private static readonly Route _rows = new(
        "/v1/kv",
        Get(ReadRange.RespondAsync, RangeSpec.Get),
        Delete(DeleteRange.RespondAsync, RangeSpec.Delete)
    )
    {
        IsRowRequest = true,
        RightToRead = Permissions.Read,
        RightToWrite = Permissions.Write,
        CheckScope = EarlyRejection.CheckRows,
    };

    private static readonly Route _table = new(
        "/v1/tables/{table}",
        Get(ReadTable.RespondAsync, TableSpec.Get),
        Put(Audited.As("table.define", WriteTable.PutAsync), TableSpec.Put),
        Delete(Audited.As("table.drop", WriteTable.DeleteAsync), TableSpec.Delete)
    )
    {
        RightToRead = Permissions.Read,
        CheckScope = EarlyRejection.CheckTable,
    };

    private static readonly Route _tableEnsure = new(
        "/v1/tables/{table}/ensure",
        Post(Audited.As("table.ensure", EnsureTable.PostAsync, onlyAdmins: true), TableSpec.Ensure) with
        {
            Kind = RequestKind.Read,
        }
    )
    {
        // Only a change needs an administrator.
        RightToWrite = Permissions.Read,
        CheckScope = static (call, caller) => EarlyRejection.CheckTable(call, caller.AsReader()),
    };

    private static readonly Route _tableColumn = new(
        "/v1/tables/{table}/columns/{column}",
        Put(Audited.As("column.define", WriteColumn.PutAsync), TableSpec.PutColumn),
        Delete(Audited.As("column.drop", WriteColumn.DeleteAsync), TableSpec.DeleteColumn)
    )
    {
        CheckScope = EarlyRejection.CheckTable,
    };

    private static readonly Route _tableRows = new(
        "/v1/tables/{table}/rows",
        Get(TableDispatch.ByKindOfTable(ReadRange.RespondAsync), RangeSpec.GetInTable),
        Post(TableDispatch.ByKindOfTable(WriteRow.PostAsync), RowSpec.PostInTable),
        Delete(TableDispatch.ByKindOfTable(DeleteRange.RespondAsync), RangeSpec.DeleteInTable)
    )
    {
        AcceptsReplicaOptions = true,
        ForSites = static (call, site) => call.Api.SharedRows.CallerForRows(call, site),
        IsRowRequest = true,
        RightToRead = Permissions.Read,
        RightToWrite = Permissions.Write,
        CheckScope = EarlyRejection.CheckRows,
    };

    private static readonly Route _tableRow = new(
        "/v1/tables/{table}/rows/{key}",
        Get(TableDispatch.ByKindOfTable(ReadRow.RespondAsync), RowSpec.GetInTable),
        Put(TableDispatch.ByKindOfTable(WriteRow.PutAsync), RowSpec.PutInTable),
        Patch(TableDispatch.ByKindOfTable(WriteRow.PatchAsync), RowSpec.PatchInTable),
        Delete(TableDispatch.ByKindOfTable(WriteRow.DeleteAsync), RowSpec.DeleteInTable)
    )
    {
        AcceptsReplicaOptions = true,
        ForSites = static (call, site) => call.Api.SharedRows.CallerForRows(call, site),
        IsRowRequest = true,
        RightToRead = Permissions.Read,
        RightToWrite = Permissions.Write,
        CheckScope = EarlyRejection.CheckRow,
    };

    private static readonly Route _rowHistory = new(
        "/v1/tables/{table}/history/{key}",
        Get(ReadHistory.RespondAsync, HistorySpec.Get)
    )
    {
        IsRowRequest = true,
        RightToRead = Permissions.Read,
        CheckScope = EarlyRejection.CheckRow,
    };

    private static readonly Route _indexes = new(
        "/v1/tables/{table}/indexes",
        Get(IndexEndpoint.ListAsync, IndexSpec.List)
    )
    {
        RightToRead = Permissions.Read,
        CheckScope = EarlyRejection.CheckTable,
    };

    private static readonly Route _index = new(
        "/v1/tables/{table}/indexes/{index}",
        Get(IndexEndpoint.GetAsync, IndexSpec.Get),
        Put(Audited.As("index.define", IndexEndpoint.PutAsync), IndexSpec.Put),
        Delete(Audited.As("index.drop", IndexEndpoint.DeleteAsync), IndexSpec.Delete)
    )
    {
        RightToRead = Permissions.Read,
        CheckScope = EarlyRejection.CheckTable,
    };

    private static readonly Route _indexVerify = new(
        "/v1/tables/{table}/indexes/{index}/verify",
        Post(IndexEndpoint.VerifyAsync, IndexSpec.Verify) with
        {
            Kind = RequestKind.Read,
        }
    );

    private static readonly Route _lease = new(
        "/v1/leases/{id}",
        Get(ReadLease.RespondAsync, LeaseSpec.Get),
        Exempt(Put(RenewLease.RespondAsync, LeaseSpec.Keep) with { IsRenewal = static _ => true }),
        Exempt(Delete(EndLease.RespondAsync, LeaseSpec.End))
    )
    {
        Capability = Capability.Leases,
        RightToRead = Permissions.Read,
        RightToWrite = Permissions.Write,
        CheckScope = EarlyRejection.NoCheck,
    };

    private static readonly Route _lock = new(
        "/v1/locks/{name}",
        Get(ReadLock.RespondAsync, LockSpec.Get),
        Open(Put(AcquireLock.RespondAsync, LockSpec.Acquire) with { IsRenewal = LockRequest.IsRenewal }),
        Exempt(Delete(ReleaseLock.RespondAsync, LockSpec.Release))
    )
    {
        RightToRead = Permissions.Read,
        RightToWrite = Permissions.Write,
        CheckScope = EarlyRejection.CheckLock,
    };

    private static readonly Route _token = new(
        "/v1/tokens/{name}",
        Get(ReadTokens.RespondWithOneAsync, TokenSpec.Get),
        Put(Audited.As("token.create", TokenPut.RespondAsync), TokenSpec.Put),
        Patch(Audited.As("token.change", TokenPatch.RespondAsync), TokenSpec.Patch),
        Delete(Audited.As("token.revoke", TokenDelete.RespondAsync), TokenSpec.Delete)
    );

    private static readonly Route _member = new(
        "/v1/members/{id}",
        Patch(Audited.As("member.change", ChangeMembers.AlterAsync), MemberSpec.Alter),
        Delete(Audited.As("member.remove", ChangeMembers.RemoveAsync), MemberSpec.Remove)
    )
    {
        AdmitsReplicas = true,
    };

    /// <summary>The change feed: its responses have no end.</summary>
    public static Route Changes { get; } =
        new("/v1/changes", Open(Get(ReadChanges.RespondAsync, FeedSpec.Follow)))
        {
            RightToRead = Permissions.Read,
            CheckScope = EarlyRejection.CheckFeed,
            IsEndless = true,
        };

    private static readonly Route _console = new("/ui/{file}", Get(ConsoleFile.RespondAsync, ConsoleSpec.GetFile))
    {
        RightToRead = Permissions.Public,
    };

    private static readonly Route _problem = new("/problems/{code}", Get(ProblemPage.RespondAsync, ProblemSpec.Get))
    {
        RightToRead = Permissions.Public,
    };

    // The routes whose paths have no parameter, and so are found by comparing the complete path.
    private static readonly Route[] _fixed =
    [
        Changes,
        new("/v1/compact", Post(Audited.As("compact", CompactHistory.RespondAsync), HistorySpec.Compact)),
        new("/v1/conflicts", Get(ConflictList.RespondAsync, ConflictSpec.List))
        {
            RightToRead = Permissions.Read,
            CheckScope = ConflictList.CheckScope,
        },
        new("/v1/tables", Get(ReadTables.RespondAsync, TableSpec.List)) { RightToRead = Permissions.Read },
        new("/v1/txn", Post(Transact.RespondAsync, TransactionSpec.Post) with { Kind = RequestKind.Transaction })
        {
            ForSites = static (call, site) => call.Api.SharedRows.CallerForTransactions(call, site),
            IsRowRequest = true,
            Operation = "txn",
            // A transaction may only read. Its writes are checked once it is parsed.
            RightToWrite = Permissions.Read,
            CheckScope = EarlyRejection.NoCheck,
        },
        new("/v1/batch", Post(PostBatch.RespondAsync, BatchSpec.Post))
        {
            Operation = "batch",
            ForSites = static (call, site) => call.Api.SharedRows.CallerForTransactions(call, site),
            IsRowRequest = true,
            RightToWrite = Permissions.Write,
            CheckScope = EarlyRejection.NoCheck,
        },
        new("/v1/tokens", Get(ReadTokens.RespondAsync, TokenSpec.List)),
        new("/v1/enable", Post(Audited.As("access.enable", EnableAccess.RespondAsync), TokenSpec.Enable)),
        new("/v1/whoami", Get(WhoAmI.RespondAsync, WhoAmI.Describe)) { RightToRead = Permissions.Identify },
        new("/v1/leases", Get(ReadLeases.RespondAsync, LeaseSpec.List), Post(GrantLease.RespondAsync, LeaseSpec.Grant))
        {
            Capability = Capability.Leases,
            RightToRead = Permissions.Read,
            RightToWrite = Permissions.Write,
            CheckScope = EarlyRejection.NoCheck,
        },
        new("/v1/locks", Get(ReadLocks.RespondAsync, LockSpec.List))
        {
            RightToRead = Permissions.Read,
            CheckScope = EarlyRejection.CheckLocks,
        },
        new("/v1/cluster", Get(ClusterView.RespondAsync, ClusterSpec.Get))
        {
            RightToRead = Permissions.SeeCluster,
            Capability = Capability.Monitor,
        },
        new("/v1/cluster/nodes", Get(ClusterSurvey.RespondAsync, ClusterSpec.Survey))
        {
            RightToRead = Permissions.SeeCluster,
            Capability = Capability.Monitor,
        },
        new(ClusterRedundancy.Path, Get(ClusterRedundancy.RespondAsync, ClusterRedundancy.Describe))
        {
            AdmitsReplicas = true,
            RightToRead = Permissions.SeeCluster,
            Capability = Capability.Monitor,
        },
        new(
            "/v1/members",
            Get(ChangeMembers.ListAsync, MemberSpec.List),
            Post(Audited.As("member.add", ChangeMembers.AddAsync), MemberSpec.Add)
        )
        {
            AdmitsReplicas = true,
            RightToRead = Permissions.SeeCluster,
            Capability = Capability.Monitor,
        },
        new(
            "/v1/cluster/leader",
            Post(Audited.As("leader.transfer", LeaderTransfer.RespondAsync), ClusterSpec.Transfer)
        ),
        new("/v1/cluster/failover", Post(Audited.As("failover", ChangeLeadership.FailOverAsync), ClusterSpec.FailOver)),
        new("/v1/cluster/drain", Post(Audited.As("node.drain", ChangeLeadership.DrainAsync), ClusterSpec.Drain)),
        new(
            "/v1/cluster/undrain",
            Post(Audited.As("node.undrain", ChangeLeadership.UndrainAsync), ClusterSpec.Undrain)
        ),
        new(
            "/v1/cluster/upgrade",
            Post(Audited.As("upgrade.finish", ChangeMembers.FinishUpgradeAsync), MemberSpec.FinishUpgrade)
        ),
        new("/v1/node", Get(NodeView.RespondAsync, NodeSpec.Get))
        {
            RightToRead = Permissions.SeeCluster,
            Capability = Capability.Monitor,
        },
        new("/v1/node/log", Get(NodeView.RespondWithLogAsync, NodeSpec.GetLog))
        {
            RightToRead = Permissions.SeeCluster,
            Capability = Capability.Monitor,
        },
        new("/v1/cluster/top", Get(ReadTop.RespondAsync, ReadTop.Describe)),
        new("/v1/node/callers", Get(ReadCallers.RespondAsync, LimitSpec.ListCallers)),
        new("/livez", Get(HealthPages.RespondWithLiveAsync, NodeSpec.GetLive)) { RightToRead = Permissions.Public },
        new("/readyz", Get(HealthPages.RespondWithReadyAsync, NodeSpec.GetReady)) { RightToRead = Permissions.Public },
        new("/metrics", Get(MetricsPage.RespondAsync, NodeSpec.GetMetrics))
        {
            RightToRead = Permissions.SeeCluster,
            Capability = Capability.Monitor,
        },
        new("/ui", Get(ConsoleFile.RespondAsync, ConsoleSpec.GetPage)) { RightToRead = Permissions.Public },
        new("/openapi.json", Get(OpenApiPage.RespondAsync, OpenApiPage.Describe)) { RightToRead = Permissions.Public },
    ];

    public static IEnumerable<Route> With(IEnumerable<IFeature> features) =>
        [
            _row,
            _rows,
            _table,
            _tableRows,
            _tableRow,
            _rowHistory,
            _indexes,
            _index,
            _indexVerify,
            _tableColumn,
            _tableEnsure,
            .. _fixed,
            _lease,
            _lock,
            _token,
            _member,
            .. features.SelectMany(feature => feature.Routes),
            _problem,
            _console,
        ];
}
