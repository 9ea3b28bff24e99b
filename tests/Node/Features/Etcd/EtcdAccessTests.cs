using System.Text.Json;
using Google.Protobuf;
using Microsoft.Extensions.Logging.Abstractions;
using RaftCluster.Node.Core.Auditing;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Rpc;
using RaftCluster.Node.Platform.Security;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Node.Features.Etcd;

/// <summary>Who may do what by etcd's API, where nodes ask for tokens.</summary>
public sealed class EtcdAccessTests : IDisposable
{
    private const string Admin = "an-administrators-token-of-the-file";

    private readonly string _file = Path.GetTempFileName();

    public EtcdAccessTests() => File.WriteAllText(_file, $"{Admin}\n");

    public void Dispose() => File.Delete(_file);

    [Fact]
    public async Task A_client_logs_in_with_a_tokens_name_and_secret()
    {
        await using var node = await TestNode.LeaderAsync(Asking);
        var secret = (await MakeAsync(node, "web", """{"role":"write"}""")).Split('.')[1];
        var nobody = new EtcdClient(node);

        var made = await nobody.CallAsync<AuthenticateResponse>(
            "Auth/Authenticate",
            new AuthenticateRequest { Name = "web", Password = secret }
        );
        foreach (var header in (string[])["token", "authorization"])
        {
            await new EtcdClient(node, (header, made.Token)).CallAsync<PutResponse>("KV/Put", Put("a"));
        }

        var root = await nobody.CallAsync<AuthenticateResponse>(
            "Auth/Authenticate",
            new AuthenticateRequest { Name = "root", Password = Admin }
        );
        await new EtcdClient(node, ("token", root.Token)).CallAsync<CompactionResponse>(
            "KV/Compact",
            new CompactionRequest { Revision = 1 }
        );

        Assert.Equal(EtcdStatus.UserEmpty, await nobody.FailAsync("KV/Put", Put("a")));
        Assert.Equal(
            EtcdStatus.InvalidToken,
            await new EtcdClient(node, ("token", "web.wrong")).FailAsync("KV/Put", Put("a"))
        );
        foreach (
            var (name, password) in ((string, string)[])
                [("web", "wrong"), ("other", secret), ("web", Admin), ("root", secret)]
        )
        {
            Assert.Equal(
                EtcdStatus.AuthenticationFailed,
                await nobody.FailAsync(
                    "Auth/Authenticate",
                    new AuthenticateRequest { Name = name, Password = password }
                )
            );
        }
    }

    [Fact, Long]
    public async Task A_node_that_asks_for_no_token_says_so_and_clients_go_on_without()
    {
        await using var node = await TestNode.LeaderAsync();
        var client = new EtcdClient(node);

        Assert.Equal(
            EtcdStatus.AuthenticationOff,
            await client.FailAsync("Auth/Authenticate", new AuthenticateRequest { Name = "a", Password = "b" })
        );
        Assert.False((await client.CallAsync<AuthStatusResponse>("Auth/AuthStatus", new AuthStatusRequest())).Enabled);
        Assert.Equal(
            StatusCode.FailedPrecondition,
            (await client.FailAsync("Auth/AuthEnable", new AuthEnableRequest())).Code
        );
    }

    private static readonly TxnRequest _nested = new()
    {
        Success =
        {
            new RequestOp { RequestTxn = new TxnRequest { Failure = { new RequestOp { RequestPut = Put("other") } } } },
        },
    };

    /// <summary>method, what is asked with a token for kv/app/, whether it is let through</summary>
    public static TheoryData<string, IMessage, bool> Limited =>
        new()
        {
            {
                "KV/Range",
                new RangeRequest { Key = Text("app/a") },
                true
            },
            {
                "KV/Range",
                new RangeRequest { Key = Text("app/"), RangeEnd = Text("app0") },
                true
            },
            {
                "KV/Range",
                new RangeRequest { Key = Text("ap") },
                false
            },
            {
                "KV/Range",
                new RangeRequest { Key = Text("app/"), RangeEnd = Text("app1") },
                false
            },
            {
                "KV/Range",
                new RangeRequest { Key = Text("app/"), RangeEnd = Zero },
                false
            },
            { "KV/Put", Put("app/a"), true },
            { "KV/Put", Put("b"), false },
            {
                "KV/DeleteRange",
                new DeleteRangeRequest { Key = Text("app/"), RangeEnd = Text("app0") },
                true
            },
            {
                "KV/DeleteRange",
                new DeleteRangeRequest { Key = Zero, RangeEnd = Zero },
                false
            },
            {
                "KV/Txn",
                new TxnRequest { Success = { new RequestOp { RequestPut = Put("app/a") } } },
                true
            },
            {
                "KV/Txn",
                new TxnRequest { Failure = { new RequestOp { RequestPut = Put("other") } } },
                false
            },
            {
                "KV/Txn",
                new TxnRequest
                {
                    Compare =
                    {
                        new Compare { Key = Text("other"), Version = 0 },
                    },
                },
                false
            },
            {
                "KV/Txn",
                new TxnRequest
                {
                    Compare =
                    {
                        new Compare
                        {
                            Key = Text("app/"),
                            RangeEnd = Text("b"),
                            Version = 0,
                        },
                    },
                },
                false
            },
            { "KV/Txn", _nested, false },
            {
                "KV/Compact",
                new CompactionRequest { Revision = 1 },
                false
            },
            { "Lease/LeaseLeases", new LeaseLeasesRequest(), false },
            {
                "Lease/LeaseRevoke",
                new LeaseRevokeRequest { ID = 4 },
                false
            },
            {
                "Lease/LeaseTimeToLive",
                new LeaseTimeToLiveRequest { ID = 4, Keys = true },
                false
            },
            {
                "KV/Put",
                new PutRequest { Key = Text("app/a"), Lease = 4 },
                false
            },
            { "Maintenance/HashKV", new HashKVRequest(), false },
            { "Auth/UserList", new AuthUserListRequest(), false },
            {
                "Auth/UserAdd",
                new AuthUserAddRequest
                {
                    Name = "x",
                    Options = new UserAddOptions { NoPassword = true },
                },
                false
            },
        };

