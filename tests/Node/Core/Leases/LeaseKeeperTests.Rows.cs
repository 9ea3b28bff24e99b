using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Leases;
using RaftCluster.StateMachine.Leases;

namespace RaftCluster.Tests.Node.Core.Leases;

/// <content>The TTL of a row that was never renewed counts by the cluster's time.</content>
public sealed partial class LeaseKeeperTests
{
    private const long Year = 365 * TimeSpan.MicrosecondsPerDay;

    private static readonly TimeSpan Month = TimeSpan.FromDays(30);

    [Fact]
    public async Task New_leader_ends_an_overdue_row_at_once_and_spares_the_renewed()
    {
        await using var leader = await Leader.StartAsync();
        var (lease, row) = (await leader.GrantAsync(), leader.PutRow(Term));
        var renewed = leader.PutRow(Term, key: "renewed");
        Assert.IsType<LeaseResponse.Alive>(await leader.Keeper.KeepAliveAsync(renewed, Cancellation));

        await leader.ReturnAsync(at: TimeSpan.MicrosecondsPerMinute);

        await leader.AdvanceUntilAsync(() => !leader.Leases().Contains(row), by: TimeSpan.Zero);
        Assert.Equal([lease, renewed], leader.Leases());
        Assert.Equal(Term, leader.Keeper.Peek(renewed));
    }

    [Fact]
    public async Task Clock_that_is_far_ahead_at_the_start_deletes_only_once_it_lasts()
    {
        await using var leader = await Leader.StartAsync();
        leader.Consensus.Clock = new ClusterClock(leader.Time, 30 * Second);
        leader.PutRow(Month);

        await leader.ReturnAsync(at: Year);

        await leader.AdvanceUntilAsync(() => leader.Leases() is [], by: Second);
        Assert.InRange(leader.Time.GetElapsedTime(0), ClusterClock.JumpHoldTime, Month - Second);
    }

    [Fact]
    public async Task Clock_that_jumps_under_a_leader_leaves_the_row_its_time()
    {
        await using var leader = await Leader.StartAsync();
        var wall = new WallClock(leader.Time);
        var clock = new ClusterClock(wall, 30 * Second);
        leader.Consensus.Clock = clock;
        var id = leader.PutRow(Month);

        wall.Ahead = TimeSpan.FromMicroseconds(Year);
        _ = clock.GetUtcNow();
        leader.Consensus.UnixNow = Year;
        leader.Time.Jump(ClusterClock.JumpHoldTime);
        Assert.Equal(wall.GetUtcNow(), clock.GetUtcNow());
        leader.Keeper.RecountDeadlines();

        await leader.AdvanceUntilAsync(() => leader.DeadlineOf(id) is null);
        Assert.Equal([id], leader.Leases());
    }

    private sealed class WallClock(ManualTime time) : TimeProvider
    {
        public TimeSpan Ahead { get; set; }

        public override long TimestampFrequency => time.TimestampFrequency;

        public override long GetTimestamp() => time.GetTimestamp();

        public override DateTimeOffset GetUtcNow() => time.GetUtcNow() + Ahead;
    }

    private sealed partial class Leader
    {
        public RowDeadline? DeadlineOf(long id)
        {
            using var view = Store.Read();
            return RowDeadlines.Of(view, id);
        }

        /// <summary>Leads again after an outage that lasted until a time of day.</summary>
        public async Task ReturnAsync(long at)
        {
            var ended = Keeper.WhenEnded(Leases()[0]);
            Consensus.LoseLeader();
            await ended;
            Consensus.UnixNow = at;
            Consensus.Lead();
            await LeadsAsync();
        }
    }
}
