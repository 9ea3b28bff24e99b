using System.Collections.Frozen;
using Google.Protobuf;
using RaftCluster.Node.Api;
using RaftCluster.Node.Features.Etcd.Access;
using RaftCluster.Node.Features.Etcd.Elections;
using RaftCluster.Node.Features.Etcd.Leases;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Rows;
using RaftCluster.Node.Features.Etcd.Upkeep;
using RaftCluster.Node.Features.Etcd.Watches;
using RaftCluster.Node.Features.Etcd.Wire;

namespace RaftCluster.Node.Features.Etcd;

/// <summary>
/// The routing table of etcd's API. It creates the services, and maps the paths of gRPC and of the JSON gateway to
/// their methods.
/// </summary>
internal sealed class EtcdMethods
{
    private readonly Dictionary<string, EtcdMethod> _byGrpc = new(StringComparer.Ordinal);
    private readonly Dictionary<string, EtcdMethod> _byJson = new(StringComparer.Ordinal);
    private readonly int _maxRequestLength;

    public EtcdMethods(Http.HttpServices api)
    {
        var session = api.Get<NodeSession>();
        var passwords = api.Get<Passwords>();
        var headers = new EtcdHeaders(api.Options.Node, api.History, api.Consensus);
        var proposals = new EtcdProposals(session);
        var firstRevision = new FirstRevision(session, api.Store, proposals);
        _maxRequestLength = api.Options.EtcdMaxRequest;
        var reads = new EtcdReads(api.Consensus, api.Health, session, api.Store, firstRevision);
        var ranges = new RangeService(headers, reads);
        var transactions = new TransactionService(api.Options, session, headers, proposals, reads);
        var rows = new KeyValueService(api, session, headers, proposals, reads, transactions);
        AddRows(ranges, rows, transactions);
        Add(
            "Watch/Watch",
            "watch",
            new StreamMethod(
                (call, stream) => new WatchStream(api, session, headers, firstRevision, call, stream).RunAsync()
            )
        );
        var leases = new EtcdLeaseService(session, api.Store, api.WriteMemoryLimits, headers, proposals, reads);
        var renewals = new LeaseRenewals(api, headers);
        AddLeases(leases, renewals);
        var claims = new Claims(api.Feeds, api.LongReads, session, api.Time, transactions, leases, renewals);
        AddLocks(new LockService(claims, rows));
        AddElections(new ElectionService(api.Feeds, api.Time, headers, claims, ranges));
        AddMaintenance(
            new MaintenanceService(api, session, headers, proposals),
            new SnapshotService(api, session, headers)
        );
        AddCluster(new ClusterService(api.Consensus, api.Options, headers, reads));
        AddMigration(new MigrationService(proposals));
        AddHealth(new HealthService(api));
        var access = new AccessRows(session, proposals, reads);
        AddUsers(
            new AuthService(api.Authenticator, passwords, headers, reads),
            new UserService(api.Authenticator, passwords, headers, access)
        );
        AddRoles(new RoleService(headers, access));
        AssignAuditActions();
        Grpc = _byGrpc.ToFrozenDictionary(StringComparer.Ordinal);
        Json = _byJson.ToFrozenDictionary(StringComparer.Ordinal);
    }

    public FrozenDictionary<string, EtcdMethod> Grpc { get; }

    /// <summary>The methods by gateway path, without the prefix <c>/v3/</c>.</summary>
    public FrozenDictionary<string, EtcdMethod> Json { get; }

    private void AddRows(RangeService ranges, KeyValueService rows, TransactionService transactions)
    {
        Add("KV/Range", "kv/range", RangeRequest.Parser, ranges.RangeAsync);
        Add("KV/RangeStream", json: null, new StreamMethod(ranges.StreamAsync));
        AddWrite(new("KV/Put", PutResponse.Parser), "kv/put", PutRequest.Parser, rows.PutAsync);
        AddWrite(KeyValueService.Delete, "kv/deleterange", DeleteRangeRequest.Parser, rows.DeleteRangeAsync);
        AddWrite(TransactionService.Method, "kv/txn", TxnRequest.Parser, transactions.AdmitAndTransactAsync);
        AddWrite(
            new("KV/Compact", CompactionResponse.Parser),
            "kv/compaction",
            CompactionRequest.Parser,
            rows.CompactAsync
        );
    }