    [Theory, MemberData(nameof(Limited))]
    public async Task A_limited_token_reaches_only_its_keys(string method, IMessage request, bool isLetThrough)
    {
        await using var node = await TestNode.LeaderAsync(Asking);
        var client = new EtcdClient(
            node,
            ("token", await MakeAsync(node, "app", """{"role":"write","on":["kv/app/"]}"""))
        );
        var root = new EtcdClient(node, ("token", Admin));
        await root.CallAsync<PutResponse>("KV/Put", Put("app/a"));
        await root.CallAsync<PutResponse>("KV/Put", Put("other"));
        var others = await root.CallAsync<LeaseGrantResponse>(
            "Lease/LeaseGrant",
            new LeaseGrantRequest { ID = 4, TTL = 60 }
        );
        await root.CallAsync<PutResponse>("KV/Put", new PutRequest { Key = Text("other"), Lease = others.ID });
        var before = node.Store.Applied.Revision;

        var status = await client.FailAsync(method, request);

        Assert.Equal(isLetThrough ? EtcdStatus.Ok : EtcdStatus.PermissionDenied, status);
        Assert.True(isLetThrough || node.Store.Applied.Revision == before);
    }

    [Fact]
    public async Task A_revoked_token_ends_its_watches_and_keep_alives()
    {
        await using var node = await TestNode.LeaderAsync(Asking);
        var token = await MakeAsync(node, "web", """{"role":"write","on":["kv/app/"]}""");
        var client = new EtcdClient(node, ("token", token));
        await using var watches = await client.OpenAsync("Watch/Watch");
        await watches.SendAsync(Watch("other"));
        var refused = await watches.ReadAsync<WatchResponse>();
        Assert.Equal(
            (true, true, "rpc error: code = PermissionDenied desc = etcdserver: permission denied"),
            (refused.Created, refused.Canceled, refused.CancelReason)
        );
        await watches.SendAsync(Watch("app/a"));
        Assert.False((await watches.ReadAsync<WatchResponse>()).Canceled);
        await using var leases = await client.OpenAsync("Lease/LeaseKeepAlive");
        var lease = await client.CallAsync<LeaseGrantResponse>("Lease/LeaseGrant", new LeaseGrantRequest { TTL = 60 });
        await leases.SendAsync(new LeaseKeepAliveRequest { ID = lease.ID });
        Assert.Equal(60, (await leases.ReadAsync<LeaseKeepAliveResponse>()).TTL);

        _ = await node.SendAsync("DELETE", "/v1/tokens/web", null, $"Authorization: Bearer {Admin}");
        await leases.SendAsync(new LeaseKeepAliveRequest { ID = lease.ID });

        Assert.Equal(EtcdStatus.InvalidToken, await leases.EndAsync());
        Assert.Equal(EtcdStatus.InvalidToken, await watches.EndAsync());
        await Eventually.HoldsAsync("nobody follows changes", () => node.Feeds.Readers == 0);
    }

