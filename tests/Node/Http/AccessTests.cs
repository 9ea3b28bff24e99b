using System.Text.Json;
using Microsoft.Extensions.Logging.Abstractions;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Auditing;
using RaftCluster.Node.Host;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Security;

namespace RaftCluster.Tests.Node.Http;

/// <summary>Who may do what, where nodes ask for tokens.</summary>
public sealed partial class AccessTests : IDisposable
{
    private const string Admin = "an-administrators-token-of-the-file";

    private static readonly string[] _ranks = ["none", "monitor", "read", "write", "admin"];

    private readonly string _file = Path.GetTempFileName();

    /// <summary>
    /// route and verb → what a token must be good for; written down apart from the code, which is held to it
    /// </summary>
    private static readonly Dictionary<string, string> _needed = new (string Role, string[] Routes)[]
    {
        (
            "none",
            ["GET /livez", "GET /readyz", "GET /ui", "GET /ui/{file}", "GET /openapi.json", "GET /problems/{code}"]
        ),
        (
            "monitor",
            [
                "GET /metrics",
                "GET /v1/cluster",
                "GET /v1/cluster/nodes",
                "GET /v1/cluster/redundancy",
                "GET /v1/members",
                "GET /v1/node",
                "GET /v1/node/log",
                "GET /v1/sites",
                "GET /v1/whoami",
            ]
        ),
        (
            "read",
            [
                "GET /v1/conflicts",
                "GET /v1/kv",
                "GET /v1/kv/{key}",
                "GET /v1/tables",
                "GET /v1/tables/{table}",
                "GET /v1/tables/{table}/rows",
                "GET /v1/tables/{table}/rows/{key}",
                "GET /v1/tables/{table}/history/{key}",
                "GET /v1/tables/{table}/indexes",
                "GET /v1/tables/{table}/indexes/{index}",
                "GET /v1/tables/{table}/copies",
                "GET /v1/tables/{table}/placement",
                "GET /v1/tables/{table}/holders/{key}",
                "GET /v1/changes",
                "GET /v1/leases",
                "GET /v1/leases/{id}",
                "GET /v1/locks",
                "GET /v1/locks/{name}",
                "POST /v1/txn",
                "POST /v1/tables/{table}/ensure",
                "GET /v1/documents/{table}/{name}",
                "GET /v1/subscriptions",
                "GET /v1/subscriptions/{name}",
                "PUT /v1/subscriptions/{name}",
                "DELETE /v1/subscriptions/{name}",
                "POST /v1/subscriptions/{name}/take",
                "POST /v1/subscriptions/{name}/settle",
                "POST /v1/subscriptions/{name}/extend",
                "POST /v1/subscriptions/{name}/pause",
                "POST /v1/subscriptions/{name}/resume",
                "POST /v1/subscriptions/{name}/replay",
                "GET /v1/subscriptions/{name}/dead",
                "DELETE /v1/subscriptions/{name}/dead",
            ]
        ),
        (
            "write",
            [
                "PUT /v1/kv/{key}",
                "PATCH /v1/kv/{key}",
                "DELETE /v1/kv/{key}",
                "DELETE /v1/kv",
                "PUT /v1/tables/{table}/rows/{key}",
                "PATCH /v1/tables/{table}/rows/{key}",
                "DELETE /v1/tables/{table}/rows/{key}",
                "POST /v1/tables/{table}/rows",
                "DELETE /v1/tables/{table}/rows",
                "POST /v1/batch",
                "POST /v1/leases",
                "PUT /v1/leases/{id}",
                "DELETE /v1/leases/{id}",
                "PUT /v1/locks/{name}",
                "DELETE /v1/locks/{name}",
                "POST /v1/uploads",
            ]
        ),
        (
            "admin",
            [
                "PUT /v1/tables/{table}",
                "DELETE /v1/tables/{table}",
                "PUT /v1/tables/{table}/columns/{column}",
                "DELETE /v1/tables/{table}/columns/{column}",
                "GET /v1/snapshot",
                "POST /v1/compact",
                "POST /v1/members",
                "PATCH /v1/members/{id}",
                "DELETE /v1/members/{id}",
                "POST /v1/cluster/leader",
                "POST /v1/cluster/failover",
                "POST /v1/cluster/drain",
                "POST /v1/cluster/undrain",
                "GET /v1/issuers",
                "GET /v1/issuers/{name}",
                "PUT /v1/issuers/{name}",
                "DELETE /v1/issuers/{name}",
                "POST /v1/issuers/{name}/refresh",
                "GET /v1/tokens",
                "GET /v1/tokens/{name}",
                "PUT /v1/tokens/{name}",
                "PATCH /v1/tokens/{name}",
                "POST /v1/enable",
                "GET /v1/node/callers",
                "GET /v1/cluster/top",
                "DELETE /v1/tokens/{name}",
                "PUT /v1/tables/{table}/indexes/{index}",
                "DELETE /v1/tables/{table}/indexes/{index}",
                "POST /v1/tables/{table}/indexes/{index}/verify",
                "POST /v1/tables/{table}/copies",
                "PUT /v1/placement",
                "POST /v1/placement/rows",
                "DELETE /v1/devices/{device}",
                "PUT /v1/sites/{name}",
                "DELETE /v1/sites/{name}",
                "GET /v1/sites/{name}/changes",
                "POST /v1/sites/{name}/compare",
                "POST /v1/sites/{name}/resume",
                "POST /v1/sites/{name}/failover",
                "POST /v1/sites/{name}/failback",
                "POST /v1/cluster/upgrade",
                "POST /v1/subscriptions/{name}/secret",
            ]
        ),
    }
        .SelectMany(needed => needed.Routes.Select(route => (route, needed.Role)))
        .ToDictionary(StringComparer.Ordinal);

