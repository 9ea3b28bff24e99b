using RaftCluster.Tests.Node.Features.SignIn;
using RaftCluster.Tests.Node.Platform.Security;

namespace RaftCluster.Tests.Node.Api.Access;

/// <summary>What a restore has disabled admits nobody, whatever else is changed, until it is enabled.</summary>
public sealed class DisabledAccessTests : IAsyncLifetime
{
    private const string Login = "POST /v3/auth/authenticate {'name':'eve','password':'short'}";

    private GuardedNode _node = null!;

    public async ValueTask InitializeAsync() => _node = await GuardedNode.StartAsync();

    public ValueTask DisposeAsync() => _node.DisposeAsync();

    [Fact]
    public async Task Token_is_rejected_until_it_is_enabled()
    {
        var token = await _node.MakeTokenAsync("web", "{'role':'read'}");
        await _node.DoAsync("GET /v1/kv", token);
        _node.Disable("token", "web");
        await _node.DoAsync("PATCH /v1/tokens/web {'limits':{'open':9}}");

        var rejected = await _node.SendAsync("GET /v1/kv", token);

        Assert.Equal(401, rejected.Status);
        Assert.Contains("raftctl token enable web", rejected.Text, StringComparison.Ordinal);
        Assert.Equal(401, (await _node.SendAsync("POST /v3/kv/range {'key':'YQ=='}", token)).Status);
        Assert.True((await _node.DoAsync("GET /v1/tokens/web")).Json.GetProperty("disabled").GetBoolean());
        await _node.DoAsync("POST /v1/enable {'kind':'token','name':'web'}");
        await _node.DoAsync("GET /v1/kv", token);
    }

    [Fact]
    public async Task User_cannot_log_in_even_with_a_new_password()
    {
        await _node.DoAsync("POST /v3/auth/user/add {'name':'eve','password':'other'}");
        _node.Disable("token", "eve");
        await _node.DoAsync("POST /v3/auth/user/changepw {'name':'eve','password':'short'}");

        Assert.NotEqual(200, (await _node.SendAsync(Login)).Status);
        await _node.DoAsync("POST /v1/enable {'kind':'token','name':'eve'}");
        await _node.DoAsync(Login);
    }

    [Fact]
    public async Task Role_permits_nothing_until_it_is_enabled()
    {
        var token = await _node.MakeTokenAsync("eve", "{'role':'monitor'}");
        await _node.DoAsync("PUT /v1/kv/a 1");
        await _node.DoAsync("POST /v3/auth/role/add {'name':'pay'}");
        await _node.DoAsync("POST /v3/auth/role/grant {'name':'pay','perm':{'key':'YQ=='}}");
        await _node.DoAsync("POST /v3/auth/user/grant {'user':'eve','role':'pay'}");
        await _node.DoAsync("GET /v1/kv/a", token);
        _node.Disable("role", "pay");
        await _node.DoAsync("POST /v3/auth/role/grant {'name':'pay','perm':{'key':'Yg=='}}");
        await _node.DoAsync("POST /v3/auth/role/revoke {'role':'pay','key':'Yg=='}");

        Assert.Equal(403, (await _node.SendAsync("GET /v1/kv/a", token)).Status);
        await _node.DoAsync("POST /v1/enable {'kind':'role','name':'pay'}");
        await _node.DoAsync("GET /v1/kv/a", token);
    }

    [Fact]
    public async Task Issuer_stays_disabled_through_a_new_definition()
    {
        var key = new TestKey("one");
        var jwt = key.Sign("""{"iss":"i","aud":"a","sub":"ada","exp":4102444800}""");
        var fields = $"'issuer':'i','audience':'a','rules':[{{'role':'read'}}],'keys':{{'keys':[{key.Jwk()}]}}";
        await _node.DoAsync($"PUT /v1/issuers/shop {{{fields}}}");
        await _node.DoAsync("GET /v1/kv", jwt);
        _node.Disable("issuer", "shop");
        await _node.DoAsync($"PUT /v1/issuers/shop {{{fields},'deny':['eve']}}");

        Assert.Equal(401, (await _node.SendAsync("GET /v1/kv", jwt)).Status);
        await _node.DoAsync("POST /v1/enable {'kind':'issuer','name':'shop'}");
        await _node.DoAsync("GET /v1/kv", jwt);
        Assert.Equal(400, (await _node.SendAsync($"PUT /v1/issuers/shop {{{fields},'disabled':true}}")).Status);
    }

    [Fact]
    public async Task Administrator_whose_token_expires_enables_nothing()
    {
        var guest = await _node.MakeTokenAsync("guest", "{'role':'admin','ttl':'1h'}");
        var old = await _node.MakeTokenAsync("old", "{'role':'admin'}");
        _node.Disable("token", "old");

        Assert.Equal(403, (await _node.SendAsync("POST /v1/enable {'kind':'token','name':'old'}", guest)).Status);
        Assert.Equal(401, (await _node.SendAsync("POST /v1/enable {'kind':'token','name':'old'}", old)).Status);
    }
}
