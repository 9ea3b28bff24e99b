using Microsoft.Extensions.Logging.Abstractions;
using RaftCluster.Node.Platform.Security;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Node.Features.Subscriptions;

/// <summary>What belongs to one subscription alone: its owner's rights and quota, and the ids of its events.</summary>
public sealed class SubscriptionOwnerTests : IAsyncLifetime
{
    private const string Admin = "Authorization: Bearer an-administrators-token-of-the-file";
    private const string One = TestWorker.Path;
    private const string Queue = """{"table":"kv","prefix":"app/","retries":[]}""";

    /// <summary>Each request that manages a subscription, the one that removes the subscription last.</summary>
    private static readonly (string Verb, string Path, string? Body)[] _uses =
    [
        ("POST", "/pause", null),
        ("POST", "/resume", null),
        ("DELETE", "/dead", null),
        ("POST", "/replay", """{"dead":true}"""),
        ("POST", "/replay", """{"from":"now"}"""),
        ("PUT", "", """{"table":"kv","prefix":"app/x"}"""),
        ("DELETE", "", null),
    ];

    private readonly TemporaryFolder _folder = new();
    private TestNode _node = null!;
    private string _reader = null!;

    public async ValueTask InitializeAsync()
    {
        var file = Path.Combine(_folder.Path, "tokens");
        await File.WriteAllTextAsync(file, Admin.Split(' ')[^1], TestContext.Current.CancellationToken);
        var security = new NodeSecurity(null, AdminTokens.Open(file, TimeProvider.System, NullLogger.Instance));
        _node = await TestNode.LeaderAsync(options => options with { Security = security });
        _reader = await TokenAsync("reader", "read");
    }

    public async ValueTask DisposeAsync()
    {
        await _node.DisposeAsync();
        _folder.Dispose();
    }

    [Fact]
    public async Task Reader_sees_the_subscription_of_another_and_cannot_manage_it()
    {
        await _node.ExpectAsync(201, "PUT", One, Queue, Admin);

        await UseAllAsync(403, _reader);

        await _node.ExpectAsync(403, "PUT", One, """{"owner":"reader",""" + Queue[1..], _reader);
        await _node.ExpectAsync(200, "PUT", One, Queue, _reader);
        await _node.ExpectAsync(200, "GET", One, null, _reader);
        await _node.ExpectAsync(200, "GET", $"{One}/dead", null, _reader);
        await UseAllAsync(200, await TokenAsync("writer", "write"));
    }

    [Theory]
    [InlineData("svc:mail")]
    [InlineData("mail@shop")]
    public async Task Every_reader_is_a_worker_until_an_owner_is_stated(string name)
    {
        var owner = await TokenAsync(name, "write");
        await _node.ExpectAsync(201, "PUT", One, Queue, owner);
        await _node.PutAsync("app/1", "v", Admin);
        var taken = await TakeAsync(One);
        var claim = $$"""{"claim":{{taken.Claim}} }""";
        await _node.ExpectAsync(200, "POST", $"{One}/extend", claim, _reader);
        await _node.ExpectAsync(200, "POST", $"{One}/settle", claim, _reader);

        await _node.ExpectAsync(200, "PUT", One, $$"""{"owner":"{{name}}",""" + Queue[1..], owner);
        await _node.ExpectAsync(200, "PUT", One, Queue, Admin);

        await _node.ExpectAsync(403, "POST", $"{One}/take", null, _reader);
        await _node.ExpectAsync(403, "POST", $"{One}/extend", claim, _reader);
        await _node.ExpectAsync(403, "POST", $"{One}/settle", claim, _reader);
        await _node.ExpectAsync(200, "POST", $"{One}/take", null, owner);
    }

    [Fact]
    public async Task Queue_that_a_reader_creates_is_closed_to_other_readers()
    {
        var other = await TokenAsync("other", "read");
        await _node.ExpectAsync(201, "PUT", One, Queue, _reader);
        await _node.ExpectAsync(200, "PUT", One, Queue, other);
        await _node.ExpectAsync(200, "PUT", One, """{"hold":"1h",""" + Queue[1..], Admin);
        await _node.PutAsync("app/1", "v", Admin);

        await _node.ExpectAsync(403, "POST", $"{One}/take", null, other);
        var claim = $$"""{"claim":{{(await TakeAsync(One)).Claim}} }""";
        await _node.ExpectAsync(403, "POST", $"{One}/extend", claim, other);
        await _node.ExpectAsync(403, "POST", $"{One}/settle", claim, other);
    }

    [Theory]
    [InlineData("""{"token":"mailer","hasQuota":true,"hasOwnIds":true,"madeWith":7}""", 200)]
    [InlineData("""{"token":"admin","hasQuota":false,"hasOwnIds":true}""", 200)]
    [InlineData("""{"token":"mailer","hasQuota":true,"hasOwnIds":true}""", 403)]
    public async Task Queue_of_an_earlier_release_keeps_its_workers(string row, int status)
    {
        await _node.ExpectAsync(201, "PUT", One, Queue, Admin);
        await _node.StoreOwnerAsync(One.Split('/')[^1], row);
        await _node.ExpectAsync(200, "PUT", One, """{"hold":"1h",""" + Queue[1..], Admin);

        await _node.ExpectAsync(status, "POST", $"{One}/take", null, _reader);
    }

