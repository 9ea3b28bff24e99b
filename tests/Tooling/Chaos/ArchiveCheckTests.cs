using RaftCluster.Chaos.Archive;
using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.Sites;
using static RaftCluster.Chaos.Archive.ArchiveHistory;

namespace RaftCluster.Tests.Chaos;

/// <summary>The check of <c>chaos archive</c> accepts the right restore, and finds each kind of wrong one.</summary>
public sealed class ArchiveCheckTests
{
    private readonly ArchiveHistory _history = new();
    private readonly Dictionary<(string, string), string> _rows = new()
    {
        [(OrdinaryTable, "a")] = "a",
        [(SharedTable, "b")] = "b",
        [(LeaderlessTable, "early")] = "early",
    };
    private readonly HashSet<(string, long)> _events = [("a", 1)];

    public ArchiveCheckTests()
    {
        _history.Feed.AddRange([
            new(1, At(1), OrdinaryTable, "a", IsDelete: false),
            new(2, At(2), SharedTable, "b", IsDelete: false),
            new(3, At(3), OrdinaryTable, "a", IsDelete: true),
            new(4, At(4), OrdinaryTable, "c", IsDelete: false),
        ]);
        _history.Writes.Enqueue(new(LeaderlessTable, "early", IsDelete: false, Fate.Done, At(0), At(0)));
        _history.Writes.Enqueue(new(LeaderlessTable, "late", IsDelete: false, Fate.Done, At(2), At(2)));
        _history.BackupTimes[1] = At(1);
    }

    [Fact]
    public void Restore_of_the_moment_passes() => Assert.Empty(Check(2));

    [Theory]
    [InlineData(1, Promise.NothingComesFromNowhere)]
    [InlineData(3, Promise.NothingComesFromNowhere)]
    [InlineData(4, Promise.NothingAcknowledgedIsLost)]
    public void Restore_of_another_moment_fails(int second, object promise) =>
        Assert.Contains((Promise)promise, Check(second));

    [Fact]
    public void Leaderless_row_from_before_the_last_backup_is_required()
    {
        _rows.Remove((LeaderlessTable, "early"));

        Assert.Equal([Promise.NothingAcknowledgedIsLost], Check(2));
    }

    [Fact]
    public void Changed_value_fails()
    {
        _rows[(SharedTable, "b")] = "other";

        Assert.Equal([Promise.NothingComesFromNowhere], Check(2));
    }

    [Theory, InlineData(2, 0), InlineData(4, 1)]
    public void Event_is_owed_unless_settled_before_the_next_revision(int settled, int violations)
    {
        _events.Clear();
        _history.Settled[("a", 1)] = At(settled);

        Assert.Equal(violations, Check(2).Count);
    }

    [Theory, InlineData("a", 1, 0), InlineData("a", 2, 1), InlineData("lost", 1, 1)]
    public void Feed_must_have_an_acknowledged_write_at_its_time(string key, int second, int violations)
    {
        _history.Writes.Enqueue(new(OrdinaryTable, key, IsDelete: false, Fate.Done, At(second), At(second)));

        Assert.Equal(violations, ArchiveCheck.CheckFeed(_history).Count());
    }

    private static DateTimeOffset At(int second) => DateTimeOffset.UnixEpoch.AddDays(1).AddSeconds(second);

    private List<Promise> Check(int second) =>
        [.. new ArchiveCheck(_history, At(second)).Check(new(_rows, "paused", _events)).Select(each => each.Promise)];
}
