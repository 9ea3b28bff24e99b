using System.Globalization;
using System.Text;
using RaftCluster.Node.Features.Leaderless;
using RaftCluster.StateMachine;

namespace RaftCluster.Tests.Node.Features.Leaderless;

public sealed class PlacedMoveTests
{
    private static readonly RowOptions _all = new(W: RowOptions.All, R: RowOptions.All);
    private static readonly string[] _keys = [.. Enumerable.Range(0, 24).Select(at => $"k{at:00}")];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Rows_lie_on_their_holders_and_any_node_lists_them_in_order()
    {
        await using var cluster = await TestPlacement.StartAsync(5, 5);
        string[] keys = [.. Enumerable.Range(0, 60).Select(at => $"k{at:00}")];

        // Long rows end each node's page at another key.
        var value = $"\"{new string('x', 70_000)}\"";
        await Task.WhenAll(keys.Select((key, at) => cluster[1 + (at % 5)].PutAsync(key, value, _all)));

        Assert.All(keys, key => Assert.Equal(cluster.HoldersOf(key).ToHashSet(), cluster.Having(key).ToHashSet()));
        cluster[2].IsAway = true;
        Assert.Equal(keys, await TestPlacement.ListAsync(cluster[5]));
        Assert.Equal(Enumerable.Reverse(keys), await TestPlacement.ListAsync(cluster[4], descending: true));
        Assert.Equal(
            keys[10..20],
            await TestPlacement.ListAsync(cluster[1], new KeyRange("k1"u8.ToArray(), "k2"u8.ToArray()))
        );
        (cluster[3].IsAway, cluster[4].IsAway) = (true, true);
        var (_, refusal) = await cluster[1]
            .Node.Pages.ReadAsync(cluster[1].Table, KeyRange.All, false, default, Cancellation);
        Assert.IsType<RowOutcome.TooFewReplicas>(refusal);
    }

    [Fact, Long]
    public async Task Majorities_stay_fresh_while_members_join_leave_and_n_changes()
    {
        await using var cluster = await TestPlacement.StartAsync(7, 3);
        cluster.Lagging = [cluster[7]];
        using var done = new CancellationTokenSource();
        var writers = _keys
            .Select((key, seed) => Task.Run(() => WriteAndReadAsync(cluster, key, seed, done.Token)))
            .ToList();

        cluster.SetMembers(1, 2, 3, 4, 5, 6);
        await cluster.SettleAsync();
        cluster.SetCopies(5);
        await cluster.SettleAsync();
        cluster.SetCopies(2);
        await cluster.SettleAsync();
        await cluster.DrainAsync("n2");
        await done.CancelAsync();
        var last = await Task.WhenAll(writers);
        await cluster.DrainAsync("n2");
        cluster.SetMembers(1, 3, 4, 5, 6);
        await cluster.SettleAsync();

        foreach (var (key, value) in _keys.Zip(last))
        {
            Assert.Equal(value, await cluster[7].ValueAsync(key));
            Assert.Equal(cluster.HoldersOf(key).ToHashSet(), cluster.Having(key).ToHashSet());
        }
    }

    [Fact]
    public async Task A_lost_disk_counts_for_nothing_until_it_is_filled()
    {
        await using var cluster = await TestPlacement.StartAsync(3, 3);
        await Task.WhenAll(_keys.Select(key => cluster[1].PutAsync(key, "1", _all)));
        cluster.IsLeader = false;
        await cluster[1].Node.Placement.PauseAsync(true, Cancellation);
        await cluster[3].LoseDiskAsync();
        cluster[3].Begin();

        Assert.Equal("1", await cluster[3].ValueAsync("k00", new RowOptions(R: 1)));
        Assert.IsType<RowOutcome.TooFewReplicas>(await cluster[2].GetAsync("k00", _all));
        Assert.Equal(1, cluster[3].Node.IncompleteTables);
        await cluster[1].Node.Placement.PauseAsync(false, Cancellation);
        cluster.IsLeader = true;
        await cluster.SettleAsync();

        Assert.All(_keys, key => Assert.Equal(3, cluster.Having(key).Length));
        Assert.Equal(0, cluster[3].Node.IncompleteTables);
    }