    public AccessTests() => File.WriteAllText(_file, $"{Admin}\n");

    public void Dispose() => File.Delete(_file);

    [Fact, Essential]
    public async Task Every_path_and_verb_takes_a_sufficient_token_and_no_lesser_one()
    {
        await using var node = await TestNode.LeaderAsync(Asking);
        var tokens = new List<string?> { null };
        foreach (var role in _ranks[1..])
        {
            tokens.Add(await MakeAsync(node, role, $$"""{"role":"{{role}}"}"""));
        }

        var ofSite = await MakeAsync(node, "elsewhere", """{"role":"site"}""");
        var routed = NodeFeatures.AllRoutes.SelectMany(route =>
            route.Verbs.Select(verb => $"{verb.Verb} {route.Path}")
        );
        string[] withoutHead = ["GET /v1/snapshot", "GET /v1/sites/{name}/changes", "GET /v1/documents/{table}/{name}"];
        var heads = _needed.Keys.Where(key => key.StartsWith("GET ", StringComparison.Ordinal)).Except(withoutHead);
        Assert.Equal(_needed.Keys.Concat(heads.Select(key => $"HEAD {key[4..]}")).Order(), routed.Order());
        foreach (var route in NodeFeatures.AllRoutes)
        {
            foreach (var verb in route.Verbs.Select(each => each.Verb))
            {
                var rank = Array.IndexOf(_ranks, _needed[$"{(verb == "HEAD" ? "GET" : verb)} {route.Path}"]);
                for (var has = 0; has < rank; has++)
                {
                    var answer = await node.SendAsync(
                        verb,
                        PathOf(route.Path),
                        verb is "GET" or "HEAD" or "DELETE" ? null : "{}",
                        Showing(tokens[has])
                    );
                    Assert.True(
                        answer.Status == (has == 0 ? 401 : 403),
                        $"{verb} {route.Path} with {_ranks[has]}: {answer.Status}"
                    );
                }

                if (rank > 0 && route.Path != "/v1/whoami")
                {
                    Assert.Equal(
                        403,
                        (
                            await node.SendAsync(
                                verb,
                                PathOf(route.Path),
                                verb is "GET" or "HEAD" or "DELETE" ? null : "{}",
                                Showing(ofSite)
                            )
                        ).Status
                    );
                }

                if (rank is > 0 and < 4 && verb is "GET" or "HEAD" && route.Path is not "/v1/changes")
                {
                    var served = await node.SendAsync(verb, PathOf(route.Path), null, Showing(tokens[rank]));
                    Assert.True(
                        served.Status is not (401 or 403),
                        $"{verb} {route.Path} with {_ranks[rank]}: {served.Status}"
                    );
                }
            }
        }
    }

