using RaftCluster.Cli;

namespace RaftCluster.Tests.Cli;

/// <summary>The points in time that raftctl's options take.</summary>
public sealed class TypedTimeTests
{
    [Theory]
    [InlineData("now", "2030-07-01T12:00:00")]
    [InlineData("10m ago", "2030-07-01T11:50:00")]
    [InlineData(" 1 hour 30 minutes AGO ", "2030-07-01T10:30:00")]
    [InlineData("in 2d", "2030-07-03T12:00:00")]
    [InlineData("2030-01-09 16:24", "2030-01-09T15:24:00")]
    [InlineData("2030-06-09T16:24:05.5", "2030-06-09T14:24:05.5")]
    [InlineData("2030-06-09", "2030-06-08T22:00:00")]
    [InlineData("2030-10-27 02:30+01:00", "2030-10-27T01:30:00")]
    [InlineData("2030-06-09T16:24:05.123456789Z", "2030-06-09T16:24:05.123456")]
    public async Task Time_is_sent_in_utc(string typed, string sent)
    {
        await using var node = await FakeNode.StartAsync();

        _ = await At(node).RunAsync("get", "a", "--at", typed);

        Assert.Contains(
            node.Requests,
            request => Uri.UnescapeDataString(request.Line).Contains($"at={sent}", StringComparison.Ordinal)
        );
    }

    [Theory]
    [InlineData("10m", "takes a time such as")]
    [InlineData("10 ago", "takes a time such as")]
    [InlineData("9999999d ago", "takes a time such as")]
    [InlineData("", "takes a time such as")]
    [InlineData("09.01.2030 16:24", "takes a time such as")]
    [InlineData("2030-03-31 02:30", "skip or repeat")]
    [InlineData("2030-10-27 02:30", "skip or repeat")]
    public async Task Unclear_time_is_refused_by_every_command(string typed, string error)
    {
        await using var node = await FakeNode.StartAsync();
        foreach (
            var command in (string[])
                [
                    "get a --at",
                    "watch --since",
                    "token create t --role read --expires",
                    "undo --table t --to-time",
                    "undo --table t --to-revision 1 --until-time",
                    "backup verify . --to-time",
                ]
        )
        {
            var prompt = At(node);

            Assert.Equal(ExitCodes.Usage, await prompt.RunAsync([.. command.Split(' '), typed]));

            Assert.Contains(error, prompt.Error, StringComparison.Ordinal);
        }
    }

    private static Prompt At(FakeNode node) =>
        new() { Endpoints = node.Url, Clock = new ZonedClock(new(2030, 7, 1, 12, 0, 0, TimeSpan.Zero)) };
}

/// <summary>A clock that shows one time, in a zone with the rules of Central Europe.</summary>
internal sealed class ZonedClock(DateTimeOffset now) : TimeProvider
{
    public override TimeZoneInfo LocalTimeZone { get; } =
        TimeZoneInfo.CreateCustomTimeZone(
            "CET",
            TimeSpan.FromHours(1),
            "CET",
            "CET",
            "CEST",
            [
                TimeZoneInfo.AdjustmentRule.CreateAdjustmentRule(
                    DateTime.MinValue.Date,
                    DateTime.MaxValue.Date,
                    TimeSpan.FromHours(1),
                    LastSunday(month: 3, hour: 2),
                    LastSunday(month: 10, hour: 3)
                ),
            ]
        );

    public override DateTimeOffset GetUtcNow() => now;

    private static TimeZoneInfo.TransitionTime LastSunday(int month, int hour) =>
        TimeZoneInfo.TransitionTime.CreateFloatingDateRule(
            DateTime.MinValue.AddHours(hour),
            month,
            5,
            DayOfWeek.Sunday
        );
}
