using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.Logging;
using RaftCluster.Client;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Tests.Cli;
using RaftCluster.Tests.Client.Examples;
using RaftCluster.Tests.Node.Features.Sites;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Client;

/// <summary>The client and <c>raftctl</c> carry a session between two sites whose link is cut.</summary>
public sealed class MovingClientTests : IAsyncLifetime
{
    private const string Shared = """{"sites":["eu","us"],"conflicts":"record"}""";

    private static readonly byte[] _first = """{"v":1}"""u8.ToArray();

    private TestNode _eu = null!;
    private TestNode _us = null!;
    private RaftClusterClient _atEu = null!;
    private RaftClusterClient _atUs = null!;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        (_eu, _us) = (await TestSites.StartAsync("eu"), await TestSites.StartAsync("us"));
        await _eu.WriteAsync("PUT", "/v1/tables/orders", Shared);
        await TestSites.ShareAsync(Shared, _eu, _us);
        await TestSites.CutAsync(_eu, _us);
        (_atEu, _atUs) = (ClientOf(_eu), ClientOf(_us));
    }

    public async ValueTask DisposeAsync()
    {
        _atEu.Dispose();
        _atUs.Dispose();
        await _eu.DisposeAsync();
        await _us.DisposeAsync();
    }

    [Fact]
    public async Task Adopted_token_outlasts_other_calls_and_makes_a_write_wait()
    {
        await _atEu.Table("t").PutAsync("k", _first, cancellation: Cancellation);
        _atUs.SessionToken = _atEu.SessionToken;

        // This call sends no token, so its response says nothing of eu.
        await _atUs.PutAsync("unshared", _first, cancellation: Cancellation);
        Assert.EndsWith(_atEu.SessionToken!, _atUs.SessionToken, StringComparison.Ordinal);
        var second = _atUs.Table("t").PutAsync("k", """{"v":2}"""u8.ToArray(), cancellation: Cancellation);
        await TestSites.LinkAsync(_eu, _us);
        await second;

        _atEu.SessionToken = _atUs.SessionToken;
        Assert.Equal("""{"v":2}""", (await _atEu.Table("t").GetAsync("k", cancellation: Cancellation)).Row?.Text);
        Assert.Empty(await _eu.ConflictsAsync());
    }

    [Fact]
    public async Task Users_session_stays_apart_from_the_clients()
    {
        var ada = new ClientSession();
        await _atEu.Table("t").PutAsync("k", _first, new() { Session = ada }, Cancellation);
        Assert.Null(_atEu.SessionToken);

        var update = _atUs.Table("t").UpdateAsync("k", row => row!.Value, new() { Session = ada }, Cancellation);
        Assert.Null((await _atUs.Table("t").GetAsync("k", cancellation: Cancellation)).Row);
        await TestSites.LinkAsync(_eu, _us);

        Assert.Equal("""{"v":1}""", (await update).Text);
    }

    [Theory]
    [InlineData(Consistency.Session)]
    [InlineData(Consistency.Linearizable)]
    public async Task Damaged_token_starts_a_new_session(Consistency consistency)
    {
        var damaged = new string('A', 92);
        var session = new ClientSession(damaged);

        await _atUs.Table("t").GetAsync("k", new() { Session = session, Consistency = consistency }, Cancellation);

        Assert.Equal((await _us.GetAsync("/v1/kv/a"))["Raft-Session"], session.Token);
    }

    [Theory]
    [InlineData(Consistency.Session)]
    [InlineData(Consistency.Linearizable)]
    public async Task Session_that_a_restored_site_rejects_keeps_the_other_sites(Consistency consistency)
    {
        await _atEu.Table("t").PutAsync("k", _first, cancellation: Cancellation);
        Assert.True(SessionToken.TryParse((await _us.GetAsync("/v1/kv/a"))["Raft-Session"], out var atUs));
        var lost = (atUs with { Epoch = atUs.Epoch + 1, Timeline = 5 }).ToString() + _atEu.SessionToken;
        var ada = new ClientSession(lost);

        var read = _atUs.Table("t").GetAsync("k", new() { Session = ada, Consistency = consistency }, Cancellation);
        await Eventually.HoldsAsync("the token is rejected", () => ada.Token != lost);
        Assert.EndsWith(_atEu.SessionToken!, ada.Token, StringComparison.Ordinal);
        await TestSites.LinkAsync(_eu, _us);

        Assert.Equal("""{"v":1}""", (await read).Row?.Text);
    }

    [Theory]
    [InlineData("é")]
    [InlineData("a\nb")]
    public void Cookie_that_can_be_no_token_starts_a_new_session(string cookie) =>
        Assert.Null(new ClientSession(cookie).Token);

    [Fact]
    public async Task Write_with_a_bare_fence_does_not_drop_a_session_that_has_moved()
    {
        var ada = new ClientSession();
        await _atEu.Table("t").PutAsync("k", _first, new() { Session = ada }, Cancellation);
        var options = new WriteOptions { Session = ada, Fences = [new Fence("job", 2)] };

        var rejected = await Assert.ThrowsAnyAsync<RaftClusterException>(() =>
            _atUs.Table("t").PutAsync("k", _first, options, Cancellation)
        );

        Assert.Equal("Raft-Session", rejected.Problem?.Field);
    }

    [Fact]
    public async Task Web_service_of_the_manual_carries_the_session_in_a_cookie()
    {
        await using var inEu = await ServeAsync(_atEu);
        await using var inUs = await ServeAsync(_atUs);
        using var browser = new HttpClient();
        using var stranger = new HttpClient();
        var (order, elsewhere) = (new Uri($"{inEu.Urls.Single()}/orders/7"), new Uri($"{inUs.Urls.Single()}/orders/7"));
        using var written = await browser.PutAsync(order, content: null, Cancellation);

        var read = browser.GetStringAsync(elsewhere, Cancellation);
        using var missed = await stranger.GetAsync(elsewhere, Cancellation);
        await TestSites.LinkAsync(_eu, _us);

        Assert.Equal((HttpStatusCode.NotFound, """{"paid":true}"""), (missed.StatusCode, await read));
    }

    [Fact]
    public async Task Web_service_of_the_manual_lets_a_user_in_whose_last_site_is_down()
    {
        await using var inEu = await ServeAsync(_atEu);
        await using var inUs = await ServeAsync(_atUs);
        using var browser = new HttpClient();
        using var written = await browser.PutAsync(new Uri($"{inEu.Urls.Single()}/orders/7"), null, Cancellation);

        using var first = await browser.GetAsync(new Uri($"{inUs.Urls.Single()}/late"), Cancellation);
        using var second = await browser.GetAsync(new Uri($"{inUs.Urls.Single()}/orders/7"), Cancellation);

        Assert.Equal(
            (HttpStatusCode.ServiceUnavailable, HttpStatusCode.NotFound),
            (first.StatusCode, second.StatusCode)
        );
    }

    [Fact]
    public async Task Raftctl_keeps_its_session_in_a_file_and_overwrites_no_other()
    {
        using var folder = new TemporaryFolder();
        var file = Path.Combine(folder.Path, "session");
        var (atEu, atUs) = (PromptOf(_eu), PromptOf(_us));
        Assert.Equal(0, await atEu.RunAsync("row", "put", "t", "k", "{}", "--session-file", file));

        var read = atUs.RunAsync("row", "get", "t", "k", "--session-file", file, "--timeout", "60s");
        Assert.NotEqual(0, await PromptOf(_us).RunAsync("row", "get", "t", "k"));
        await TestSites.LinkAsync(_eu, _us);
        Assert.Equal(0, await read);
        Assert.Equal(2 * 92, (await File.ReadAllTextAsync(file, Cancellation)).Trim().Length);

        await File.WriteAllTextAsync(file, "my notes", Cancellation);
        Assert.NotEqual(0, await atUs.RunAsync("row", "get", "t", "k", "--session-file", file));
        Assert.Equal("my notes", await File.ReadAllTextAsync(file, Cancellation));
    }

    private static RaftClusterClient ClientOf(TestNode site) =>
        new(new RaftClusterOptions { Endpoints = [site.Self.Url], Patience = TimeSpan.FromMinutes(1) });

    private static Prompt PromptOf(TestNode site) =>
        new() { Endpoints = site.Self.Url.ToString(), Clock = TimeProvider.System };

    private static async Task<WebApplication> ServeAsync(RaftClusterClient client)
    {
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        var app = builder.Build();
        SessionExamples.Serve(app, client);
        app.MapGet(
            "/late",
            async context =>
            {
                // This read changes the token before the page fails.
                await client.GetAsync("a", new() { Session = context.Features.Get<ClientSession>() }, Cancellation);
                throw new RaftClusterException(new Problem { Code = "not-caught-up" }, endpoint: null);
            }
        );
        await app.StartAsync(Cancellation);
        return app;
    }
}
