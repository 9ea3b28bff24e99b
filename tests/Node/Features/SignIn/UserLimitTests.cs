using RaftCluster.Node.Api;
using RaftCluster.Node.Features.SignIn;
using RaftCluster.Tests.Cli;
using RaftCluster.Tests.Node.Features.Documents;
using RaftCluster.Tests.Node.Http;
using static RaftCluster.Tests.Node.Platform.Security.GuardedNode;

namespace RaftCluster.Tests.Node.Features.SignIn;

/// <summary>The limits of one signed-in user.</summary>
public sealed class UserLimitTests : SignInFixture
{
    private const string Quota = """
        {'rules':[
          {'role':'write','on':['notes/{sub}/','kv/{sub}/'],'maxBytes':100},
          {'role':'write','on':['kv/{sub}/'],'maxBytes':1000,'when':{'plan':'pro'}}]}
        """;

    private static readonly string _sixty = new('x', 60);

    [Fact]
    public async Task Limits_of_a_subject_precede_those_of_rules_and_issuer()
    {
        await DefineAsync(
            "{'limits':{'requests':5,'open':7},'rules':[{'role':'write','on':['kv/{sub}/']},"
                + "{'role':'read','when':{'backend':true},'limits':{'requests':900}}]}"
        );

        await RaftctlAsync("token set shop:auth0|eve --limit requests=1,open=2");
        await RaftctlAsync("token set shop:auth0|eve --limit open=none");

        Assert.Equal((1, 7), LimitsOf("{'sub':'auth0|eve','backend':true}"));
        Assert.Equal((900, 7), LimitsOf("{'backend':true}"));
        Assert.Equal((5, 7), LimitsOf("{}"));

        (long?, long?) LimitsOf(string claims)
        {
            var limits = Leader.Services.Authenticator!.Find(new Credentials($"Bearer {Jwt(claims)}"))!.Limits;
            return (limits.Requests, limits.Open);
        }
    }

    [Fact]
    public async Task Feeds_leave_slots_for_short_requests()
    {
        await DefineAsync("{'limits':{'open':8}}");
        List<FeedReader> feeds = [];
        for (var at = 0; at < 8; at++)
        {
            var header = $"Authorization: Bearer {Jwt()}";
            feeds.Add(await FeedReader.OpenAsync(Follower.Http, "?table=notes&prefix=ada/", lines: false, header));
        }

        await ExpectAsync(429, "GET /v1/changes?table=notes&prefix=ada/", Jwt());
        await ExpectAsync(201, "PUT /v1/tables/notes/rows/ada/1 {}", Jwt());
        feeds.ForEach(feed => feed.Dispose());
    }

    [Fact]
    public async Task Full_scope_rejects_each_kind_of_growth_and_no_other_user()
    {
        await DefineAsync(Quota);
        var ada = Jwt();
        await ExpectAsync(201, $"PUT /v1/kv/ada/1 {_sixty}", ada);
        await ExpectAsync(201, $"PUT /v1/tables/notes/rows/ada/1 {{'a':'{_sixty}'}}", ada);

        await ExpectAsync(507, $"PUT /v1/kv/ada/2 {_sixty}", ada);
        var patch = $"PATCH /v1/tables/notes/rows/ada/1 {{'b':'{_sixty}'}}";
        Assert.Equal(507, (await SendAsync(patch, ada, "Content-Type: application/merge-patch+json")).Status);
        await ExpectAsync(507, $"POST /v1/txn {{'then':[{{'op':'append','key':'ada/1','value':'{_sixty}'}}]}}", ada);
        var etcd = await SendAsync($"POST /v3/kv/put {{'key':'{Base64("ada/2")}','value':'{Base64(_sixty)}'}}", ada);
        Assert.Contains("space exceeded", etcd.Text, StringComparison.Ordinal);

        await ExpectAsync(200, $"PUT /v1/kv/ada/1 {_sixty}", ada);
        await ExpectAsync(201, $"PUT /v1/kv/bob/1 {_sixty}", Jwt("{'sub':'bob'}"));
        await ExpectAsync(200, "DELETE /v1/kv/ada/1", ada);
        await ExpectAsync(201, $"PUT /v1/kv/ada/2 {_sixty}", ada);
        await ExpectAsync(201, $"PUT /v1/kv/ada/3 {_sixty}", Jwt("{'plan':'pro'}"));
    }

