using System.Text;
using static RaftCluster.Tests.Node.Platform.Security.GuardedNode;

namespace RaftCluster.Tests.Node.Platform.Security;

/// <content>The requests that stay open: feeds and watches, locks and elections.</content>
public sealed partial class RightsMatrixTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory, MemberData(nameof(Kinds))]
    public async Task Feeds_and_watches_give_a_token_the_same_verdicts(string kind)
    {
        await using var node = await StartAsync();
        var token = await MakeAsync(node, kind);
        (string Allowed, string Prefix, string End)[] ranges =
        [
            (Readers, "app/", "app0"),
            (Readers, "app/a", "app/b"),
            (AllRows, "app", "apq"),
            (AllRows, "other", "othes"),
            (AllRows, "", "\0"),
        ];

        foreach (var (allowed, prefix, end) in ranges)
        {
            var keys = $"'key':'{Base64(prefix == "" ? "\0" : prefix)}','range_end':'{Base64(end)}'";
            foreach (
                var request in new[]
                {
                    $"GET /v1/changes?table=kv{(prefix == "" ? "" : $"&prefix={prefix}")}",
                    $"POST /v3/watch {{'create_request':{{{keys}}}}}",
                    $"POST /v3/watch {{'create_request':{{{keys},'prev_kv':true,'start_revision':1}}}}",
                }
            )
            {
                Assert.Equal((request, Has(allowed, kind)), (request, await IsAllowedAsync(node, request, token)));
            }
        }
    }

    [Theory, MemberData(nameof(Kinds))]
    public async Task Locks_and_elections_give_a_token_the_same_verdicts(string kind)
    {
        await using var node = await StartAsync();
        var token = await MakeAsync(node, kind);

        foreach (var (take, read, name) in new[] { (Writers, Readers, "app/job"), ("admin write", AllRows, "job") })
        {
            // Roles are for keys of kv, where etcd's locks lie. Those of the HTTP API lie in $locks.
            var hasRole = kind.StartsWith("role-", StringComparison.Ordinal);
            await JudgeAsync(hasRole ? "" : take, $"PUT /v1/locks/{name}?ttl=1h&owner=me");
            await JudgeAsync(hasRole ? "" : read, $"GET /v1/locks/{name}");
            await JudgeAsync(hasRole ? "" : read, $"GET /v1/locks?prefix={name}");
            await JudgeAsync(hasRole ? "" : take, $"DELETE /v1/locks/{name}?force=true");

            await JudgeAsync(take, $"POST /v3/lock/lock {{'name':'{Base64($"{name}1")}'}}");
            await JudgeAsync(take, $"POST /v3/election/campaign {{'name':'{Base64($"{name}2")}'}}");

            var named = $"{{'name':'{Base64(name)}'}}";
            var leader = (await node.DoAsync($"POST /v3/election/campaign {named}")).Json.GetProperty("leader");
            await JudgeAsync(read, $"POST /v3/election/leader {named}");
            await JudgeAsync(read, $"POST /v3/election/observe {named}");
            await JudgeAsync(take, $"POST /v3/election/proclaim {{'leader':{leader}}}");
            await JudgeAsync(take, $"POST /v3/election/resign {{'leader':{leader}}}");
            await JudgeAsync(take, $"POST /v3/lock/unlock {{'key':'{leader.GetProperty("key")}'}}");
        }

        // A rejected request leaves no lease behind: each has a claim, or is one of the administrator's two.
        var taken = (Has(Writers, kind) ? 2 : 0) + (Has("admin write", kind) ? 2 : 0);
        var leases = await node.DoAsync("POST /v3/lease/leases {}");
        Assert.Equal(2 + taken, leases.Json.GetProperty("leases").GetArrayLength());

        async Task JudgeAsync(string allowed, string request) =>
            Assert.Equal((request, Has(allowed, kind)), (request, await IsAllowedAsync(node, request, token)));
    }

    [Fact]
    public async Task Token_for_a_part_of_a_name_takes_its_lock_by_neither_protocol()
    {
        await using var node = await StartAsync();
        var token = await node.MakeTokenAsync("t", "{'role':'write','on':['kv/job/f','$locks/job/f']}");
        await node.DoAsync("POST /v3/lease/grant {'TTL':3600,'ID':255}", token);

        foreach (var method in new[] { "lock/lock", "election/campaign" })
        {
            var request = $"POST /v3/{method} {{'name':'{Base64("job")}','lease':255}}";
            Assert.False(await IsAllowedAsync(node, request, token));
        }

        Assert.False(await IsAllowedAsync(node, "PUT /v1/locks/job?ttl=1h&owner=me", token));
    }

    [Theory]
    [InlineData("lock/lock")]
    [InlineData("election/campaign")]
    public async Task Waiter_whose_token_is_revoked_gets_the_lock_by_neither_protocol(string method)
    {
        await using var node = await StartAsync();
        var token = await MakeAsync(node, "write-app");
        var claim = $"POST /v3/{method} {{'name':'{Base64("app/job")}'}}";
        await node.DoAsync("PUT /v1/kv/app/job/first x");
        await node.DoAsync("PUT /v1/locks/app/job?ttl=1h&owner=first");
        var byEtcd = node.SendAsync(claim, token);
        var byHttp = node.SendAsync("PUT /v1/locks/app/job?ttl=1h&owner=next&wait=10m", token);
        await Eventually.HoldsAsync(
            "both wait",
            async () =>
                node.Node.Services.Locks.Queue.Read("app/job").Row!.Waiters.Length == 1 && await ClaimsAsync() == 2
        );

        await node.DoAsync("DELETE /v1/tokens/t");
        await node.DoAsync("DELETE /v1/kv/app/job/first");
        await node.DoAsync("DELETE /v1/locks/app/job?owner=first");

        Assert.Equal((401, 401), ((await byHttp).Status, (await byEtcd).Status));
        Assert.Equal(0, await ClaimsAsync());

        async Task<int> ClaimsAsync() =>
            (await node.DoAsync("GET /v1/kv?prefix=app/job/&count=true")).Json.GetProperty("count").GetInt32();
    }

    private static bool Has(string kinds, string kind) => kinds.Split(' ').Contains(kind);

    /// <summary>Reads no more than a stream's first message, in which etcd rejects a watch.</summary>
    private static async Task<bool> IsAllowedAsync(GuardedNode node, string request, string token)
    {
        var parts = request.Replace('\'', '"').Split(' ', 3);
        using var message = new HttpRequestMessage(new HttpMethod(parts[0]), parts[1])
        {
            Version = node.Node.Http2.DefaultRequestVersion,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Content = parts.Length > 2 ? new ByteArrayContent(Encoding.UTF8.GetBytes(parts[2])) : null,
            Headers = { { "Authorization", $"Bearer {token}" } },
        };
        using var answer = await node.Node.Http2.SendAsync(
            message,
            HttpCompletionOption.ResponseHeadersRead,
            Cancellation
        );
        var status = (int)answer.StatusCode;
        Assert.True(status is < 300 or 403 or 404, $"{request}: {status}");
        if (status != 200 || parts[0] != "POST")
        {
            return status != 403;
        }

        using var lines = new StreamReader(await answer.Content.ReadAsStreamAsync(Cancellation));
        return !(await lines.ReadLineAsync(Cancellation))!.Contains("permission denied", StringComparison.Ordinal);
    }
}
