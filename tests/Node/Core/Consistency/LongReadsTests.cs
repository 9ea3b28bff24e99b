using RaftCluster.Node.Core.Consistency;

namespace RaftCluster.Tests.Node.Core.Consistency;

/// <summary>Reads that take long leave the thread pool to agreement, and take turns.</summary>
public sealed class LongReadsTests
{
    [Fact]
    public async Task Turns_go_round_the_callers_and_their_checks_of_writes()
    {
        using var threads = new LongReads(1);
        using var begin = new ManualResetEventSlim();
        var done = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var order = new List<string>();
        threads.Enqueue(default, () => begin.Wait(TestContext.Current.CancellationToken));
        var flood = new ReadLane("flood", ChecksWrite: false);
        for (var count = 0; count < 3; count++)
        {
            threads.Enqueue(flood, () => order.Add("flood"));
        }

        threads.Enqueue(flood, done.SetResult);
        threads.Enqueue(new ReadLane("other", ChecksWrite: false), () => order.Add("other"));
        threads.Enqueue(flood with { ChecksWrite = true }, () => order.Add("check"));
        begin.Set();
        await done.Task;

        Assert.Equal(["flood", "other", "check", "flood", "flood"], order);
    }

    [Fact]
    public async Task A_read_that_takes_long_goes_on_elsewhere_and_ends_where_it_began()
    {
        using var threads = new LongReads(1);
        var pace = new Pace(threads);
        await Task.Yield();
        Assert.True(Thread.CurrentThread.IsThreadPoolThread);

        while (!pace.ShouldYield) { }

        await pace.YieldAsync(CancellationToken.None);
        Assert.False(Thread.CurrentThread.IsThreadPoolThread);

        await pace.EndAsync();
        Assert.True(Thread.CurrentThread.IsThreadPoolThread);
    }

    [Fact]
    public async Task One_thread_brings_all_reads_forward()
    {
        using var threads = new LongReads(1);
        var steps = new int[8];

        // Each waits for all others, without ever giving its thread back by itself: only turns let them meet.
        await Task.WhenAll(
            Enumerable
                .Range(0, steps.Length)
                .Select(async own =>
                {
                    var pace = new Pace(threads);
                    while (Array.Exists(steps, step => step < 3))
                    {
                        if (pace.ShouldYield)
                        {
                            await pace.YieldAsync(CancellationToken.None);
                            steps[own]++;
                        }
                    }
                })
        );

        Assert.All(steps, step => Assert.True(step >= 3));
    }

    [Fact]
    public async Task A_read_under_way_when_the_node_stops_comes_to_its_end()
    {
        var threads = new LongReads(1);
        var pace = new Pace(threads);
        await pace.YieldAsync(CancellationToken.None);
        threads.Dispose();

        await pace.YieldAsync(CancellationToken.None);

        Assert.True(pace.IsLong);
    }

    [Fact]
    public async Task A_read_whose_client_left_ends()
    {
        using var threads = new LongReads(1);
        using var left = new CancellationTokenSource();
        await left.CancelAsync();

        Assert.Throws<OperationCanceledException>(() => new Pace(threads).YieldAsync(left.Token));
    }
}
