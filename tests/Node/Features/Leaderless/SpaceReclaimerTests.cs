using System.Text;
using System.Text.Json;
using RaftCluster.Node.Features.Leaderless;
using RaftCluster.Node.Platform.Budgets;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Versions;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.Node.Platform.Budgets;
using RaftCluster.Tests.Node.Platform.Space;

namespace RaftCluster.Tests.Node.Features.Leaderless;

/// <summary>Rows that are gone cost neither room nor work, also on a low disk.</summary>
public sealed class SpaceReclaimerTests
{
    private const int Large = 100_000;

    private static readonly RowOptions All = new(W: RowOptions.All, R: RowOptions.All);

    [Theory]
    [InlineData("drop")]
    [InlineData("delete")]
    [InlineData("expire")]
    [InlineData("delete and restart")]
    public async Task Rows_that_are_gone_give_their_room_back(string how)
    {
        await using var copies = TestCopies.Start(1);
        var node = copies[1];
        var keys = await FillAsync(node, ttlMs: 3_600_000);
        Assert.InRange(node.Budget.Working, 20 * Large, 100 * Large);
        node.Node.Reclaimer.Reclaim(TestContext.Current.CancellationToken);

        if (how == "drop")
        {
            copies.Drop();
        }
        else if (how == "expire")
        {
            node.Time.Ahead = TimeSpan.FromHours(2);
            await copies.SweepAsync(1);
        }
        else
        {
            await Task.WhenAll(keys.Select(key => node.DeleteAsync(key)));
        }

        if (how == "delete and restart")
        {
            await node.StopAsync();
            node.Begin();
        }

        await ShrinksAsync(node, below: Large);
    }

    [Fact]
    public async Task A_rewrite_waits_for_room_and_keeps_the_other_rows()
    {
        await using var copies = TestCopies.Start(1);
        var node = copies[1];
        var keys = await FillAsync(node, ttlMs: 0);
        node.FreeBytes = 5 << 20;
        await Task.WhenAll(keys.Skip(2).Select(key => node.DeleteAsync(key)));
        node.Node.Reclaimer.Reclaim(TestContext.Current.CancellationToken);
        Assert.True(node.StoreBytes > 19 * Large);

        node.FreeBytes = 10 << 20;
        await ShrinksAsync(node, below: 3 * Large);
        Assert.Equal(2, (await node.StatesAsync())[0]!.Rows);
    }

    [Fact]
    public async Task A_low_disk_that_missed_expired_rows_stops_no_sweep()
    {
        await using var copies = TestCopies.Start(3, """{"key":"given","leaderless":{},"conflicts":"merge"}""");
        copies[3].IsDiskLow = true;
        await Task.WhenAll(
            Enumerable.Range(0, 12).Select(key => copies[1].PutAsync($"{key}", """{"a":1}""", ttlMs: 3_600_000))
        );
        copies.Nodes.ToList().ForEach(node => node.Time.Ahead = TimeSpan.FromHours(2));
        await copies.ForgetAsync();
    }

    [Fact]
    public async Task A_low_disk_takes_no_other_value_of_the_same_length()
    {
        await using var copies = TestCopies.Start(2);
        await copies[1].PutAsync("42", "1", All);
        copies[2].IsDiskLow = true;
        Assert.IsType<RowOutcome.Unconfirmed>(await copies[1].PutAsync("42", "2", All));
        Assert.IsType<RowOutcome.Removed>(await copies[1].DeleteAsync("42", All));
    }

