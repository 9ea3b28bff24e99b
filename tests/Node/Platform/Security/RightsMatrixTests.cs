using RaftCluster.Node.Api;
using RaftCluster.Node.Features.Etcd;
using static RaftCluster.Tests.Node.Platform.Security.GuardedNode;

namespace RaftCluster.Tests.Node.Platform.Security;

/// <summary>Each kind of token gets the same verdict on each operation, by HTTP and by etcd's API.</summary>
public sealed partial class RightsMatrixTests
{
    private const string Readers = "admin write read write-app read-app role-write role-read";
    private const string Writers = "admin write write-app role-write";
    private const string AllRows = "admin write read";

    private static readonly string _own = Base64("app/a");
    private static readonly string _other = Base64("other");
    private static readonly string _ownRange = $"'key':'{Base64("app/")}','range_end':'{Base64("app0")}'";
    private static readonly string _wideRange = $"'key':'{Base64("app/")}','range_end':'{Base64("b")}'";

    // Who may, the request by HTTP, and the one by etcd's gateway.
    private static readonly (string Allowed, string Http, string Etcd)[] _operations =
    [
        (Readers, "GET /v1/kv/app/a", $"kv/range {{'key':'{_own}'}}"),
        (AllRows, "GET /v1/kv/other", $"kv/range {{'key':'{_other}'}}"),
        (Readers, "GET /v1/kv?prefix=app/", $"kv/range {{{_ownRange}}}"),
        (AllRows, "GET /v1/kv?start=app/&end=b", $"kv/range {{{_wideRange}}}"),
        (Writers, "PUT /v1/kv/app/a x", $"kv/put {{'key':'{_own}'}}"),
        ("admin write", "PUT /v1/kv/other x", $"kv/put {{'key':'{_other}'}}"),
        (Writers, "DELETE /v1/kv/app/a", $"kv/deleterange {{'key':'{_own}'}}"),
        (Writers, "DELETE /v1/kv?prefix=app/", $"kv/deleterange {{{_ownRange}}}"),
        ("admin write", "DELETE /v1/kv?start=app/&end=b", $"kv/deleterange {{{_wideRange}}}"),
        (Readers, "POST /v1/txn {'then':[]}", "kv/txn {}"),
        (
            AllRows,
            "POST /v1/txn {'if':[{'key':'other','exists':true}]}",
            $"kv/txn {{'compare':[{{'key':'{_other}'}}]}}"
        ),
        (
            Writers,
            "POST /v1/txn {'else':[{'op':'put','key':'app/a','value':'x'}]}",
            $"kv/txn {{'failure':[{{'request_put':{{'key':'{_own}'}}}}]}}"
        ),
        (Writers, "POST /v1/leases {'ttl':'1h'}", "lease/grant {'TTL':3600}"),
        (AllRows, "GET /v1/leases", "lease/leases {}"),
        ($"{Readers} monitor no-role", "GET /v1/members", "cluster/member/list {}"),
        ($"{Readers} monitor no-role", "GET /v1/cluster", "maintenance/status {}"),
        ("admin", "GET /v1/tokens", "auth/user/list {}"),
        ("admin", "DELETE /v1/tokens/nobody", "auth/user/delete {'name':'nobody'}"),
        ("admin", "POST /v1/compact {'revision':1}", "kv/compaction {'revision':1}"),
        ("admin", "DELETE /v1/members/nobody", "cluster/member/remove {'ID':1}"),
    ];

    // Who may renew, list and end a lease; whether the token itself has made it; and the row on it.
    private static readonly (string Renew, string Read, string End, bool IsOwn, string? Row)[] _leases =
    [
        (Writers, Readers, Writers, true, null),
        (Writers, Readers, Writers, true, "app/leased"),
        ("admin write", AllRows, "admin write", true, "leased"),
        (Writers, Readers, "admin write", false, null),
        (Writers, Readers, "admin write", false, "app/leased"),
        ("admin write", AllRows, "admin write", false, "leased"),
    ];

    public static TheoryData<string> Kinds => [.. $"{Readers} monitor no-role site".Split(' ')];

