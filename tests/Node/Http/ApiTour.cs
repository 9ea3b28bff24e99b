using System.Text.Json;
using RaftCluster.Node.Consensus;

namespace RaftCluster.Tests.Node.Http;

/// <summary>Requests that lead one node through every operation of the HTTP API.</summary>
internal static class ApiTour
{
    /// <summary>Status, verb, target and body, in an order in which each finds what it needs.</summary>
    private const string Steps = """
        201 POST /v1/leases {"ttl":"1h","owner":"me"}
        201 PUT /v1/kv/a?lease=2 1
        200 PUT /v1/leases/2
        200 GET /v1/leases/2
        201 PUT /v1/kv/%ff?idempotency-key=k 1
        201 PUT /v1/kv/%ff?idempotency-key=k 1
        422 PUT /v1/kv/b?idempotency-key=k 2
        412 PUT /v1/kv/b?if-match=* 2
        412 PUT /v1/kv/b?fence=l;1 2
        200 GET /v1/kv/a
        304 GET /v1/kv/a?if-none-match=*
        404 GET /v1/kv/b
        200 GET /v1/kv
        200 GET /v1/kv?limit=1&keys=true
        200 GET /v1/kv?count=true
        400 GET /v1/kv?limit=0
        200 POST /v1/txn {"then":[{"op":"put","key64":"/g==","value64":"/w==","lease":"LARGE"}]}
        200 GET /v1/tables/kv/history/%fe
        200 GET /v1/kv?separator=a
        200 PUT /v1/leases/LARGE
        200 GET /v1/leases/LARGE
        200 GET /v1/leases
        200 GET /v1/leases?limit=1
        200 GET /v1/kv
        200 PATCH /v1/kv/%ff?ttl=1h
        200 DELETE /v1/kv/%ff
        201 PUT /v1/tables/t {"columns":[{"name":"n","type":"number","nullable":true,"default":0}],"maxRows":2}
        201 PUT /v1/tables/t/rows/r?ttl=1h {"n":1}
        201 POST /v1/tables/t/rows?lease=2 {}
        507 POST /v1/tables/t/rows {}
        200 PATCH /v1/tables/t/rows/r {"n":2}
        200 PUT /v1/tables/t/rows/r?lease=LARGE {"n":2}
        200 GET /v1/tables/t/rows/r
        200 GET /v1/tables/t/history/r?limit=1
        200 GET /v1/tables/t/rows?separator=r
        200 GET /v1/tables/t/rows
        201 PUT /v1/tables/t/columns/at {"type":"string","format":"date-time","nullable":true}
        200 PUT /v1/tables/t/columns/n {"name":"n","type":"number","nullable":true}
        200 GET /v1/tables/t
        200 DELETE /v1/tables/t/columns/at
        200 GET /v1/tables/kv
        201 PUT /v1/tables/t/indexes/i {"columns":["n"],"unique":true}
        200 PUT /v1/tables/t/indexes/i {"columns":["n"],"unique":true}
        409 PUT /v1/tables/t/rows/s {"n":2}
        200 GET /v1/tables/t/indexes
        200 GET /v1/tables/t/indexes/i
        200 GET /v1/tables/t/rows?index=i
        200 POST /v1/tables/t/indexes/i/verify
        200 GET /v1/tables/t/indexes/i?duplicates=true
        200 DELETE /v1/tables/t/indexes/i
        200 POST /v1/tables/t/ensure {}
        200 GET /v1/tables/t
        201 POST /v1/tables/ensured/ensure {"columns":[{"name":"n","type":"number"}],"indexes":[{"name":"n","columns":["n"],"unique":true}]}
        200 POST /v1/txn {"if":[{"key":"a","exists":true}],"then":[{"op":"put","key":"c","value":"1","ttl":"1h"},{"op":"add","key":"c"},{"op":"get","key":"c"}]}
        200 POST /v1/txn {"then":[{"op":"range","prefix":"c"},{"op":"append","key":"c","value":"x"},{"op":"delete","key":"c"},{"op":"deleteRange","prefix":"c"}]}
        200 POST /v1/batch {"items":[{"op":"add","key":"d"},{"op":"patch","table":"t","key":"r","value":{}},{"op":"delete","key":"d"}]}
        200 POST /v1/batch {"items":[{"op":"put","table":"none","key":"r","value":{}},{"then":[{"op":"put","key":"e","value":""}]}]}
        200 GET /v1/changes?from=1
        200 GET /v1/changes?from=0
        200 GET /v1/changes?from=1&format=debezium
        201 PUT /v1/tables/k {"key":"revision","maxBytes":9999}
        200 POST /v1/txn {"then":[{"op":"put","table":"k","value":{}},{"op":"patch","table":"t","key":"r","value":{}}]}
        200 POST /v1/batch {"items":[{"op":"put","table":"k","value":{},"lease":"LARGE","idempotencyKey":"i"}]}
        200 POST /v1/batch {"items":[{"op":"put","table":"k","value":{},"lease":"LARGE","idempotencyKey":"i"}]}
        200 POST /v1/uploads {"writes":[{"id":"a","rows":[{"table":"none","key":"r","value":{}}]}]}
        200 POST /v1/uploads {"device":"d","number":1,"writes":[]}
        200 POST /v1/uploads {"device":"d","number":1,"writes":[]}
        409 POST /v1/uploads {"device":"d","number":3,"writes":[]}
        200 DELETE /v1/devices/18ac3e7343f016890c510e93f935261169d9e3f565436429830faf0934f4f8e4
        200 GET /v1/tables
        200 DELETE /v1/tables/t/rows/r
        200 DELETE /v1/tables/t/rows?all=true
        200 DELETE /v1/tables/t
        200 DELETE /v1/leases/2
        200 DELETE /v1/kv?all=true
        200 PUT /v1/locks/l?owner=me&ttl=1h&guard=g
        409 PUT /v1/locks/l?owner=you
        200 PUT /v1/locks/m?owner=me&ttl=1h
        200 GET /v1/locks?limit=1
        200 GET /v1/locks/l
        200 GET /v1/locks
        200 DELETE /v1/locks/l?owner=me
        201 PUT /v1/tokens/app {"role":"read","on":["kv/app/"],"ttl":"1h","limits":{"requests":9,"writeBytes":9,"readBytes":9,"open":9},"without":["leases"]}
        200 GET /v1/tokens/app
        200 PATCH /v1/tokens/app {"limits":{"requests":5},"without":["monitor"]}
        400 GET /v1/documents/t/plan
        200 GET /v1/tokens/ann
        200 GET /v1/tokens
        200 DELETE /v1/tokens/app
        201 PUT /v1/tables/m {"leaderless":{"w":1,"r":1,"sloppy":true},"conflicts":"merge","columns":[{"name":"n","type":"number","merge":"sum"}]}
        201 PUT /v1/tables/e {"leaderless":{"ttl":"1h"},"conflicts":"merge","columns":[{"name":"n","type":"number","merge":"sum"}]}
        201 PATCH /v1/tables/e/rows/r [{"op":"add","column":"n","by":2}]
        200 GET /v1/tables/e
        201 PUT /v1/tables/c {"leaderless":{},"conflicts":"record"}
        201 PUT /v1/tables/c/rows/r?w=1&ttl=1h {"n":1}
        200 PUT /v1/tables/c/rows/r?w=1 {"n":2}
        201 POST /v1/tables/c/rows?w=1&n=all&ttl=1h {}
        200 GET /v1/tables/c/rows/r
        201 PUT /v1/tables/c/rows/t?ttl=1h {}
        200 GET /v1/tables/c/rows/t
        200 GET /v1/tables/c/rows?r=1
        200 GET /v1/tables/c/rows/r?conflicts=true&n=1
        400 GET /v1/tables/c/rows/r?n=2
        409 DELETE /v1/tables/c/rows/r
        201 PUT /v1/tables/c/rows/q {}
        200 DELETE /v1/tables/c/rows/q
        200 GET /v1/conflicts?table=c
        200 GET /v1/tables/c/copies
        200 POST /v1/tables/c/copies
        201 PUT /v1/tables/p {"leaderless":{"n":1,"partitions":2}}
        200 GET /v1/tables/p
        200 GET /v1/tables/p/placement?layout=true
        200 GET /v1/tables/p/holders/q
        200 GET /v1/tables/p/copies
        200 PUT /v1/placement {"paused":false}
        200 GET /v1/cluster/redundancy
        200 GET /v1/node
        200 POST /v1/placement/rows ROW
        200 PATCH /v1/members/n1 {"zone":"a","weight":50}
        200 GET /v1/tables
        201 PUT /v1/sites/eu {"own":true}
        201 PUT /v1/tables/s {"sites":["eu","us"],"conflicts":"home","home":{"":"eu"}}
        200 PUT /v1/tables/s {}
        201 PUT /v1/tables/s/rows/r {}
        200 GET /v1/tables/s/rows/r?conflicts=true
        200 DELETE /v1/tables/s/rows/r
        200 GET /v1/tables/s
        201 PUT /v1/tables/ended {"sites":["eu","us"]}
        200 PUT /v1/tables/ended {"sites":[]}
        200 POST /v1/sites/eu/resume
        409 POST /v1/sites/us/resume
        409 POST /v1/sites/us/failover
        409 POST /v1/sites/us/failback
        200 POST /v1/sites/us/failover?force=true
        200 POST /v1/sites/us/failback
        200 GET /v1/sites
        200 GET /v1/changes?from=1&table=s
        409 GET /v1/sites/eu/changes?from=1
        404 DELETE /v1/sites/us
        404 POST /v1/sites/us/compare
        200 GET /v1/snapshot
        200 POST /v1/compact {"revision":5}
        200 POST /v1/compact?idempotency-key=c {"revision":5}
        200 POST /v1/compact?idempotency-key=c {"revision":5}
        422 POST /v1/compact?idempotency-key=k {"revision":6}
        410 GET /v1/kv?rev=1
        202 PUT /v1/kv/a?durability=leader 1
        202 PUT /v1/sites/eu?durability=leader {"own":true}
        202 POST /v1/compact?durability=leader {"revision":5}
        200 POST /v1/batch?durability=leader {"items":[{"op":"add","key":"d"}]}
        201 PUT /v1/tables/j {"sites":["eu","us"]}
        201 PUT /v1/subscriptions/j {"table":"j","prefix":"r","where":["n:eq:1"],"changed":["n"],"by":"n","retries":[]}
        201 PUT /v1/tables/j/rows/r {"n":1}
        200 POST /v1/subscriptions/j/take?wait=1m
        200 POST /v1/subscriptions/j/extend {"claim":1}
        200 POST /v1/subscriptions/j/settle {"claim":1,"done":[]}
        200 POST /v1/subscriptions/j/pause
        200 POST /v1/subscriptions/j/take
        200 POST /v1/subscriptions/j/resume
        200 GET /v1/subscriptions/j
        200 GET /v1/subscriptions
        200 GET /v1/subscriptions/j/dead
        200 POST /v1/subscriptions/j/replay {"dead":true}
        200 DELETE /v1/subscriptions/j/dead
        200 POST /v1/subscriptions/j/replay {"from":"now"}
        409 POST /v1/subscriptions/j/secret
        200 DELETE /v1/subscriptions/j
        200 GET /v1/members
        400 POST /v1/members {}
        201 PUT /v1/issuers/a {"issuer":"a","audience":"r","keys":{"keys":[JWK,{}]},"rules":[{"role":"read","on":["t"],"when":{"a":1}}],"deny":[]}
        200 PUT /v1/issuers/a {"issuer":"a","audience":"r","otherAudiences":["s"],"audienceClaim":"azp","tokenType":"JWT","subjectLimits":{"e":{"open":1}},"keys":{"keys":[JWK]}}
        200 PUT /v1/issuers/a {"issuer":"a","audience":"r","keys":{"keys":[JWK]},"rules":[{"role":"write","on":["t"],"when":{"a~word":"b"},"encode":true,"leases":true,"limits":{"open":1},"maxBytes":9}]}
        200 GET /v1/issuers/a
        200 GET /v1/issuers
        200 POST /v1/issuers/a/refresh
        200 POST /v1/enable {"kind":"issuer","name":"a"}
        200 DELETE /v1/issuers/a
        200 GET /v1/whoami
        400 PATCH /v1/members/n1 {}
        404 DELETE /v1/members/n9
        501 POST /v1/cluster/upgrade
        200 GET /v1/cluster
        200 GET /v1/cluster/nodes
        200 GET /v1/cluster/nodes?reports=true
        200 GET /v1/node
        200 GET /v1/node/log
        200 GET /v1/node/callers
        200 GET /v1/cluster/top?minutes=2&local=true
        200 GET /livez
        200 GET /readyz
        200 GET /metrics
        200 GET /ui
        200 GET /ui/app.js
        200 GET /openapi.json
        200 GET /problems/held
        409 POST /v1/cluster/leader {}
        200 POST /v1/cluster/drain {}
        200 POST /v1/cluster/undrain {}
        200 POST /v1/cluster/failover {}
        """;