    private void AddLeases(EtcdLeaseService service, LeaseRenewals renewals)
    {
        AddWrite(EtcdLeaseService.Grant, "lease/grant", LeaseGrantRequest.Parser, service.GrantAsync);
        AddWrite(EtcdLeaseService.Revoke, "lease/revoke", LeaseRevokeRequest.Parser, service.RevokeAsync);
        Add("Lease/LeaseKeepAlive", "lease/keepalive", new StreamMethod(renewals.KeepAliveAsync));
        Add("Lease/LeaseTimeToLive", "lease/timetolive", LeaseTimeToLiveRequest.Parser, service.TimeToLiveAsync);
        Add("Lease/LeaseLeases", "lease/leases", LeaseLeasesRequest.Parser, service.ListAsync);
        // etcd's gateway serves these methods under kv/ too.
        foreach (var method in (string[])["revoke", "timetolive", "leases"])
        {
            _byJson.Add($"kv/lease/{method}", _byJson[$"lease/{method}"]);
        }
    }

    /// <summary>
    /// Adds the methods of locks. <c>Waits</c> marks a call that may wait indefinitely for another client.
    /// </summary>
    private void AddLocks(LockService service)
    {
        Add(
            "v3lockpb.Lock/Lock",
            "lock/lock",
            new UnaryMethod<LockRequest>(LockRequest.Parser, service.LockAsync) { Waits = true }
        );
        Add(
            "v3lockpb.Lock/Unlock",
            "lock/unlock",
            new UnaryMethod<UnlockRequest>(UnlockRequest.Parser, service.UnlockAsync)
        );
    }

    private void AddElections(ElectionService service)
    {
        Add(
            "v3electionpb.Election/Campaign",
            "election/campaign",
            new UnaryMethod<CampaignRequest>(CampaignRequest.Parser, service.CampaignAsync) { Waits = true }
        );
        Add(
            "v3electionpb.Election/Proclaim",
            "election/proclaim",
            new UnaryMethod<ProclaimRequest>(ProclaimRequest.Parser, service.ProclaimAsync)
        );
        Add(
            "v3electionpb.Election/Leader",
            "election/leader",
            new UnaryMethod<LeaderRequest>(LeaderRequest.Parser, service.LeaderAsync)
        );
        Add("v3electionpb.Election/Observe", "election/observe", new StreamMethod(service.ObserveAsync));
        Add(
            "v3electionpb.Election/Resign",
            "election/resign",
            new UnaryMethod<ResignRequest>(ResignRequest.Parser, service.ResignAsync)
        );
    }

    private void AddMaintenance(MaintenanceService service, SnapshotService snapshots)
    {
        AddForLeader(
            "Maintenance/Alarm",
            "maintenance/alarm",
            AlarmRequest.Parser,
            AlarmResponse.Parser,
            service.AlarmAsync
        );
        Add("Maintenance/Status", "maintenance/status", StatusRequest.Parser, service.StatusAsync);
        Add("Maintenance/Defragment", "maintenance/defragment", DefragmentRequest.Parser, service.DefragmentAsync);
        Add("Maintenance/Hash", "maintenance/hash", HashRequest.Parser, service.HashAsync);
        Add("Maintenance/HashKV", "maintenance/hashkv", HashKVRequest.Parser, service.HashRowsAsync);
        Add("Maintenance/Snapshot", "maintenance/snapshot", new StreamMethod(snapshots.SaveAsync));
        Add(
            "Maintenance/MoveLeader",
            "maintenance/transfer-leadership",
            MoveLeaderRequest.Parser,
            service.MoveLeaderAsync
        );
    }

    /// <summary>
    /// Adds the import without the limit on request size, because a row that just met the limit in etcd is a few bytes
    /// longer here.
    /// </summary>
    private void AddMigration(MigrationService service) =>
        Add(
            "Migration/Import",
            json: null,
            new UnaryMethod<ImportRequest>(
                ImportRequest.Parser,
                (call, request) =>
                    service.ImportAsync(
                        call.ForwardAs(new("Migration/Import", ImportResponse.Parser), request),
                        request
                    )
            )
        );