    [Fact]
    public async Task Concurrent_writes_and_batches_stay_within_a_scopes_bytes()
    {
        await DefineAsync(Quota);
        var items = Enumerable.Range(0, 9).Select(at => $"{{'op':'put','key':'bob/{at}','value':'{_sixty}'}}");

        await Task.WhenAll(Enumerable.Range(0, 9).Select(at => SendAsync($"PUT /v1/kv/ada/{at} {_sixty}", Jwt())));
        await SendAsync($"POST /v1/batch {{'items':[{string.Join(',', items)}]}}", Jwt("{'sub':'bob'}"));

        Assert.Equal(2, (await ExpectAsync(200, "GET /v1/kv")).Json.GetProperty("items").GetArrayLength());
    }

    [Fact]
    public async Task Accepted_write_counts_until_its_index_is_applied()
    {
        await DefineAsync(Quota);
        var index = Leader.Store.Applied.Index + 5;
        Leader.Consensus.Answer = _ => new RaftCluster.Node.Consensus.Proposal.Accepted(index, 1);
        Assert.Equal(202, (await SendAsync($"PUT /v1/kv/ada/1 {_sixty}", Jwt(), "Raft-Durability: leader")).Status);
        Leader.Consensus.Answer = null;

        await ExpectAsync(507, $"PUT /v1/kv/ada/2 {_sixty}", Jwt());

        for (var at = 0; at < 5; at++)
        {
            await ExpectAsync(201, $"PUT /v1/kv/other/{at} 1");
        }

        await ExpectAsync(201, $"PUT /v1/kv/ada/2 {_sixty}", Jwt());
    }