    [Fact]
    public async Task The_last_holder_is_not_removed_until_the_loss_is_accepted()
    {
        await using var cluster = await TestPlacement.StartAsync(2, 2, n: 1);
        var (kept, lost) = (cluster.KeyApartFrom(2), cluster.KeyApartFrom(1));
        await cluster[1].PutAsync(kept, "1");
        await cluster[1].PutAsync(lost, "2");
        cluster[2].IsAway = true;

        var refusal = await cluster[1].Node.PrepareLeavingAsync("n2", isAlive: false, Cancellation);
        Assert.Contains("would keep less than half", refusal!.Why, StringComparison.Ordinal);
        Assert.True(await cluster[1].Node.Placement.AcceptLossAsync(cluster[1].Table, Cancellation));
        Assert.Null(await cluster[1].Node.PrepareLeavingAsync("n2", isAlive: false, Cancellation));
        Assert.Equal(("1", null), (await cluster[1].ValueAsync(kept), await cluster[1].ValueAsync(lost)));

        cluster[2].IsAway = false;
        await Eventually.HoldsAsync("it sets its rows aside", () => cluster[2].Node.LostFiles is [_]);
        await cluster.SettleAsync();
        Assert.Null(await cluster[1].ValueAsync(lost));
    }

    [Fact]
    public async Task A_restore_holds_all_rows_on_one_node_and_then_spreads_them()
    {
        await using var cluster = await TestPlacement.StartAsync(4, 4);
        await Task.WhenAll(_keys.Select(key => cluster[2].PutAsync(key, "1")));
        await cluster[2].DeleteAsync("k00");
        var backup = await cluster[1].BackUpAsync();
        await Task.WhenAll(cluster.Members.Skip(1).Select(node => node.LoseDiskAsync()));
        await cluster[1].StopAsync();
        cluster.SetMembers(1);
        cluster[1].Epoch = 2;
        await cluster[1].RestoreAsync(backup);

        Assert.Equal(_keys[1..], await TestPlacement.ListAsync(cluster[1]));
        cluster[2].Begin();
        cluster[3].Begin();
        cluster.SetMembers(1, 2, 3);
        await cluster.SettleAsync();
        Assert.All(_keys[1..], key => Assert.Equal(3, cluster.Having(key).Length));
    }

    [Fact]
    public async Task A_recovery_moves_nothing_until_the_disks_have_joined()
    {
        await using var cluster = await TestPlacement.StartAsync(5, 5);
        await Task.WhenAll(_keys.Select(key => cluster[2].PutAsync(key, "1", _all)));
        await cluster[1].StopAsync();
        cluster.SetMembers(1);
        cluster[1].Epoch = 2;
        cluster[1].Begin();

        Assert.True(cluster.Report.IsPaused);
        cluster.SetMembers(1, 2, 3, 4);
        await cluster[1].Node.Placement.PauseAsync(false, Cancellation);
        await cluster.SettleAsync();
        Assert.All(_keys, key => Assert.Equal(3, cluster.Having(key).Length));
    }

    /// <summary>Writes rising numbers through any node. A read through any other must show the last one.</summary>
    private static async Task<string> WriteAndReadAsync(
        TestPlacement cluster,
        string key,
        int seed,
        CancellationToken done
    )
    {
        var (random, value) = (new Random(seed), "");
        for (var count = 1; count == 1 || !done.IsCancellationRequested; count++)
        {
            value = count.ToString(CultureInfo.InvariantCulture);
            Assert.IsType<RowOutcome.Written>(await cluster[random.Next(1, 7)].PutAsync(key, value));
            var found = Assert.IsType<RowOutcome.Found>(await cluster[random.Next(1, 8)].GetAsync(key));
            Assert.Equal(value, Encoding.UTF8.GetString(found.Row.Value.Span));
            await Task.Delay(random.Next(60), CancellationToken.None);
        }

        return value;
    }
}
