using System.Text.Json;
using RaftCluster.Chaos.History;
using RaftCluster.Chaos.Subscriptions;

namespace RaftCluster.Tests.Chaos;

/// <summary>The check of subscriptions accepts repeats, and finds each broken promise.</summary>
public sealed class DeliveryCheckTests
{
    private static readonly DeliveryRecord _first = Held(revision: 1, begin: 10, end: 20);
    private static readonly DeliveryRecord _second = Held(revision: 2, begin: 30, end: 40);
    private static readonly ProgressRecord _end = new()
    {
        Subscription = "s",
        At = 99,
        Next = 3,
        Awaited = 2,
    };

    [Fact]
    public void Failures_late_repeats_and_claims_that_ran_out_are_fine() =>
        Assert.Empty(
            Judge([Held(1, 0, 50) with { ClaimedUntil = 5, Done = false }, _first, _second, Held(1, 60, 70)], [_end])
        );

    [Fact]
    public void Change_that_only_failed_is_missing() =>
        Assert.Equal(["a delivery that succeeded"], Judge([_first, _second with { Done = false }], [_end]));

    [Fact]
    public void Change_before_the_one_ahead_was_done_is_out_of_order() =>
        Assert.Equal(["a delivery after 1 was done"], Judge([Held(1, 50, 60), _second], [_end]));

    [Fact]
    public void Failed_batch_of_one_key_that_comes_again_singly_is_fine() =>
        Assert.Empty(
            Judge([.. Pushed(10, isDone: false, 1, 2), .. Pushed(20, true, 1), .. Pushed(30, true, 2)], [_end])
        );

    [Fact]
    public void Failed_batch_excuses_no_retry_out_of_order() =>
        Assert.Equal(
            ["a delivery after 1 was done"],
            Judge([.. Pushed(10, isDone: false, 1, 2), .. Pushed(20, true, 2), .. Pushed(30, true, 1)], [_end])
        );

    [Fact]
    public void Batch_must_have_the_events_of_a_key_in_order()
    {
        Assert.Empty(Judge([.. Pushed(10, isDone: true, 1, 2)], [_end]));
        Assert.Equal(["a delivery after 1 was done"], Judge([.. Pushed(10, isDone: true, 2, 1)], [_end]));
    }

    [Fact]
    public void Change_is_missing_only_if_the_run_has_waited_for_it()
    {
        Assert.Empty(Judge([_first], [_end with { Next = 2, Awaited = 1 }]));
        Assert.Equal(["a delivery that succeeded"], Judge([_first], [_end with { Next = 2 }]));
    }

    [Fact]
    public void Two_workers_within_a_claim_are_found() =>
        Assert.Equal(["one worker at a time"], Judge([_first, Held(1, 15, 25), _second], [_end]));

    [Fact]
    public void Repeat_under_another_id_is_found() =>
        Assert.Equal(["one id"], Judge([_first, _second, Held(2, 50, 60) with { Id = "other" }], [_end]));

    [Fact]
    public void Position_that_falls_is_found() =>
        Assert.Equal(["4 or later"], Judge([_first, _second], [_end with { Next = 4, Awaited = null }, _end]));

    [Fact]
    public void Only_a_full_disk_excuses_lost_history()
    {
        ProgressRecord[] lost = [_end with { Next = 2, Lost = true }];

        Assert.Equal(["held"], Judge([_first], lost));
        Assert.Empty(Judge([_first], lost, mayLose: true));
    }

    private static DeliveryRecord Held(long revision, long begin, long end) =>
        new()
        {
            Subscription = "s",
            Id = $"{revision}-0",
            Key = "a",
            Revision = revision,
            Begin = begin,
            End = end,
            ClaimedUntil = begin + 100,
            Done = true,
        };

    private static List<DeliveryRecord> Pushed(long at, bool isDone, params long[] revisions)
    {
        var events = revisions.Select(revision => $$"""{"id":"{{revision}}-0","key":"a","revision":{{revision}}}""");
        return Receiver.Read(JsonElement.Parse($$"""{"data":[{{string.Join(',', events)}}]}"""), at, isDone);
    }

    private static IEnumerable<string> Judge(DeliveryRecord[] got, ProgressRecord[] progress, bool mayLose = false) =>
        DeliveryCheck
            .Judge(new HashSet<(string, long)> { ("a", 1), ("a", 2) }, got, progress, mayLose)
            .Select(violation => violation.Expected);
}
