using System.Globalization;
using Microsoft.Extensions.Logging.Abstractions;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Tests.Consensus;

/// <summary>Which time history is given while clocks jump, run away, stand still or are not set yet.</summary>
public sealed class ClusterClockTests
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(30);
    private static readonly DateTimeOffset Noon = new(2026, 6, 1, 12, 0, 0, TimeSpan.Zero);

    private readonly Clocks _own = new(Noon);

    public static TheoryData<string> Jumps => ["3.00:00:00", "00:10:00", "-00:10:00", "-20000.00:00:00"];

    [Theory]
    [MemberData(nameof(Jumps))]
    public void A_clock_that_jumps_alone_is_not_followed(string jump)
    {
        var clock = Heard("n2", "n3");
        _own.Jump(TimeSpan.Parse(jump, CultureInfo.InvariantCulture));
        for (var second = 1; second <= 20; second++)
        {
            _own.Pass(TimeSpan.FromSeconds(1));
            Hear(clock, Noon + TimeSpan.FromSeconds(second), "n2", "n3");
            Assert.Equal(Noon + TimeSpan.FromSeconds(second), clock.GetUtcNow());
        }

        Assert.Equal(TimeSpan.Parse(jump, CultureInfo.InvariantCulture), clock.Error);
        _own.Jump(-TimeSpan.Parse(jump, CultureInfo.InvariantCulture));
        Assert.Equal(Noon + TimeSpan.FromSeconds(20), clock.GetUtcNow());
    }

    [Theory]
    [MemberData(nameof(Jumps))]
    public void Of_a_node_that_is_the_whole_cluster_the_steady_clock_goes_on(string jump)
    {
        var clock = new ClusterClock(_own, Limit);
        _own.Jump(TimeSpan.Parse(jump, CultureInfo.InvariantCulture));
        _own.Pass(TimeSpan.FromMinutes(1));
        Assert.Equal(Noon + TimeSpan.FromMinutes(1), clock.GetUtcNow());

        // A virtual machine that was paused: its steady clock stood still, and the other one was set. Nobody can tell
        // but by its staying so.
        _own.Pass(ClusterClock.JumpHoldTime);
        Assert.Equal(_own.GetUtcNow(), clock.GetUtcNow());
    }

    [Theory]
    [InlineData(3, 3)]
    [InlineData(-3, 0)]
    public void Peer_leads_only_by_the_cluster_time_that_it_reports(int ahead, int lead)
    {
        var clock = Heard("n2", "n3");
        var peers = new PeerClocks(clock, Limit, NullLogger.Instance);
        var wall = Noon.ToUnixTimeMilliseconds();

        peers.Observe("n2", wall, peers.Timestamp, confirmed: wall + (ahead * 1000));
        Assert.Equal(TimeSpan.FromSeconds(lead), clock.LeadOf("n2"));

        peers.Observe("n2", wall, peers.Timestamp);
        Assert.Null(clock.LeadOf("n2"));
    }

    [Fact]
    public void Clocks_that_all_jump_together_and_come_back_are_not_followed()
    {
        var clock = Heard("n2", "n3");
        _own.Jump(TimeSpan.FromDays(3));
        Hear(clock, Noon + TimeSpan.FromDays(3), "n2", "n3");
        Assert.Equal(Noon, clock.GetUtcNow());

        // Those of machines that were paused together stay there.
        _own.Pass(ClusterClock.JumpHoldTime);
        Hear(clock, _own.GetUtcNow(), "n2", "n3");
        Assert.Equal(_own.GetUtcNow(), clock.GetUtcNow());
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_machine_that_slept_is_right_at_once(bool bySystem)
    {
        var (slept, history) = (TimeSpan.Zero, Noon);
        var clock = new ClusterClock(_own, Limit) { Slept = () => slept, History = () => history };
        Hear(clock, Noon, "n2", "n3");
        _own.Jump(TimeSpan.FromHours(8));
        Assert.Equal(Noon, clock.GetUtcNow());

        // The system says so, or the others' history has gone on.
        (slept, history) = bySystem ? (TimeSpan.FromHours(8), Noon) : (TimeSpan.Zero, Noon + TimeSpan.FromHours(7));
        Hear(clock, Noon + TimeSpan.FromHours(8), "n2", "n3");
        Assert.Equal(Noon + TimeSpan.FromHours(8), clock.GetUtcNow());
        Assert.Equal(Noon + TimeSpan.FromHours(8), clock.GetUtcNow());
        _own.Jump(TimeSpan.FromDays(3));
        Assert.Equal(Noon + TimeSpan.FromHours(8), clock.GetUtcNow());
    }

    [Fact]
    public void A_clock_that_was_wrong_from_the_start_gives_way_to_the_others()
    {
        _own.Jump(TimeSpan.FromDays(3));
        var clock = Heard("n2", "n3");
        Assert.Equal(Noon, clock.GetUtcNow());
        Assert.Equal(TimeSpan.FromDays(3), clock.Error);
    }

    [Theory]
    [InlineData(25)]
    [InlineData(-25)]
    [InlineData(1)]
    public void A_clock_that_is_off_within_the_limit_gives_way_too(int seconds)
    {
        _own.Jump(TimeSpan.FromSeconds(seconds));
        Assert.Equal(Noon, Heard("n2", "n3").GetUtcNow());
    }

    [Fact]
    public void Many_former_members_do_not_stop_the_correction()
    {
        var clock = Heard([.. Enumerable.Range(1, 70).Select(number => $"gone{number}")]);
        _own.Pass(ClusterClock.SampleLifetime * 2);
        var right = _own.GetUtcNow();
        _own.Jump(TimeSpan.FromSeconds(25));

        Hear(clock, right, "n2", "n3");

        Assert.Equal(right, clock.GetUtcNow());
    }

    [Fact]
    public void A_follower_whose_clocks_drift_goes_by_the_leaders_time()
    {
        var clock = Heard("n2", "n3");
        for (var second = 1; second <= 3600; second++)
        {
            _own.Pass(TimeSpan.FromSeconds(1.02));
            var now = Noon + TimeSpan.FromSeconds(second);
            clock.Observe("n2", now, _own.GetTimestamp(), confirmed: now);
            if (second > ClusterClock.SampleLifetime.TotalSeconds)
            {
                Assert.Equal(now, clock.GetUtcNow());
            }
        }
    }

    [Fact]
    public void A_follower_follows_a_jump_of_all_clocks_as_soon_as_the_leader()
    {
        var clock = Heard("n2");
        _own.Jump(TimeSpan.FromDays(3));
        clock.Observe("n2", _own.GetUtcNow(), _own.GetTimestamp(), confirmed: Noon);
        Assert.Equal(Noon, clock.GetUtcNow());

        _own.Pass(ClusterClock.JumpHoldTime);
        clock.Observe("n2", _own.GetUtcNow(), _own.GetTimestamp(), confirmed: Noon + ClusterClock.JumpHoldTime);
        Assert.Equal(_own.GetUtcNow(), clock.GetUtcNow());
    }

    [Theory]
    [InlineData(25)]
    [InlineData(-25)]
    [InlineData(86_400)]
    [InlineData(-86_400)]
    public void Of_two_clocks_that_differ_the_confirmed_time_counts(int seconds)
    {
        var wrong = TimeSpan.FromSeconds(seconds);
        var right = new ClusterClock(_own, Limit);
        right.Observe("n2", Noon + wrong, _own.GetTimestamp(), confirmed: Noon);
        Assert.Equal(Noon, right.GetUtcNow());

        _own.Jump(wrong);
        var off = new ClusterClock(_own, Limit);
        off.Observe("n2", Noon, _own.GetTimestamp(), confirmed: Noon);
        Assert.Equal(Noon, off.GetUtcNow());
    }

    [Theory]
    [MemberData(nameof(Jumps))]
    public void Of_two_new_clocks_the_earlier_counts_unless_history_is_past_it(string jump)
    {
        var wrong = TimeSpan.Parse(jump, CultureInfo.InvariantCulture);
        var right = new ClusterClock(_own, Limit) { History = () => Noon };
        Hear(right, Noon + wrong, "n2");
        Assert.Equal(Noon, right.GetUtcNow());

        _own.Jump(wrong);
        var off = new ClusterClock(_own, Limit) { History = () => Noon };
        Hear(off, Noon, "n2");
        Assert.Equal(Noon, off.GetUtcNow());
    }

    [Fact]
    public void A_step_forward_is_told_once()
    {
        var (clock, told) = (new ClusterClock(_own, Limit), 0);
        clock.Advanced += (_, _) => told++;
        Hear(clock, Noon - TimeSpan.FromHours(1), "n2");
        Assert.Equal((Noon - TimeSpan.FromHours(1), 0), (clock.GetUtcNow(), told));

        Hear(clock, Noon, "n3");

        Assert.Equal((Noon, Noon, 1), (clock.GetUtcNow(), clock.GetUtcNow(), told));
    }

    [Fact]
    public void A_time_taken_from_one_node_gives_way_to_a_majority()
    {
        var clock = new ClusterClock(_own, Limit);
        var behind = Noon - TimeSpan.FromHours(1);
        for (var answer = 0; answer < 2; answer++)
        {
            Hear(clock, behind, "n2");
            Assert.Equal((behind, null), (clock.GetUtcNow(), clock.Confirmed));
        }

        Hear(clock, Noon, "n3");
        Assert.Equal(Noon, clock.GetUtcNow());
        Hear(clock, Noon, "n3");
        Assert.Equal(Noon, clock.Confirmed);
    }

    [Fact]
    public void Another_nodes_wrong_clock_changes_nothing()
    {
        var clock = Heard("n2", "n3");
        Hear(clock, Noon + TimeSpan.FromDays(3), "n2");
        Assert.Equal(Noon, clock.GetUtcNow());

        var ofTwo = Heard("n2");
        Hear(ofTwo, Noon - TimeSpan.FromDays(3), "n2");
        Assert.Equal(Noon, ofTwo.GetUtcNow());
    }

    [Fact]
    public void A_clock_that_runs_away_is_left_before_it_is_far()
    {
        var clock = Heard("n2", "n3");
        for (var second = 1; second <= 3600; second++)
        {
            _own.Pass(TimeSpan.FromSeconds(1));
            _own.Jump(TimeSpan.FromSeconds(1));
            Hear(clock, Noon + TimeSpan.FromSeconds(second), "n2", "n3");
            Assert.InRange(clock.GetUtcNow() - Noon - TimeSpan.FromSeconds(second), TimeSpan.Zero, Limit);
        }
    }

    [Fact]
    public void A_small_correction_is_taken_little_by_little()
    {
        var clock = new ClusterClock(_own, Limit);
        _own.Jump(TimeSpan.FromSeconds(-1));
        var before = clock.GetUtcNow();
        for (var step = 0; step < 11; step++)
        {
            _own.Pass(TimeSpan.FromSeconds(1));
            var now = clock.GetUtcNow();
            Assert.True(now > before);
            before = now;
        }

        Assert.Equal(_own.GetUtcNow(), before);
    }

    private ClusterClock Heard(params string[] others)
    {
        var clock = new ClusterClock(_own, Limit);
        Hear(clock, Noon, others);
        return clock;
    }

    private void Hear(ClusterClock clock, DateTimeOffset said, params string[] others)
    {
        foreach (var other in others)
        {
            clock.Observe(other, said, _own.GetTimestamp());
        }
    }

    /// <summary>A machine's two clocks, which go when they are told to.</summary>
    internal sealed class Clocks(DateTimeOffset start) : TimeProvider
    {
        private TimeSpan _steady = TimeSpan.FromHours(1);
        private TimeSpan _ahead = start - DateTimeOffset.MinValue - TimeSpan.FromHours(1);

        public override long TimestampFrequency => TimeSpan.TicksPerSecond;

        public override long GetTimestamp() => _steady.Ticks;

        public override DateTimeOffset GetUtcNow() => DateTimeOffset.MinValue + _steady + _ahead;

        public void Pass(TimeSpan time) => _steady += time;

        public void Jump(TimeSpan by) => _ahead += by;
    }
}