    private void AddHealth(HealthService service)
    {
        Add("grpc.health.v1.Health/Check", json: null, HealthCheckRequest.Parser, service.CheckAsync);
        Add("grpc.health.v1.Health/Watch", json: null, new StreamMethod(service.WatchAsync));
    }

    private void AddCluster(ClusterService service)
    {
        Add("Cluster/MemberList", "cluster/member/list", MemberListRequest.Parser, service.ListAsync);
        AddForLeader(
            "Cluster/MemberAdd",
            "cluster/member/add",
            MemberAddRequest.Parser,
            MemberAddResponse.Parser,
            service.AddAsync
        );
        AddForLeader(
            "Cluster/MemberRemove",
            "cluster/member/remove",
            MemberRemoveRequest.Parser,
            MemberRemoveResponse.Parser,
            service.RemoveAsync
        );
        AddForLeader(
            "Cluster/MemberUpdate",
            "cluster/member/update",
            MemberUpdateRequest.Parser,
            MemberUpdateResponse.Parser,
            service.UpdateAsync
        );
        AddForLeader(
            "Cluster/MemberPromote",
            "cluster/member/promote",
            MemberPromoteRequest.Parser,
            MemberPromoteResponse.Parser,
            service.PromoteAsync
        );
    }

    private void AddUsers(AuthService service, UserService users)
    {
        Add("Auth/Authenticate", "auth/authenticate", AuthenticateRequest.Parser, service.AuthenticateAsync);
        Add("Auth/AuthStatus", "auth/status", AuthStatusRequest.Parser, service.StatusAsync);
        Add("Auth/AuthEnable", "auth/enable", AuthEnableRequest.Parser, users.EnableAsync);
        Add("Auth/AuthDisable", "auth/disable", AuthDisableRequest.Parser, users.DisableAsync);
        Add("Auth/UserGet", "auth/user/get", AuthUserGetRequest.Parser, users.GetAsync);
        Add("Auth/UserList", "auth/user/list", AuthUserListRequest.Parser, users.ListAsync);
        AddWrite(
            new("Auth/UserAdd", AuthUserAddResponse.Parser),
            "auth/user/add",
            AuthUserAddRequest.Parser,
            users.AddAsync
        );
        AddWrite(
            new("Auth/UserDelete", AuthUserDeleteResponse.Parser),
            "auth/user/delete",
            AuthUserDeleteRequest.Parser,
            users.DeleteAsync
        );
        AddWrite(
            new("Auth/UserChangePassword", AuthUserChangePasswordResponse.Parser),
            "auth/user/changepw",
            AuthUserChangePasswordRequest.Parser,
            users.ChangePasswordAsync
        );
        AddWrite(
            new("Auth/UserGrantRole", AuthUserGrantRoleResponse.Parser),
            "auth/user/grant",
            AuthUserGrantRoleRequest.Parser,
            users.GrantAsync
        );
        AddWrite(
            new("Auth/UserRevokeRole", AuthUserRevokeRoleResponse.Parser),
            "auth/user/revoke",
            AuthUserRevokeRoleRequest.Parser,
            users.RevokeAsync
        );
    }

    private void AddRoles(RoleService roles)
    {
        Add("Auth/RoleGet", "auth/role/get", AuthRoleGetRequest.Parser, roles.GetAsync);
        Add("Auth/RoleList", "auth/role/list", AuthRoleListRequest.Parser, roles.ListAsync);
        AddWrite(
            new("Auth/RoleAdd", AuthRoleAddResponse.Parser),
            "auth/role/add",
            AuthRoleAddRequest.Parser,
            roles.AddAsync
        );
        AddWrite(
            new("Auth/RoleDelete", AuthRoleDeleteResponse.Parser),
            "auth/role/delete",
            AuthRoleDeleteRequest.Parser,
            roles.DeleteAsync
        );
        AddWrite(
            new("Auth/RoleGrantPermission", AuthRoleGrantPermissionResponse.Parser),
            "auth/role/grant",
            AuthRoleGrantPermissionRequest.Parser,
            roles.GrantAsync
        );
        AddWrite(
            new("Auth/RoleRevokePermission", AuthRoleRevokePermissionResponse.Parser),
            "auth/role/revoke",
            AuthRoleRevokePermissionRequest.Parser,
            roles.RevokeAsync
        );
    }

