using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using RaftCluster.Node.Api;
using RaftCluster.Node.Features.Documents;
using RaftCluster.Node.Platform.Security;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Node.Features.Documents;

/// <summary>Which tokens and which pages may open documents and use the API.</summary>
public sealed class DocumentAccessTests : IAsyncLifetime
{
    private const string Admin = "an-administrators-token-of-the-file";
    private const string AsAdmin = $"Authorization: Bearer {Admin}";
    private const string App = "https://app.example";

    private readonly string _file = Path.GetTempFileName();
    private readonly FakeTimeProvider _calendar = new(new DateTimeOffset(2030, 1, 1, 0, 0, 0, TimeSpan.Zero));
    private TestNode _leader = null!;
    private TestNode _follower = null!;

    public async ValueTask InitializeAsync()
    {
        await File.WriteAllTextAsync(_file, Admin);
        Assert.Null(NodeSecurity.Open(null, _file, TimeProvider.System, NullLogger.Instance, out var security));
        (_leader, _follower) = await TestNode.PairAsync(options =>
            options with
            {
                Security = security,
                AllowedOrigins = [App],
            }
        );
        _leader.Consensus.Clock = _follower.Consensus.Clock = _calendar;
        Assert.Equal(201, (await _leader.SendAsync("PUT", "/v1/tables/notes", "{}", AsAdmin)).Status);
    }

    public async ValueTask DisposeAsync()
    {
        await _follower.DisposeAsync();
        await _leader.DisposeAsync();
        File.Delete(_file);
    }

    [Fact]
    public async Task Token_opens_the_documents_that_it_covers()
    {
        var token = await MakeAsync("ada", """{"role":"write","on":["notes/plan#"]}""");

        using var editor = await TestEditor.OpenAsync(_follower, token: token, origin: App);
        await editor.SaveAsync(Updates.Insert(1, 0));

        Assert.Equal("raftcluster", editor.Protocol);
        Assert.Equal(4403, await TestEditor.RefusalAsync(_follower, "notes/plan2", token));
        Assert.Equal(4403, await TestEditor.RefusalAsync(_follower, "notes/plan", token, "https://other.example"));
        Assert.Equal(4401, await TestEditor.RefusalAsync(_follower, "notes/plan", "ada.wrong"));
        Assert.Equal(4401, await TestEditor.RefusalAsync(_leader, "notes/plan"));
    }

    [Fact]
    public async Task Reader_sees_edits_and_its_own_are_dropped()
    {
        var (own, others) = (Updates.Insert(1, 0), Updates.Insert(2, 0));
        using var reader = await TestEditor.OpenAsync(_follower, token: await MakeAsync("bob", """{"role":"read"}"""));
        using var writer = await TestEditor.OpenAsync(_leader, token: Admin);

        await reader.EditAsync(own);
        await reader.UntilAsync(message => message is EditorMessage.Rejected); // Editors never send "permission denied".
        await writer.SaveAsync(others);
        await reader.SeeAsync(others);

        using var later = await TestEditor.OpenAsync(_leader, token: Admin);
        Assert.False(later.Has(own));
    }

    [Fact]
    public async Task Revoked_or_expired_token_closes_its_editors_with_4401()
    {
        var (one, other) = (
            await MakeAsync("a", """{"role":"write"}"""),
            await MakeAsync("b", """{"role":"read","ttl":"1h"}""")
        );
        using var revoked = await TestEditor.OpenAsync(_follower, token: one);
        using var expired = await TestEditor.OpenAsync(_leader, token: other);

        await _leader.SendAsync("DELETE", "/v1/tokens/a", null, AsAdmin);
        _calendar.Advance(TimeSpan.FromHours(1));

        Assert.Equal((4401, 4401), (await revoked.ClosedAsync(), await expired.ClosedAsync()));
    }

    [Fact]
    public async Task Revoked_token_writes_nothing_through_its_open_socket()
    {
        using var editor = await TestEditor.OpenAsync(_leader, token: await MakeAsync("a", """{"role":"write"}"""));
        await _leader.SendAsync("DELETE", "/v1/tokens/a", null, AsAdmin);

        await editor.EditAsync(Updates.Insert(1, 0));

        Assert.Equal(4401, await editor.ClosedAsync());
        using var later = await TestEditor.OpenAsync(_leader, token: Admin);
        Assert.False(later.Has(Updates.Insert(1, 0)));
    }

    [Theory, Long]
    [InlineData("PUT", "/v1/tokens/new", """{"role":"read","ttl":"1h"}""", 201)]
    [InlineData("PUT", "/v1/tokens/new", """{"role":"read","ttl":"61m"}""", 403)]
    [InlineData("PUT", "/v1/tokens/new", """{"role":"read"}""", 403)]
    [InlineData("PUT", "/v1/tokens/boss", """{"role":"admin","ttl":"2h"}""", 403)]
    [InlineData("POST", "/v3/auth/user/add", """{"name":"new","password":"pw"}""", 403)]
    [InlineData("POST", "/v3/auth/user/changepw", """{"name":"ada","password":"pw"}""", 403)]
    [InlineData("POST", "/v3/auth/user/grant", """{"user":"ada","role":"root"}""", 403)]
    [InlineData("POST", "/v3/auth/user/changepw", """{"name":"boss","password":"pw"}""", 200)]
    [InlineData("DELETE", "/v1/tokens/ada", null, 200)]
    public async Task Token_with_an_end_date_makes_none_that_outlasts_it(
        string method,
        string path,
        string? body,
        int status
    )
    {
        await MakeAsync("ada", """{"role":"read"}""");
        var boss = await MakeAsync("boss", """{"role":"admin","ttl":"1h"}""");

        var answer = await _follower.SendAsync(method, path, body, $"Authorization: Bearer {boss}");

        Assert.Equal(status, answer.Status);
    }

