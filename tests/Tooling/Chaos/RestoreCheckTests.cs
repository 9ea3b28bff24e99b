using RaftCluster.Chaos.History;
using RaftCluster.Chaos.Subscriptions;

namespace RaftCluster.Tests.Chaos;

/// <summary>The check of restored subscriptions accepts repeats, and finds each broken promise.</summary>
public sealed class RestoreCheckTests
{
    private const string Key = "list/1";

    /// <summary>The restore goes to revision 2. Event 1 was finished by then, and 2 only after change 3.</summary>
    private static readonly RestoreCheck _check = new(
        new RunHistory([Append(1, 10), Done(1, 15), Append(2, 20), Append(3, 30), Done(2, 35), Done(3, 40)]),
        "s",
        Append(2, end: 99) with
        {
            Kind = OperationKind.Save,
        },
        ("list/new", 4)
    );

    private static readonly RestoredEvent _unfinished = new("2-0-new", Key, 2);
    private static readonly RestoredEvent _added = new("4-0-new", "list/new", 4);

    [Fact]
    public void Finished_event_may_come_again_or_not()
    {
        Assert.Empty(Judge("paused", _unfinished, _added));
        Assert.Empty(Judge("paused", new("1-0-new", Key, 1), _unfinished, _added));
    }

    [Fact]
    public void Event_that_was_finished_only_later_is_owed() =>
        Assert.Equal(["an event, unfinished at 2"], Judge("paused", _added));

    [Fact]
    public void Change_after_the_restore_is_owed() =>
        Assert.Equal(["an event, unfinished at 2"], Judge("paused", _unfinished));

    [Fact]
    public void Event_of_an_undone_change_is_found() =>
        Assert.Equal(["no event of a change after 2"], Judge("paused", _unfinished, new("3-0-new", Key, 3), _added));

    [Fact]
    public void Mark_of_the_old_history_is_found() =>
        Assert.Equal(
            ["a mark that no other history has"],
            Judge("paused", _unfinished, _added with { Id = "4-0-old" })
        );

    [Fact]
    public void Subscription_that_is_active_or_lost_without_cause_is_found()
    {
        Assert.Equal(["paused"], Judge("active", _unfinished, _added));
        Assert.Equal(["paused"], Judge("lost"));
    }

    private static List<string> Judge(string state, params RestoredEvent[] events) =>
        [.. _check.Judge(state, events, ["1-0-old"]).Select(broken => broken.Expected)];

    private static Operation Append(long revision, long end) =>
        new()
        {
            Workload = Workload.List,
            Process = 1,
            Node = "n1",
            Kind = OperationKind.Append,
            Key = Key,
            Begin = end - 1,
            End = end,
            Outcome = Outcome.Ok,
            Revision = revision,
        };

    private static DeliveryRecord Done(long revision, long end) =>
        new()
        {
            Subscription = "s",
            Id = $"{revision}-0-old",
            Key = Key,
            Revision = revision,
            Begin = end - 1,
            End = end,
            Done = true,
        };
}
