using RaftCluster.Node.Features.Leaderless;
using RaftCluster.StateMachine.Versions;
using RaftCluster.Tests.Client;

namespace RaftCluster.Tests.Node.Features.Leaderless;

/// <summary>A retry does not bring back a row whose tombstone has been removed since its first attempt.</summary>
public sealed class RetryInfoTests
{
    private const long Second = 1_000_000;

    private readonly ReplicaClock _clock;

    public RetryInfoTests()
    {
        var time = new VirtualTime();
        time.Advance(TimeSpan.FromDays(1));
        _clock = new ReplicaClock(time, skew: TimeSpan.FromSeconds(2));
    }

    [Theory]
    [InlineData(100, 101, true)]
    [InlineData(100, 99, false)]
    [InlineData(0, 101, false)]
    public void Known_revision_is_compared_with_removed_tombstones(long revision, long floor, bool isOvertaken) =>
        Assert.Equal(isOvertaken, MayBeOvertaken($"maybe; revision={revision}", floor));

    [Theory]
    [InlineData(11, true)]
    [InlineData(13, false)]
    public void Removed_tombstone_may_come_from_a_slow_clock(int secondsAgo, bool isOvertaken) =>
        Assert.Equal(isOvertaken, MayBeOvertaken("true; age=10000", _clock.Now - (secondsAgo * Second)));

    private bool MayBeOvertaken(string header, long floor) =>
        RetryInfo.Parse(header).MayBeOvertaken(RowVersions.None, record: [], _clock, floor);
}