    [Theory]
    [InlineData("newest")]
    [InlineData("record")]
    public async Task An_expired_row_loses_its_value_while_a_member_is_away(string rule)
    {
        await using var copies = TestCopies.Start(3, $$"""{"key":"given","leaderless":{},"conflicts":"{{rule}}"}""");
        await copies[1].PutAsync("42", """{"a":"secret"}""", All, ttlMs: 3_600_000);
        copies[3].IsAway = true;
        copies[1].Time.Ahead = TimeSpan.FromHours(2);
        await copies.SweepAsync(1);
        Assert.Contains("secret", RecordOf(copies[1]), StringComparison.Ordinal);

        copies[2].Time.Ahead = TimeSpan.FromHours(2);
        await copies.SweepAsync(1);
        Assert.DoesNotContain("secret", RecordOf(copies[1]), StringComparison.Ordinal);

        copies[3].IsAway = false;
        await copies[3].Node.Admin.CompareAsync(copies[3].Table, TestContext.Current.CancellationToken);
        Assert.All(copies.Nodes, node => Assert.DoesNotContain("secret", RecordOf(node), StringComparison.Ordinal));

        static string RecordOf(TestHolder node) =>
            Encoding.Latin1.GetString(node.Node.Local.Open().Find(StorageKeys.Of(node.Table.Created, "42"u8)).Span);
    }

    [Theory]
    [InlineData("")]
    [InlineData("&order=desc")]
    public async Task A_list_ends_its_page_after_many_dead_rows_and_misses_none(string order)
    {
        await using var node = await TestNode.LeaderAsync();
        var table = (await node.SendAsync("PUT", "/v1/tables/t", """{"leaderless":{}}""")).Revision;
        string[] live = ["00000", "09999", "10000", "10999", "11000", "24999"];
        var dead = ReplicaRecord.Encode(new RowVersion(Stamp.At(1, 1), IsDelete: true, default));
        var copy = await node.Leaderless.Local.OpenAsync(table);
        await copy.ApplyAsync([
            .. Enumerable
                .Range(0, 25_000)
                .Select(key => new ReplicaWrite(
                    StorageKeys.Of(table, Encoding.ASCII.GetBytes($"{key:00000}")),
                    _ => dead
                )),
        ]);
        await Task.WhenAll(live.Select(key => node.SendAsync("PUT", $"/v1/tables/t/rows/{key}", "{}")));

        var (keys, pages) = (new List<string>(), 0);
        for (var after = ""; after is not null; pages++)
        {
            var page = (await node.GetAsync($"/v1/tables/t/rows?limit=10{order}{after}")).Json;
            keys.AddRange(
                page.GetProperty("items").EnumerateArray().Select(item => item.GetProperty("key").GetString()!)
            );
            after =
                page.TryGetProperty("next", out var next) && next.ValueKind == JsonValueKind.String
                    ? $"&after={next.GetString()}"
                    : null;
        }

        Assert.Equal(order.Length == 0 ? live : live.Reverse(), keys);
        Assert.Equal(3, pages);
    }

    [Fact]
    public async Task Conflicts_beyond_the_memory_of_their_index_are_still_found()
    {
        await using var copies = TestCopies.Start(1, """{"key":"given","leaderless":{},"conflicts":"record"}""");
        await Task.WhenAll(Enumerable.Range(0, 9).Select(write => copies[1].PutAsync($"{write % 5}", $"{write}")));
        var index = new ConflictIndex(maxBytes: 1);
        Assert.Equal(
            4,
            index
                .FindFirst(copies[1].Node.Local.Open(), StorageKeyRange.Of(copies[1].Table.Created), maxRows: 10)
                .Length
        );
        Assert.Equal(1, index.Count);
    }

    [Fact]
    public async Task A_table_is_dropped_on_a_disk_without_a_free_byte()
    {
        var volume = new TestVolume(1L << 30, 1L << 30);
        await using var node = await TestNode.LeaderAsync(volume: volume);
        await node.SendAsync("PUT", "/v1/tables/t", """{"leaderless":{}}""");
        await node.SendAsync("PUT", "/v1/tables/t/rows/a", "{}");
        volume.Free = 0;
        await Eventually.HoldsAsync("the disk is low", () => node.Space!.GetRecent().IsLow);
        Assert.Equal(507, (await node.SendAsync("PUT", "/v1/tables/t/rows/b", "{}")).Status);
        Assert.Equal(200, (await node.SendAsync("DELETE", "/v1/tables/t")).Status);
    }

