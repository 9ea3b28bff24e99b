using System.Text.Json;

namespace RaftCluster.Tests.Node.Http;

/// <summary>Handlers write their JSON by hand: real answers are held against the OpenAPI document.</summary>
public sealed class DescribedAnswerTests
{
    /// <summary>Status, verb, target and body, in an order in which each finds what it needs.</summary>
    private const string Tour = """
        201 POST /v1/leases {"ttl":"1h","owner":"me"}
        201 PUT /v1/kv/a?lease=1 1
        200 PUT /v1/leases/1
        200 GET /v1/leases/1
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
        200 DELETE /v1/kv/%ff
        201 PUT /v1/tables/t {"columns":[{"name":"n","type":"number","nullable":true,"default":0}],"maxRows":2}
        201 PUT /v1/tables/t/rows/r?ttl=1h {"n":1}
        201 POST /v1/tables/t/rows?lease=1 {}
        507 POST /v1/tables/t/rows {}
        200 PATCH /v1/tables/t/rows/r {"n":2}
        200 GET /v1/tables/t/rows/r
        200 GET /v1/tables/t/rows
        200 GET /v1/tables/t
        200 GET /v1/tables/kv
        200 POST /v1/txn {"if":[{"key":"a","exists":true}],"then":[{"op":"put","key":"c","value":"1","ttl":"1h"},{"op":"add","key":"c"},{"op":"get","key":"c"}]}
        200 POST /v1/txn {"then":[{"op":"range","prefix":"c"},{"op":"append","key":"c","value":"x"},{"op":"delete","key":"c"},{"op":"deleteRange","prefix":"c"}]}
        200 POST /v1/batch {"items":[{"op":"add","key":"d"},{"op":"patch","table":"t","key":"r","value":{}},{"op":"delete","key":"d"}]}
        200 POST /v1/batch {"items":[{"op":"put","table":"none","key":"r","value":{}},{"then":[{"op":"put","key":"e","value":""}]}]}
        200 GET /v1/changes?from=1
        200 DELETE /v1/tables/t/rows/r
        200 DELETE /v1/tables/t/rows?all=true
        200 DELETE /v1/tables/t
        200 DELETE /v1/leases/1
        200 DELETE /v1/kv?all=true
        200 PUT /v1/locks/l?owner=me&ttl=1h&guard=g
        409 PUT /v1/locks/l?owner=you
        200 GET /v1/locks/l
        200 GET /v1/locks
        200 DELETE /v1/locks/l?owner=me
        201 PUT /v1/tokens/app {"role":"read","on":["kv/app/"]}
        200 GET /v1/tokens/app
        200 GET /v1/tokens
        200 DELETE /v1/tokens/app
        201 PUT /v1/tables/m {"leaderless":{"w":1},"conflicts":"merge","columns":[{"name":"n","type":"number","merge":"sum"}]}
        201 PUT /v1/tables/c {"leaderless":{},"conflicts":"record"}
        201 PUT /v1/tables/c/rows/r?w=1&ttl=1h {"n":1}
        200 PUT /v1/tables/c/rows/r?w=1 {"n":2}
        201 POST /v1/tables/c/rows?w=1 {}
        200 GET /v1/tables/c/rows/r
        200 GET /v1/tables/c/rows?r=1
        200 GET /v1/conflicts?table=c
        200 GET /v1/tables/c/copies
        200 POST /v1/tables/c/copies
        200 GET /v1/tables
        201 PUT /v1/sites/eu {"own":true}
        200 GET /v1/sites
        409 GET /v1/sites/eu/changes?from=1
        404 DELETE /v1/sites/us
        200 GET /v1/snapshot
        200 POST /v1/compact {"revision":5}
        422 POST /v1/compact?idempotency-key=k {"revision":6}
        410 GET /v1/kv?rev=1
        202 PUT /v1/kv/a?durability=leader 1
        200 GET /v1/members
        400 POST /v1/members {}
        400 PATCH /v1/members/n1 {}
        400 DELETE /v1/members/a%20b
        200 GET /v1/cluster
        200 GET /v1/cluster/nodes
        200 GET /v1/node
        200 GET /v1/node/log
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

    [Fact]
    public async Task Answers_of_every_operation_are_as_described()
    {
        await using var node = await TestNode.LeaderAsync(options => options with { Wait = TimeSpan.FromMinutes(1) });
        var unasked = ApiDocument.Operations.Where(operation => operation.Verb != "HEAD").Select(operation => IdOf(operation.Json)).ToHashSet();
        var faults = new List<string>();
        foreach (var step in Tour.Split('\n', StringSplitOptions.TrimEntries).Select(line => line.Split(' ', 4)))
        {
            var (status, verb, target, body) = (step[0], step[1], step[2], step.ElementAtOrDefault(3));
            var operation = ApiDocument.OperationOf(verb, target);
            unasked.Remove(IdOf(operation));

            var answer = await node.SendAsync(verb, target, body, body is null ? "Accept: application/json" : "Content-Type: application/json");

            var found = status == $"{answer.Status}" ? ApiDocument.Departures(operation, answer) : [$"{answer.Status} {answer.Text}"];
            if (body is not null && answer.Status < 300
                && operation.GetProperty("requestBody").GetProperty("content").TryGetProperty("application/json", out var taken))
            {
                found.AddRange(StrictSchema.Check(taken.GetProperty("schema"), JsonElement.Parse(body), "request"));
            }

            faults.AddRange(found.Select(fault => $"{verb} {target}: {fault}"));
        }

        Assert.True(faults.Count == 0, string.Join('\n', faults));
        Assert.Empty(unasked);
    }

    [Theory]
    [InlineData("Leadership", """{"leader":null}""", "it.term is missing")]
    [InlineData("Leadership", """{"leader":null,"term":1.5}""", "it.term may not be 1.5")]
    [InlineData("Tables", """{"revision":1,"items":[{"name":"t","colour":1}]}""", "it.items[].colour is not described")]
    [InlineData("Operation", """{"op":"ad"}""", "it.op may not be \"ad\"")]
    public void Json_that_departs_from_its_schema_is_reported(string schema, string json, string fault) =>
        Assert.Equal([fault], StrictSchema.Check(ApiDocument.Find($"#/components/schemas/{schema}"), JsonElement.Parse(json), "it"));

    private static string IdOf(JsonElement operation) => operation.GetProperty("operationId").GetString()!;
}
