using RaftCluster.Client;
using RaftCluster.Node.Features.SignIn;
using RaftCluster.Tests.Client;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Node.Features.SignIn;

/// <summary>How administrators manage issuers.</summary>
public sealed class IssuerTests : SignInFixture
{
    [Fact]
    public async Task Name_in_the_path_is_percent_decoded()
    {
        await ExpectAsync(
            201,
            $"PUT /v1/issuers/my%2Dshop {Definition("{'issuer':'https://shop.example','keys':" + Provider.Jwks + "}")}"
        );

        Assert.Equal(
            "my-shop",
            (await ExpectAsync(200, "GET /v1/issuers/my-shop")).Json.GetProperty("name").GetString()
        );
    }

    [Fact]
    public async Task Malformed_host_of_the_keys_is_judged_as_the_address_that_it_means()
    {
        var meant = await SendAsync($"PUT /v1/issuers/shop {Definition("{'keysUrl':'https://[::1]:1/keys'}")}");
        var typed = await SendAsync($"PUT /v1/issuers/shop {Definition("{'keysUrl':'https://[::1/64]:1/keys'}")}");

        Assert.Contains("--issuer-allow", meant.Text, StringComparison.Ordinal);
        Assert.Equal(meant.Text, typed.Text);
    }

    [Fact]
    public async Task Invalid_definition_is_rejected_with_its_field()
    {
        string[] scopes =
        [
            "notes/{sub}",
            "notes/{sub}-x/",
            "notes/{a}{b}/",
            "{sub}/",
            "t{sub}/",
            "notes/{sub/",
            "notes/sub}/",
            "notes/{}/",
            "notes/{https://a/b}/",
            "notes/{/a~2}/",
            "notes/{sub}/*",
            "",
        ];
        (string Patch, string Field)[] cases =
        [
            .. scopes.Select(scope => ($"{{'rules':[{{'role':'read','on':['{scope}']}}]}}", "rules[0].on[0]")),
            ("{'issuer':null}", "issuer"),
            ("{'issuer':'kubernetes'}", "issuer"),
            ("{'audience':''}", "audience"),
            ("{'audience':['a','b']}", "audience"),
            ("{'audienceClaim':'/'}", "audienceClaim"),
            ("{'subjectLimits':{'eve':{'requests':0}}}", "subjectLimits.eve.requests"),
            ("{'rules':[{'role':'write','maxBytes':1}]}", "rules[0].maxBytes"),
            ("{'rules':[{'role':'read','when':{'scope~word':'a b'}}]}", "rules[0].when.scope~word"),
            ("{'rule':[]}", "rule"),
            ("{'rules':[{'role':'site'}]}", "rules[0].role"),
            ("{'rules':[{'role':'read','on':[]}]}", "rules[0].on"),
            ("{'rules':[{'role':'admin','on':['notes']}]}", "rules[0].on"),
            ("{'rules':[{'role':'admin','when':{'a':['b']}}]}", "rules[0].when.a"),
            ("{'rules':[{'role':'admin','wen':{'a':'b'}}]}", "rules[0].wen"),
            ($"{{'rules':[{string.Join(',', Enumerable.Repeat("{'role':'read'}", 65))}]}}", "rules"),
            ("{'deny':[1]}", "deny[0]"),
            ("{'limits':{'requests':0}}", "limits.requests"),
            ("{'ca':'x'}", "ca"),
            ("{'keys':[]}", "keys"),
            ("{'keys':{'keys':[]}}", "keys"),
            ("{'keys':{'keys':[{'kty':'oct','k':'c2VjcmV0'}]}}", "keys"),
            ($"{{'keys':{Provider.Jwks},'keysUrl':'{Provider.Url}'}}", "keysUrl"),
        ];

        foreach (var (patch, field) in cases)
        {
            Assert.Equal(field, (await ExpectAsync(400, $"PUT /v1/issuers/shop {Definition(patch)}")).Field);
        }
    }

    [Fact]
    public async Task Of_concurrent_issuers_with_one_iss_only_one_is_stored()
    {
        var responses = await Task.WhenAll(
            Enumerable.Range(0, 5).Select(at => SendAsync($"PUT /v1/issuers/i{at} {Definition()}"))
        );

        Assert.Equal([201, 409, 409, 409, 409], responses.Select(response => response.Status).Order());
    }

    [Fact]
    public async Task Of_concurrent_edits_of_one_revision_only_one_is_stored()
    {
        var ifMatch = $"If-Match: \"{(await DefineAsync()).Json.GetProperty("revision")}\"";
        Task<Answer> DenyAsync(string subject) =>
            SendAsync(
                $"PUT /v1/issuers/shop {Definition($"{{'deny':['{subject}']}}")}",
                Admin,
                ifMatch,
                $"Idempotency-Key: {subject}"
            );

        var responses = await Task.WhenAll(DenyAsync("ada"), DenyAsync("eve"));

        Assert.Equal([200, 412], responses.Select(response => response.Status).Order());
        var winner = responses[0].Status == 200 ? "ada" : "eve";
        Assert.Equal(winner, (await ExpectAsync(200, "GET /v1/issuers/shop")).Json.GetProperty("deny")[0].GetString());
        Assert.Equal(200, (await DenyAsync(winner)).Status);
        await ExpectAsync(200, "DELETE /v1/issuers/shop");
        Assert.Equal(412, (await DenyAsync("bob")).Status);
    }