    [Fact]
    public async Task Requests_for_long_rows_wait_for_memory_and_others_go_on()
    {
        await using var copies = TestCopies.Start(1);
        var node = copies[1];
        await node.PutAsync("long", new string('1', Large));
        await node.PutAsync("short", "1");
        var all = node.Node.Memory.Fill();
        var over = new CancellationToken(canceled: true);
        Assert.IsType<RowOutcome.Busy>(await node.Node.Rows.ReadAsync(node.Table, "long"u8.ToArray(), default, over));
        Assert.IsType<RowOutcome.Busy>(
            (await node.Node.Pages.ReadAsync(node.Table, KeyRange.All, false, default, over)).Refusal
        );

        var waiting = node.DeleteAsync("long");
        Assert.Equal("1", await node.ValueAsync("short"));
        Assert.False(waiting.IsCompleted);
        all.Dispose();
        Assert.IsType<RowOutcome.Removed>(await waiting);
    }

    [Theory]
    [InlineData("read")]
    [InlineData("list")]
    [InlineData("move")]
    [InlineData("delete")]
    public async Task A_node_that_lacks_a_long_row_waits_for_memory_too(string request)
    {
        await using var copies = TestCopies.Start(2);
        copies.SetVoters([1]);
        await copies[1].PutAsync("long", new string('1', Large));
        var learner = copies[2];
        var all = learner.Node.Memory.Fill();

        var waiting = request switch
        {
            "read" => learner.GetAsync("long"),
            "list" => ListAsync(),
            "move" => learner.MoveExpiryAsync("long", 3_600_000),
            _ => learner.DeleteAsync("long"),
        };
        await Eventually.HoldsAsync("it waits", () => waiting.IsCompleted || learner.Node.Memory.HasWaiters);
        Assert.False(waiting.IsCompleted);
        all.Dispose();

        Assert.True(
            await waiting
                is RowOutcome.Removed
                    or RowOutcome.Found { Row.Value.Length: Large }
                    or RowOutcome.Written { Row.Value.Length: Large }
        );
        Assert.Equal(0, learner.Node.Memory.Used);

        async Task<RowOutcome> ListAsync()
        {
            var (page, refusal) = await learner.Node.Pages.ReadAsync(
                learner.Table,
                KeyRange.All,
                false,
                default,
                TestContext.Current.CancellationToken
            );
            return refusal ?? new RowOutcome.Found(Assert.Single(page!.Rows).Row, [], "");
        }
    }

    [Fact]
    public async Task A_new_merged_row_with_many_elements_waits_for_memory()
    {
        await using var copies = TestCopies.Start(
            1,
            """
            {"key":"given","leaderless":{},"conflicts":"merge","columns":[
            {"name":"s","nullable":false,"type":"array","merge":"set"}]}
            """
        );
        var node = copies[1];
        using var all = node.Node.Memory.Fill();
        var row = Encoding.UTF8.GetBytes($$"""{"s":[{{string.Join(',', Enumerable.Range(1, 3000))}}]}""");

        Assert.IsType<RowOutcome.Busy>(
            await node.Node.Rows.WriteAsync(
                node.Table,
                "new"u8.ToArray(),
                new RequestedWrite { Value = row },
                default,
                new CancellationToken(true)
            )
        );
        Assert.Null(await node.ValueAsync("new"));
        Assert.IsType<RowOutcome.Written>(await node.PutAsync("short", """{"s":[1]}"""));
    }

    [Fact]
    public void A_share_grows_while_memory_is_free_and_is_too_small_then()
    {
        var memory = new MemoryBudget("records", 40 * Large);
        using var first = Taken(0);
        using var second = Taken(Large);

        Assert.Equal((true, true), (first.TryCover(7 * Large), second.TryCover(2 * Large)));
        Assert.False(second.TryCover(4 * Large));
        Assert.Equal((false, true), (first.IsTooSmall, second.IsTooSmall));

        RecordReservation Taken(long length)
        {
            var share = new RecordReservation(memory, ConflictRule.Newest, length);
            Assert.True(share.AcquireAsync(CancellationToken.None).AsTask() is { IsCompleted: true, Result: true });
            return share;
        }
    }

