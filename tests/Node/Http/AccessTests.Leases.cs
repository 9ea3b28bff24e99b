namespace RaftCluster.Tests.Node.Http;

/// <content>Leases, locks and guards by tokens that are for some rows alone.</content>
public sealed partial class AccessTests
{
    [Fact]
    public async Task Limited_token_neither_keeps_nor_fills_a_lease_with_others_rows()
    {
        await using var node = await TestNode.LeaderAsync(Asking);
        var token = await MakeAsync(node, "app", """{"role":"write","on":["kv/app/"]}""");
        var others = (await node.SendAsync("PUT", "/v1/kv/web?ttl=1h", "x", Showing(Admin)))
            .Json.GetProperty("lease")
            .GetInt64();
        var own = (await node.SendAsync("PUT", "/v1/kv/app/a?ttl=1h", "x", Showing(token)))
            .Json.GetProperty("lease")
            .GetInt64();

        foreach (var (lease, isLetThrough) in new[] { (others, false), (own, true) })
        {
            (string Verb, string Target, string? Body)[] asks =
            [
                ("PUT", $"/v1/leases/{lease}", null),
                ("PUT", $"/v1/kv/app/b?lease={lease}", "x"),
                ("POST", "/v1/txn", $$$"""{"then":[{"op":"put","key":"app/c","value":"x","lease":{{{lease}}}}]}"""),
                ("POST", "/v1/batch", $$$"""{"items":[{"op":"put","key":"app/d","value":"x","lease":{{{lease}}}}]}"""),
            ];
            foreach (var (verb, target, body) in asks)
            {
                Assert.Equal(
                    (verb, target, isLetThrough),
                    (verb, target, (await node.SendAsync(verb, target, body, Showing(token))).Status is 200 or 201)
                );
            }
        }
    }

    [Fact]
    public async Task A_limited_token_reaches_no_other_rows_by_another_form_of_their_keys()
    {
        await using var node = await TestNode.LeaderAsync(Asking);
        var token = await MakeAsync(node, "app", """{"role":"write","on":["kv/app/"]}""");
        var others = (await node.SendAsync("PUT", "/v1/kv/web?ttl=1h", "x", Showing(Admin)))
            .Json.GetProperty("lease")
            .GetInt64();
        foreach (
            var (operation, status) in new[]
            {
                ("""{"op":"put","key64":"YXBwL/8=","value":"x"}""", 200), // app/ and a byte that is no text
                ("""{"op":"put","key64":"d2Vi","value":"x"}""", 403), // web
                ("""{"op":"get","key64":"d2Vi"}""", 403),
                ("""{"op":"range","prefix64":"d2Vi"}""", 403),
                ("""{"op":"deleteRange","start64":"YQ==","end64":"eg=="}""", 403), // from a to z
                ($$"""{"op":"put","key":"app/a","value":"x","lease":"{{others}}"}""", 403),
            }
        )
        {
            Assert.Equal(
                (operation, status),
                (
                    operation,
                    (await node.SendAsync("POST", "/v1/txn", $$"""{"then":[{{operation}}]}""", Showing(token))).Status
                )
            );
        }
    }

    [Fact]
    public async Task A_lease_of_a_limited_token_is_its_own_before_there_is_a_row_on_it()
    {
        await using var node = await TestNode.LeaderAsync(Asking);
        var maker = await MakeAsync(node, "api", """{"role":"write","on":["kv/api/"]}""");
        var wider = await MakeAsync(node, "all", """{"role":"write","on":["kv"]}""");
        var other = await MakeAsync(node, "web", """{"role":"write","on":["kv/web/"]}""");
        var lease = (await node.SendAsync("POST", "/v1/leases", """{"ttl":"1h"}""", Showing(maker)))
            .Json.GetProperty("id")
            .GetInt64();

        Assert.Equal(403, (await node.SendAsync("PUT", $"/v1/kv/web/sq?lease={lease}", "x", Showing(other))).Status);
        Assert.Equal(403, (await node.SendAsync("PUT", $"/v1/leases/{lease}", null, Showing(other))).Status);
        Assert.Equal(201, (await node.SendAsync("PUT", $"/v1/kv/api/own?lease={lease}", "x", Showing(maker))).Status);
        Assert.Equal(200, (await node.SendAsync("PUT", $"/v1/leases/{lease}", null, Showing(maker))).Status);
        Assert.Equal(201, (await node.SendAsync("PUT", $"/v1/kv/z?lease={lease}", "x", Showing(wider))).Status);
        Assert.Equal(403, (await node.SendAsync("PUT", $"/v1/leases/{lease}", null, Showing(maker))).Status);
    }

