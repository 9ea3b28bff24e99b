using System.Globalization;
using RaftCluster.Node.Features.Backups;

namespace RaftCluster.Tests.Node.Features.Backups;

/// <summary>Which revisions a restore by time includes.</summary>
public sealed class RestoreTargetTests
{
    [Theory]
    [InlineData("01.510", false)]
    [InlineData("01.509", true)]
    [InlineData("01.510400", false)]
    [InlineData("01.510399", true)]
    public void Time_as_the_feed_shows_it_includes_its_change(string seconds, bool excludes)
    {
        var time = DateTimeOffset.Parse($"1970-01-01T00:00:{seconds}Z", CultureInfo.InvariantCulture);

        Assert.Equal(excludes, new RestoreTarget(Time: time).Excludes(revision: 1, time: 1_510_400));
    }
}
