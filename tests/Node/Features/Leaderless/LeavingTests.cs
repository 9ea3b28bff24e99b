using Microsoft.Extensions.Time.Testing;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Features.Leaderless;

namespace RaftCluster.Tests.Node.Features.Leaderless;

/// <summary>What holds up removals and moves, and what the operator is told.</summary>
public sealed class LeavingTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory, Long]
    [InlineData(true, "n3 is low on disk space")]
    [InlineData(false, "n3 does not respond")]
    public async Task Removal_that_waits_names_the_member_that_takes_no_rows(bool isLow, string cause)
    {
        await using var cluster = await TestPlacement.StartAsync(4, 4);
        cluster[3].IsDiskLow = isLow;
        cluster[3].IsAway = !isLow;
        await cluster[1].Node.Placement.PollMembersAsync(TimeSpan.MaxValue, Token);

        await Eventually.HoldsAsync(
            "the refusal names n3",
            async () =>
                await cluster[1].Node.PrepareLeavingAsync("n4", isAlive: true, Token) is { } wait
                && wait.Why.Contains(cause, StringComparison.Ordinal)
        );

        // Any node tells it, and not only the leader.
        await Eventually.HoldsAsync(
            "the report names n3",
            async () =>
                await cluster[2].Node.Placement.ReportAsync(cluster[2].Table, Token) is { WaitsFor: ["n3"] } report
                && report.Warnings.Any(warning => warning.StartsWith(cause, StringComparison.Ordinal))
        );
        Assert.True(cluster[1].Node.IsLeaving("n4"));
    }

    [Fact, Long]
    public async Task Cancelled_removal_restores_the_weight_from_before_its_first_attempt()
    {
        await using var cluster = await TestPlacement.StartAsync(4, 4);
        var node = cluster[1].Node;
        await node.Placement.SetAsync("n4", zone: null, weight: 70, Token);
        await node.PrepareLeavingAsync("n4", isAlive: true, Token);
        await node.PrepareLeavingAsync("n4", isAlive: true, Token);
        Assert.Equal(0, node.Placement.Settings.Of("n4").Weight);

        Assert.Equal(WeightRestoration.Committed, await node.CancelLeavingAsync("n4", isAlive: true, Token));

        Assert.Equal(70, node.Placement.Settings.Of("n4").Weight);
        Assert.False(node.IsLeaving("n4"));
    }

    [Fact, Long]
    public async Task Unresponsive_member_gets_its_weight_back_and_stays_marked()
    {
        await using var cluster = await TestPlacement.StartAsync(4, 4);
        var node = cluster[1].Node;
        await node.PrepareLeavingAsync("n4", isAlive: true, Token);
        cluster[4].IsAway = true;

        // The first call may only join a poll that has begun earlier.
        await node.Placement.PollMembersAsync(TimeSpan.MaxValue, Token);
        await node.Placement.PollMembersAsync(TimeSpan.MaxValue, Token);

        Assert.Equal(WeightRestoration.Committed, await node.CancelLeavingAsync("n4", isAlive: false, Token));

        Assert.Equal((100, true), (node.Placement.Settings.Of("n4").Weight, node.IsLeaving("n4")));
        cluster[4].IsAway = false;
        await Eventually.HoldsAsync("the mark is cleared", () => !node.IsLeaving("n4"));
    }

    [Fact, Long]
    public async Task Stored_removal_without_a_former_weight_is_not_undone()
    {
        await using var cluster = await TestPlacement.StartAsync(4, 4);
        await new PlacementRows(cluster[1].Store, cluster).ChangeSettingsAsync(
            settings => settings.With("n4", settings.Of("n4") with { Weight = 0, IsLeaving = true }),
            Token
        );

        Assert.Equal(
            WeightRestoration.NotRecorded,
            await cluster[1].Node.CancelLeavingAsync("n4", isAlive: true, Token)
        );
    }

    [Fact]
    public async Task Member_that_is_silent_is_not_marked_as_leaving()
    {
        await using var cluster = await TestPlacement.StartAsync(4, 4);
        cluster[4].IsAway = true;

        var wait = await cluster[1].Node.PrepareLeavingAsync("n4", isAlive: true, Token);

        Assert.Equal("n4 does not respond", wait!.Why);
        Assert.False(cluster[1].Node.IsLeaving("n4"));
    }

    [Fact]
    public async Task Recovery_keeps_zones_and_weights_until_the_moves_resume()
    {
        await using var cluster = await TestPlacement.StartAsync(3, 3, n: 2);
        await cluster[1].Node.Placement.SetAsync("n2", "a", 300, Token);
        await cluster[1].Node.Placement.SetAsync("n3", "b", 50, Token);
        await cluster.SettleAsync();
        await cluster[1].StopAsync();
        cluster.SetMembers(1);
        cluster[1].Epoch = 2;
        cluster[1].Begin();
        var placement = cluster[1].Node.Placement;

        // The leader notes the zone of a member whose own is not set, and so shows that it has looked.
        cluster.Forget("n1");
        await Eventually.HoldsAsync("the leader has looked", () => placement.Settings.Of("n1").Zone is not null);
        Assert.Equal(("a", 300), (placement.Settings.Of("n2").Zone, placement.Settings.Of("n2").Weight));
        cluster.SetMembers(1, 2);
        await placement.PauseAsync(false, Token);

        await Eventually.HoldsAsync("n3 is forgotten", () => placement.Settings.Of("n3").Zone is null);
        Assert.Equal(("a", 300), (placement.Settings.Of("n2").Zone, placement.Settings.Of("n2").Weight));
    }

    [Fact]
    public void Disk_that_overflows_gets_fewer_moves_and_then_rests()
    {
        var (time, disk) = (new FakeTimeProvider(), new Disk("n4", 4));
        var allowances = new MoveLimits(time);

        foreach (var (moves, next) in new[] { (32, 8), (8, 2), (2, 1) })
        {
            allowances.ReportOverflow(disk, moves);
            allowances.ReportOverflow(disk, moves); // Another table meets the same overflow.
            Assert.Equal((0, false), (allowances.Of(disk), allowances.IsFull(disk)));
            time.Advance(TimeSpan.FromSeconds(5));
            Assert.Equal(next, allowances.Of(disk));
        }

        allowances.ReportOverflow(disk, 1);
        time.Advance(TimeSpan.FromMinutes(9));
        Assert.Equal((0, true), (allowances.Of(disk), allowances.IsFull(disk)));
        Assert.Equal(MoveLimits.Maximum, allowances.Of(disk with { Id = 5 }));
        time.Advance(TimeSpan.FromMinutes(2));
        allowances.ReportOverflow(disk, 1);
        time.Advance(TimeSpan.FromMinutes(19));
        Assert.True(allowances.IsFull(disk));
        allowances.Reset();
        Assert.Equal(MoveLimits.Maximum, allowances.Of(disk));
    }
}
