namespace RaftCluster.Tests.Node.Http;

/// <content>The parts of a request that are right.</content>
public sealed partial class EveryEndpointInputTests
{
    /// <summary>The path with what is there.</summary>
    private static string At(string path) =>
        path.Replace("{key}", path.Contains("/rows/", StringComparison.Ordinal) ? "r" : "a", StringComparison.Ordinal)
            .Replace("{table}", "t", StringComparison.Ordinal)
            .Replace("{index}", "i", StringComparison.Ordinal)
            .Replace("{column}", "c", StringComparison.Ordinal)
            .Replace("{id}", "4", StringComparison.Ordinal)
            .Replace("{name}", "l", StringComparison.Ordinal)
            .Replace("{device}", new string('0', 64), StringComparison.Ordinal)
            .Replace("{code}", "malformed", StringComparison.Ordinal)
            .Replace("{file}", "index.html", StringComparison.Ordinal);

    private static string? RightBody(string operation) =>
        operation switch
        {
            "PUT /v1/kv/{key}" => "v",
            "PATCH /v1/kv/{key}" => "",
            "PUT /v1/tables/{table}" => """{"columns":[]}""",
            "PUT /v1/tables/{table}/indexes/{index}" => """{"columns":["s"]}""",
            "POST /v1/tables/{table}/indexes/{index}/verify" => "",
            "PUT /v1/tables/{table}/columns/{column}" => """{"type":"any","nullable":true}""",
            "POST /v1/tables/{table}/ensure" => "{}",
            "PUT /v1/tokens/{name}" => """{"role":"read"}""",
            "PUT /v1/issuers/{name}" => $$"""{"issuer":"i","audience":"a","keys":{"keys":[{{ApiTour.PublicKey}}]} }""",
            "PUT /v1/sites/{name}" => """{"own":true}""",
            _ when operation.StartsWith("POST /v1/tables/", StringComparison.Ordinal) => """{"s":"x"}""",
            _ when operation.StartsWith("PUT /v1/tables/", StringComparison.Ordinal) => """{"s":"x"}""",
            "PUT /v1/placement" => """{"paused":false}""",
            "PATCH /v1/members/{id}" => """{"role":"learner"}""",
            _ when operation.StartsWith("PATCH ", StringComparison.Ordinal) => """{"s":"x"}""",
            "POST /v1/txn" => "{}",
            "POST /v1/uploads" => """{"writes":[]}""",
            "POST /v1/batch" => _batch,
            "POST /v1/leases" => """{"ttl":"10s"}""",
            "POST /v1/compact" => """{"revision":1}""",
            _ when operation.StartsWith("POST ", StringComparison.Ordinal) => "",
            _ => null,
        };

    /// <summary>A leader with row a (1), table t (2) with row r (3), lease 4, and lock l (5).</summary>
    private static async Task<TestNode> FilledAsync()
    {
        var node = await TestNode.LeaderAsync();
        await node.PutAsync("a", "v");
        await node.SendAsync(
            "PUT",
            "/v1/tables/t",
            """{"columns":[{"name":"s","type":"string"},{"name":"n","type":"number","nullable":true}]}"""
        );
        await node.SendAsync("PUT", "/v1/tables/t/rows/r", """{"s":"x"}""");
        await node.SendAsync("POST", "/v1/leases", """{"ttl":"1h"}""");
        await node.SendAsync("PUT", "/v1/locks/l?owner=me&ttl=1h");
        Assert.Equal(5, node.Store.Applied.Revision);
        return node;
    }
}
