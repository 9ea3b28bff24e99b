using RaftCluster.Node.Consensus;
using RaftCluster.Tests.Node.Http;
using static RaftCluster.Tests.Node.Features.Subscriptions.TestWorker;

namespace RaftCluster.Tests.Node.Features.Subscriptions;

/// <summary>Take, settle and extend, on one node and across a change of leaders.</summary>
public sealed class WorkerTests
{
    [Fact]
    public async Task Worker_gets_the_changes_after_the_definition_once()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.PutAsync("jobs/old", "0");
        await node.SubscribeAsync("""{"prefix":"jobs/","on":["insert","delete"]}""");
        await node.TakesNothingAsync();
        await node.PutAsync("other", "0");
        await node.PutAsync("jobs/old", "1");
        var revision = (await node.PutAsync("jobs/a", "2")).Revision;

        var taken = await node.TakeAsync();

        var one = Assert.Single(taken.Events);
        Assert.Equal(
            (IdOf(node, revision, 0), "insert jobs/a", "30s"),
            (one.Text("id"), Show(one), taken.Json.Text("until"))
        );
        Assert.Equal(("", "2"), (one.Text("before"), one.GetProperty("after").Text("value")));
        await node.TakesNothingAsync();
        await node.SettleAsync(taken);
        await node.SettleAsync(taken);
        await node.TakesNothingAsync();
        Assert.Equal(revision, node.Store.Applied.Revision);
        Assert.Equal($"{revision + 1}", (await node.StatusAsync()).Text("next"));
    }

    [Fact]
    public async Task Waiting_take_at_a_follower_ends_with_the_next_change()
    {
        var (leader, follower) = await TestNode.PairAsync();
        await using var first = leader;
        await using var second = follower;
        await follower.SubscribeAsync();

        var waiting = follower.TakeAsync();
        await leader.PutAsync("a", "1");

        Assert.Equal(["insert a"], (await waiting).Shown);
        await follower.SettleAsync(await waiting);
    }

    [Fact]
    public async Task Failing_key_holds_back_its_own_events_alone()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.SubscribeAsync();
        await node.PutAsync("a", "1");
        await node.PutAsync("a", "2");
        var first = await node.TakeAsync();
        await node.FailAsync(first, "1h");
        await node.FailAsync(first, "1h");
        await node.PutAsync("b", "1");

        Assert.Equal(["insert b"], (await node.DrainAsync(1)).Select(Show));
        await node.TakesNothingAsync();
        await node.ExpectAsync(200, "POST", $"{TestWorker.Path}/resume");

        var rest = await node.DrainAsync(2);
        Assert.Equal(["insert a", "update a"], rest.Select(Show));
        Assert.Equal((first.Ids[0], "2"), (rest[0].Text("id"), rest[0].Text("attempt")));
    }

    [Theory]
    [InlineData("""{"table":"t"}""", "1 2 3")]
    [InlineData("""{"table":"t","by":"c"}""", "1 3")]
    [InlineData("""{"table":"t","order":"total"}""", "1")]
    public async Task Order_decides_which_events_are_out_together(string definition, string keys)
    {
        await using var node = await TestNode.LeaderAsync();
        await node.ExpectAsync(201, "PUT", "/v1/tables/t", "{}");
        await node.SubscribeAsync(definition);
        foreach (var (key, customer) in (ValueTuple<int, string>[])[(1, "x"), (2, "x"), (3, "y")])
        {
            await node.ExpectAsync(201, "PUT", $"/v1/tables/t/rows/{key}", $$"""{"c":"{{customer}}"}""");
        }

        await node.StatusAsync();
        Assert.Equal(keys, string.Join(' ', (await node.TakeAsync()).Events.Select(one => one.Text("key"))));
        await node.TakesNothingAsync();
    }

    [Fact]
    public async Task Filters_see_the_row_after_a_change_and_before_a_delete()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.ExpectAsync(201, "PUT", "/v1/tables/t", "{}");
        await node.SubscribeAsync("""{"table":"t","where":["status:eq:paid"],"changed":["status"]}""");
        await node.ExpectAsync(201, "PUT", "/v1/tables/t/rows/a", """{"status":"new"}""");
        await node.ExpectAsync(200, "PUT", "/v1/tables/t/rows/a", """{"status":"paid"}""");
        await node.ExpectAsync(200, "PUT", "/v1/tables/t/rows/a", """{"status":"paid","note":1}""");
        await node.ExpectAsync(200, "DELETE", "/v1/tables/t");

        var events = await node.DrainAsync(2);

        Assert.Equal(["update a", "delete a"], events.Select(Show));
        Assert.Equal("""{"status":"paid","note":1}""", events[1].Text("before"));
        await node.TakesNothingAsync();
    }

    [Fact]
    public async Task New_leader_keeps_claims_retries_and_finished_events()
    {
        var (leader, follower) = await TestNode.PairAsync();
        await using var first = leader;
        await using var second = follower;
        await leader.SubscribeAsync("""{"claimFor":"1h"}""");
        foreach (var key in (string[])["held", "failed", "done", "new", "held"])
        {
            await leader.PutAsync(key, "v");
        }

        var held = await leader.TakeAsync(1);
        await leader.FailAsync(await leader.TakeAsync(1), "1h");
        await leader.SettleAsync(await leader.TakeAsync(1));
        HandOver(leader, follower);

        Assert.Equal(["insert new"], (await follower.DrainAsync(1)).Select(Show));
        await follower.TakesNothingAsync();
        await follower.ExpectAsync(200, "POST", $"{TestWorker.Path}/extend", $$"""{"claim":{{held.Claim}}}""");
        await leader.SettleAsync(held);
        Assert.Equal(["update held"], (await follower.TakeAsync()).Shown);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Many_rows_keep_their_ids_when_the_leader_changes(bool isDelete)
    {
        const int Rows = 2500;
        var (leader, follower) = await TestNode.PairAsync();
        await using var first = leader;
        await using var second = follower;
        foreach (var chunk in Enumerable.Range(0, Rows).Select(at => $"k/b{at:D4}").Prepend("k/a").Chunk(1000))
        {
            var puts = string.Join(',', chunk.Select(key => $$"""{"op":"put","key":"{{key}}","value":"v"}"""));
            await leader.ExpectAsync(200, "POST", "/v1/txn", $$"""{"then":[{{puts}}]}""");
        }

        var made = await leader.SubscribeAsync(isDelete ? """{"prefix":"k/b"}""" : """{"prefix":"k/b","from":0}""");
        var revision = (isDelete ? await leader.ExpectAsync(200, "DELETE", "/v1/kv?prefix=k/") : made).Revision;
        var events = await leader.DrainAsync(700);
        var open = await leader.TakeAsync(5);
        events.AddRange(await leader.DrainAsync(100));
        HandOver(leader, follower);
        await follower.FailAsync(open);
        events.AddRange(await follower.DrainAsync(Rows - 800));

        // A range's position counts the row before the prefix too.
        var (op, offset) = isDelete ? ("delete", 1) : ("snapshot", 0);
        Assert.Equal(
            Enumerable.Range(0, Rows).Select(at => $"{op} k/b{at:D4} {IdOf(leader, revision, at + offset)}"),
            events.Select(one => $"{Show(one)} {one.Text("id")}").Order(StringComparer.Ordinal)
        );
        await follower.TakesNothingAsync();
    }

    [Fact]
    public async Task Take_whose_claim_is_not_saved_hands_nothing_out()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.SubscribeAsync();
        await node.PutAsync("a", "1");
        await node.StatusAsync();
        node.Consensus.Answer = _ => new Proposal.Overloaded();

        var failed = await node.SendAsync("POST", $"{TestWorker.Path}/take", null, "Raft-Wait: 200ms");
        node.Consensus.Answer = null;

        // 503 if the time was up before the first claim.
        Assert.InRange(failed.Status, 503, 504);
        Assert.Equal("1", Assert.Single((await node.TakeAsync()).Events).Text("attempt"));
    }

    [Fact]
    public async Task Wrong_claim_or_id_is_rejected_with_its_cause()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.SubscribeAsync();
        await node.PutAsync("a", "1");
        await node.PutAsync("b", "1");
        var (one, other) = (await node.TakeAsync(1), await node.TakeAsync(1));

        await RefusedAsync(409, $$"""{"claim":9,"done":["{{one.Ids[0]}}"]}""", "never issued claim 9");
        await RefusedAsync(409, $$"""{"claim":1,"done":["{{one.Ids[0]}}","{{other.Ids[0]}}"]}""", "does not hold");
        await RefusedAsync(409, $$"""{"claim":1,"done":["{{IdOf(node, 99, 0)}}"]}""", "does not hold");
        await RefusedAsync(400, """{"claim":1,"done":["2-0-ffff"]}""", "before a restore");
        await node.ExpectAsync(
            200,
            "POST",
            $"{TestWorker.Path}/settle",
            $$"""{"claim":1,"release":["{{one.Ids[0]}}"]}"""
        );
        await node.ExpectAsync(409, "POST", $"{TestWorker.Path}/extend", """{"claim":1}""");
        Assert.Equal("1", Assert.Single((await node.TakeAsync()).Events).Text("attempt"));

        async Task RefusedAsync(int status, string body, string words) =>
            Assert.Contains(
                words,
                (await node.ExpectAsync(status, "POST", $"{TestWorker.Path}/settle", body)).Text,
                StringComparison.Ordinal
            );
    }

    [Theory]
    [InlineData(10)]
    [InlineData(1_000_000)]
    public async Task Dead_letter_outlasts_the_history_and_is_replayed(int length)
    {
        await using var node = await TestNode.LeaderAsync();
        await node.SubscribeAsync("""{"retries":["0s"]}""");
        // JSON has six bytes for each of these, so the letter takes several entries.
        var value = new string('\u0001', length);
        await node.PutAsync("a", value);
        await node.PutAsync("a", "next");
        await node.FailAsync(await node.TakeAsync());
        var last = await node.TakeAsync();
        await node.FailAsync(last);

        Assert.Equal(["update a"], (await node.DrainAsync(1)).Select(Show));
        await node.ExpectAsync(200, "POST", "/v1/compact", $$"""{"revision":{{node.Store.Applied.Revision}}}""");
        var letter = (await node.ExpectAsync(200, "GET", $"{TestWorker.Path}/dead")).Json.GetProperty("items")[0];
        Assert.Equal((last.Ids[0], "2", "no paper"), (letter.Text("id"), letter.Text("attempts"), letter.Text("why")));
        Assert.False((await node.StatusAsync()).TryGetProperty("replaying", out _));
        await node.ExpectAsync(200, "POST", $"{TestWorker.Path}/replay", """{"dead":true}""");
        Assert.Equal("1", (await node.StatusAsync()).Text("replaying"));
        node.Consensus.Lead();

        var again = Assert.Single(await node.DrainAsync(1));
        Assert.Equal((last.Ids[0], value), (again.Text("id"), again.GetProperty("after").Text("value")));
        Assert.Equal("0", (await node.StatusAsync()).Text("dead"));
        using var rows = node.Store.Read();
        Assert.Equal(0, rows.SizeOf("$dead").Rows);
    }

    [Fact]
    public async Task Feed_of_all_tables_has_dead_letters_unless_it_has_a_prefix()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.SubscribeAsync("""{"retries":[]}""");
        await node.PutAsync("a", "1");
        await node.PutAsync("a", "2");
        await node.FailAsync(await node.TakeAsync());
        await node.DrainAsync(1);
        var prefix = TestWorker.Path.Split('/')[^1];

        var all = await node.GetAsync("/v1/changes?from=1", "Accept: application/json");
        var some = await node.GetAsync($"/v1/changes?from=1&prefix={prefix}", "Accept: application/json");

        Assert.Contains("$dead", all.Text, StringComparison.Ordinal);
        Assert.DoesNotContain("$dead", some.Text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Pause_and_progress_outlast_a_changed_definition()
    {
        await using var node = await TestNode.LeaderAsync();
        var made = await node.SubscribeAsync("""{"from":0}""");
        await node.PutAsync("a", "1");
        await node.DrainAsync(1);
        await node.ExpectAsync(200, "POST", $"{TestWorker.Path}/pause");
        await node.PutAsync("b", "1");

        var same = await node.ExpectAsync(200, "PUT", TestWorker.Path, """{"from":0}""");
        await node.ExpectAsync(200, "PUT", TestWorker.Path, """{"on":["insert"],"from":0}""");

        Assert.Equal(made.Json.Text("revision"), same.Json.Text("revision"));
        await node.TakesNothingAsync();
        await node.ExpectAsync(200, "POST", $"{TestWorker.Path}/resume");
        Assert.Equal(["insert b"], (await node.DrainAsync(1)).Select(Show));
        await node.ExpectAsync(200, "POST", $"{TestWorker.Path}/replay", """{"from":1}""");
        Assert.Equal(["insert a", "insert b"], (await node.DrainAsync(2)).Select(Show));
    }

    private static void HandOver(TestNode from, TestNode to)
    {
        from.Consensus.LoseLeader();
        to.Consensus.Lead();
        from.Consensus.Follow(to.Consensus, to.Self);
    }

    private static string IdOf(TestNode node, long revision, int position)
    {
        var seed = node.Consensus.HistoryId ^ node.Store.Timelines.At(revision).Timeline;
        return $"{revision}-{position}-{System.IO.Hashing.XxHash3.HashToUInt64("s"u8, (long)seed):x16}";
    }
}
