using Google.Protobuf;
using Microsoft.Extensions.Logging.Abstractions;
using RaftCluster.Node.Api;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Node.Platform.Security;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Node.Http;
using static RaftCluster.Tests.Node.Features.Etcd.Requests;
using Kind = RaftCluster.Node.Features.Etcd.Messages.Permission.Types.Type;

namespace RaftCluster.Tests.Node.Features.Etcd;

/// <summary>Roles with key ranges hold for a token in both APIs.</summary>
public sealed class RoleTests : IAsyncLifetime
{
    private const string Admin = "an-administrators-token-of-the-file";
    private const string Secret = "a-long-password-of-my-own";
    private const string Bearer = $"Authorization: Bearer ann.{Secret}";

    private readonly string _file = Path.GetTempFileName();
    private TestNode _node = null!;
    private EtcdClient _root = null!;
    private EtcdClient _ann = null!;

    public async ValueTask InitializeAsync()
    {
        await File.WriteAllTextAsync(_file, Admin);
        _node = await TestNode.LeaderAsync(options =>
            options with
            {
                Security = NodeSecurity.None with
                {
                    Admins = AdminTokens.Open(_file, TimeProvider.System, NullLogger.Instance),
                },
            }
        );
        (_root, _ann) = (new EtcdClient(_node, ("token", Admin)), new EtcdClient(_node, ("token", $"ann.{Secret}")));
        await DoAsync("UserAdd", new AuthUserAddRequest { Name = "ann", Password = Secret });
    }

    public async ValueTask DisposeAsync()
    {
        await _node.DisposeAsync();
        File.Delete(_file);
    }

    [Theory]
    [InlineData(Secret)]
    [InlineData("salted")]
    public async Task User_reads_the_log_only_while_it_is_granted_a_built_in_role(string password)
    {
        Needs.NoWine("PBKDF2");
        await DoAsync("UserAdd", new AuthUserAddRequest { Name = "bob", Password = password });
        var signedIn = await _node.SendAsync(
            "POST",
            "/v3/auth/authenticate",
            $$"""{"name":"bob","password":"{{password}}"}"""
        );
        var bearer = $"Authorization: Bearer {signedIn.Json.GetProperty("token").GetString()}";
        Assert.Equal((403, 200), (await StatusAsync("/v1/node/log"), await StatusAsync("/v1/members")));

        foreach (var role in (string[])["monitor", "read"])
        {
            await DoAsync("UserGrantRole", new AuthUserGrantRoleRequest { User = "bob", Role = role });
            Assert.Equal(200, await StatusAsync("/v1/node/log"));
            await DoAsync("UserRevokeRole", new AuthUserRevokeRoleRequest { Name = "bob", Role = role });
            Assert.Equal(403, await StatusAsync("/v1/node/log"));
        }

        async Task<int> StatusAsync(string path) => (await _node.GetAsync(path, bearer)).Status;
    }

    [Fact]
    public async Task Imported_user_without_a_role_does_not_read_the_log()
    {
        const string AsAdmin = $"Authorization: Bearer {Admin}";
        var exported = await _node.GetAsync("/v1/tables/$tokens/rows/ann", AsAdmin);

        var imported = await _node.SendAsync("PUT", "/v1/tokens/copy", exported.Text, AsAdmin);

        Assert.Equal(201, imported.Status);
        Assert.Equal(403, (await _node.GetAsync("/v1/node/log", $"Authorization: Bearer copy.{Secret}")).Status);
    }