    [Fact]
    public async Task Users_and_roles_are_tokens()
    {
        var audit = Path.GetTempFileName();
        using var log = new AuditLog(audit, 1 << 20, "n1", TimeProvider.System);
        await using var node = await TestNode.LeaderAsync(Asking, audit: log);
        var root = new EtcdClient(node, ("token", Admin));
        const string password = "a-long-password-of-my-own";

        await root.CallAsync<AuthUserAddResponse>(
            "Auth/UserAdd",
            new AuthUserAddRequest { Name = "ann", Password = password }
        );
        Assert.Equal(
            EtcdStatus.UserExists,
            await root.FailAsync("Auth/UserAdd", new AuthUserAddRequest { Name = "ann", Password = password })
        );
        Assert.Equal(
            StatusCode.InvalidArgument,
            (await root.FailAsync("Auth/UserAdd", new AuthUserAddRequest { Name = "bob", Password = "" })).Code
        );
        var ann = new EtcdClient(node, ("token", $"ann.{password}"));
        Assert.Equal(EtcdStatus.PermissionDenied, await ann.FailAsync("KV/Put", Put("a")));

        await root.CallAsync<AuthUserGrantRoleResponse>(
            "Auth/UserGrantRole",
            new AuthUserGrantRoleRequest { User = "ann", Role = "write" }
        );
        await ann.CallAsync<PutResponse>("KV/Put", Put("a"));
        Assert.Equal(
            EtcdStatus.PermissionDenied,
            await ann.FailAsync("Auth/UserDelete", new AuthUserDeleteRequest { Name = "ann" })
        );
        Assert.Equal(
            ["write"],
            (await ann.CallAsync<AuthUserGetResponse>("Auth/UserGet", new AuthUserGetRequest { Name = "ann" })).Roles
        );
        Assert.Equal(
            ["ann"],
            (await root.CallAsync<AuthUserListResponse>("Auth/UserList", new AuthUserListRequest())).Users
        );
        Assert.Equal(
            EtcdStatus.RoleNotFound,
            await root.FailAsync("Auth/UserGrantRole", new AuthUserGrantRoleRequest { User = "ann", Role = "x" })
        );
        Assert.Equal(
            EtcdStatus.RoleNotGranted,
            await root.FailAsync("Auth/UserRevokeRole", new AuthUserRevokeRoleRequest { Name = "ann", Role = "read" })
        );

        await root.CallAsync<AuthUserDeleteResponse>("Auth/UserDelete", new AuthUserDeleteRequest { Name = "ann" });
        Assert.Equal(EtcdStatus.InvalidToken, await ann.FailAsync("KV/Put", Put("a")));
        Assert.Equal(
            EtcdStatus.UserNotFound,
            await root.FailAsync("Auth/UserDelete", new AuthUserDeleteRequest { Name = "ann" })
        );

        var text = LiveFile.Text(audit);
        File.Delete(audit);
        Assert.DoesNotContain(password, text, StringComparison.Ordinal);
        var lines = text.Split('\n', StringSplitOptions.RemoveEmptyEntries)
            .Select(line => JsonElement.Parse(line))
            .Where(line => line.GetProperty("action").GetString() == "token.revoke")
            .ToList();
        Assert.Equal(
            ["done", "requested", "outcome", "requested", "outcome"],
            lines.Select(line => line.GetProperty("phase").GetString())
        );
        Assert.Equal("ann", lines[0].GetProperty("by").GetProperty("token").GetString());
        Assert.Equal(
            ("applied", "admin-token-file"),
            (lines[2].GetProperty("outcome").GetString(), lines[1].GetProperty("by").GetProperty("token").GetString())
        );
    }

    [Fact]
    public async Task A_page_of_another_site_can_not_write()
    {
        await using var node = await TestNode.LeaderAsync();
        string[] foreign = ["Origin: https://evil.example", "Sec-Fetch-Site: cross-site", "Content-Type: text/plain"];

        Assert.Equal(403, (await node.SendAsync("POST", "/v3/kv/put", """{"key":"YQ=="}""", foreign)).Status);
        Assert.Equal(
            403,
            (
                await node.SendAsync("POST", "/v3alpha/kv/put", """{"key":"YQ=="}""", "Host: rebind.evil.example:8001")
            ).Status
        );
        var status = await new EtcdClient(node, ("Origin", "https://evil.example")).FailAsync("KV/Put", Put("a"));
        Assert.Equal(StatusCode.PermissionDenied, status.Code);
        Assert.Contains("is not listed in --allow-origin", status.Text, StringComparison.Ordinal);
        Assert.Equal(0, node.Store.Applied.Revision);
        Assert.Equal(200, (await node.SendAsync("POST", "/v3/kv/put", """{"key":"YQ=="}""")).Status);
    }

    private NodeOptions Asking(NodeOptions options) =>
        options with
        {
            Security = NodeSecurity.None with
            {
                Admins = AdminTokens.Open(_file, TimeProvider.System, NullLogger.Instance),
            },
        };

    private static async Task<string> MakeAsync(TestNode node, string name, string body) =>
        (await node.SendAsync("PUT", $"/v1/tokens/{name}", body, $"Authorization: Bearer {Admin}"))
            .Json.GetProperty("token")
            .GetString()!;

    private static ByteString Zero => ByteString.CopyFrom(0);

    private static ByteString Text(string text) => ByteString.CopyFromUtf8(text);

    private static PutRequest Put(string key) => new() { Key = Text(key), Value = Text("1") };

    private static WatchRequest Watch(string key) =>
        new() { CreateRequest = new WatchCreateRequest { Key = Text(key) } };
}