    [Fact]
    public async Task A_merged_record_takes_more_memory_than_another_of_its_length()
    {
        var memory = new MemoryBudget("records", 40 * Large);
        var over = new CancellationToken(canceled: true);
        using var first = new RecordReservation(memory, ConflictRule.Merge, Large);
        using var second = new RecordReservation(memory, ConflictRule.Merge, Large);
        using var plain = new RecordReservation(memory, ConflictRule.Newest, Large);
        Assert.True(await first.AcquireAsync(over));
        Assert.False(await second.AcquireAsync(over));
        Assert.True(await plain.AcquireAsync(over));
    }

    [Fact]
    public async Task A_merged_row_grows_only_as_far_as_the_memory_allows()
    {
        await using var copies = TestCopies.Start(
            1,
            """
            {"key":"given","leaderless":{},"conflicts":"merge","columns":[
            {"name":"s","nullable":false,"type":"array","merge":"set"},{"name":"m","nullable":false,"type":"object","merge":"map"}]}
            """
        );
        var node = copies[1];
        Assert.IsType<RowOutcome.Written>(await node.PutAsync("old", RowOf(200)));
        await node.StopAsync();
        node.RecordBytes = 200 << 10;
        node.Begin();

        Assert.IsType<RowOutcome.Written>(await node.PutAsync("new", RowOf(100)));
        Assert.Equal(new RowOutcome.TooManyItems(100), await node.PutAsync("new", RowOf(101)));
        Assert.IsType<RowOutcome.TooManyItems>(await node.PutAsync("old", RowOf(201)));
        Assert.IsType<RowOutcome.Written>(await node.PutAsync("old", RowOf(199)));
        Assert.IsType<RowOutcome.Removed>(await node.DeleteAsync("old"));
        Assert.IsType<RowOutcome.TooManyItems>(await node.PutAsync("old", RowOf(199)));

        static string RowOf(int items) =>
            $$"""{"m":{"a":1},"s":[{{string.Join(',', Enumerable.Range(1, items - 1))}}]}""";
    }

    [Theory]
    [InlineData("newest")]
    [InlineData("record")]
    public async Task A_later_expiry_on_another_copy_brings_the_value_back(string rule)
    {
        await using var copies = TestCopies.Start(3, $$"""{"key":"given","leaderless":{},"conflicts":"{{rule}}"}""");
        await copies[1].PutAsync("42", """{"a":1}""", All, ttlMs: 3_600_000);
        copies[3].IsAway = true;

        // A comparison that has reached the node already must not see the move.
        await copies[3].StopAsync();
        copies[3].Begin();
        await copies[3]
            .Node.Rows.MoveExpiryAsync(
                copies[3].Table,
                "42"u8.ToArray(),
                0,
                new RowOptions(W: 1),
                null,
                TestContext.Current.CancellationToken
            );
        copies.Nodes.ToList().ForEach(node => node.Time.Ahead = TimeSpan.FromHours(2));
        await copies.SweepAsync(1);
        copies[1].Time.Ahead = TimeSpan.Zero;
        Assert.Null(await copies[1].ValueAsync("42", new RowOptions(R: 1)));

        copies[3].IsAway = false;
        await Eventually.HoldsAsync(
            "the row is back",
            async () => await copies[1].ValueAsync("42", All) == """{"a":1}"""
        );
    }

    private static async Task<List<string>> FillAsync(TestHolder node, long ttlMs)
    {
        var (random, bytes) = (new Random(1), new byte[Large * 3 / 4]);
        var keys = Enumerable.Range(0, 20).Select(key => $"{key}").ToList();
        foreach (var key in keys)
        {
            random.NextBytes(bytes);
            await node.PutAsync(key, $$"""{"a":"{{Convert.ToBase64String(bytes)}}"}""", ttlMs: ttlMs);
        }

        node.Node.Local.Open().Files.FlushAndTruncateLog();
        Assert.True(node.StoreBytes > 19 * Large);
        return keys;
    }

    private static Task ShrinksAsync(TestHolder node, long below) =>
        Eventually.HoldsAsync(
            "the files shrink",
            () =>
            {
                node.Node.Reclaimer.Reclaim(TestContext.Current.CancellationToken);
                return node.StoreBytes < below;
            }
        );
}