    public static string PublicKey { get; } = new Features.SignIn.TestKey("one").Jwk();

    public static IEnumerable<Step> All =>
        from line in Steps
            .Replace("ROW", "\b\0\0\0\0\0\0\0\0\0\0\0\0\0", StringComparison.Ordinal)
            .Replace("JWK", PublicKey, StringComparison.Ordinal)
            .Replace("LARGE", $"{long.MaxValue}", StringComparison.Ordinal)
            .Split('\n', StringSplitOptions.TrimEntries)
        let words = line.Split(' ', 4)
        select new Step(words[0], words[1], words[2], words.ElementAtOrDefault(3));

    /// <summary>Starts a node with the lease LARGE. Only a client of etcd can choose such an id.</summary>
    public static async Task<TestNode> StartAsync()
    {
        var node = await TestNode.LeaderAsync(options =>
            options with
            {
                Wait = TimeSpan.FromMinutes(1),
                FeedProgress = TimeSpan.FromMilliseconds(20),
            }
        );
        Assert.Equal(
            200,
            (await node.SendAsync("POST", "/v3/lease/grant", $$"""{"ID":"{{long.MaxValue}}","TTL":3600}""")).Status
        );
        var replica = new MemberChange.Add(TestNode.Members(2)[1], Promotion.Never) { IsReplica = true, Zone = "b" };
        node.Consensus.Shown = status =>
            status with
            {
                Members =
                [
                    .. status.Members.Select(member =>
                        member with
                        {
                            Configured = member.Configured with { AssignedPriority = 200, IsPromotionAssigned = true },
                            FedBy = "n1",
                        }
                    ),
                    new MemberStatus(replica.ToLearner(), MatchIndex: 0, LastContact: null),
                ],
            };
        node.Consensus.AnswerToChange = change =>
            change is MemberChange.Raise
                ? new MembershipResponse.Rejected(MembershipRejection.MembersTooOld, "a member is too old")
                : new MembershipResponse.Rejected(MembershipRejection.NoSuchMember, "there is no such member");
        return node;
    }

    internal sealed record Step(string Status, string Verb, string Target, string? Body = null)
    {
        public JsonElement Operation => ApiDocument.OperationOf(Verb, Target);

        public async Task<Answer> SendAsync(TestNode node)
        {
            if (Target == "/v1/tokens/ann")
            {
                // Only etcd's API grants roles. Done here, it moves none of the revisions that earlier steps name.
                await node.SendAsync("POST", "/v3/auth/role/add", """{"name":"app"}""");
                await node.SendAsync("POST", "/v3/auth/user/add", """{"name":"ann","options":{"no_password":true}}""");
                await node.SendAsync("POST", "/v3/auth/user/grant", """{"user":"ann","role":"app"}""");
            }

            return await node.SendAsync(
                Verb,
                Target,
                Body,
                Body is null ? "Accept: application/json" : "Content-Type: application/json"
            );
        }
    }
}