    [Fact]
    public async Task A_limited_token_drops_no_guard_of_rows_that_it_is_not_for()
    {
        await using var node = await TestNode.LeaderAsync(Asking);
        var token = await MakeAsync(node, "app", """{"role":"write","on":["kv/app/","$locks/app/"]}""");
        _ = await node.SendAsync("PUT", "/v1/locks/app/big?ttl=1h&owner=adm&guard=jobs/", null, Showing(Admin));

        Assert.Equal(
            403,
            (await node.SendAsync("DELETE", "/v1/locks/app/big?force=true&guard=drop", null, Showing(token))).Status
        );
        Assert.Equal("fenced", (await node.PutAsync("jobs/a", "x", Showing(Admin))).Code);
        Assert.Equal(
            200,
            (await node.SendAsync("DELETE", "/v1/locks/app/big?force=true", null, Showing(token))).Status
        );
    }

    [Fact]
    public async Task A_limited_token_learns_nothing_of_a_lock_by_a_fence()
    {
        await using var node = await TestNode.LeaderAsync(Asking);
        var token = await MakeAsync(node, "app", """{"role":"write","on":["kv/app/"]}""");
        var held = (await node.SendAsync("PUT", "/v1/locks/payroll?ttl=1h&guard=app/pay", null, Showing(Admin)))
            .Json.GetProperty("fence")
            .GetInt64();

        var refused = new List<string>();
        foreach (var name in (string[])["payroll", "nobodys"])
        {
            var answer = await node.PutAsync("app/a", "x", [.. Showing(token), $"Raft-Fence: {name};1"]);
            Assert.Equal("fenced", answer.Code);
            refused.Add(answer.Json.GetProperty("detail").GetString()!.Replace(name, "", StringComparison.Ordinal));
        }

        var guarded = await node.PutAsync("app/pay", "x", Showing(token));
        Assert.Single(refused.Distinct());
        Assert.Equal("fenced", guarded.Code);
        Assert.DoesNotContain($"{held}", guarded.Json.GetProperty("detail").GetString(), StringComparison.Ordinal);
        Assert.Equal(
            201,
            (await node.PutAsync("app/pay", "x", [.. Showing(token), $"Raft-Fence: payroll;{held}"])).Status
        );
    }

    [Fact]
    public async Task A_star_at_the_end_of_a_limit_or_a_guard_is_asked_back()
    {
        await using var node = await TestNode.LeaderAsync(Asking);

        var token = await node.SendAsync(
            "PUT",
            "/v1/tokens/web",
            """{"role":"write","on":["orders","kv/web/*"]}""",
            Showing(Admin)
        );
        var guard = await node.SendAsync("PUT", "/v1/locks/jobs?guard=jobs/*", null, Showing(Admin));

        Assert.Equal((400, "on[1]"), (token.Status, token.Field));
        Assert.Contains("'kv/web/' is for every key with that prefix", token.Text, StringComparison.Ordinal);
        Assert.Equal((400, "guard"), (guard.Status, guard.Field));
        Assert.Contains("'jobs/' guards every key with that prefix", guard.Text, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("&prefix=app/", 200)]
    [InlineData("&prefix=app", 403)]
    [InlineData("&start=app/", 403)]
    public async Task Limited_token_lists_only_the_conflicts_of_its_rows(string query, int status)
    {
        await using var node = await TestNode.LeaderAsync(Asking);
        await node.SendAsync("PUT", "/v1/tables/t", """{"leaderless":{},"conflicts":"record"}""", Showing(Admin));
        var token = await MakeAsync(node, "app", """{"role":"read","on":["t/app/"]}""");

        Assert.Equal(status, (await node.GetAsync($"/v1/conflicts?table=t{query}", Showing(token))).Status);
    }
}