    [Theory, Long, MemberData(nameof(Kinds))]
    public async Task Both_protocols_give_a_token_the_same_verdicts(string kind)
    {
        await using var node = await StartAsync();
        var token = await MakeAsync(node, kind);
        var wrong = new List<string>();

        foreach (var (allowed, http, etcd) in _operations)
        {
            await JudgeAsync(allowed, http);
            await JudgeAsync(allowed, $"POST /v3/{etcd}");
        }

        foreach (var (renew, read, end, isOwn, row) in _leases)
        {
            var maker = isOwn && Writers.Split(' ').Contains(kind) ? token : Admin;
            var (first, second) = (await node.GrantLeaseAsync(maker), await node.GrantLeaseAsync(maker));
            if (row is not null)
            {
                await node.DoAsync($"PUT /v1/kv/{row}1?lease={first} x");
                await node.DoAsync($"PUT /v1/kv/{row}2?lease={second} x");
            }

            await JudgeAsync(renew, $"PUT /v1/leases/{first}");
            await JudgeAsync(renew, $"POST /v3/lease/keepalive {{'ID':{second}}}");
            await JudgeAsync(read, $"GET /v1/leases/{first}");
            await JudgeAsync(read, $"POST /v3/lease/timetolive {{'ID':{second},'keys':true}}");
            await JudgeAsync(Readers, $"POST /v3/lease/timetolive {{'ID':{second}}}");
            await JudgeAsync(end, $"DELETE /v1/leases/{first}");
            await JudgeAsync(end, $"POST /v3/lease/revoke {{'ID':{second}}}");
        }

        Assert.Empty(wrong);

        async Task JudgeAsync(string allowed, string request)
        {
            var answer = await node.SendAsync(request, token);
            if (answer.Status is 401 or 500 || (answer.Status != 403) != allowed.Split(' ').Contains(kind))
            {
                wrong.Add($"{request}: {answer.Status} {answer.Text}");
            }
        }
    }

    [Fact]
    public async Task User_with_roles_ends_a_shared_lease_of_etcd_once_it_has_keys()
    {
        await using var node = await StartAsync();
        var token = await MakeAsync(node, "role-write");
        await node.DoAsync("POST /v3/lease/grant {'TTL':3600,'ID':77}");

        Assert.Equal(403, (await node.SendAsync("POST /v3/lease/revoke {'ID':77}", token)).Status);
        await node.DoAsync("PUT /v1/kv/app/a?lease=77 x", token);
        await node.DoAsync("POST /v3/lease/revoke {'ID':77}", token);
    }

    [Fact]
    public async Task Whatever_etcd_audits_is_for_administrators()
    {
        await using var node = await StartAsync();

        var methods = new EtcdMethods(node.Node.Services).Grpc.Values;

        Assert.All(
            methods.Where(method => method.Action is not null),
            method => Assert.Equal(Right.Admin, method.RequiredRight)
        );
    }

    [Fact]
    public async Task No_order_of_role_changes_widens_a_limited_token()
    {
        await using var node = await StartAsync();
        var token = await MakeAsync(node, "write-app");
        await node.DoAsync("POST /v3/auth/role/add {'name':'empty'}");
        var random = new Random(1);
        string[] roles = ["read", "write", "monitor", "root", "admin", "empty"];

        for (var step = 0; step < 100; step++)
        {
            var role = roles[random.Next(roles.Length)];
            _ = await node.SendAsync(
                random.Next(2) == 0
                    ? $"POST /v3/auth/user/grant {{'user':'t','role':'{role}'}}"
                    : $"POST /v3/auth/user/revoke {{'name':'t','role':'{role}'}}"
            );

            Assert.Equal(403, (await node.SendAsync("GET /v1/kv/other", token)).Status);
        }

        await node.DoAsync("POST /v3/auth/user/grant {'user':'t','role':'write'}");
        await node.DoAsync("PUT /v1/kv/app/a x", token);
    }

    [Fact]
    public void Caller_that_is_limited_to_no_scope_has_no_rows() =>
        Assert.False(new Caller("t", Right.Read, []).LimitedTo(Right.Read, []).Covers("kv", "a"u8.ToArray()));

    private static async Task<string> MakeAsync(GuardedNode node, string kind)
    {
        var parts = kind.Split('-');
        if (parts is [var role, "app"])
        {
            return await node.MakeTokenAsync("t", $"{{'role':'{role}','on':['kv/app/','$locks/app/']}}");
        }

        if (parts.Length == 1)
        {
            return await node.MakeTokenAsync("t", $"{{'role':'{kind}'}}");
        }

        var token = await node.MakeTokenAsync("t", "{'role':'monitor'}");
        await node.DoAsync("POST /v3/auth/role/add {'name':'app'}");
        await node.DoAsync("POST /v3/auth/user/grant {'user':'t','role':'app'}");
        if (kind != "no-role")
        {
            var type = kind == "role-write" ? "READWRITE" : "READ";
            await node.DoAsync($"POST /v3/auth/role/grant {{'name':'app','perm':{{'permType':'{type}',{_ownRange}}}}}");
        }

        return token;
    }
}
