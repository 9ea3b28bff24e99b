using Microsoft.Extensions.Time.Testing;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Features.Leaderless;

namespace RaftCluster.Tests.Node.Features.Leaderless;

/// <summary>Between distant replicas, frames and pages do not wait for each other.</summary>
public sealed class LongLinkTests
{
    private static readonly TimeSpan RoundTrip = TimeSpan.FromMilliseconds(150);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Write_does_not_wait_for_the_frame_before_it()
    {
        await using var copies = TestCopies.Start(2);

        // A comparison in the background would deliver the row of the held frame.
        copies[1].RefuseRepairs();
        copies[2].RefuseRepairs();
        var refuseRepairs = copies[2].Arriving!;
        await copies[1].PutAsync("first", "1");
        var (held, gate) = (new TaskCompletionSource(), new TaskCompletionSource());
        copies[2].RoundTrip = RoundTrip;
        copies[2].Arriving = (channel, frame) =>
        {
            if (channel != PeerChannel.CopyWrites || frame.AsSpan().IndexOf("slow"u8) < 0)
            {
                return refuseRepairs(channel, frame);
            }

            held.TrySetResult();
            return gate.Task;
        };
        var slow = copies[1].PutAsync("slow", "2");
        await held.Task;

        await copies[1].PutAsync("quick", "3");

        Assert.Equal((false, true), (copies[2].RecordOf("quick").IsEmpty, copies[2].RecordOf("slow").IsEmpty));
        gate.SetResult();
        await slow;
    }

    [Fact]
    public async Task Refill_fetches_later_pages_while_an_earlier_one_is_in_flight()
    {
        await using var copies = TestCopies.Start(2);
        var keys = Enumerable.Range(0, 24).Select(key => $"row{key:00}").ToList();
        foreach (var key in keys)
        {
            await copies[1].PutAsync(key, new string('x', 300_000));
        }

        await copies[2].LoseDiskAsync();
        var gate = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        (copies[1].RoundTrip, copies[1].SendsRepairs) = (RoundTrip, false);

        // A page has four rows, so this holds the fetch of the third.
        copies[1].Arriving = (_, frame) => frame.AsSpan().IndexOf("row09"u8) >= 0 ? gate.Task : Task.CompletedTask;
        copies[2].Begin();
        var comparing = copies[2].Node.Admin.CompareAsync(copies[2].Table, Cancellation);

        await Eventually.HoldsAsync(
            "the last page arrives",
            () => Task.FromResult(!copies[2].RecordOf("row23").IsEmpty)
        );
        Assert.False(comparing.IsCompleted);
        gate.SetResult();
        await comparing;
        Assert.All(keys, key => Assert.True(copies[1].RecordOf(key).Span.SequenceEqual(copies[2].RecordOf(key).Span)));
    }

    [Theory]
    [InlineData(2, PageWindow.MaxPages)]
    [InlineData(4, PageWindow.MinPages)]
    public async Task Window_widens_only_while_pages_do_not_queue(int roundTripsPerPage, int width)
    {
        var time = new FakeTimeProvider();
        var window = new PageWindow(() => RoundTrip, time);
        await window.BeginAsync(Cancellation);
        for (var page = 0; page < 100; page++)
        {
            var beganAt = await window.BeginAsync(Cancellation);
            time.Advance(RoundTrip * roundTripsPerPage);
            window.End(beganAt);
        }

        var begun = Enumerable.Range(0, 100).Count(_ => window.BeginAsync(Cancellation).IsCompleted);

        Assert.Equal(width, 1 + begun);
    }
}
