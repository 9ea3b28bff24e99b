using System.Collections.Concurrent;
using System.Text;
using Microsoft.Extensions.Logging.Abstractions;
using RaftCluster.Node.Core.Auditing;
using RaftCluster.Node.Features.Subscriptions;
using RaftCluster.Node.Platform.Security;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.Node.Platform.Security;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Node.Features.Subscriptions;

/// <summary>Who may use a subscription, and where its secrets must not show.</summary>
public sealed class SubscriptionAccessTests : IDisposable
{
    private const string Admin = "Authorization: Bearer an-administrators-token-of-the-file";
    private const string Push = """{"push":{"url":"https://a.example/in","headers":{"X-Key":"opensesame"}}}""";
    private const string One = TestWorker.Path;

    private readonly TemporaryFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task Token_must_read_all_that_is_covered_and_a_push_needs_admin()
    {
        var file = Path.Combine(_folder.Path, "tokens");
        await File.WriteAllTextAsync(file, Admin.Split(' ')[^1], TestContext.Current.CancellationToken);
        var security = new NodeSecurity(null, AdminTokens.Open(file, TimeProvider.System, NullLogger.Instance));
        await using var node = await TestNode.LeaderAsync(options => options with { Security = security });
        var made = await node.ExpectAsync(201, "PUT", "/v1/tokens/app", """{"role":"read","on":["kv/app/"]}""", Admin);
        var app = $"Authorization: Bearer {made.Json.Text("token")}";

        await node.ExpectAsync(403, "PUT", One, """{"prefix":"app/"}""", app);
        await node.ExpectAsync(403, "PUT", One, """{"table":"kv","prefix":"ap"}""", app);
        await node.ExpectAsync(403, "PUT", One, """{"table":"kv","prefix":"app/",""" + Push[1..], app);
        await node.ExpectAsync(201, "PUT", One, """{"table":"kv","prefix":"app/"}""", app);
        await node.ExpectAsync(200, "POST", $"{One}/take", null, app);
        await node.ExpectAsync(200, "PUT", One, "{}", Admin);

        await node.ExpectAsync(403, "POST", $"{One}/take", null, app);
        await node.ExpectAsync(403, "POST", $"{One}/settle", """{"claim":1}""", app);
        await node.ExpectAsync(403, "GET", $"{One}/dead", null, app);
        await node.ExpectAsync(403, "PUT", One, """{"table":"kv","prefix":"app/"}""", app);
        await node.ExpectAsync(403, "DELETE", One, null, app);
        Assert.Equal("[]", (await node.ExpectAsync(200, "GET", "/v1/subscriptions", null, app)).Json.Text("items"));
    }

    [Theory]
    [InlineData("kv/app/", 200)]
    [InlineData("kv/other/", 403)]
    public async Task Token_with_a_revoked_owners_name_needs_its_own_scopes(string scope, int status)
    {
        await using var node = await GuardedNode.StartAsync();
        var old = await node.MakeTokenAsync("app", "{'role':'read','on':['kv/app/']}");
        await node.DoAsync($"PUT {One} {{'table':'kv','prefix':'app/'}}", old);
        await node.DoAsync("DELETE /v1/tokens/app");

        var next = await node.MakeTokenAsync("app", $"{{'role':'read','on':['{scope}']}}");

        foreach (var request in (string[])[$"GET {One}", $"GET {One}/dead", $"POST {One}/take", $"DELETE {One}"])
        {
            Assert.Equal((request, status), (request, (await node.SendAsync(request, next)).Status));
        }
    }

    [Fact]
    public async Task Secrets_reach_the_pusher_and_show_nowhere()
    {
        var (audit, pusher) = (AuditLog.Of(_folder.Path, "n1"), new TestPusher());
        await using var node = await TestNode.LeaderAsync(audit: audit);
        node.Subscriptions.Pusher = pusher;
        var proposed = new ConcurrentQueue<ReadOnlyMemory<byte>>();
        node.Consensus.Proposing = proposed.Enqueue;

        var made = await node.SubscribeAsync(Push);
        Assert.Equal(made.Json.Text("secret"), PushSecrets.FormatKey((await pusher.NextAsync()).Secrets.Key));
        var again = await node.ExpectAsync(200, "PUT", One, made.Json.Text("definition"));
        var refused = await node.ExpectAsync(400, "PUT", One, """{"headers":{"X-Key":"opensesame"}}""");
        await node.ExpectAsync(400, "PUT", One, """{"push":{"url":"https://b.example","headers":{"X-Key":null}}}""");
        var next = (await node.ExpectAsync(200, "POST", $"{One}/secret")).Json.Text("secret");
        await node.ExpectAsync(200, "POST", $"{One}/secret", $$"""{"secret":"{{next}}"}""");

        var secrets = (await pusher.NextAsync()).Secrets;
        Assert.Equal(
            (next, made.Json.Text("secret")),
            (PushSecrets.FormatKey(secrets.Key), PushSecrets.FormatKey(secrets.FormerKey!))
        );
        Assert.Equal([new("X-Key", "opensesame")], secrets.Headers);
        string[] places =
        [
            again.Text,
            refused.Text,
            (await node.ExpectAsync(200, "GET", "/v1/subscriptions")).Text,
            (await node.ExpectAsync(200, "GET", "/v1/changes?from=1", null, "Accept: application/json")).Text,
            LiveFile.Text(audit.Path),
            string.Join('\n', proposed.SelectMany(Dump)),
        ];
        Assert.All(places[2..5], place => Assert.Contains("a.example", place, StringComparison.Ordinal));
        Assert.All(
            (string[])["opensesame", next[6..], made.Json.Text("secret")[6..]],
            secret => Assert.DoesNotContain(places, place => place.Contains(secret, StringComparison.Ordinal))
        );
    }

    [Theory]
    [InlineData("https://a.example:8443/opensesame", 201)]
    [InlineData("https://a.example:8443?key=opensesame", 201)]
    [InlineData("https://a.example:8443#opensesame", 400)]
    [InlineData("https://opensesame@a.example:8443", 400)]
    public async Task Audit_log_has_only_the_server_of_a_webhook(string url, int status)
    {
        var audit = AuditLog.Of(_folder.Path, "n1");
        await using var node = await TestNode.LeaderAsync(audit: audit);
        node.Subscriptions.Pusher = new TestPusher();

        await node.ExpectAsync(status, "PUT", One, $$"""{"push":{"url":"{{url}}"} }""");

        var logged = LiveFile.Text(audit.Path);
        Assert.Contains("https://a.example:8443/(hidden)", logged, StringComparison.Ordinal);
        Assert.DoesNotContain(
            "opensesame",
            string.Join('\n', [logged, .. node.Logged.Lines]),
            StringComparison.Ordinal
        );
    }

    private static List<string> Dump(ReadOnlyMemory<byte> transaction)
    {
        var reader = EntryCodec.ReadTransactions(EntryCodec.ComposeEntry(RequestId.From(Guid.Empty), 1, transaction));
        Assert.True(reader.Next(out var read));
        return
        [
            .. read.Transaction!.Then.Select(operation =>
                operation.Describe()
                + Encoding.UTF8.GetString(RaftCluster.Node.Core.Tables.JsonText.Write(operation.Describe))
            ),
        ];
    }
}
