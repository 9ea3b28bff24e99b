using RaftCluster.Node.Consensus;

namespace RaftCluster.Tests.Consensus;

public sealed class SharedRoundTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Caller_during_a_round_waits_for_the_next_round()
    {
        var rounds = new Queue<TaskCompletionSource<long?>>([new(), new()]);
        var begun = 0;
        var shared = new SharedRound(
            () =>
            {
                begun++;
                return rounds.Peek().Task;
            },
            () => TimeSpan.Zero
        );

        var first = shared.JoinAsync(Cancellation);
        var later = Enumerable.Range(0, 5).Select(_ => shared.JoinAsync(Cancellation)).ToArray();
        Assert.Equal(1, begun);
        rounds.Dequeue().SetResult(10);
        Assert.Equal(10, await first);
        Assert.All(later, wait => Assert.False(wait.IsCompleted));
        rounds.Peek().SetResult(20);
        Assert.All(await Task.WhenAll(later), index => Assert.Equal(20, index));
        Assert.Equal(2, begun);
    }

    [Theory]
    [InlineData(2)]
    [InlineData(150)]
    public async Task Between_zones_no_caller_waits_for_the_end_of_an_earlier_round(int roundTrip)
    {
        var earlier = new TaskCompletionSource<long?>();
        var begun = 0;
        var shared = new SharedRound(
            () => Interlocked.Increment(ref begun) <= 4 ? earlier.Task : Task.FromResult<long?>(20),
            () => TimeSpan.FromMilliseconds(roundTrip)
        );

        var callers = Enumerable.Range(0, 100).Select(_ => shared.JoinAsync(Cancellation)).ToArray();

        Assert.All(await Task.WhenAll(callers[4..]), index => Assert.Equal(20, index));
        earlier.SetResult(10);
        Assert.All(await Task.WhenAll(callers[..4]), index => Assert.Equal(10, index));
    }

    [Fact]
    public async Task Round_begins_again_after_a_rest_and_passes_on_that_there_was_no_proof()
    {
        var answers = new Queue<long?>([null, 7]);
        var shared = new SharedRound(() => Task.FromResult(answers.Dequeue()), () => TimeSpan.Zero);
        Assert.Null(await shared.JoinAsync(Cancellation));
        Assert.Equal(7, await shared.JoinAsync(Cancellation));
    }
}