    private void AssignAuditActions()
    {
        foreach (
            var (method, action) in ((string, string)[])
                [
                    ("KV/Compact", "compact"),
                    ("Cluster/MemberAdd", "member.add"),
                    ("Cluster/MemberRemove", "member.remove"),
                    ("Cluster/MemberUpdate", "member.change"),
                    ("Cluster/MemberPromote", "member.change"),
                    ("Maintenance/MoveLeader", "leader.transfer"),
                    ("Maintenance/Snapshot", "backup"),
                    ("Auth/UserAdd", "token.create"),
                    ("Auth/UserChangePassword", "token.create"),
                    ("Auth/UserGrantRole", "token.create"),
                    ("Auth/UserRevokeRole", "token.create"),
                    ("Auth/UserDelete", "token.revoke"),
                    ("Auth/RoleAdd", "role.change"),
                    ("Auth/RoleGrantPermission", "role.change"),
                    ("Auth/RoleRevokePermission", "role.change"),
                    ("Auth/RoleDelete", "role.delete"),
                ]
        )
        {
            _byGrpc[$"/etcdserverpb.{method}"].Action = action;
        }
    }

    private void Add<T>(string grpc, string? json, MessageParser<T> parser, Func<EtcdCall, T, ValueTask<Reply>> handler)
        where T : class, IMessage<T> => Add(grpc, json, new UnaryMethod<T>(parser, handler));

    /// <summary>
    /// Adds a write method, with a limit on the size of its request. Its handler runs on any node, and usually just
    /// proposes a transaction. <c>ForwardAs</c> records how to forward the call itself, in case the handler needs the
    /// leader.
    /// </summary>
    private void AddWrite<T>(
        LeaderMethod method,
        string json,
        MessageParser<T> parser,
        Func<EtcdCall, T, ValueTask<Reply>> handler
    )
        where T : class, IMessage<T> =>
        Add(
            method.Name,
            json,
            parser,
            (call, request) =>
                request.CalculateSize() > _maxRequestLength
                    ? new(EtcdStatus.RequestTooLarge)
                    : handler(call.ForwardAs(method, request), request)
        );

    private void AddForLeader<T, TResponse>(
        string grpc,
        string json,
        MessageParser<T> parser,
        MessageParser<TResponse> responseParser,
        Func<EtcdCall, T, ValueTask<Reply>> handler
    )
        where T : class, IMessage<T>
        where TResponse : class, IMessage<TResponse> =>
        AddWrite(
            new(grpc, responseParser),
            json,
            parser,
            (call, request) => LeaderCalls.RunOnLeaderAsync(call, () => handler(call, request))
        );

    /// <summary>Registers a method under its paths, and sets its access rules.</summary>
    /// <param name="grpc">Its service and name. Without a package, it is in <c>etcdserverpb</c>.</param>
    /// <param name="json">Its path in the JSON gateway; null if only gRPC serves it.</param>
    private void Add(string grpc, string? json, EtcdMethod method)
    {
        method.Name = grpc[(grpc.LastIndexOf('.') + 1)..];
        // The number indexes the method's metrics. 0 is for unknown methods.
        method.Number = _byGrpc.Count + 1;
        method.RequiredRight = EtcdPermissions.Of(method.Name);
        method.Capability = EtcdPermissions.CapabilityOf(method.Name);
        method.Kind = EtcdPermissions.KindOf(method.Name);
        _byGrpc.Add(grpc.Contains('.', StringComparison.Ordinal) ? $"/{grpc}" : $"/etcdserverpb.{grpc}", method);
        if (json is not null)
        {
            _byJson.Add(json, method);
        }
    }
}