    [Fact]
    public async Task Each_range_has_its_own_right_and_ranges_of_several_roles_join()
    {
        await GiveAsync("one", (Kind.Readwrite, "a", "c"), (Kind.Write, "w", "x"));
        await GiveAsync("two", (Kind.Read, "c", "e"), (Kind.Readwrite, "k", ""));
        (string Method, IMessage Request, bool IsAllowed)[] cases =
        [
            ("KV/Range", Range("a", "e"), true),
            ("KV/Range", Range("a", "e0"), false),
            ("KV/Range", Range("a", "\0"), false),
            ("KV/Range", Range("w"), false),
            ("KV/Put", Put("b"), true),
            ("KV/Put", Put("c"), false),
            ("KV/Put", Put("k"), true),
            ("KV/Put", Put("k0"), false),
            ("KV/Put", Put("w1"), true),
            ("KV/Put", new PutRequest(Put("w1")) { PrevKv = true }, false),
            ("KV/DeleteRange", Delete("w", "x"), true),
            ("KV/DeleteRange", Delete("w", "x", before: true), false),
            ("KV/DeleteRange", Delete("a", "d"), false),
            ("KV/Txn", Txn(Range("d"), Put("w1")), true),
            ("KV/Txn", Txn(Txn(Put("d"))), false),
            ("KV/Txn", new TxnRequest { Compare = { new Compare { Key = Text("w1") } } }, false),
            ("Auth/RoleGet", new AuthRoleGetRequest { Role = "one" }, true),
            ("Auth/RoleGet", new AuthRoleGetRequest { Role = "other" }, false),
            ("Auth/RoleAdd", new AuthRoleAddRequest { Name = "mine" }, false),
            ("Auth/RoleDelete", new AuthRoleDeleteRequest { Role = "one" }, false),
            ("Auth/RoleGrantPermission", Grant("one", Kind.Read, "\0", "\0"), false),
            ("Auth/RoleRevokePermission", new AuthRoleRevokePermissionRequest { Role = "two", Key = Text("k") }, false),
        ];
        foreach (var (method, request, isAllowed) in cases)
        {
            Assert.Equal(
                (request, isAllowed ? EtcdStatus.Ok : EtcdStatus.PermissionDenied),
                (request, (await _ann.AskAsync(method, request)).Status)
            );
        }

        foreach (
            var (verb, target, body, status) in ((string, string, string?, int)[])
                [
                    ("GET", "/v1/kv/d", null, 404),
                    ("GET", "/v1/kv?prefix=d", null, 200),
                    ("GET", "/v1/kv/w1", null, 403),
                    ("PUT", "/v1/kv/b", "1", 200),
                    ("PUT", "/v1/kv/d", "1", 403),
                    ("POST", "/v1/txn", """{"then":[{"op":"get","key":"d"},{"op":"delete","key":"b"}]}""", 200),
                    ("POST", "/v1/txn", """{"then":[{"op":"delete","key":"d"}]}""", 403),
                    ("POST", "/v1/txn", """{"then":[{"op":"get","key":"w1"}]}""", 403),
                    ("GET", "/v1/tables/$tokens/rows", null, 403),
                ]
        )
        {
            var answer = await _node.SendAsync(
                verb,
                target,
                body,
                Bearer,
                body is null ? "Accept: */*" : "Content-Type: application/json"
            );
            Assert.Equal((target, body, status), (target, body, answer.Status));
        }
    }