    [Fact]
    public async Task Upload_loses_only_the_writes_that_do_not_fit()
    {
        await DefineAsync(Quota);
        var writes = Enumerable
            .Range(0, 2)
            .Select(at => $"{{'id':'{at}','rows':[{{'table':'notes','key':'ada/{at}','value':{{'a':'{_sixty}'}}}}]}}");

        var upload = await ExpectAsync(200, $"POST /v1/uploads {{'writes':[{string.Join(',', writes)}]}}", Jwt());

        var refused = Assert.Single(upload.Json.GetProperty("refused").EnumerateArray());
        Assert.Equal(("ada/1", "too-large"), (refused.Text("key"), refused.Text("code")));
        Assert.StartsWith("quota-exceeded: ", refused.Text("detail"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Upload_counts_defaults_and_generated_values()
    {
        await ExpectAsync(
            201,
            "PUT /v1/tables/typed {'columns':[{'name':'id','type':'string','default':'uuid'},"
                + $"{{'name':'text','type':'string','default':'{_sixty}'}}]}}"
        );
        await DefineAsync("{'rules':[{'role':'write','on':['typed/{sub}/'],'maxBytes':300}]}");
        var writes = Enumerable
            .Range(0, 9)
            .Select(at => $"{{'id':'{at}','rows':[{{'table':'typed','key':'ada/{at}','value':{{}}}}]}}");

        await ExpectAsync(200, $"POST /v1/uploads {{'writes':[{string.Join(',', writes)}]}}", Jwt());

        Assert.Equal(
            2,
            (await ExpectAsync(200, "GET /v1/tables/typed/rows")).Json.GetProperty("items").GetArrayLength()
        );
    }

    [Theory]
    [InlineData("a", 0)]
    [InlineData("b", 1)]
    public async Task Upload_to_a_full_scope_may_shorten_a_member_but_add_none(string member, int refused)
    {
        await DefineAsync(Quota);
        var stored = $"{{'a':'{new string('y', 85)}'}}";
        await ExpectAsync(201, $"PUT /v1/tables/notes/rows/ada/1 {stored}", Jwt());
        var seen = member == "a" ? stored : "{}";
        var row = $"{{'table':'notes','key':'ada/1','base':{seen},'value':{{'{member}':'{_sixty}'}}}}";

        var upload = await ExpectAsync(200, $"POST /v1/uploads {{'writes':[{{'id':'1','rows':[{row}]}}]}}", Jwt());

        Assert.Equal(refused, upload.Json.GetProperty("refused").GetArrayLength());
    }

    [Fact]
    public async Task Exponents_locks_and_guards_count_by_what_they_store()
    {
        await DefineAsync("{'rules':[{'role':'write','on':['kv/{sub}/','$locks/{sub}/'],'maxBytes':250}]}");

        await ExpectAsync(507, "POST /v1/txn {'then':[{'op':'add','key':'ada/n','by':1e300}]}", Jwt());
        await ExpectAsync(507, $"PUT /v1/locks/ada/1?owner=a&guard=ada/{_sixty}{_sixty}", Jwt());
        Assert.InRange((await SendAsync($"PUT /v1/locks/ada/2?ttl=1h&owner={_sixty}", Jwt())).Status, 200, 201);
        await ExpectAsync(507, $"PUT /v1/locks/ada/3?ttl=1h&owner={_sixty}", Jwt());
    }

    [Fact]
    public async Task Editor_is_closed_at_the_bytes_of_its_scope()
    {
        await DefineAsync(Quota);
        using var editor = await TestEditor.OpenAsync(Follower, "notes/ada/plan", token: Jwt());
        await ExpectAsync(201, $"PUT /v1/tables/notes/rows/ada/1 {{'a':'{new string('x', 85)}'}}", Jwt());

        await editor.EditAsync(Updates.Insert(1, 0));

        Assert.Equal(1013, await editor.ClosedAsync());
    }

    [Theory]
    [InlineData("", 403)]
    [InlineData(",'leases':true", 200)]
    public async Task Lock_is_renewed_only_under_a_rule_with_leases(string option, int status)
    {
        await DefineAsync($"{{'rules':[{{'role':'write','on':['$locks/{{sub}}/']{option}}}]}}");
        var held = await SendAsync("PUT /v1/locks/ada/job?owner=a&ttl=1m", Jwt());
        var renewal = $"PUT /v1/leases/{held.Json.GetProperty("lease")}";

        await ExpectAsync(status, renewal, Jwt());
        await ExpectAsync(403, renewal, Jwt("{'sub':'bob'}"));
    }

    [Fact]
    public async Task Empty_lease_of_a_user_is_closed_to_the_others()
    {
        await DefineAsync("{'rules':[{'role':'write','on':['kv/{sub}/'],'leases':true}]}");
        var lease = (await ExpectAsync(201, "POST /v1/leases {'ttl':'1h'}", Jwt())).Json.GetProperty("id");
        var bob = Jwt("{'sub':'bob'}");

        await ExpectAsync(403, $"GET /v1/leases/{lease}", bob);
        await ExpectAsync(403, $"PUT /v1/kv/bob/1?lease={lease} x", bob);
        await ExpectAsync(200, $"PUT /v1/leases/{lease}", Jwt());
    }

    private async Task RaftctlAsync(string line)
    {
        var prompt = new Prompt
        {
            Endpoints = Leader.Self.Url.ToString(),
            Token = Admin,
            Clock = TimeProvider.System,
        };
        Assert.True(await prompt.RunAsync([.. line.Split(' '), "--timeout", "2m"]) == 0, prompt.Error);
    }
}
