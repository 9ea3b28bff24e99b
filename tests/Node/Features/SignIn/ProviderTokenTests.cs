using RaftCluster.Node.Features.SignIn;

namespace RaftCluster.Tests.Node.Features.SignIn;

/// <summary>The manual's recipes, each with a JWT in the shape that its provider documents.</summary>
public sealed class ProviderTokenTests : SignInFixture
{
    [Theory]
    [InlineData( // Auth0
        "{'audience':'https://db.example','rules':[{'role':'write','on':['notes/{sub}/'],"
            + "'when':{'scope~word':'rows:write'}}]}",
        "{'aud':['https://db.example','https://t.example/userinfo'],'sub':'auth0|5f','scope':'openid rows:write'}",
        "auth0|5f/",
        "{'scope':'openid rows:writer'}"
    )]
    [InlineData( // Entra ID
        "{'rules':[{'role':'write','on':['notes/{oid}/'],'when':{'scp~word':'Rows.Write'}}]}",
        "{'oid':'0a-1b','scp':'User.Read Rows.Write','ver':'2.0'}",
        "0a-1b/",
        "{'scp':'User.Read'}"
    )]
    [InlineData( // Keycloak
        "{'rules':[{'role':'write','on':['notes/{groups}/'],'encode':true}]}",
        "{'aud':['raft','account'],'typ':'Bearer','groups':['/staff/red']}",
        "%2Fstaff%2Fred/",
        "{'groups':['%2Fstaff%2Fred']}"
    )]
    [InlineData( // Cognito
        "{'audience':'web','otherAudiences':['ios'],'audienceClaim':'client_id'}",
        "{'aud':null,'client_id':'ios','token_use':'access'}",
        "ada/",
        "{'client_id':'other','aud':'web'}"
    )]
    [InlineData( // Clerk
        "{'audience':'https://app.example','audienceClaim':'azp'}",
        "{'aud':null,'azp':'https://app.example','sub':'user_2a'}",
        "user_2a/",
        "{'azp':null}"
    )]
    [InlineData( // Firebase
        "{'audience':'project'}",
        "{'aud':'project','sub':'Xy1','firebase':{'sign_in_provider':'password'}}",
        "Xy1/",
        "{'aud':'other'}"
    )]
    [InlineData( // Supabase
        "{'audience':'authenticated','rules':[{'role':'write','on':['notes/{sub}/'],'when':{'is_anonymous':false}}]}",
        "{'aud':'authenticated','role':'authenticated','is_anonymous':false}",
        "ada/",
        "{'is_anonymous':true}"
    )]
    [InlineData( // GitHub Actions
        "{'rules':[{'role':'write','on':['notes/{repository}/'],'encode':true,'when':{'repository_owner_id':'65'}}]}",
        "{'sub':'repo:org/app:ref:refs/heads/main','repository':'org/app','repository_owner_id':'65'}",
        "org%2Fapp/",
        "{'repository_owner_id':'66'}"
    )]
    [InlineData("{'rules':[{'role':'write','on':['notes/{org}/'],'encode':true}]}", "{'org':42}", "42/", "{'org':4.2}")]
    public async Task Usual_token_reaches_its_rows(string definition, string claims, string prefix, string wrong)
    {
        await DefineAsync(definition);
        var put = $"PUT /v1/tables/notes/rows/{Uri.EscapeDataString(prefix)}1 {{}}";

        await ExpectAsync(201, put, Jwt(claims));

        var other = Key.Sign(TestKey.Patched(TestKey.Json(Claims(claims)), wrong).ToJsonString());
        Assert.True((await SendAsync(put, other)).Status is 401 or 403);
    }

    [Fact]
    public async Task Rule_without_the_new_options_gains_no_rights()
    {
        await DefineAsync("{'rules':[{'role':'write','on':['notes/{a}/']},{'role':'read','when':{'scope':'rows'}}]}");

        var shown = await ExpectAsync(200, "GET /v1/whoami", Jwt("{'a':['/red',42],'scope':'openid rows'}"));

        Assert.Equal(0, shown.Json.GetProperty("rights").GetArrayLength());
    }

    [Fact]
    public async Task Only_a_type_of_another_known_purpose_is_rejected()
    {
        await DefineAsync();

        await ExpectAsync(200, "GET /v1/whoami", Key.Sign(Claims(), "{'typ':'vnd.shop.session+jwt'}"));
        await AssertRejectedAsync("purpose", Key.Sign(Claims(), "{'typ':'application/secevent+jwt'}"));
        await AssertRejectedAsync("purpose", Key.Sign(Claims(), "{'typ':'DPoP+JWT'}"));
    }

    [Fact]
    public async Task Issuer_with_a_token_type_takes_no_other()
    {
        await DefineAsync("{'tokenType':'at+jwt'}");

        await ExpectAsync(200, "GET /v1/whoami", Key.Sign(Claims(), "{'typ':'application/at+jwt'}"));
        await AssertRejectedAsync("purpose", Key.Sign(Claims(), "{'typ':'JWT'}"));
    }

    [Fact]
    public async Task User_in_many_groups_keeps_the_rules_that_fit()
    {
        await DefineAsync(
            "{'rules':[{'role':'write','on':['notes/{groups}/','kv/{groups}/']},{'role':'write','on':['kv/{sub}/']}]}"
        );
        var guids = Enumerable.Range(0, 200).Select(at => $"'{Guid.Empty.ToString()[..^3]}{at:000}'").ToList();
        var tooMany = Jwt($"{{'groups':[{string.Join(',', Enumerable.Range(0, 512).Select(at => $"'{at}'"))}]}}");

        await ExpectAsync(
            201,
            $"PUT /v1/kv/{guids[^1].Trim('\'')}/1 1",
            Jwt($"{{'groups':[{string.Join(',', guids)}]}}")
        );
        await ExpectAsync(201, "PUT /v1/kv/ada/1 1", tooMany);
        await ExpectAsync(403, "PUT /v1/kv/0/1 1", tooMany);

        var ignored = (await ExpectAsync(200, "GET /v1/whoami", tooMany)).Json.GetProperty("ignored")[0].GetString();
        Assert.Equal(
            $"notes/{{groups}}/: with its rule, the claims give more than {JwtRights.MaxScopes} scopes",
            ignored
        );
    }
}
