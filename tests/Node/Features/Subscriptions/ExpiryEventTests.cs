using System.Text.Json;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Node.Features.Subscriptions;

/// <summary>Feeds and subscriptions tell a row whose time ran out from one that somebody removed.</summary>
public sealed class ExpiryEventTests : IAsyncLifetime
{
    private TestNode _node = null!;

    public async ValueTask InitializeAsync()
    {
        _node = await TestNode.LeaderAsync();
        _node.DateChanges();
    }

    public ValueTask DisposeAsync() => _node.DisposeAsync();

    [Fact]
    public async Task Delayed_job_runs_when_it_is_due_and_not_when_cancelled()
    {
        await _node.SubscribeAsync("""{"prefix":"later/","on":["expire"]}""");
        await _node.PutAsync("later/cancelled?ttl=168h", "close the account");
        await _node.PutAsync("later/moved?ttl=168h", "send a reminder");

        await _node.ExpectAsync(200, "DELETE", "/v1/kv/later/cancelled");
        await _node.ExpectAsync(200, "PATCH", "/v1/kv/later/moved?ttl=100ms");

        var job = Assert.Single(await _node.DrainAsync(1));
        Assert.Equal("delete later/moved expired", Show(job));
        Assert.Equal("send a reminder", job.GetProperty("before").Text("value"));
        await _node.TakesNothingAsync();
        await _node.ExpectAsync(404, "PATCH", "/v1/kv/later/moved?ttl=1h");
    }

    [Fact]
    public async Task Waiting_jobs_are_not_delivered_by_a_start_or_replay_from_0()
    {
        await _node.PutAsync("later/week?ttl=168h", "close the account");

        var start = await _node.ExpectAsync(400, "PUT", TestWorker.Path, """{"on":["expire"],"from":0}""");
        await _node.SubscribeAsync("""{"on":["expire"]}""");
        var replay = await _node.ExpectAsync(400, "POST", $"{TestWorker.Path}/replay", """{"from":0}""");

        Assert.Equal(("from", "from"), (start.Field, replay.Field));
        await _node.TakesNothingAsync();
    }

    [Fact]
    public async Task Subscription_to_deletes_gets_both_and_marks_only_expiries()
    {
        await _node.SubscribeAsync("""{"on":["delete"],"order":"total"}""");
        await _node.PutAsync("deleted?ttl=1h", "v");
        await _node.ExpectAsync(200, "DELETE", "/v1/kv/deleted");
        await _node.PutAsync("range?ttl=1h", "v");
        await _node.ExpectAsync(200, "DELETE", "/v1/kv?prefix=range");
        await _node.ExpectAsync(200, "DELETE", $"/v1/leases/{await PutAsync("revoked", "1h")}");
        await _node.ExpectAsync(201, "PUT", "/v1/tables/t", "{}");
        await _node.ExpectAsync(201, "PUT", "/v1/tables/t/rows/dropped?ttl=1h", "{}");
        await _node.ExpectAsync(200, "DELETE", "/v1/tables/t");
        await PutAsync("due", "100ms");

        Assert.Equal(
            "delete deleted, delete range, delete revoked, delete dropped, delete due expired",
            string.Join(", ", (await _node.DrainAsync(5)).Select(Show))
        );
    }

    [Fact]
    public async Task Dead_letter_still_says_that_its_row_expired()
    {
        await _node.SubscribeAsync("""{"on":["expire"],"retries":[]}""");
        await PutAsync("due", "100ms");

        await _node.FailAsync(await _node.TakeAsync());

        await _node.AwaitStatusAsync("dead", "1");
        var letters = (await _node.ExpectAsync(200, "GET", $"{TestWorker.Path}/dead")).Json.GetProperty("items");
        Assert.Equal("delete due expired", Show(letters[0].GetProperty("event")));
    }

    [Fact]
    public async Task Feed_selects_expiries_and_marks_them_in_each_format()
    {
        await PutAsync("cancelled", "1h");
        await _node.ExpectAsync(200, "DELETE", "/v1/kv/cancelled");
        await PutAsync("due", "100ms");

        var plain = await FirstEventAsync("op=expire");
        var debezium = await FirstEventAsync("op=expire&format=debezium");

        Assert.Equal("delete due expired", Show(plain.GetProperty("changes")[0]));
        Assert.Equal("d", debezium.Text("op"));
        Assert.True(debezium.GetProperty("source").GetProperty("expired").GetBoolean());
    }

    [Fact]
    public async Task Before_the_upgrade_is_finished_an_expiry_is_a_plain_delete()
    {
        _node.Consensus.StateVersion = EntryFormats.Floor;
        _node.Consensus.EntryFormat = EntryFormats.Floor;
        await PutAsync("due", "100ms");

        Assert.Equal("delete due", Show((await FirstEventAsync("op=delete")).GetProperty("changes")[0]));
        await _node.ExpectAsync(501, "GET", "/v1/changes?op=expire", body: null, "Accept: application/json");
        await _node.ExpectAsync(501, "PUT", TestWorker.Path, """{"on":["expire"]}""");
    }

    private static string Show(JsonElement change) =>
        TestWorker.Show(change)
        + (change.TryGetProperty("expired", out var flag) && flag.GetBoolean() ? " expired" : "");

    /// <returns>The row's lease.</returns>
    private async Task<long> PutAsync(string key, string ttl) =>
        (await _node.PutAsync($"{key}?ttl={ttl}", "v")).Json.GetProperty("lease").GetInt64();

    private async Task<JsonElement> FirstEventAsync(string query)
    {
        var target = $"/v1/changes?from=1&table=kv&wait=1m&{query}";
        var batch = await _node.ExpectAsync(200, "GET", target, body: null, "Accept: application/json");
        return batch.Json.GetProperty("events")[0];
    }
}