    [Fact]
    public async Task Administrator_with_an_end_date_defines_no_issuer()
    {
        await DefineAsync("{'rules':[{'role':'admin'}]}");
        var guest = (await ExpectAsync(201, "PUT /v1/tokens/guest {'role':'admin','ttl':'1h'}")).Json.Text("token")!;

        await ExpectAsync(403, $"PUT /v1/issuers/shop {Definition()}", guest);
        await ExpectAsync(403, $"PUT /v1/issuers/shop {Definition()}", Jwt());
        await ExpectAsync(403, "PUT /v1/tokens/mine {'role':'admin'}", Jwt());
    }

    [Fact]
    public async Task Only_an_administrator_reads_the_rows_of_issuers()
    {
        var writer = (await ExpectAsync(201, "PUT /v1/tokens/w {'role':'write'}")).Json.Text("token")!;
        using var feed = await FeedReader.OpenAsync(Leader.Http, "", lines: false, $"Authorization: Bearer {writer}");

        await DefineAsync();
        await ExpectAsync(201, "PUT /v1/kv/a 1");

        Assert.DoesNotContain("$issuers", (await feed.NextChangeAsync())!.Data.GetRawText(), StringComparison.Ordinal);
        await ExpectAsync(403, "GET /v1/changes?table=$issuers", writer);
        await ExpectAsync(404, "GET /v1/tables/$issuers/rows/shop", writer);
        await ExpectAsync(404, "GET /v1/tables/$issuers/rows", writer);
        await ExpectAsync(404, "POST /v1/txn {'then':[{'op':'get','table':'$issuers','key':'shop'}]}", writer);
        await ExpectAsync(404, "POST /v1/txn {'if':[{'table':'$issuers','key':'shop','exists':true}]}", writer);
    }

    [Fact]
    public async Task Audit_log_has_the_callers_name_and_no_jwt_or_private_key()
    {
        await DefineAsync("{'rules':[{'role':'admin'}]}");
        var jwt = Jwt();

        await ExpectAsync(400, $"PUT /v1/issuers/shop {Definition("{'keys':{'keys':[{'d':'private-part'}]}}")}");
        await ExpectAsync(200, "DELETE /v1/issuers/shop", jwt);

        var log = LiveFile.Text(Follower.Services.Audit!.Path);
        Assert.Matches("(?s)issuer.define.*\"audience\":\"raft\".*issuer.delete", log);
        Assert.Contains("\"token\":\"shop:ada\"", log, StringComparison.Ordinal);
        Assert.DoesNotContain("private-part", log, StringComparison.Ordinal);
        Assert.DoesNotContain(jwt.Split('.')[2], log, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Row_is_stored_as_it_always_was()
    {
        Needs.Ecdsa();
        await DefineAsync($"{{'issuer':'i','keysUrl':'{Provider.Url}/jwks'}}");
        var key = TestKey.Json(Key.Jwk());
        var expected =
            "{'definition':{'audience':'raft','rules':[{'role':'write','on':['notes/{sub}/']}],'issuer':'i',"
            + $"'keysUrl':'{Provider.Url}/jwks'}},'fetched':{{'keys':[{{'kty':'EC','kid':'one','crv':'P-256',"
            + $"'x':'{key["x"]}','y':'{key["y"]}'}}]}}}}";

        var issuer = Leader.Services.Get<IssuerKeys>().Issuers.Current.Named("shop")!;

        Assert.Equal(expected.Replace('\'', '"'), System.Text.Encoding.UTF8.GetString(issuer.ToJson()));
    }

    [Fact]
    public async Task Client_defines_changes_refreshes_and_deletes_an_issuer()
    {
        using var admin = ClientOf(Follower, Admin);
        using var user = ClientOf(Leader, Jwt());

        var defined = await admin.Issuers.DefineAsync(
            "shop",
            new RaftCluster.Client.IssuerDefinition(Provider.Url, "raft")
            {
                Rules = [new(TokenRole.Write, ["notes/{sub}/"])],
            },
            Cancellation
        );
        var ada = await user.WhoAmIAsync(Cancellation);
        await admin.Issuers.UpdateAsync(defined with { Deny = ["ada"] }, Cancellation);
        await Assert.ThrowsAsync<RaftClusterException>(() => admin.Issuers.UpdateAsync(defined, Cancellation));

        Assert.Equal(("shop:ada", "notes/ada/"), (ada.Name, ada.Rights.Single().On!.Single()));
        await Assert.ThrowsAsync<RaftClusterException>(() => user.WhoAmIAsync(Cancellation));
        Assert.Equal(["one"], (await admin.Issuers.RefreshAsync("shop", Cancellation))!.KeyIds);
        Assert.Equal(["ada"], (await admin.Issuers.ListAsync(Cancellation)).Single().Deny);
        Assert.True(await admin.Issuers.DeleteAsync("shop", Cancellation));
        Assert.False(await admin.Issuers.DeleteAsync("shop", Cancellation));
        Assert.Null(await admin.Issuers.GetAsync("shop", Cancellation));
        Assert.Null(await admin.Issuers.RefreshAsync("shop", Cancellation));

        static RaftClusterClient ClientOf(TestNode node, string token) =>
            new(
                new RaftClusterOptions
                {
                    Endpoints = [node.Self.Url],
                    Token = token,
                    Time = new VirtualTime(),
                }
            );
    }
}