    [Fact]
    public async Task A_role_without_keys_and_a_deleted_role_open_nothing()
    {
        await GiveAsync("app");
        Assert.Equal(EtcdStatus.PermissionDenied, await _ann.FailAsync("KV/Range", Range("a")));
        await DoAsync("RoleGrantPermission", Grant("app", Kind.Readwrite, "\0", "\0"));
        await using var watch = await _ann.WatchAsync(new WatchCreateRequest { Key = Text("a") });
        Assert.Equal(200, (await _node.GetAsync("/v1/kv?prefix=", Bearer)).Status);

        await DoAsync("RoleDelete", new AuthRoleDeleteRequest { Role = "app" });
        await DoAsync("RoleAdd", new AuthRoleAddRequest { Name = "app" });
        await DoAsync("RoleGrantPermission", Grant("app", Kind.Readwrite, "a", ""));

        Assert.Equal(EtcdStatus.PermissionDenied, await _ann.FailAsync("KV/Put", Put("a")));
        Assert.True((await watch.ReadAsync<WatchResponse>()).Canceled);
        Assert.Equal(
            ["monitor"],
            (await _ann.CallAsync<AuthUserGetResponse>("Auth/UserGet", new AuthUserGetRequest { Name = "ann" })).Roles
        );
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task An_observer_of_an_election_hears_nothing_once_its_user_or_role_is_gone(bool deletesUser)
    {
        await GiveAsync("app", (Kind.Read, "e/", "e0"));
        await _root.CallAsync<PutResponse>("KV/Put", Put("e/1"));
        await using var observer = await _ann.OpenAsync("/v3electionpb.Election/Observe");
        await observer.SendAsync(new LeaderRequest { Name = Text("e") });
        observer.EndSending();
        Assert.Equal(Text("e/1"), (await observer.ReadAsync<LeaderResponse>()).Kv.Key);

        await (
            deletesUser
                ? DoAsync("UserDelete", new AuthUserDeleteRequest { Name = "ann" })
                : DoAsync("RoleDelete", new AuthRoleDeleteRequest { Role = "app" })
        );
        await _root.CallAsync<PutResponse>("KV/Put", Put("e/1"));

        await Assert.ThrowsAsync<EndOfStreamException>(observer.ReadAsync<LeaderResponse>);
        Assert.Equal(deletesUser ? EtcdStatus.InvalidToken : EtcdStatus.PermissionDenied, await observer.EndAsync());
    }

    [Theory]
    [InlineData("read", false)]
    [InlineData("write", false)]
    [InlineData("root", true)]
    public async Task Only_administrators_see_the_hashes_of_passwords(string role, bool sees)
    {
        Needs.NoWine("PBKDF2");
        const string Json = "Accept: application/json";
        await DoAsync("UserGrantRole", new AuthUserGrantRoleRequest { User = "ann", Role = role });
        await DoAsync("UserAdd", new AuthUserAddRequest { Name = "bob", Password = "1" });
        await _root.CallAsync<PutResponse>("KV/Put", Put("a"));

        foreach (
            var (target, body, otherwise) in ((string, string?, int)[])
                [
                    ("/v1/tables/$tokens/rows", null, 200),
                    ("/v1/tables/$tokens/rows/bob", null, 200),
                    ("/v1/txn", """{"then":[{"op":"get","table":"$tokens","key":"bob"}]}""", 403),
                    ("/v1/changes?table=$tokens&from=1&wait=0s", null, 200),
                    ("/v1/changes?from=1&wait=0s", null, 200),
                    ("/v1/changes?from=0&wait=0s", null, 200),
                    ("/v1/changes?from=1&wait=0s&format=debezium&table=$tokens", null, 200),
                ]
        )
        {
            var answer = await _node.SendAsync(
                body is null ? "GET" : "POST",
                target,
                body,
                Bearer,
                body is null ? Json : "Content-Type: application/json"
            );
            var hasHash = answer.Text.Contains("salt", StringComparison.Ordinal);
            var isFeed = target.StartsWith("/v1/changes", StringComparison.Ordinal);
            Assert.Equal((target, sees ? 200 : otherwise, sees && !isFeed), (target, answer.Status, hasHash));
            Assert.Equal(answer.Status == 200, answer.Text.Contains("\"role\":", StringComparison.Ordinal));
        }

        var filtered = await _node.GetAsync("/v1/tables/$tokens/rows?where=rounds:gt:0", Bearer);
        Assert.Equal(sees, filtered.Text.Contains("bob", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_defined_role_named_admin_makes_no_administrator()
    {
        await GiveAsync("admin", (Kind.Readwrite, "a", "b"));

        await _ann.CallAsync<PutResponse>("KV/Put", Put("a"));

        Assert.Equal(EtcdStatus.PermissionDenied, await _ann.FailAsync("KV/Put", Put("b")));
        var token = (await _node.GetAsync("/v1/tokens/ann", $"Authorization: Bearer {Admin}")).Json;
        Assert.Equal(
            ("monitor", "admin"),
            (token.GetProperty("role").GetString(), token.GetProperty("roles")[0].GetString())
        );
    }

    [Fact]
    public async Task Permissions_are_replaced_revoked_and_rejected_as_in_etcd()
    {
        await GiveAsync(
            "app",
            (Kind.Read, "b", "\0"),
            (Kind.Read, "a", ""),
            (Kind.Write, "a", ""),
            (Kind.Read, "c", "d")
        );
        var revoke = new AuthRoleRevokePermissionRequest
        {
            Role = "app",
            Key = Text("c"),
            RangeEnd = Text("d"),
        };
        await DoAsync("RoleRevokePermission", revoke);

        Assert.Equal(
            [Grant("", Kind.Write, "a", "").Perm, Grant("", Kind.Read, "b", "\0").Perm],
            (await _root.CallAsync<AuthRoleGetResponse>("Auth/RoleGet", new AuthRoleGetRequest { Role = "app" })).Perm
        );
        Assert.Equal(EtcdStatus.PermissionNotGranted, await _root.FailAsync("Auth/RoleRevokePermission", revoke));
        Assert.Equal(
            EtcdStatus.InvalidManagement,
            await _root.FailAsync("Auth/RoleGrantPermission", Grant("app", Kind.Read, "b", "a"))
        );
        Assert.Equal(
            EtcdStatus.RoleNotFound,
            await _root.FailAsync("Auth/RoleGrantPermission", Grant("", Kind.Read, "a", ""))
        );
        Assert.Equal(
            EtcdStatus.RoleExists,
            await _root.FailAsync("Auth/RoleAdd", new AuthRoleAddRequest { Name = "app" })
        );
        Assert.Equal(EtcdStatus.RoleEmpty, await _root.FailAsync("Auth/RoleAdd", new AuthRoleAddRequest()));
    }

    [Fact]
    public async Task A_retry_after_an_edit_of_the_role_is_not_applied_again()
    {
        await GiveAsync("app", (Kind.Readwrite, "a", "b"));
        var first = await _node.PutAsync("a", "1", Bearer, "Idempotency-Key: once");
        await DoAsync("RoleGrantPermission", Grant("app", Kind.Readwrite, "b", "c"));

        var again = await _node.PutAsync("a", "1", Bearer, "Idempotency-Key: once");

        Assert.Equal((201, 201, first.Text), (first.Status, again.Status, again.Text));
    }

    [Fact]
    public async Task Forbidden_renewal_ends_the_stream_after_the_earlier_responses()
    {
        await GiveAsync("app", (Kind.Write, "a", "b"));
        var grant = new LeaseGrantRequest { TTL = 600 };
        var own = (await _ann.CallAsync<LeaseGrantResponse>("Lease/LeaseGrant", grant)).ID;
        var foreign = (await _root.CallAsync<LeaseGrantResponse>("Lease/LeaseGrant", grant)).ID;
        await _root.CallAsync<PutResponse>("KV/Put", new PutRequest(Put("b")) { Lease = foreign });
        await using var stream = await _ann.OpenAsync("Lease/LeaseKeepAlive");
        long[] ids = [own, foreign, own];

        await stream.SendAsync([
            .. ids.SelectMany(id => GrpcFrames.Frame(new LeaseKeepAliveRequest { ID = id }.ToByteArray())),
        ]);

        Assert.Equal(own, (await stream.ReadAsync<LeaseKeepAliveResponse>()).ID);
        Assert.Equal(EtcdStatus.PermissionDenied, await stream.EndAsync());
    }

    [Fact]
    public async Task A_lease_is_for_those_who_may_write_all_its_keys()
    {
        await GiveAsync("app", (Kind.Write, "a", "b"));
        var lease = (
            await _ann.CallAsync<LeaseGrantResponse>("Lease/LeaseGrant", new LeaseGrantRequest { TTL = 600 })
        ).ID;
        await _ann.CallAsync<PutResponse>("KV/Put", new PutRequest(Put("a")) { Lease = lease });
        await _ann.CallAsync<LeaseKeepAliveResponse>("Lease/LeaseKeepAlive", new LeaseKeepAliveRequest { ID = lease });

        await _root.CallAsync<PutResponse>("KV/Put", new PutRequest(Put("b")) { Lease = lease });

        Assert.Equal(
            EtcdStatus.PermissionDenied,
            await _ann.FailAsync("Lease/LeaseRevoke", new LeaseRevokeRequest { ID = lease })
        );
    }

    [Theory]
    [InlineData("123")]
    [InlineData("a long password, with.dots and ü")]
    public async Task Any_password_logs_in_and_a_new_one_ends_the_old_token(string password)
    {
        Needs.NoWine("PBKDF2");
        await DoAsync("UserChangePassword", new AuthUserChangePasswordRequest { Name = "ann", Password = password });
        var (nobody, look) = (new EtcdClient(_node), new AuthUserGetRequest { Name = "ann" });

        var token = (
            await nobody.CallAsync<AuthenticateResponse>(
                "Auth/Authenticate",
                new AuthenticateRequest { Name = "ann", Password = password }
            )
        ).Token;

        await new EtcdClient(_node, ("token", token)).CallAsync<AuthUserGetResponse>("Auth/UserGet", look);
        Assert.Equal(
            EtcdStatus.InvalidToken,
            await new EtcdClient(_node, ("token", "ann.123")).FailAsync("Auth/UserGet", look)
        );
        Assert.Equal(
            EtcdStatus.AuthenticationFailed,
            await nobody.FailAsync("Auth/Authenticate", new AuthenticateRequest { Name = "ann", Password = "124" })
        );
        await DoAsync("UserChangePassword", new AuthUserChangePasswordRequest { Name = "ann", Password = Secret });
        Assert.Equal(
            EtcdStatus.InvalidToken,
            await new EtcdClient(_node, ("token", token)).FailAsync("Auth/UserGet", look)
        );
    }

    [Fact]
    public void Joined_rights_are_those_of_each_single_key()
    {
        var random = new Random(1);
        for (var sample = 0; sample < 500; sample++)
        {
            var permissions = Enumerable
                .Range(0, random.Next(5))
                .Select(_ =>
                {
                    var (start, kind) = ((byte)random.Next(1, 7), random.Next(3));
                    return new KeyPermission(
                        [start],
                        random.Next(5) == 0 ? [] : [(byte)(start + random.Next(1, 3))],
                        kind != 0,
                        kind != 1
                    );
                })
                .ToList();
            var own = new Caller("ann", (Right)random.Next((int)Right.Monitor, (int)Right.Admin), []);
            own = random.Next(3) > 0 ? own.LimitedTo(own.Right, [new Scope("kv", "\u0003")]) : own;
            var joined = RoleRights.Join(own, permissions);
            var (first, count) = (random.Next(1, 8), random.Next(1, 4));
            var keys = Enumerable.Range(first, count).Select(key => new[] { (byte)key }).ToList();
            bool May(bool writes) =>
                keys.All(key =>
                    own.Require(TouchedKeys.Row("kv", key, writes)) is null
                    || permissions.Any(one => (writes ? one.Writes : one.Reads) && one.Keys.Contains(key))
                );
            var range = TouchedKeys.Rows("kv", new KeyRange(keys[0], new[] { (byte)(first + count) }), writes: true);

            Assert.Equal(May(writes: false), joined.Require(range with { Writes = false }) is null);
            Assert.Equal(May(writes: true), joined.AsWriter().Require(range) is null);
            Assert.Equal(May(writes: true) && May(writes: false), joined.Require(range) is null);
        }
    }

    private static AuthRoleGrantPermissionRequest Grant(string role, Kind kind, string key, string end) =>
        new()
        {
            Name = role,
            Perm = new Permission
            {
                PermType = kind,
                Key = Text(key),
                RangeEnd = Text(end),
            },
        };

    private async Task DoAsync(string method, IMessage request) =>
        Assert.Equal(EtcdStatus.Ok, (await _root.AskAsync($"Auth/{method}", request)).Status);

    private async Task GiveAsync(string role, params (Kind Kind, string Key, string End)[] permissions)
    {
        await DoAsync("RoleAdd", new AuthRoleAddRequest { Name = role });
        await DoAsync("UserGrantRole", new AuthUserGrantRoleRequest { User = "ann", Role = role });
        foreach (var (kind, key, end) in permissions)
        {
            await DoAsync("RoleGrantPermission", Grant(role, kind, key, end));
        }
    }
}