    [Theory]
    [InlineData("\"ttl\":\"2h\"")]
    [InlineData("\"expires\":\"2030-01-01T04:00:00+02:00\"")]
    public async Task Token_is_rejected_from_its_end_date_by_both_protocols(string end)
    {
        var token = await MakeAsync("ada", $$"""{"role":"write",{{end}}}""");
        var shown = $"Authorization: Bearer {token}";
        var listed = await _follower.GetAsync("/v1/tokens/ada", AsAdmin);
        Assert.Equal("2030-01-01T02:00:00Z", listed.Json.GetProperty("expires").GetString());

        _calendar.Advance(TimeSpan.FromHours(2) - TimeSpan.FromSeconds(1));
        Assert.Equal(201, (await _follower.PutAsync("a", "1", shown)).Status);
        Assert.Equal(200, (await _follower.SendAsync("POST", "/v3/kv/range", """{"key":"YQ=="}""", shown)).Status);

        _calendar.Advance(TimeSpan.FromSeconds(1));
        var refused = await _follower.GetAsync("/v1/kv/a", shown);
        Assert.Equal((401, true), (refused.Status, refused.Text.Contains("expired at 2030-01-01T02:00:00Z")));
        Assert.Equal(401, (await _follower.SendAsync("POST", "/v3/kv/range", """{"key":"YQ=="}""", shown)).Status);
        Assert.NotEqual(200, (await LogInAsync(token)).Status);
        Assert.Null(_leader.Services.Authenticator!.Find(new Credentials("", Name: "ada")));
    }

    [Fact]
    public async Task New_password_keeps_the_end_date()
    {
        Needs.NoWine("PBKDF2");
        await MakeAsync("ada", """{"role":"write","ttl":"1h"}""");
        await _leader.SendAsync("POST", "/v3/auth/user/changepw", """{"name":"ada","password":"pw"}""", AsAdmin);
        Assert.Equal(200, (await LogInAsync("pw")).Status);

        _calendar.Advance(TimeSpan.FromHours(1));

        Assert.NotEqual(200, (await LogInAsync("pw")).Status);
    }

    [Theory]
    [InlineData("\"ttl\":\"0s\"", "ttl")]
    [InlineData("\"ttl\":60", "ttl")]
    [InlineData("\"expires\":\"2029-12-31T00:00:00Z\"", "expires")]
    [InlineData("\"expires\":\"2031-01-01T00:00:00\"", "expires")]
    [InlineData("\"expires\":\"2031-01-01T00:00:00Z\",\"ttl\":\"1h\"", "ttl")]
    public async Task Wrong_end_date_is_rejected(string end, string field)
    {
        var answer = await _leader.SendAsync("PUT", "/v1/tokens/a", $$"""{"role":"read",{{end}}}""", AsAdmin);

        Assert.Equal((400, field), (answer.Status, answer.Field));
    }

    [Fact]
    public async Task Allowed_page_passes_its_preflight_and_reads_all_answers()
    {
        string[] asking = ["Access-Control-Request-Method: PUT", "Access-Control-Request-Headers: authorization"];
        var preflight = await _follower.SendAsync("OPTIONS", "/v1/kv/a", null, [$"Origin: {App}", .. asking]);
        var written = await _follower.PutAsync("a", "1", $"Origin: {App}", AsAdmin);
        var refused = await _follower.GetAsync("/v1/kv/a", $"Origin: {App}");
        var foreign = await _follower.SendAsync("OPTIONS", "/v1/kv/a", null, [$"Origin: {App}.org", .. asking]);

        Assert.Equal((204, 201, 401), (preflight.Status, written.Status, refused.Status));
        Assert.All([preflight, written, refused], answer => Assert.Equal(App, answer["Access-Control-Allow-Origin"]));
        Assert.Equal(("authorization", "Origin"), (preflight["Access-Control-Allow-Headers"], written["Vary"]));
        Assert.Contains("ETag", written["Access-Control-Expose-Headers"], StringComparison.OrdinalIgnoreCase);
        Assert.Null(written["Access-Control-Allow-Credentials"]);
        Assert.Null(foreign["Access-Control-Allow-Origin"]);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Node_without_tokens_lets_in_only_an_allowed_page(bool isAllowed)
    {
        await using var node = await TestNode.LeaderAsync(options =>
            options with
            {
                AllowedOrigins = isAllowed ? [App] : [],
            }
        );

        var answer = await node.PutAsync("a", "1", $"Origin: {App}", "Sec-Fetch-Site: cross-site");

        Assert.Equal(isAllowed ? 201 : 403, answer.Status);
        Assert.Equal(isAllowed ? 4404 : 4403, await TestEditor.RefusalAsync(node, "notes/plan", origin: App));
    }

    private Task<Answer> LogInAsync(string password) =>
        _follower.SendAsync("POST", "/v3/auth/authenticate", $$"""{"name":"ada","password":"{{password}}"}""");

    private async Task<string> MakeAsync(string name, string body) =>
        (await _leader.SendAsync("PUT", $"/v1/tokens/{name}", body, AsAdmin)).Json.GetProperty("token").GetString()!;
}
