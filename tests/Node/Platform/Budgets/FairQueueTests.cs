using RaftCluster.Node.Platform.Budgets;

namespace RaftCluster.Tests.Node.Platform.Budgets;

public sealed class FairQueueTests
{
    private readonly FairQueue<string> _queue = new(capacity: 10);

    [Fact]
    public async Task Newcomer_passes_the_backlog_of_another_lane()
    {
        var flood = Enumerable.Range(0, 50).Select(_ => Enter("flood", 10)).ToList();
        _queue.Leave(10);
        var other = Enter("other", 10);

        _queue.Leave(10);

        Assert.True(await other);
        Assert.Equal(48, _queue.Waiting);
        Assert.False(flood[2].IsCompleted);
    }

    [Fact]
    public async Task Work_beyond_the_capacity_goes_alone_although_small_work_keeps_coming()
    {
        Assert.True(await Enter("small", 1));
        var large = Enter("large", 100);
        var admitted = 1;

        // The lane of the small work has its share until its virtual time passes that of the large one.
        for (var step = 0; step < 5; step++)
        {
            var waiting = _queue.Waiting;
            _ = Enter("small", 1);
            admitted += _queue.Waiting == waiting ? 1 : 0;
        }

        Assert.Equal(2, admitted);
        _queue.Leave(admitted);
        Assert.True(await large);
        Assert.Equal(4, _queue.Waiting);
    }

    [Fact]
    public async Task Cancelled_wait_takes_no_turn_and_frees_those_behind_it()
    {
        using var giveUp = new CancellationTokenSource();
        Assert.True(await Enter("a", 5));
        var large = _queue.EnterAsync("a", 10, giveUp.Token).AsTask();
        var behind = Enter("a", 5);

        await giveUp.CancelAsync();

        Assert.Equal((false, true), (await large, await behind));
    }

    private Task<bool> Enter(string lane, long cost) =>
        _queue.EnterAsync(lane, cost, TestContext.Current.CancellationToken).AsTask();
}
