using System.Text.Json;
using CsCheck;
using RaftCluster.Node.Api;
using RaftCluster.Node.Features.SignIn;
using RaftCluster.Tests.Node.Features.Documents;
using static RaftCluster.Tests.Node.Platform.Security.GuardedNode;

namespace RaftCluster.Tests.Node.Features.SignIn;

/// <summary>What the rules of an issuer let a JWT do.</summary>
public sealed class JwtRightsTests : SignInFixture
{
    private const string Mixed = """
        {'rules':[
          {'role':'write','on':['notes/{sub}/','kv/{sub}/']},
          {'role':'read','on':['notes/team/{/groups}/']},
          {'when':{'/realm_access/roles':'ops'},'role':'admin'},
          {'when':{'/https:~1~1app.example~1plan':2,'verified':true},'role':'read'}]}
        """;

    [Fact]
    public async Task User_writes_its_own_rows_and_reads_those_of_its_groups()
    {
        await DefineAsync(Mixed);
        await ExpectAsync(201, "PUT /v1/tables/notes/rows/team/red/1 {}");
        var jwt = Jwt("{'groups':['red']}");
        (int Status, string Request)[] cases =
        [
            (201, "PUT /v1/tables/notes/rows/ada/1?ttl=1h {}"),
            (200, "GET /v1/tables/notes/rows?prefix=ada/"),
            (200, "GET /v1/tables/notes/rows/team/red/1"),
            (
                200,
                "POST /v1/txn {'then':[{'op':'get','table':'notes','key':'team/red/1'},{'op':'delete','key':'ada/1'}]}"
            ),
            (200, $"POST /v3/kv/put {{'key':'{Base64("ada/1")}'}}"),
            (403, $"POST /v3/kv/put {{'key':'{Base64("adam/1")}'}}"),
            (403, $"POST /v3/kv/range {{'key':'{Base64("bob/1")}'}}"),
            (403, "PUT /v1/tables/notes/rows/team/red/1 {}"),
            (403, "POST /v1/txn {'then':[{'op':'delete','table':'notes','key':'team/red/1'}]}"),
            (403, "POST /v1/batch {'items':[{'op':'delete','table':'notes','key':'team/red/1'}]}"),
            (403, "GET /v1/tables/notes/rows/team/blue/1"),
            (403, "GET /v1/tables/notes/rows/adam/1"),
            (403, "GET /v1/tables/notes/rows"),
            (403, "GET /v1/changes?table=notes"),
            (403, "GET /v1/issuers"),
            (403, "GET /v1/cluster"),
            (403, "GET /metrics"),
            (403, "POST /v1/leases {'ttl':'1h'}"),
            (403, "POST /v3/lease/grant {'TTL':60}"),
            (403, "PUT /v1/subscriptions/s {'table':'notes','prefix':'ada/'}"),
        ];

        foreach (var (status, request) in cases)
        {
            await ExpectAsync(status, request, jwt);
        }

        var upload = await ExpectAsync(
            200,
            "POST /v1/uploads {'writes':[{'id':'1','rows':[{'table':'notes','key':'team/red/2','value':{}}]}]}",
            jwt
        );
        Assert.Contains("forbidden", upload.Text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task User_edits_its_documents_and_only_reads_those_of_its_groups()
    {
        await DefineAsync(Mixed);
        var jwt = Jwt("{'groups':'red'}");

        using var own = await TestEditor.OpenAsync(Follower, "notes/ada/plan", token: jwt);
        await own.SaveAsync(Updates.Insert(1, 0));
        using var shared = await TestEditor.OpenAsync(Follower, "notes/team/red/plan", token: jwt);
        await shared.EditAsync(Updates.Insert(1, 0));

        await shared.UntilAsync(message => message is RaftCluster.Node.Features.Documents.EditorMessage.Rejected);
        Assert.Equal(4403, await TestEditor.RefusalAsync(Follower, "notes/bob/plan", jwt));
    }

    /// <summary>apache/couchdb#3758 and #2914: nested claims, and claims that are named by a URL.</summary>
    [Theory]
    [InlineData("{'groups':['a','b']}", "write notes/ada/ kv/ada/; read notes/team/a/ notes/team/b/", 0)]
    [InlineData("{'groups':['a/b','c#','',7,'d\\u0000',['e'],'f']}", "write notes/ada/ kv/ada/; read notes/team/f/", 6)]
    [InlineData("{'sub':'a/b','groups':'{sub}'}", "read notes/team/{sub}/", 2)]
    [InlineData("{'realm_access':{'roles':['dev','ops']}}", "admin", 0)]
    [InlineData("{'realm_access':{'roles':'devops'}}", "write notes/ada/ kv/ada/", 1)]
    [InlineData("{'https://app.example/plan':2,'verified':true}", "write notes/ada/ kv/ada/; read", 0)]
    [InlineData("{'https://app.example/plan':2,'verified':'true'}", "write notes/ada/ kv/ada/", 1)]
    [InlineData("{'sub':'a/b'}", "", 3)]
    public async Task Whoami_shows_the_rights_and_the_ignored_values(string claims, string rights, int ignored)
    {
        await DefineAsync(Mixed);

        var shown = (await ExpectAsync(200, "GET /v1/whoami", Jwt(claims))).Json;

        Assert.Equal(rights, string.Join("; ", shown.GetProperty("rights").EnumerateArray().Select(Format)));
        Assert.Equal(ignored, shown.GetProperty("ignored").GetArrayLength());

        static string Format(JsonElement right) =>
            right.GetProperty("role")
            + (right.Member("on") is { } on ? $" {string.Join(' ', on.EnumerateArray())}" : "");
    }

    [Theory]
    [InlineData("[{'role':'admin','when':{'sub':'root'}}]", 0, "no rule")]
    [InlineData("[{'role':'write','on':['notes/{groups}/']}]", 0, "no scope")]
    [InlineData("[{'role':'write','on':['notes/{groups}/']}]", 1025, "more than 1024")]
    [InlineData("[{'role':'write','on':['notes/{groups}/{groups}/{groups}/{groups}/']}]", 500, "more than 1024")]
    public async Task Jwt_without_rights_gets_403_with_the_reason(string rules, int groups, string reason)
    {
        await DefineAsync($"{{'rules':{rules}}}");
        var jwt = Jwt($"{{'groups':[{string.Join(',', Enumerable.Range(0, groups).Select(at => $"'{at}'"))}]}}");

        foreach (var request in new[] { "GET /v1/kv", "GET /v1/cluster", "PUT /v1/tables/notes/rows/0/1 {}" })
        {
            Assert.Contains(reason, (await ExpectAsync(403, request, jwt)).Text, StringComparison.Ordinal);
        }

        await ExpectAsync(403, "POST /v3/kv/range {'key':'YQ=='}", jwt);
        await ExpectAsync(403, "POST /v3/maintenance/status {}", jwt);
        await ExpectAsync(200, "GET /v1/whoami", jwt);
    }

    [Theory]
    [InlineData("{'role':'write','on':['notes/{sub}/']}", "All", 200L)]
    [InlineData("{'role':'write','on':['notes/{sub}/']},{'role':'monitor'}", "Leases, Subscriptions", 200L)]
    [InlineData("{'role':'write','on':['notes/{sub}/']},{'role':'read'}", "Leases", 200L)]
    [InlineData("{'role':'write','on':['notes/{sub}/']},{'role':'write'}", "None", null)]
    public async Task Rule_with_on_brings_default_limits_and_fewer_routes(string rules, string without, long? requests)
    {
        await DefineAsync($"{{'rules':[{rules}],'limits':{{'open':3}}}}");

        var caller = Leader.Services.Authenticator!.Find(new Credentials($"Bearer {Jwt()}"))!;

        Assert.Equal((without, requests, 3), (caller.Without.ToString(), caller.Limits.Requests, caller.Limits.Open));
        Assert.Equal(caller.Limits, caller.AsReader().Limits);
    }

    [Fact]
    public async Task Retry_with_a_renewed_jwt_and_other_groups_is_applied_once()
    {
        await DefineAsync("{'rules':[{'role':'write','on':['kv/{groups}/']}]}");
        const string Add = "POST /v1/txn {'then':[{'op':'add','key':'red/n'}]}";

        await SendAsync(Add, Jwt("{'groups':['red']}"), "Idempotency-Key: k");
        await SendAsync(Add, Jwt("{'groups':['red','blue']}"), "Idempotency-Key: k");
        Assert.Equal("1", (await ExpectAsync(200, "GET /v1/kv/red/n")).Text);

        await SendAsync(Add, Jwt("{'sub':'bob','groups':['red']}"), "Idempotency-Key: k");
        Assert.Equal("2", (await ExpectAsync(200, "GET /v1/kv/red/n")).Text);
    }

    /// <summary>etcd-io/etcd#14616</summary>
    [Fact, Long]
    public async Task Lease_outlasts_the_jwt_that_made_it_and_ends_by_itself()
    {
        await DefineAsync("{'rules':[{'role':'write'}]}");
        var jwt = Jwt();
        var lasting = (await ExpectAsync(201, "POST /v1/leases {'ttl':'1h'}", jwt)).Json.GetProperty("id").GetInt64();
        var ending = (await ExpectAsync(201, "POST /v1/leases {'ttl':'2s'}", jwt)).Json.GetProperty("id").GetInt64();

        Advance(TimeSpan.FromSeconds(60));

        await ExpectAsync(401, $"PUT /v1/leases/{lasting}", jwt);
        await ExpectAsync(200, $"PUT /v1/leases/{lasting}", Jwt());
        await Leader.WaitForEndOfLeaseAsync(ending);
    }

    [Fact]
    public void Two_subjects_never_get_overlapping_scopes()
    {
        var subjects = Gen.String[Gen.Char["aA/#%2F{}.*\0é\uffff"], 0, 3];
        string[] templates = ["t/{sub}/", "t/{sub}#", "t/a{sub}/a", "t/{sub}/{sub}#", "t/{org}#{sub}/"];
        Gen.Select(subjects, subjects, subjects, subjects).Seeded().Sample(Check, iter: 10_000);

        void Check(string one, string other, string oneOrg, string otherOrg)
        {
            foreach (var (text, encodes) in (one == other ? [] : templates).SelectMany(WithBothModes))
            {
                Assert.Null(ScopeTemplate.Read(text, out var template));
                var theirs = Expand(template, other, otherOrg, encodes);
                Assert.DoesNotContain(Expand(template, one, oneOrg, encodes), mine => theirs.Exists(mine.Covers));
            }
        }

        static (string, bool)[] WithBothModes(string text) => [(text, false), (text, true)];

        static List<Scope> Expand(ScopeTemplate template, string sub, string org, bool encodes) =>
            template.Expand(JsonSerializer.SerializeToElement(new { sub, org }), max: 64, [], encodes);
    }
}