    [Fact]
    public async Task Reader_repeats_a_definition_of_0_4_0_that_names_its_owner()
    {
        var ops = await TokenAsync("ops", "write");
        var stated = """{"owner":"ops",""" + Queue[1..];
        await _node.ExpectAsync(201, "PUT", One, stated, ops);
        await _node.StoreOwnerAsync(One.Split('/')[^1], """{"token":"ops","hasQuota":false,"hasOwnIds":true}""");

        await _node.ExpectAsync(200, "PUT", One, stated, _reader);
        await _node.ExpectAsync(200, "POST", $"{One}/take", null, _reader);

        await _node.ExpectAsync(200, "PUT", One, stated, ops);
        var rejected = await _node.ExpectAsync(403, "POST", $"{One}/take", null, _reader);
        Assert.Contains("can then no longer take its events", rejected.Text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Reader_uses_what_it_made_or_was_given()
    {
        await _node.ExpectAsync(201, "PUT", One, Queue, _reader);
        await UseAllAsync(403, await TokenAsync("other", "read"));
        await UseAllAsync(200, _reader);

        await _node.ExpectAsync(201, "PUT", One, Queue, Admin);
        await _node.ExpectAsync(200, "PUT", One, """{"owner":"reader",""" + Queue[1..], Admin);
        await _node.ExpectAsync(200, "PUT", One, Queue, Admin);
        await UseAllAsync(200, _reader);

        using var rows = _node.Store.Read();
        Assert.Equal(0, rows.SizeOf(SystemTables.SubscriptionInfo).Rows);
    }

    [Fact]
    public async Task Subscription_of_an_older_state_version_keeps_its_ids_and_its_users()
    {
        _node.Consensus.HistoryId = 0x3f9cUL << 48;
        await _node.CreateWithoutInfoAsync(() => _node.SendAsync("PUT", One, Queue, _reader));
        using (var rows = _node.Store.Read())
        {
            Assert.Equal(0, rows.SizeOf(SystemTables.SubscriptionInfo).Rows);
        }

        var put = await _node.PutAsync("app/1", "v", Admin);
        await _node.ExpectAsync(200, "POST", $"{One}/replay", """{"from":1}""", _reader);
        await _node.ExpectAsync(200, "PUT", One, """{"owner":"reader",""" + Queue[1..], Admin);

        var suffix = 0x3f9c ^ (_node.Store.Timelines.At(put.Revision).Timeline >> 48);
        Assert.Equal([$"{put.Revision}-0-{suffix:x4}"], (await TakeAsync(One)).Ids);
    }

    [Fact]
    public async Task Two_subscriptions_and_two_histories_give_one_change_different_ids()
    {
        await _node.ExpectAsync(201, "PUT", One, Queue, _reader);
        await _node.ExpectAsync(201, "PUT", $"{One}2", Queue, _reader);
        await _node.PutAsync("app/1", "v", Admin);
        List<string> ids = [.. (await TakeAsync(One)).Ids, .. (await TakeAsync($"{One}2")).Ids];

        _node.Consensus.HistoryId = 1;
        await _node.ExpectAsync(200, "POST", $"{One}/replay", """{"from":1}""", _reader);
        ids.AddRange((await TakeAsync(One)).Ids);

        Assert.Equal(3, ids.Distinct().Count());
    }

    [Fact]
    public async Task Dead_letters_of_one_token_share_the_quota_of_their_table()
    {
        await _node.SendAsync("PUT", "/v1/tables/kv", """{"maxBytes":15000}""", Admin);
        string[] paths = [$"{One}1", $"{One}2", $"{One}3"];
        foreach (var path in paths)
        {
            await _node.ExpectAsync(201, "PUT", path, Queue, _reader);
        }

        await _node.PutAsync("app/1", new string('v', 10_000), Admin);
        foreach (var (path, awaited) in paths.Zip(["\"dead\":1,", "\"dead\":1,", "the quota of kv"]))
        {
            var taken = await TakeAsync(path);
            var again = $$"""{"claim":{{taken.Claim}},"again":[{"id":"{{taken.Ids[0]}}"}]}""";
            await _node.ExpectAsync(200, "POST", $"{path}/settle", again, _reader);
            await AwaitAsync(path, awaited);
        }

        await _node.ExpectAsync(200, "DELETE", $"{paths[0]}/dead", null, Admin);
        await AwaitAsync(paths[2], "\"dead\":1,");
    }

    [Fact]
    public async Task Reader_holds_history_no_longer_than_the_default()
    {
        var longer = """{"hold":"97h",""" + Queue[1..];

        await _node.ExpectAsync(403, "PUT", One, longer, _reader);
        await _node.ExpectAsync(201, "PUT", One, longer, await TokenAsync("writer", "write"));
    }

    [Fact]
    public async Task Reader_leaves_half_of_the_subscriptions_to_others()
    {
        for (var count = 0; count < 128; count++)
        {
            await _node.ExpectAsync(201, "PUT", $"{One}{count}", Queue, _reader);
        }

        await _node.ExpectAsync(409, "PUT", One, Queue, _reader);
        await _node.ExpectAsync(201, "PUT", One, Queue, await TokenAsync("another", "read"));
    }

    private Task AwaitAsync(string path, string part) =>
        Eventually.HoldsAsync(
            $"{path} with {part}",
            async () => (await _node.GetAsync(path, Admin)).Text.Contains(part, StringComparison.Ordinal)
        );

    private async Task<Taken> TakeAsync(string path) =>
        new((await _node.ExpectAsync(200, "POST", $"{path}/take?wait=1m", null, _reader)).Json);

    private async Task UseAllAsync(int status, string token)
    {
        foreach (var (verb, path, body) in _uses)
        {
            await _node.ExpectAsync(status, verb, One + path, body, token);
        }
    }

    private async Task<string> TokenAsync(string name, string role)
    {
        var body = $$"""{"role":"{{role}}","on":["kv/app/"]}""";
        var made = await _node.ExpectAsync(201, "PUT", $"/v1/tokens/{name}", body, Admin);
        return $"Authorization: Bearer {made.Json.Text("token")}";
    }
}