    /// <summary>what is asked with a token for kv/app/, orders and $locks/app/ → whether it is let through</summary>
    public static TheoryData<string, string, string?, bool> Limited =>
        new()
        {
            { "GET", "/v1/kv/app/a", null, true },
            { "GET", "/v1/kv/ap", null, false },
            { "GET", "/v1/kv/app%2Fa", null, true },
            { "PUT", "/v1/kv/app/a", "x", true },
            { "PUT", "/v1/kv/other", "x", false },
            { "PATCH", "/v1/kv/other?ttl=1h", null, false },
            { "DELETE", "/v1/kv/other", null, false },
            { "GET", "/v1/kv?prefix=app/", null, true },
            { "GET", "/v1/kv?prefix=app/b", null, true },
            { "GET", "/v1/kv?prefix=app", null, false },
            { "GET", "/v1/kv?start=app/a&end=app/c", null, true },
            { "GET", "/v1/kv?start=app/a&end=b", null, false },
            { "GET", "/v1/kv?start=app/a", null, false },
            { "GET", "/v1/kv", null, false },
            { "DELETE", "/v1/kv?prefix=&all=true", null, false },
            { "GET", "/v1/tables/kv/rows/app/a", null, true },
            { "GET", "/v1/tables/kv/rows/b", null, false },
            { "GET", "/v1/tables/orders/rows", null, true },
            { "POST", "/v1/tables/orders/rows", "{}", true },
            { "POST", "/v1/tables/kv/rows", "x", false },
            { "GET", "/v1/tables/$tokens/rows", null, false },
            { "GET", "/v1/tables", null, false },
            { "GET", "/v1/tables/orders", null, true },
            { "GET", "/v1/tables/kv", null, true },
            { "GET", "/v1/tables/users", null, false },
            { "GET", "/v1/cluster", null, true },
            { "GET", "/v1/changes?table=kv&prefix=app/&wait=0s", null, true },
            { "GET", "/v1/changes?table=kv&wait=0s", null, false },
            { "GET", "/v1/changes?prefix=app/&wait=0s", null, false },
            { "PUT", "/v1/locks/app/l", null, true },
            { "PUT", "/v1/locks/other", null, false },
            { "PUT", "/v1/locks/app/m?guard=app/m", null, true },
            { "DELETE", "/v1/locks/app/m?force=true&guard=drop", null, true },
            { "DELETE", "/v1/locks/other?force=true&guard=drop", null, false },
            { "PUT", "/v1/locks/app/n?guard=other/", null, false },
            { "PUT", "/v1/locks/app/n?guard=app/&guard=other/", null, false },
            { "PUT", "/v1/locks/app/n?guard=a&guard-table=users", null, false },
            { "POST", "/v1/leases", """{"ttl":"10s"}""", true },
            { "GET", "/v1/node/log", null, false },
            { "GET", "/v1/leases", null, false },
            { "GET", "/v1/leases?ids=1", null, false },
            {
                "POST",
                "/v1/txn",
                """{"then":[{"op":"put","key":"app/a","value":"1"},{"op":"range","table":"orders"}]}""",
                true
            },
            {
                "POST",
                "/v1/txn",
                """{"then":[{"op":"put","key":"app/a","value":"1"},{"op":"get","key":"other"}]}""",
                false
            },
            { "POST", "/v1/txn", """{"if":[{"key":"other","exists":true}],"then":[]}""", false },
            { "POST", "/v1/txn", """{"else":[{"op":"deleteRange","prefix":"ap"}]}""", false },
            { "POST", "/v1/txn", """{"then":[{"op":"range"}]}""", false },
            { "POST", "/v1/txn", """{"then":[{"op":"put","value":"makes a key"}]}""", false },
            { "POST", "/v1/txn", """{"then":[{"op":"append","key":"app/a","value":"1"}]}""", true },
            { "POST", "/v1/batch", """{"items":[{"op":"append","key":"other","value":"1"}]}""", false },
            {
                "POST",
                "/v1/txn",
                """{"then":[{"op":"\u0070ut","t\u0061ble":"users","key":"app/a","value":{}}]}""",
                false
            },
            {
                "POST",
                "/v1/batch",
                """{"items":[{"op":"put","key":"app/b","value":"1"},{"then":[{"op":"delete","key":"app/b"}]}]}""",
                true
            },
            {
                "POST",
                "/v1/batch",
                """{"items":[{"op":"put","key":"app/b","value":"1"},{"op":"delete","key":"b"}]}""",
                false
            },
            { "POST", "/v1/batch", """{"items":[{"then":[{"op":"put","key":"b","value":"1"}]}]}""", false },
        };

    [Theory, MemberData(nameof(Limited))]
    public async Task A_limited_token_stays_within_its_rows(string verb, string target, string? body, bool isLetThrough)
    {
        await using var node = await TestNode.LeaderAsync(Asking);
        _ = await node.SendAsync("PUT", "/v1/tables/orders", "{}", Showing(Admin));
        _ = await node.SendAsync("PUT", "/v1/tables/users", "{}", Showing(Admin));
        var token = await MakeAsync(node, "app", """{"role":"write","on":["kv/app/","orders","$locks/app/"]}""");
        var before = node.Store.Applied.Revision;

        var answer = await node.SendAsync(verb, target, body, [.. Showing(token), "Accept: application/json"]);

        Assert.Equal(isLetThrough, answer.Status != 403);
        Assert.True(answer.Status < 500, answer.Text);
        if (!isLetThrough)
        {
            Assert.Equal(("forbidden", before), (answer.Code, node.Store.Applied.Revision));
            Assert.Contains("'app'", answer.Text, StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task A_reader_may_read_in_a_transaction_and_not_write_in_one()
    {
        await using var node = await TestNode.LeaderAsync(Asking);
        var token = await MakeAsync(node, "reader", """{"role":"read"}""");

        Assert.Equal(
            200,
            (
                await node.SendAsync(
                    "POST",
                    "/v1/txn",
                    """{"if":[{"key":"a","revision":5,"op":"lt"}],"then":[{"op":"get","key":"a"}]}""",
                    Showing(token)
                )
            ).Status
        );
        Assert.Equal(
            403,
            (
                await node.SendAsync("POST", "/v1/txn", """{"then":[{"op":"add","key":"a","by":1}]}""", Showing(token))
            ).Status
        );
    }

    [Fact]
    public async Task The_audit_log_has_who_was_rejected_and_nobody_elses_name()
    {
        var file = Path.GetTempFileName();
        using var audit = new AuditLog(file, 1 << 20, "n1", TimeProvider.System);
        await using var node = await TestNode.LeaderAsync(Asking, audit: audit);
        var token = await MakeAsync(node, "web", """{"role":"write"}""");
        Assert.Equal(
            400,
            (await node.SendAsync("PUT", "/v1/tokens/admin-token-file", """{"role":"admin"}""", Showing(Admin))).Status
        );

        Assert.Equal(
            403,
            (
                await node.SendAsync("DELETE", "/v1/members/n3", null, [.. Showing(token), "Raft-Forwarded-By: n3"])
            ).Status
        );
        Assert.Equal(401, (await node.SendAsync("DELETE", "/v1/members/n3", null, Showing("web.wrong"))).Status);
        for (var at = 0; at < 200; at++)
        {
            _ = await node.SendAsync("POST", "/v1/compact", "{}", Showing(token));
        }

        var lines = LiveFile
            .Lines(file)
            .Select(line => JsonElement.Parse(line))
            .Where(line => line.GetProperty("phase").GetString() == "done")
            .ToList();
        var by = lines[0].GetProperty("by");
        Assert.Equal(
            ("member.remove", "web", "not-applied", 403),
            (
                lines[0].GetProperty("action").GetString(),
                by.GetProperty("token").GetString(),
                lines[0].GetProperty("outcome").GetString(),
                lines[0].GetProperty("status").GetInt32()
            )
        );
        Assert.Equal(
            (false, "n3"),
            (by.TryGetProperty("forwardedBy", out _), by.GetProperty("saysForwardedBy").GetString())
        );
        Assert.Equal(
            (401, false),
            (lines[1].GetProperty("status").GetInt32(), lines[1].GetProperty("by").TryGetProperty("token", out _))
        );
        Assert.InRange(lines.Count, 100, 110);
        File.Delete(file);
    }

    [Fact]
    public async Task A_token_takes_no_idempotency_key_from_others_but_from_its_successor()
    {
        await using var node = await TestNode.LeaderAsync(Asking);
        var app = await MakeAsync(node, "app", """{"role":"write","on":["kv/app/"]}""");
        var next = await MakeAsync(node, "app2", """{"role":"write","on":["kv/app/"]}""");
        var reader = await MakeAsync(node, "reader", """{"role":"read"}""");
        string[] key = ["Idempotency-Key: pay-77"];

        Assert.Equal(
            200,
            (
                await node.SendAsync(
                    "POST",
                    "/v1/txn",
                    """{"then":[{"op":"get","key":"a"}]}""",
                    [.. Showing(reader), .. key]
                )
            ).Status
        );
        Assert.Equal(201, (await node.PutAsync("app/a", "1", [.. Showing(app), .. key])).Status);
        var repeated = await node.PutAsync("app/a", "1", [.. Showing(next), .. key]);
        var others = await node.PutAsync("pay", "1", [.. Showing(Admin), .. key]);

        Assert.Equal((201, "true"), (repeated.Status, repeated["Raft-Replayed"]));
        Assert.Equal((201, null), (others.Status, others["Raft-Replayed"]));
    }

    [Fact]
    public async Task A_feed_ends_when_its_token_is_revoked()
    {
        await using var node = await TestNode.LeaderAsync(options =>
            Asking(options) with
            {
                FeedProgress = TimeSpan.FromMilliseconds(50),
            }
        );
        var token = await MakeAsync(node, "web", """{"role":"read"}""");
        using var feed = await FeedReader.OpenAsync(node.Http, "?table=kv", lines: false, Showing(token));
        var batch = node.GetAsync("/v1/changes?wait=10m&table=kv", [.. Showing(token), "Accept: application/json"]);
        await Eventually.HoldsAsync("both are there", () => node.Feeds.Readers == 2);

        _ = await node.SendAsync("DELETE", "/v1/tokens/web", null, Showing(Admin));

        var closed = (await feed.NextChangeAsync())!;
        Assert.Equal(("closed", "unauthenticated"), (closed.Name, closed.Data.GetProperty("reason").GetString()));
        Assert.Null(await feed.NextAsync());
        await node.PutAsync("a", "1", Showing(Admin));
        Assert.Equal((401, "unauthenticated"), ((await batch).Status, (await batch).Code));
    }

    [Fact]
    public async Task Token_is_shown_once_and_holds_until_replaced_or_revoked()
    {
        await using var node = await TestNode.LeaderAsync(Asking);
        var made = await node.SendAsync(
            "PUT",
            "/v1/tokens/web",
            """{"role":"read","on":["orders"]}""",
            [.. Showing(Admin), "Idempotency-Key: k"]
        );
        var first = made.Json.GetProperty("token").GetString()!;
        var repeated = await node.SendAsync(
            "PUT",
            "/v1/tokens/web",
            """{"role":"read","on":["orders"]}""",
            [.. Showing(Admin), "Idempotency-Key: k"]
        );
        var shown = await node.GetAsync("/v1/tokens", Showing(Admin));

        Assert.Equal(
            (201, "true", false),
            (made.Status, repeated["Raft-Replayed"], repeated.Json.TryGetProperty("token", out _))
        );
        Assert.StartsWith("web.", first, StringComparison.Ordinal);
        Assert.Equal(
            """{"name":"web","role":"read","on":["orders"],"revision":1}""",
            shown.Json.GetProperty("items")[0].GetRawText()
        );
        Assert.Equal(200, (await node.GetAsync("/v1/members", Showing(first))).Status);

        var second = await MakeAsync(node, "web", """{"role":"read"}""");
        Assert.Equal(
            (401, 200),
            (
                (await node.GetAsync("/v1/kv", Showing(first))).Status,
                (await node.GetAsync("/v1/kv", Showing(second))).Status
            )
        );

        Assert.Equal(200, (await node.SendAsync("DELETE", "/v1/tokens/web", null, Showing(Admin))).Status);
        var refused = await node.GetAsync("/v1/kv", Showing(second));
        Assert.Equal(
            (401, "unauthenticated", "Bearer realm=\"raftcluster\", error=\"invalid_token\""),
            (refused.Status, refused.Code, refused["WWW-Authenticate"])
        );
        Assert.Equal(404, (await node.SendAsync("DELETE", "/v1/tokens/web", null, Showing(Admin))).Status);
    }

    [Fact]
    public async Task Token_with_a_secret_of_the_client_is_made_from_its_hash()
    {
        await using var node = await TestNode.LeaderAsync(Asking);
        var hash = Convert.ToHexStringLower(TokenRow.HashOf("a-secret-of-my-own"));

        var made = await node.SendAsync(
            "PUT",
            "/v1/tokens/mine",
            $$"""{"role":"read","sha256":"{{hash}}"}""",
            Showing(Admin)
        );

        Assert.False(made.Json.TryGetProperty("token", out _));
        Assert.Equal(200, (await node.GetAsync("/v1/kv", Showing("mine.a-secret-of-my-own"))).Status);
        Assert.Equal(401, (await node.GetAsync("/v1/kv", Showing("mine.another"))).Status);
        Assert.Equal(401, (await node.GetAsync("/v1/kv", Showing("a-secret-of-my-own"))).Status);
    }

    /// <summary>a definition of a token that is none → the member that is wrong</summary>
    public static TheoryData<string, string> Wrong =>
        new()
        {
            { "{}", "role" },
            { """{"role":"root"}""", "role" },
            { """{"role":"read","on":[]}""", "on" },
            { """{"role":"read","on":["kv",5]}""", "on[1]" },
            { """{"role":"read","on":["/x"]}""", "on[0]" },
            { """{"role":"admin","on":["kv"]}""", "on" },
            { """{"role":"read","sha256":"ABC"}""", "sha256" },
            { """{"role":"read","until":"1h"}""", "until" },
        };

    [Theory, MemberData(nameof(Wrong))]
    public async Task A_token_that_is_none_is_rejected_by_the_place_that_is_wrong(string body, string place)
    {
        await using var node = await TestNode.LeaderAsync(Asking);
        var answer = await node.SendAsync("PUT", "/v1/tokens/x", body, Showing(Admin));
        Assert.Equal((400, place, 0), (answer.Status, answer.Field, (int)node.Store.Applied.Revision));
    }

    [Fact]
    public async Task A_follower_that_lacks_a_token_learns_of_it_and_passes_the_asker_on()
    {
        var (leader, follower) = await TestNode.PairAsync(Asking);
        await using var first = leader;
        await using var second = follower;
        var token = await MakeAsync(follower, "web", """{"role":"write"}""");

        Assert.Equal(201, (await follower.PutAsync("a", "1", Showing(token))).Status);
        Assert.Equal(200, (await follower.GetAsync("/v1/cluster/nodes", Showing(token))).Status);
        Assert.DoesNotContain(
            "failure",
            (await follower.GetAsync("/v1/cluster/nodes", Showing(token))).Text,
            StringComparison.Ordinal
        );

        // Without the leader nobody knows whether a token is new: that is no reason to call it wrong.
        follower.Consensus.IsCutOff = true;
        follower.Consensus.LoseLeader();
        var unsure = await follower.GetAsync("/v1/kv/a", Showing("other.token"));
        Assert.Equal((503, "true"), (unsure.Status, unsure.Json.GetProperty("retryable").GetRawText()));
        var local = await follower.GetAsync("/v1/kv/a?consistency=local", Showing(token));
        Assert.Equal((200, "no-transform, no-cache, private"), (local.Status, local["Cache-Control"]));
    }

    private static string[] Showing(string? token) => token is null ? [] : [$"Authorization: Bearer {token}"];

    private static async Task<string> MakeAsync(TestNode node, string name, string body) =>
        (await node.SendAsync("PUT", $"/v1/tokens/{name}", body, Showing(Admin)))
            .Json.GetProperty("token")
            .GetString()!;

    private static string PathOf(string route) =>
        route
            .Replace("{key}", "a", StringComparison.Ordinal)
            .Replace("{table}", "kv", StringComparison.Ordinal)
            .Replace("{column}", "c", StringComparison.Ordinal)
            .Replace("{index}", "i", StringComparison.Ordinal)
            .Replace("{id}", "7", StringComparison.Ordinal)
            .Replace("{device}", new string('0', 64), StringComparison.Ordinal)
            .Replace("{name}", "l", StringComparison.Ordinal)
            .Replace("{code}", "absent", StringComparison.Ordinal)
            .Replace("{file}", "app.js", StringComparison.Ordinal);

    [Fact]
    public async Task A_page_of_another_site_has_no_token()
    {
        await using var node = await TestNode.LeaderAsync(Asking);

        Assert.Equal(
            401,
            (
                await node.SendAsync(
                    "POST",
                    "/v1/txn",
                    "{}",
                    "Origin: https://evil.example",
                    "Sec-Fetch-Site: cross-site"
                )
            ).Status
        );
    }

    private NodeOptions Asking(NodeOptions options) =>
        options with
        {
            Security = new NodeSecurity(null, AdminTokens.Open(_file, TimeProvider.System, NullLogger.Instance)),
        };
}
